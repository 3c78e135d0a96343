package observing

import (
	"context"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains"
)

const (
	// balanceKeptFor is a little longer than an epoch of Ethereum, at whose end a rollup's finalized block moves.
	// It bounds how long the wrong answer of an endpoint lasts while that block stands still.
	balanceKeptFor = 7 * time.Minute
	// failureKeptFor allows two tries within the minute for which the ledger's request stays open.
	failureKeptFor = 30 * time.Second
)

// finalBalances is a rollup whose custody balances are read once for each finalized block. The ledger asks every
// minute, and each address costs a call. It belongs to one follower, so a change of endpoints discards its answers.
type finalBalances struct {
	chains.Chain
	last map[string]finalBalance // by asset
}

type finalBalance struct {
	ask     chains.Ask
	vaults  []string
	held    chains.Held
	err     error
	expires time.Time
}

func (b finalBalance) answers(v chains.View, ask chains.Ask) bool {
	return time.Now().Before(b.expires) && b.ask.Height == ask.Height && b.ask.Apart == ask.Apart && slices.Equal(b.ask.At, ask.At) && slices.Equal(b.vaults, v.Vaults)
}

// Custody implements chains.Chain.
func (c finalBalances) Custody(ctx context.Context, v chains.View, cursor chains.Cursor, ask chains.Ask) (chains.Held, error) {
	if b := c.last[ask.Asset]; b.answers(v, ask) {
		return b.held, b.err
	}
	held, err := c.Chain.Custody(ctx, v, cursor, ask)
	kept := balanceKeptFor
	if err != nil {
		kept = failureKeptFor
	}
	c.last[ask.Asset] = finalBalance{ask, v.Vaults, held, err, time.Now().Add(kept)}
	return held, err
}

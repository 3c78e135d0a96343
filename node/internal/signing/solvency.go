package signing

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
)

// The member's part of solvency (spec: committee §5, S5; consensus R3). The ledger
// names a block of each chain every minute, this member says what addresses of ours
// hold there, from its own chain alone, and signs no payment of an asset that is
// halted or has no good balance of the last ten minutes.

// custodyTimeout bounds what one question may hold up the follower.
const custodyTimeout = 20 * time.Second

// Weigh answers what the ledger asks of this member about one chain's assets. What
// cannot be answered now, false, is tried with the next step: the check stays for a minute.
func (n *Approver) Weigh(ctx context.Context, v *ledger.State, name string, chain chains.Chain, view chains.View, o chains.Observations, cursor chains.Cursor) (told bool) {
	told = true
	asks := v.Asks(n.Self(), name)
	for _, asset := range slices.Sorted(maps.Keys(asks)) {
		k := asks[asset]
		n.mu.Lock()
		done := n.balances[asset].Asked == k.Asked
		n.mu.Unlock()
		if done || plan.Forked(v, name, o, k.Height) || slices.Contains(o.Unreadable, asset) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, custodyTimeout)
		h, err := chain.Custody(ctx, view, cursor, plan.AskOf(v, name, asset, k))
		cancel()
		if err != nil {
			level := slog.LevelDebug
			if !errors.Is(err, chains.ErrNoBalance) && ctx.Err() == nil {
				level = slog.LevelWarn
			}
			n.Log().Log(ctx, level, "cannot read the custody balance for reconciliation", slog.String("asset", asset), slog.Any("err", err))
			told = false
			continue
		}
		n.mu.Lock()
		n.balances[asset] = plan.BalanceOf(asset, k, h)
		n.mu.Unlock()
	}
	return told
}

// unproven says why a payment is not signed for want of solvency (S5); empty: it
// may be. A cancel moves nothing out and is held to it as well: with coins missing
// nobody knows what the keys still protect.
func (n *Approver) unproven(v *ledger.State, b ledger.Batch) string {
	return plan.Unproven(v, b, n.Balances())
}

// Balances is what this node's chains held, by asset.
func (n *Approver) Balances() map[string]ledger.BalanceFact {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.balances)
}

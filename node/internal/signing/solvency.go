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

// This file contains a member's part in reconciliation (spec: committee §5, S5; consensus R3). Every minute the
// ledger names a block of each chain, and the member reads the custody balance at that block from its own chain
// nodes. It signs no payout of an asset that is halted or has had no good balance for ten minutes.

// custodyTimeout bounds how long one balance query may delay the observer.
const custodyTimeout = 20 * time.Second

// Weigh reads the custody balances that the ledger requests from this member for one chain. It returns false if a
// query failed. The caller can then try again, because a request stays open for a minute.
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
		ask := plan.AskOf(v, name, asset, k)
		ask.Approximate = true
		ctx, cancel := context.WithTimeout(ctx, custodyTimeout)
		h, err := chain.Custody(ctx, view, cursor, ask)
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

// unproven returns why a batch fails the solvency check (S5), or an empty string. The check also applies to a
// cancellation, although it moves nothing out: if coins are missing, the keys may be compromised.
func (n *Approver) unproven(v *ledger.State, b ledger.Batch) string {
	return plan.Unproven(v, b, n.Balances())
}

// Balances returns the custody balances that Weigh read last, by asset.
func (n *Approver) Balances() map[string]ledger.BalanceFact {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.balances)
}

package escrows

import (
	"cmp"
	"slices"

	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// A history that was lost in a disaster may have taken a loan further than the chosen one. Three rules cover that:
//
//   - A loan that was not paid out before the recovery never is, because its coins may have a permit.
//   - An escrow stands still until the members have had the chance to vote on the lost payouts.
//   - If an account cannot afford both a debit and its liquidations, the debit comes first.
//
// No rule can revoke a collection that only the lost history has signed. The protocol states that limit.

// CancelWaiting closes every WAITING escrow when a disaster recovery begins. Package payouts refunds the queued
// payouts of ACTIVE ones.
func (x *Execution) CancelWaiting() {
	for _, id := range x.State.Escrows.Keys() {
		if e := x.State.Escrows.At(id); e.Phase == Waiting {
			x.close(e, EndCancelled)
		}
	}
}

// standsStill reports whether an escrow must get no permit, and its liquidation must not begin, be co-signed or time out.
func (s *State) standsStill(e Escrow) bool {
	asset := e.Contract.Terms.Asset
	return s.Host.MayLackPayouts(asset) || s.Payouts.Custody.OnHaltedChain(asset) ||
		s.Host.AwaitsDebit(e.ID()) || e.Phase == Seized && s.Host.AwaitsDebit(e.Collection.Liquidator)
}

// UndoLiquidationsBy undoes an account's SEIZED liquidations.
func (x *Execution) UndoLiquidationsBy(id core.AccountID) {
	for _, e := range x.State.LiquidatedBy(id) {
		if e.Phase == Seized {
			x.undo(e)
		}
	}
}

// Reinstate makes an account's escrow ACTIVE before it is debited for a loan that a lost history has paid out, unless
// the cluster may have signed a permit since.
func (x *Execution) Reinstate(id core.AccountID, pool string) {
	s := x.State
	e := s.Escrows.At(id)
	t := e.Contract.Terms
	if e.Phase != Closed || e.Ending == EndCollected || !e.Watched() || e.Permitted || pool != t.Asset {
		return
	}
	e.Phase, e.Ending, e.Counted, e.Look, e.Wake = Active, "", counted(t, s.CoinsAt(id)), 0, nextWake(t, s.tip())
	mustSucceed(id, s.startInterest(&e))
	s.put(e)
	x.Emit(core.Event{Name: EventGranted, Account: id, Asset: t.Asset, Amount: t.Amount.String()})
}

// counted returns the coins that count as collateral, with the oldest as the anchor.
func counted(t escrow.Terms, recorded []Coin) (coins []escrow.Coin) {
	if len(recorded) == 0 {
		return nil
	}
	for _, k := range recorded {
		coins = append(coins, k.Coin)
	}
	return t.Counted(slices.MinFunc(recorded, func(a, b Coin) int { return cmp.Compare(a.Height, b.Height) }).Coin, coins)
}

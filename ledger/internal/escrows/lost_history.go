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
//   - A debit comes before what the account did afterwards with the same funds.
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
	return s.Host.MayLackPayouts(e.Contract.Terms.Asset) || s.Host.AwaitsDebit(e.ID()) || e.Phase == Seized && s.Host.AwaitsDebit(e.Collection.Liquidator)
}

// BeforeDebit prepares the debit of an account for a payout of a lost history. A debit that leaves no debt changes
// nothing here, because the lost history may have completed the account's liquidations. Any other debit undoes them.
// If the payout was the account's own escrow loan, the escrow becomes ACTIVE, unless the cluster may have signed a
// permit since.
func (x *Execution) BeforeDebit(debit core.OutflowAct) {
	s, id, pool := x.State, debit.Account, debit.Asset
	if !s.Payouts.Accounts.At(id).Indebted() && !s.lending().SuppliedIn(id, pool).Less(debit.Amount) {
		return
	}
	for _, key := range s.Collections.Keys() {
		if e := s.Escrows.At(s.Collections.At(key)); e.Phase == Seized && e.Collection.Liquidator == id {
			x.undo(e)
		}
	}
	e := s.Escrows.At(id)
	t := e.Contract.Terms
	if e.Phase != Closed || e.Ending == EndCollected || !e.Watched() || e.Permitted || pool != t.Asset {
		return
	}
	e.Phase, e.Ending, e.Counted, e.Look, e.Wake = Active, "", counted(t, s.CoinsAt(id)), 0, nextWake(t, s.tip())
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

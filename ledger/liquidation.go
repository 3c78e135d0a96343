package ledger

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// liquidate is the request of any account against a borrower below HF 1 (spec:
// lending §6.6). With an address to withdraw to, what was gained leaves by the
// outflow that a Withdraw would have made, under the same checks, in the same
// command or not at all.
func (x *execution) liquidate(r Request) Code {
	if x.s.Escrows.has(core.Hex16(r.Borrower)) {
		return x.escrows().Seize(r.Command, r.refused)
	}
	amount := fixed.Max
	if !r.Amount.Max {
		var err error
		if amount, err = fixed.Parse(r.Amount.Units); err != nil {
			return Malformed
		}
		if amount.IsZero() {
			return BelowMin
		}
	}
	if code := x.refundBeforeWriteOff(r, amount); code != OK {
		return code
	}
	borrower := core.Hex16(r.Borrower)
	x.refundQueuedBorrows(x.s.Accounts.at(borrower), &lending.QueuedPayouts{}) // A loss may have come since the last price round.
	x.recall(borrower, RecallSettlement)
	before := x.s.View()
	lendingOf(before).Sync()
	s := x.s
	l, code := lendingOf(s).Liquidate(r.account, borrower, r.Pool, r.CollateralPool, amount)
	if code != OK {
		return code
	}
	if l.WriteOffOnly {
		x.emitWrittenOff(borrower, r.account, l.BadDebt)
		x.lending().BearBadDebt(borrower, l.BadDebt)
		return OK
	}
	rec, code := l.Record(lendingOf(before), lendingOf(s), r.account, borrower, r.Pool, r.CollateralPool, amount)
	if code != OK {
		return code
	}
	a := s.Accounts.at(r.account)
	a.Liquidated = s.Millis
	s.Accounts.put(a.ID, a)
	x.lending().BearBadDebt(borrower, l.BadDebt)
	x.assessLiquidated(&rec)
	if r.AutoWithdrawTo.Address != "" {
		rec.Outflow = s.NextOutflow
		if code := x.autoWithdraw(r, l); code != OK {
			return code
		}
	}
	x.emit(Event{Name: EventLiquidated, Account: borrower, Asset: r.Pool, Amount: l.Repaid.String(), Outflow: rec.Outflow, Note: rec.Note()})
	x.emit(Event{
		Name: EventLiquidates, Account: r.account, Asset: r.CollateralPool, Outflow: rec.Outflow,
		Amount: must(fixed.Sub(l.Seized, l.Fee)).String(), Note: fmt.Sprint(rec.ID),
	})
	return OK
}

// SuspendedForLiquidations returns the part of an account's suspended balance that can pay for a liquidation now.
func (s *State) SuspendedForLiquidations(id AccountID, pool string) fixed.Int {
	return lendingOf(s).SuspendedForLiquidations(id, pool)
}

// AtRiskAmong is AtRisk for the given accounts, in their order. They must not be escrow loans.
func (s *State) AtRiskAmong(ids []AccountID) []AtRisk { return lendingOf(s).AtRiskAmong(ids) }

// DebtsAtRisk returns the debt of every loan of AtRisk and EscrowsAtRisk in USD · 10⁸, or 0 if it cannot be valued.
func (s *State) DebtsAtRisk() map[AccountID]fixed.Int {
	v, debts := lendingOf(s.synced("")), map[AccountID]fixed.Int{}
	for _, id := range append(slices.DeleteFunc(s.Dips.keys(), s.Escrows.has), s.EscrowsAtRisk()...) {
		h, _ := v.WeighAccount(s.Accounts.at(id), lending.AsClosed)
		debts[id] = h.DebtValue
	}
	return debts
}

// assessLiquidated books the loss that a liquidation has left. The record explains only what follows
// from the borrower's positions, so the loss gets events of its own if held funds have changed them,
// or if dust is left.
func (x *execution) assessLiquidated(rec *LiquidationRecord) {
	lost, applied := x.assess(rec.Borrower, &lending.QueuedPayouts{})
	switch {
	case applied || lendingOf(x.s).HasFinalSupply(rec.Borrower):
		x.emitWrittenOff(rec.Borrower, rec.Liquidator, lost)
	case len(lost) > 0:
		if rec.BadDebt = lost; !x.s.Accounts.at(rec.Borrower).Indebted() {
			rec.HFAfter = nil
		}
	}
}

// autoWithdraw sends the collateral that a liquidation gained, as a Withdraw of
// that amount would. Of what is above the hourly capacity it sends as much as may
// be asked for; the rest stays supplied, for a Withdraw of later.
//
// Why the request is not refused then, as a Withdraw is (spec: outflows R-11): its
// text names no amount to be sent, and a debt that is too large to be liquidated in
// one request for that reason alone would stay. What no smaller amount mends, a fee
// or a destination, refuses the whole.
func (x *execution) autoWithdraw(r Request, l lending.Liquidation) Code {
	gained, err := fixed.MulDivFloor(l.SharesToActor, x.s.Pools.at(r.CollateralPool).SupplyIndex, fixed.Ray)
	if err != nil {
		return Arith
	}
	maxFee, err := fixed.Parse(r.MaxFee.Units)
	if err != nil {
		return Malformed
	}
	if most, _ := x.s.Capacities(r.CollateralPool); !most.IsZero() {
		gained = core.Lesser(gained, most)
	}
	_, code := x.payouts().PayOut(payouts.Payment{
		Kind: OutflowWithdraw, Account: r.account, Pool: r.CollateralPool, Amount: gained, MaxFee: maxFee, To: r.AutoWithdrawTo, Refused: r.refused,
	})
	return code
}

// refundBeforeWriteOff refunds a borrower's queued withdrawals and borrows if the liquidation
// would write off debt. Only that debt keeps them from passing the gates. The answer is HALTED
// while one of them may have been paid in a history that the ledger does not know.
func (x *execution) refundBeforeWriteOff(r Request, amount fixed.Int) Code {
	s, borrower := x.s, core.Hex16(r.Borrower)
	if s.Version < 3 || s.Has(core.BookedLosses) || s.Accounts.at(borrower).Outflows == 0 {
		return OK
	}
	if l, code := lendingOf(s.View()).Liquidate(r.account, borrower, r.Pool, r.CollateralPool, amount); code != OK || len(l.BadDebt) == 0 {
		return OK
	}
	for _, id := range s.Queue.keys() {
		o := s.Outflows.rw.Row(id)
		if o.Account != borrower || o.Kind == OutflowRefund {
			continue
		}
		if s.quenching() || s.InDoubt(*o) || s.OutflowsHalt != "" && o.Binding != 0 {
			return Halted
		}
		x.payouts().Refund(*o, fixed.Int{}, true)
	}
	return OK
}

// cover is the request of an insurance account to burn claims of its own
// against a pool's Deficit (spec: lending §6.7).
func (x *execution) cover(r Request) Code {
	s := x.s
	if !s.Pools.has(r.Pool) {
		return UnknownPool
	}
	if !lendingOf(s).MayCover(r.account) {
		return NotAllowed
	}
	amount, err := fixed.Parse(r.Amount.Units)
	if err != nil {
		return Malformed
	}
	if amount.IsZero() {
		return BelowMin
	}
	covered, code := lendingOf(s).CoverDeficit(r.account, r.Pool, amount)
	if code != OK {
		return code
	}
	lendingOf(s).RefreshRates()
	x.emit(Event{Name: "covered", Account: r.account, Asset: r.Pool, Amount: covered.String(), Note: address.ActionCoverDeficit})
	return OK
}

package payouts

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Members vote to record the payouts that a lost history made (spec: outflows §2.3).
//
// On a UTXO chain, the coins that such a payout spent are booked as a loss when a quorum attests the
// spend, and its change as a gain. Recording the payout wins its amount back, so the votes and the
// facts can come in any order. On the other chains no fact books anything. Custody is short by what
// the payout took, and recording it removes that amount from the liabilities.

// Events of a lost history's payouts.
const (
	EventPayoutRecorded = "payout-recorded" // a queued payout that the lost history had made
	EventPayoutDebited  = "payout-debited"  // a payout whose request was lost
)

// mayRecordPaid checks a leave-hold vote without a batch, which says that a queued payout was paid.
func (s *State) mayRecordPaid(a core.OutflowAct) core.Code {
	if s.Host.MayRecordPaid(a) != nil {
		return core.BadParam
	}
	return core.OK
}

// recordPaid closes a queued payout that a lost history has made. The fee that the lost history
// charged is unknown. Except on Bitcoin, it stays in the vault as an unattributed balance.
func (x *Execution) recordPaid(a core.OutflowAct) core.Code {
	s := x.State
	x.FreeHeir(a.Outflow)
	o := s.Outflows.At(a.Outflow)
	o.TxID, o.Recorded, o.Fee, o.Net = a.TxID, true, fixed.Int{}, o.Gross
	x.Emit(core.Event{Name: EventPayoutRecorded, Asset: o.Asset, Outflow: o.ID, Note: a.TxID})
	x.Move(o, core.Paid)
	if code := s.Lending.OutflowDone(o.Asset, o.Gross); code != core.OK {
		panic(fmt.Sprintf("record payout %d: %s", o.ID, code))
	}
	if o.Boosted {
		s.Two.Pending -= Sats(o.Gross)
		s.Two.Fronted += Sats(o.Gross)
		s.Two.Gained += Sats(o.Gross)
	}
	if s.CoinChain(o.Asset) != "" {
		x.bookWindfall(o.Asset, o.Gross)
	}
	return s.Lending.RefreshRates()
}

// Debit charges an account for a payout whose request was lost. It takes the account's suspended
// balance of the asset first, then its supply, and the rest becomes debt.
func (x *Execution) Debit(act core.OutflowAct) core.Code {
	s := x.State
	s.Lending.Sync()
	if s.CoinChain(act.Asset) != "" {
		x.bookWindfall(act.Asset, act.Amount)
	}
	a, p, code := s.Lending.Book(act.Account, act.Asset)
	if code != core.OK {
		return code
	}
	var c fixed.Calc
	key := act.Account + "/" + act.Asset
	suspended := s.Suspense.At(key)
	claimed := act.Amount.Min(suspended.Amount)
	if suspended.Amount = c.Sub(suspended.Amount, claimed); suspended.Amount.IsZero() {
		s.Suspense.Delete(key)
	} else {
		s.Suspense.Put(key, suspended)
	}
	p.Suspended = c.Sub(p.Suspended, claimed)

	at, fromCash := a.Position(act.Asset), c.Sub(act.Amount, claimed)
	withdrawn := fromCash.Min(c.MulDivFloor(at.Supply, p.SupplyIndex, fixed.Ray))
	burnt := at.Supply.Min(c.MulDivCeil(withdrawn, fixed.Ray, p.SupplyIndex))
	at.Supply, p.SupplyShares = c.Sub(at.Supply, burnt), c.Sub(p.SupplyShares, burnt)
	s.Lending.AddDebt(&c, a.ID, &at, &p, c.Sub(fromCash, withdrawn))
	p.Missing, p.PaidOut = c.Add(p.Missing, fromCash), c.Add(p.PaidOut, act.Amount) // The cash may be reserved for others by now.
	if code := s.Lending.Store(&c, a, at, p.SettleMissing()); code != core.OK {
		return code
	}
	x.Emit(core.Event{Name: EventPayoutDebited, Account: act.Account, Asset: act.Asset, Amount: act.Amount.String(), Note: act.TxID})
	return s.Lending.RefreshRates()
}

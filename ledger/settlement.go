package ledger

import (
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// A cluster that survives a slash settles each order of the guardians before it resumes payouts.
// Otherwise a depositor whom the guardians have paid could withdraw the same balance again.
//
// A settlement carries the prices at which the claims were valued. At the prices of several days
// later, a depositor who was paid in full would keep a part of the balance or be left with debt.

// Names of a settlement.
const (
	ProposeSettle      = core.ProposeSettle
	MaxCompensations   = core.MaxCompensations
	EventOrderSettled  = "order-settled"
	EventClaimSettled  = lending.EventClaimSettled
	EventClaimOverpaid = lending.EventClaimOverpaid
)

type (
	// Settlement records the payments that guardians made to depositors with one order.
	Settlement = core.Settlement
	// Compensation is a payment of the guardians for one account's claim.
	Compensation = core.Compensation
	// ClosingPrice is an asset's price in the guardians' last copy of the ledger.
	ClosingPrice = core.ClosingPrice
)

// MaySettle returns why an order cannot be settled now, or nil if it can.
func (s *State) MaySettle(o Settlement) error {
	switch {
	case !s.Has(core.SettleVote):
		return fmt.Errorf("settling an order requires protocol version %d, and this cluster runs version %d", core.SettleVote.Since(), s.Version)
	case s.Vouchers.len() == 0 || s.settlementPrices(o)[core.BtcAsset].IsZero():
		return errors.New("settling an order requires a registered external bond, and a Bitcoin pool with a price")
	case s.Settled.has(o.TxID):
		return errors.New("this order has already been settled")
	case s.OutflowsHalt == "":
		return errors.New("all payouts must be halted until the order is settled: run coffer vote halt first")
	}
	for _, p := range o.Payments {
		if s.Bonds.has(p.Account) {
			return fmt.Errorf("account %s holds a bond, which has no claim", p.Account)
		}
	}
	return o.Check()
}

// settlementPrices returns the price at which each pool's asset is settled.
func (s *State) settlementPrices(o Settlement) map[string]fixed.Int {
	prices := map[string]fixed.Int{}
	for _, pool := range s.Pools.rw.Keys() {
		prices[pool] = lendingOf(s).EmptyLeg(pool, lending.AsClosed).Low
	}
	for _, p := range o.Prices {
		if a, _ := s.Asset(p.Asset); s.Pools.has(p.Asset) {
			if prices[p.Asset] = p.Price; a.Stable { // as in a claim
				prices[p.Asset] = p.Price.Min(lending.OneUSD)
			}
		}
	}
	return prices
}

// settleOrder deducts the payments of an order from their accounts. It first refunds their queued
// withdrawals and loans, which would otherwise be paid as soon as the halt is lifted.
func (x *execution) settleOrder(o Settlement) Code {
	s := x.s
	lendingOf(s).Sync()
	prices, queued := s.settlementPrices(o), &lending.QueuedPayouts{}
	for _, p := range o.Payments {
		for _, payout := range queuedOf(queued, s, s.Accounts.at(p.Account)) {
			if payout.Kind != OutflowRefund {
				x.payouts().Refund(payout, fixed.Int{}, false)
			}
		}
		if code := x.lending().SettleClaim(p.Account, core.BtcAsset, fixed.New(p.Sats), prices); code != OK {
			return code
		}
	}
	s.Settled.put(o.TxID, s.Millis)
	x.emit(Event{Name: EventOrderSettled, Note: o.TxID})
	return OK
}

package escrows

import (
	"cmp"
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// OfferedRate returns the yearly rate, in bps, of a loan that opens now, or 0 if rates are variable.
func (s *State) OfferedRate(pool string) uint64 {
	return s.rate(s.Params.EscrowFixedRateBps, pool, s.Params.EscrowRateBps)
}

// RateOf returns the yearly rate of a loan in bps, or 0 if it is variable. An escrow that was opened under protocol
// version 4 gets the default.
func (s *State) RateOf(e Escrow) uint64 {
	return s.rate(e.RateBps, e.Contract.Terms.Asset, e.Contract.Terms.RateLimit)
}

func (s *State) rate(chosen uint64, pool string, limit uint64) uint64 {
	if !s.Has(core.FixedRates) {
		return 0
	}
	p := s.Payouts.Pools.At(pool).Param
	return min(cmp.Or(chosen, p.Base+p.S1, 1), limit) // A stored rate of 0 would follow later defaults.
}

// Room returns the largest escrow loan that a synced pool has the liquidity for.
func (s *State) Room(pool string) fixed.Int {
	p := s.Payouts.Pools.At(pool)
	if !s.Has(core.FixedRates) {
		return p.Cash
	}
	return p.RoomForFixedLoans()
}

// startInterest gives a loan its own index, unless it has one or rates are variable. The caller stores the escrow.
func (s *State) startInterest(e *Escrow) (code core.Code) {
	if e.RateBps = s.RateOf(*e); e.RateBps == 0 || !e.Interest.IsZero() {
		return core.OK
	}
	t := e.Contract.Terms
	e.Interest, code = s.lending().FixRate(e.ID(), t.Asset, e.RateBps, t.Amount, e.advanced())
	return code
}

// interestDue reports whether a loan that awaits its interest has received money: its payout is paid, or it has ended
// and a debt is left, which only the debit of a lost history can cause.
func (s *State) interestDue(e Escrow) bool {
	o := s.Payouts.Outflows.At(e.Outflow)
	return AwaitsInterest(e) && (o.State == core.Paid || !o.Reserves() && s.Payouts.Accounts.At(e.ID()).Indebted())
}

// BeginInterest lets the index of a loan that awaits its interest grow from now on.
func (s *State) BeginInterest(e Escrow) {
	e.Interest = s.lending().StartRate(e.ID(), e.Contract.Terms.Asset, e.RateBps)
	s.put(e)
	s.lending().RefreshRates()
}

// AwaitsInterest reports whether a granted loan bears no interest yet, because its payout is not paid. A refund then
// leaves no debt, so that neither the treasury nor the lenders have to waive any.
func AwaitsInterest(e Escrow) bool { return !e.Interest.IsZero() && e.Interest.PerBlock.IsZero() }

// advanced returns the debt that returns if the loan's open liquidation is undone.
func (e Escrow) advanced() fixed.Int {
	if !e.Liquidating() {
		return fixed.Int{}
	}
	return e.Collection.Repaid
}

// FixRates converts the open loans when FixedRates takes effect, and books the debt above their ceilings as a loss.
// It does so at once, or lenders could leave between two write-offs. Every price round reads these loans too.
func (x *Execution) FixRates() {
	s := x.State
	for _, key := range s.Loans.Keys() {
		e := s.Escrows.At(s.Loans.At(key))
		t := e.Contract.Terms
		ceiling := t.Ceiling(s.tip())
		collectable, _ := fixed.Sub(ceiling, e.advanced().Min(ceiling))
		mustSucceed(e.ID(), x.lending().WriteOffAbove(e.ID(), t.Asset, collectable))
		mustSucceed(e.ID(), s.startInterest(&e))
		s.put(e)
		if o := s.Payouts.Outflows.At(e.Outflow); o.Reserves() { // Its refund burns the new shares, which are the principal.
			o.Minted = t.Amount
			s.Payouts.Outflows.Put(o.ID, o)
		}
	}
	s.lending().RefreshRates()
}

// mustSucceed panics unless code is OK. The amounts of a conversion are parts of those that the pool holds.
func mustSucceed(id core.AccountID, code core.Code) {
	if code != core.OK {
		panic(fmt.Sprintf("fix the rate of escrow loan %s: %s", id, code))
	}
}

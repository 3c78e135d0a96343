package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/escrows"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// The feature and the setting of escrow loans at a fixed rate.
const (
	FixedRates             = core.FixedRates
	SettingEscrowFixedRate = core.SettingEscrowFixedRate
)

// OfferedEscrowRate returns the yearly rate, in bps, of an escrow loan that opens now, or 0 if rates are variable.
func (s *State) OfferedEscrowRate(pool string) uint64 { return escrowsOf(s).OfferedRate(pool) }

// EscrowRate returns the fixed yearly rate of an escrow loan in bps, or 0 if it has none.
func (s *State) EscrowRate(e Escrow) uint64 {
	if e.Phase != EscrowWaiting {
		return e.RateBps
	}
	return escrowsOf(s).RateOf(e)
}

// EscrowRoom returns the largest escrow loan that a pool has the liquidity for. Caps may allow less.
func (s *State) EscrowRoom(pool string) fixed.Int { return escrowsOf(s.synced("")).Room(pool) }

// EscrowTotalDue returns what repays an ACTIVE loan at its due height, or now if that has passed. For a loan that is not paid yet it
// assumes a payout now, and a later one costs less. It returns false in other phases, and for a variable rate.
func (s *State) EscrowTotalDue(e Escrow) (fixed.Int, bool) {
	t, tip := e.Contract.Terms, s.Tips.at(Bitcoin).Height
	rate, principal := e.Interest, s.Accounts.at(e.ID()).Position(t.Asset).Debt
	switch {
	case s.EscrowRate(e) == 0 || e.Phase != EscrowWaiting && e.Phase != EscrowActive:
		return fixed.Int{}, false
	case e.Phase == EscrowWaiting:
		rate, principal = lending.NewFixedRate(s.EscrowRate(e), tip), t.Amount
	case escrows.AwaitsInterest(e):
		rate = lending.NewFixedRate(s.EscrowRate(e), tip)
	}
	total, err := fixed.MulDivCeil(principal, rate.At(max(t.Due(), tip, s.Pools.at(t.Asset).Fixed.Height)), fixed.Ray)
	return total, err == nil
}

// DebtIndex returns the value of one of an account's debt shares at the pool's last accrual, in RAY. It is the pool's
// BorrowIndex, except for an escrow loan at a fixed rate.
func (s *State) DebtIndex(id AccountID, pool string) fixed.Int {
	return lendingOf(s).DebtIndex(id, new(s.Pools.at(pool)))
}

// bearingInterest returns the state for a quote of an account's debt. An escrow loan's interest can begin at any moment.
func (s *State) bearingInterest(id AccountID) *State {
	if e := s.Escrows.at(id); escrows.AwaitsInterest(e) {
		s = s.View()
		escrowsOf(s).BeginInterest(e)
	}
	return s
}

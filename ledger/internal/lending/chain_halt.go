package lending

import (
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// The balances of a halted chain may have no coins behind them. They still count for the health factor and still
// repay debt, so that the halt exposes nobody to liquidation, but they release no funds until it is lifted.

// BackedWithoutHaltedChains returns HALTED if an account relies on a halted chain: it has collateral there or has
// repaid debt there during the halt, and it fails its gates without either. If that is unknown, it returns PRICE_STALE.
func (s *State) BackedWithoutHaltedChains(id core.AccountID) core.Code {
	a := s.Accounts.At(id)
	repaid := storage.KeysBelow(s.RepaidInHalt, id+"/", s.Pools.Len())
	relies := len(repaid) > 0
	for _, at := range a.Positions {
		relies = relies || s.Host.OnHaltedChain(at.Pool) && !at.Supply.IsZero() && a.Indebted()
	}
	if !relies && (!s.Host.OnHaltedChain(escrowPool) || !s.Host.Escrowed(id).Secures) {
		return core.OK
	}
	a = s.WithoutStaleSupply(a, s.Params.PriceMaxAge)
	legs, code := s.Legs(a, Cautious)
	if code != core.OK || s.Fresh(a, s.Params.PriceMaxAge, repaid...) != core.OK {
		return core.PriceStale
	}
	for i := range legs {
		if s.Host.OnHaltedChain(legs[i].Pool) {
			legs[i].LT, legs[i].LTV = 0, 0
		}
	}
	for _, pool := range repaid {
		l := s.EmptyLeg(pool, Cautious)
		l.Debt = s.RepaidInHalt.At(id + "/" + pool)
		legs = append(legs, l)
	}
	if h, err := SumUp(legs); err != nil || h.Gate() != core.OK {
		return core.Halted
	}
	return core.OK
}

// payOwnDebt is payDebt with an account's deposit, supply or suspended balance, as opposed to a refunded loan.
func (s *State) payOwnDebt(id core.AccountID, pool string, amount fixed.Int) (paid fixed.Int, code core.Code) {
	_, paid, code = s.payDebt(id, pool, amount)
	if code == core.OK && !paid.IsZero() && s.Host.OnHaltedChain(pool) {
		key := id + "/" + pool
		s.RepaidInHalt.Put(key, saturatingSum(s.RepaidInHalt.At(key), paid))
	}
	return paid, code
}

// ConfirmRepayments lets the repayments on chains that are no longer halted free their collateral.
func (s *State) ConfirmRepayments() {
	for _, key := range s.RepaidInHalt.Keys() {
		if _, pool, _ := strings.Cut(key, "/"); !s.Host.OnHaltedChain(pool) {
			s.RepaidInHalt.Delete(key)
		}
	}
}

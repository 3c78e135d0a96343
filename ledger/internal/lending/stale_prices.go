package lending

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Anybody can send dust of any asset to any account. From protocol version 3 on, an unreliable
// price therefore does not block an account as a whole. The position is valued to the disadvantage
// of the requester, who has to wait only if that decides the result.

// priceDoubt is the factor by which a stale or suspect price may be wrong in the borrower's
// favor when the account is liquidated. A borrower who wants to delay a liquidation with
// such collateral has to hold half of what is missing in it.
const priceDoubt = 2

// liquidationPriceCode is PRICE_STALE or PRICE_SUSPECT if no liquidation may rely on the
// price of one of the assets.
func (s *State) liquidationPriceCode(assets ...string) core.Code {
	if code := s.Fresh(accounts.Account{}, s.Params.LiquidationAge, assets...); code != core.OK {
		return code
	}
	if slices.ContainsFunc(assets, func(asset string) bool { return s.Suspected(s.Prices.At(asset)) }) {
		return core.PriceSuspect
	}
	return core.OK
}

// generousPrices returns the prices of collateral and debt that give a borrower the
// benefit of the doubt.
func (s *State) generousPrices(p core.Price) (low, high fixed.Int) {
	low, high = p.Low, p.High
	if s.Suspected(p) {
		low, high = low.Max(p.SusLow), high.Min(p.SusHigh)
	}
	raised, err := fixed.Mul(low, fixed.New(priceDoubt))
	if err != nil {
		raised = fixed.Max
	}
	return raised, storage.Must(fixed.MulDivCeil(high, fixed.New(1), fixed.New(priceDoubt)))
}

// worthlessUnpriced reports whether a position counts as nothing while its asset has never
// had a price. No loan was granted on such collateral.
func (s *State) worthlessUnpriced(at accounts.Position) bool {
	return s.Version >= 3 && at.Debt.IsZero()
}

// WithoutStaleSupply returns the account as its gates see it: without the positions that
// only supply an asset whose price is more than maxAge seconds old. An account that has no
// other supply cannot pass its gates, and is returned whole so that it fails as stale.
func (s *State) WithoutStaleSupply(a accounts.Account, maxAge uint64) accounts.Account {
	stale := func(at accounts.Position) bool {
		return at.Debt.IsZero() && s.Fresh(accounts.Account{}, maxAge, at.Pool) != core.OK
	}
	counts := func(at accounts.Position) bool { return !at.Supply.IsZero() && !stale(at) }
	if s.Version >= 3 && slices.ContainsFunc(a.Positions, stale) && slices.ContainsFunc(a.Positions, counts) {
		a.Positions = slices.DeleteFunc(slices.Clone(a.Positions), stale)
	}
	return a
}

// PassGates values an account for its gates and applies gate to the result. A failure is
// PRICE_STALE if collateral was left out, because the account may pass with it.
func (s *State) PassGates(a accounts.Account, maxAge uint64, gate func(Health) core.Code) core.Code {
	counted := s.WithoutStaleSupply(a, maxAge)
	if code := s.Fresh(counted, maxAge); code != core.OK {
		return code
	}
	h, code := s.WeighAccount(counted, Cautious)
	if code != core.OK {
		return code
	}
	if code = gate(h); code != core.OK && len(counted.Positions) < len(a.Positions) {
		return core.PriceStale
	}
	return code
}

// NeedsStaleSupply reports whether an account's gates are PRICE_STALE only because supply was
// left out. Unlike an outage of the prices that its debt depends on, its owner can arrange that.
func (s *State) NeedsStaleSupply(id core.AccountID) bool {
	counted := s.WithoutStaleSupply(s.Accounts.At(id), s.Params.PriceMaxAge)
	return s.Fresh(counted, s.Params.PriceMaxAge) == core.OK && s.Gates(id) == core.PriceStale
}

package lending

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Dip records that an account's health factor was below 1 at the last evaluation. Accounts are
// evaluated every 15 seconds of ledger time and when a price round closes.
type Dip struct {
	Since uint64 `cbor:"1,keyasint"` // ledger time of the evaluation that first found it, ms
	Round uint64 `cbor:"2,keyasint"` // newest price round of its assets at that time
}

// newestRound is the newest closed round of the assets in an account's
// positions.
func (s *State) newestRound(a accounts.Account) (round uint64) {
	for _, pool := range s.pricedPools(a) {
		round = max(round, s.Prices.At(pool).Round)
	}
	return round
}

// graced reports whether a liquidation must wait because the health factor has only just fallen below 1, so that one
// bad price round cannot cost a borrower their collateral. The grace period ends once 15 seconds have passed and each
// of the account's assets has closed a later round, or after FirstDipSeconds. There is none at a health factor of 0.95
// or less. For an account that no evaluation has found yet, it starts at the next one, within 15 seconds.
func (s *State) graced(a accounts.Account, h Health) bool {
	limit := s.Params.FirstDipSeconds * 1000
	if limit == 0 || h.Healthy() || h.HF == nil || !closeFactorHF.Less(*h.HF) {
		return false
	}
	d, ok := s.Dips.Get(a.ID)
	if !ok {
		return true
	}
	age := s.Millis - d.Since
	if age < core.MinFirstDipSeconds*1000 || age >= limit {
		return age < limit
	}
	for _, pool := range s.pricedPools(a) {
		if s.Prices.At(pool).Round <= d.Round {
			return true
		}
	}
	return false
}

// Critical reports whether the health factor of these legs is so low that there is no first-dip
// grace, and that one liquidation may close all of the debt.
func Critical(legs []Leg) bool {
	h, err := weigh(legs)
	return err != nil || h.HF != nil && !closeFactorHF.Less(*h.HF)
}

// AtRisk describes, at ledger time, an account whose health factor was below 1 at the last evaluation.
type AtRisk struct {
	Account   core.AccountID
	HF        *fixed.Int // WAD; nil if the account has no debt now or cannot be valued
	DebtValue fixed.Int  // USD · 10⁸
	CollValue fixed.Int  // USD · 10⁸
	Since     uint64     // ledger time of the evaluation that found it, ms
	Code      core.Code  // why a liquidation of any amount would be rejected now, or OK
	BadDebt   fixed.Int  // debt that anybody may write off now, USD · 10⁸; from protocol version 3 on
}

// AtRisk returns at most limit accounts of Dips that follow the given one, in ascending order. Each
// is evaluated at ledger time by the same code as a liquidation. Escrow loans are left out.
func (s *State) AtRisk(after core.AccountID, limit int) []AtRisk {
	var ids []core.AccountID
	for id := range s.Dips.From(after) {
		if len(ids) >= limit {
			break
		}
		if id != after && !s.Host.Escrowed(id).Account {
			ids = append(ids, id)
		}
	}
	return s.AtRiskAmong(ids)
}

// AtRiskAmong evaluates those of the given accounts that are in Dips, in the given order.
func (s *State) AtRiskAmong(ids []core.AccountID) (out []AtRisk) {
	v := s.Host.Synced("")
	*v.Suspense = *s.Suspense
	var queued QueuedPayouts
	for _, id := range ids {
		d, ok := s.Dips.Get(id)
		if !ok {
			continue
		}
		a := s.Accounts.At(id)
		h, code := v.WeighAccount(a, AsClosed)
		r := AtRisk{Account: id, HF: h.HF, DebtValue: h.DebtValue, CollValue: h.CollValue, Since: d.Since, Code: code}
		if code == core.OK {
			if r.Code, r.BadDebt = v.exposure(a, &queued); r.Code == core.OK && h.Healthy() {
				r.Code = core.Healthy
			}
		}
		out = append(out, r)
	}
	return out
}

// exposure is OK if spared lets some request liquidate the account or write its debt off,
// and also returns the value of its bad debt.
func (s *State) exposure(a accounts.Account, queued *QueuedPayouts) (code core.Code, bad fixed.Int) {
	legs, _ := s.Legs(a, Generous)
	if b, err := BackingOf(legs); err == nil && s.Version >= 3 && s.Insolvent(a.ID, legs, b) {
		bad = storage.Must(fixed.Sub(b.Debt, b.Supply))
	}
	// The pair that is tried has reliable prices if any has.
	var debtPool, collPool string
	for _, l := range legs {
		reliable := s.liquidationPriceCode(l.Pool) == core.OK
		if !l.Debt.IsZero() && (reliable && !s.Host.OnHaltedChain(l.Pool) || debtPool == "") {
			debtPool = l.Pool
		}
		if !l.Collateral.IsZero() && bad.IsZero() && (reliable || collPool == "") {
			collPool = l.Pool
		}
	}
	if code = s.spared(a, debtPool, collPool, queued); code != core.OK {
		return code, fixed.Int{}
	}
	return core.OK, bad
}

// NoteDips records the accounts that have fallen below a health factor of 1, and forgets those that
// have recovered. From protocol version 3 on it first calls protect for each recorded account, which
// may make the account healthy.
func (x *Execution) NoteDips(protect func(core.AccountID, *QueuedPayouts)) {
	s := x.State
	below := s.Unhealthy()
	for _, id := range below {
		if !s.Dips.Has(id) {
			s.Dips.Put(id, Dip{Since: s.Millis, Round: s.newestRound(s.Accounts.At(id))})
		}
	}
	var queued QueuedPayouts
	for _, id := range s.Dips.Keys() {
		_, found := slices.BinarySearch(below, id)
		if s.Version >= 3 {
			protect(id, &queued)
			h, code := s.WeighAccount(s.Accounts.At(id), AsClosed)
			found = found && code == core.OK && !h.Healthy() // It may have been rescued.
		}
		if !found {
			s.Dips.Delete(id)
		}
	}
}

package lending

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Dip is an account that was below HF 1 at the last evaluation: when ledger time
// passed a 15 s mark, or a price round closed.
type Dip struct {
	Since uint64 `cbor:"1,keyasint"` // ledger time of the evaluation that found it first, ms
	Round uint64 `cbor:"2,keyasint"` // newest price round of its assets then
}

// newestRound is the newest closed round of the assets in an account's
// positions.
func (s *State) newestRound(a accounts.Account) (round uint64) {
	for _, at := range a.Positions {
		round = max(round, s.Prices.At(at.Pool).Round)
	}
	return round
}

// graced reports whether a liquidation must wait because the borrower has only
// just fallen below HF 1: one bad round must not cost him his collateral. The
// grace ends when every asset of his has closed a later round and 15 s passed,
// or after FirstDipSeconds; at HF 0.95 and below there is none. One whom no
// evaluation has found yet has his whole grace before him: the next is at most
// 15 s away.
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
	for _, at := range a.Positions {
		if s.Prices.At(at.Pool).Round <= d.Round {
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

// AtRisk is an account that was below HF 1 at the last evaluation, as it stands
// at ledger time.
type AtRisk struct {
	Account   core.AccountID
	HF        *fixed.Int // WAD; nil: debt-free since, or not to be weighed
	DebtValue fixed.Int  // USD · 10⁸
	CollValue fixed.Int  // USD · 10⁸
	Since     uint64     // ledger time of the evaluation that found it, ms
	Code      core.Code  // why a liquidation would be refused now whatever its amount; OK: it would not
	BadDebt   fixed.Int  // USD · 10⁸ that anybody may have written off now; only under rules version 3
}

// AtRisk returns the accounts in Dips after the given one, ascending, at most
// limit of them, each weighed at ledger time by the functions of liquidate.
func (s *State) AtRisk(after core.AccountID, limit int) []AtRisk {
	v := s.Host.Synced("")
	*v.Suspense = *s.Suspense
	var queued QueuedPayouts
	var out []AtRisk
	for id, d := range s.Dips.From(after) {
		if id == after {
			continue
		}
		if len(out) >= limit {
			break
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
		if !l.Debt.IsZero() && (reliable || debtPool == "") {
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

package lending

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// InsuranceSeconds: a part of the reserve-factor income goes to the insurance
// account whenever ledger time passes a multiple of it. Half a day: the sum
// moves at par, so nothing is lost by waiting, and each sweep is one more event
// to read.
const InsuranceSeconds = 43_200

// MayCover reports whether an account may cover deficits by its own request.
func (s *State) MayCover(id core.AccountID) bool { return slices.Contains(s.Params.Insurance, id) }

// Insures reports whether an account pays for losses without being asked, and therefore has no
// claim after a theft. This holds only for accounts that were named before protocol version 4.
// Members can name any account, so a later vote takes nothing from its owner.
func (s *State) Insures(id core.AccountID) bool {
	return s.MayCover(id) && !slices.Contains(s.VoluntaryInsurers, id)
}

// VoluntaryAmong returns those of a new list of insurance accounts that pay only by request.
func (s *State) VoluntaryAmong(named []core.AccountID) (voluntary []core.AccountID) {
	for _, id := range named {
		if s.Has(core.VoluntaryInsurance) && !s.Insures(id) {
			voluntary = append(voluntary, id)
		}
	}
	return voluntary
}

// SweepInsurance moves InsuranceBps of the TreasuryShares that the reserve
// factor earned since the last sweep to the insurance account (spec: lending
// §9). Shares change hands at par: no value is made. Where it cannot be done the
// income goes on counting: no such account opened yet, or it owes something, so
// that it could not cover; the pool paused or frozen, or with a Deficit, which
// TreasuryShares bear first.
func (x *Execution) SweepInsurance() {
	s := x.State
	if s.Params.InsuranceBps == 0 || len(s.Params.Insurance) == 0 {
		return
	}
	id := s.Params.Insurance[0]
	if a, ok := s.Accounts.Get(id); !ok || a.Indebted() {
		return
	}
	for _, pool := range s.Pools.Keys() {
		p := s.Pools.At(pool)
		if p.Paused || p.Frozen || !p.Deficit.IsZero() {
			continue
		}
		var c fixed.Calc
		part := c.MulDivFloor(p.Uninsured, fixed.New(s.Params.InsuranceBps), fixed.Bps).Min(p.TreasuryShares)
		if c.Err() != nil || part.IsZero() {
			continue
		}
		a := s.Accounts.At(id)
		at := a.Position(pool)
		at.Supply = c.Add(at.Supply, part)
		p.SupplyShares = c.Add(p.SupplyShares, part)
		p.TreasuryShares = c.Sub(p.TreasuryShares, part)
		p.Uninsured = fixed.Int{}
		s.recordShares(&p.Treasury.Insured, part, &p)
		if code := s.Store(&c, a, at, p); code != core.OK {
			panic("insurance sweep: " + string(code))
		}
		x.Emit(core.Event{Name: "insured", Account: id, Asset: pool, Amount: part.String(), Note: "SupplyShares"})
	}
}

// Socialise runs what a two-step vote decided: every claim in the pool bears its
// part of the Deficit (spec: lending §9). The caller refreshes the rates.
func (x *Execution) Socialise(pool string) core.Code {
	s := x.State
	if s.Has(core.FairDeficits) && !s.Pools.At(pool).Deficit.IsZero() {
		if code := x.chargeBeforeLenders(pool); code != core.OK || s.Pools.At(pool).Deficit.IsZero() {
			return code
		}
	}
	deficit := s.Pools.At(pool).Deficit
	if code := s.Socialise(pool); code != core.OK {
		return code
	}
	x.Emit(core.Event{Name: "socialised", Asset: pool, Amount: deficit.String(), Note: s.Pools.At(pool).SupplyIndex.String()})
	return core.OK
}

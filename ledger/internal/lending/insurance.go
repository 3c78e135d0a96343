package lending

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// InsuranceSeconds is the interval at which a part of the reserve factor's income moves to the insurance account.
// Half a day suffices: the shares move at par, so waiting loses nothing, and each sweep adds an event.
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

// SweepInsurance moves InsuranceBps of the TreasuryShares that the reserve factor has earned since
// the last sweep to the first insurance account, at par (spec: lending §9). The income accumulates
// instead while that account does not exist or has debt, which the income would secure,
// and while the pool is paused, is frozen or has a Deficit, which the treasury bears first.
func (x *Execution) SweepInsurance() {
	s := x.State
	if s.Params.InsuranceBps == 0 || len(s.Params.Insurance) == 0 {
		return
	}
	id := s.Params.Insurance[0]
	if a, ok := s.Accounts.Get(id); !ok || a.Indebted() || s.Host.SuspendsSupply(id) {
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

// Socialise executes the two-step vote that charges a pool's Deficit to all claims in the pool
// (spec: lending §9). The caller refreshes the rates.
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

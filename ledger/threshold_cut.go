package ledger

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// ThresholdCut is a reduction of a pool's liquidation threshold that has passed its vote and is not complete.
// Its times are the earliest possible: an outage or the steps of another proposal can delay it.
type ThresholdCut struct {
	Pool       string
	TargetBps  uint64 // the lowest threshold that the passed proposals lead to
	NextMillis uint64 // ledger time of the next step
	LastMillis uint64 // ledger time of the step that reaches the target
}

// neverMillis is later than every ledger time.
const neverMillis = ^uint64(0)

// votedThreshold is one ballot's target for a pool, with the earliest time of its next step, and the time at which a
// later ballot ends its steps.
type votedThreshold struct{ bps, dueMillis, endMillis uint64 }

// ThresholdCuts returns the pending cuts, ascending by pool.
func (s *State) ThresholdCuts() (cuts []ThresholdCut) {
	if s.Ballots.len() == 0 {
		return nil
	}
	voted := map[string][]votedThreshold{}
	for _, b := range s.Ballots.All() {
		falling, due := s.nextStep(b)
		for _, c := range falling {
			if bps, err := strconv.ParseUint(c.Value, 10, 64); err == nil && c.Name == core.SettingLT {
				voted[c.Pool] = append(voted[c.Pool], votedThreshold{bps, due, s.stepsEnd(b, c)})
			}
		}
	}
	for _, pool := range slices.Sorted(maps.Keys(voted)) {
		if cut := s.scheduleCut(pool, voted[pool]); cut.LastMillis != 0 {
			cuts = append(cuts, cut)
		}
	}
	return cuts
}

// nextStep returns the ratios that carryOutChanges will lower for a ballot, and the earliest time of that step.
func (s *State) nextStep(b Ballot) (falling []Change, dueMillis uint64) {
	if b.Passed == 0 || b.Delay < s.Params.LowerSeconds*1000 { // A cut with a shorter delay is refused, or waitsAgain.
		return nil, 0
	}
	dueMillis = max(b.Due, s.Millis)
	for _, c := range b.Left {
		if !c.Stepped() {
			continue
		}
		if v, ok := s.setting(c); ok && v.Falls(c.Value) {
			falling = append(falling, c)
			if last, ok := s.Lowered.get(c.Pool + "/" + c.Name); ok {
				dueMillis = max(dueMillis, last+s.Params.StepSeconds*1000)
			}
		}
	}
	return falling, dueMillis
}

// stepsEnd returns the time at which supersede will take a change out of a ballot.
func (s *State) stepsEnd(b Ballot, c Change) uint64 {
	end := neverMillis
	for _, later := range s.Ballots.All() {
		if b.passedBefore(later) && later.Sets(c) && s.Has(core.RevocableVotes) && s.expectedToApply(later) {
			end = min(end, later.Due)
		}
	}
	return end
}

// expectedToApply reports whether nothing speaks against a passed ballot today. In doubt, borrowers must hear of the
// cut that it would have ended.
func (s *State) expectedToApply(b Ballot) bool {
	return s.stillValid(b) && len(b.Objections) == 0 && s.Terms(b.Proposal).DelayMillis <= b.Delay
}

// stillValid reports whether the changes that are left of a ballot would give valid parameters now.
func (s *State) stillValid(b Ballot) bool {
	_, _, err := s.validlyChanged(slices.DeleteFunc(slices.Clone(b.Left), func(c Change) bool {
		v, ok := s.setting(c)
		return ok && v.Text() == c.Value
	}))
	return err == nil
}

// scheduleCut follows a pool's threshold step by step, each toward the lowest target that is active then.
// LastMillis is 0 if no step will be taken.
func (s *State) scheduleCut(pool string, voted []votedThreshold) ThresholdCut {
	cut := ThresholdCut{Pool: pool, TargetBps: s.Pools.at(pool).Param.LT}
	for earliest := s.Millis; ; earliest = cut.LastMillis + s.Params.StepSeconds*1000 {
		millis, toward := neverMillis, cut.TargetBps
		for _, v := range voted {
			if at := max(earliest, v.dueMillis); v.bps < cut.TargetBps && at < v.endMillis && (at < millis || at == millis && v.bps < toward) {
				millis, toward = at, v.bps
			}
		}
		if toward == cut.TargetBps {
			return cut
		}
		cut.TargetBps -= min(cut.TargetBps-toward, core.MaxStepBps)
		cut.NextMillis, cut.LastMillis = cmp.Or(cut.NextMillis, millis), millis
	}
}

// ThresholdCutsOf returns the pending cuts that affect an account's loan. A simple loan that can still be granted
// is affected too. An escrow loan is not, because its contract fixes its threshold.
func (s *State) ThresholdCutsOf(id AccountID) []ThresholdCut {
	return slices.DeleteFunc(s.ThresholdCuts(), func(c ThresholdCut) bool {
		if a := s.Accounts.at(id); a.Indebted() {
			return a.Position(c.Pool).Supply.IsZero()
		}
		l, ok := s.Loans.get(id)
		return !ok || l.Phase != LoanWaiting || s.Millis > l.Until || l.CollateralPool != c.Pool
	})
}

// HealthFactorAfterCuts returns an account's health factor after the cuts at the current prices and balances, or nil
// without debt or prices. A simple loan that waits to be granted is valued by its terms.
func (s *State) HealthFactorAfterCuts(id AccountID, cuts []ThresholdCut) *fixed.Int {
	v := s.scratch(id)
	for _, c := range cuts {
		p := v.Pools.at(c.Pool)
		p.Param.LT = c.TargetBps
		v.Pools.put(c.Pool, p)
	}
	if l, ok := s.Loans.get(id); ok && l.Phase == LoanWaiting && !s.Accounts.at(id).Indebted() {
		return lendingOf(v).HealthFactorOf(l.CollateralPool, l.Collateral, l.Pool, l.Amount)
	}
	h, _ := lendingOf(v).Health(id)
	return h.HF
}

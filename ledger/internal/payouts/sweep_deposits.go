package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Wait adds deposits to those that wait under a key.
func (s *State) Wait(key string, ids ...string) {
	ids = slices.Concat(s.Waiting.At(key), ids)
	if s.Version >= 3 && len(ids) > MaxWaitingAtAddress {
		ids = s.mergeSmallest(ids)
	}
	s.Waiting.Put(key, ids)
	s.SweepDue(key)
}

// mergeSmallest adds the amounts of the smallest deposits to the next larger one, so that
// MaxWaitingAtAddress are left. Nothing is lost: they are credited with that deposit.
func (s *State) mergeSmallest(ids []string) []string {
	ids = s.largestFirst(ids)
	into := s.Inflows.At(ids[MaxWaitingAtAddress-1])
	for _, id := range ids[MaxWaitingAtAddress:] {
		in := s.Inflows.At(id)
		into.Amount = storage.Must(fixed.Add(into.Amount, in.Amount))
		into.Owed = plus(into.Owed, in.Owed)
		into.Height, into.Reverts, into.Doubtful = max(into.Height, in.Height), max(into.Reverts, in.Reverts), into.Doubtful || in.Doubtful
		into.Millis = min(into.Millis, in.Millis) // Coins that are owed to a loan stay so (ledger/rescue.go).
		in.State, in.MergedInto = core.InflowSmall, into.ID
		s.Inflows.Put(id, in)
	}
	s.Inflows.Put(into.ID, into)
	return slices.Clip(ids[:MaxWaitingAtAddress])
}

func (s *State) largestFirst(ids []string) []string {
	ids = slices.Clone(ids)
	slices.SortStableFunc(ids, func(a, b string) int { return s.Inflows.Row(b).Amount.Cmp(s.Inflows.Row(a).Amount) })
	return ids
}

// selectDeposits chooses the deposits of an address that its next sweep carries: normally all.
// A failed estimate means that the token is paused, or that one deposit is gone because its
// block was reorganized. The ledger cannot tell which, so successive estimates try all
// deposits, one alone, and all but that one, for each deposit in turn.
func (s *State) selectDeposits(key string, failures uint64) (now, later []string) {
	ids := s.Waiting.At(key)
	if failures%3 == 0 || len(ids) == 1 {
		return ids, nil
	}
	ids = s.largestFirst(ids)
	i := int(failures / 3 % uint64(len(ids)))
	one := []string{ids[i]}
	others := slices.Delete(ids, i, i+1)
	if failures%3 == 1 {
		return one, others
	}
	return others, one
}

// Sum returns the total amount of the given deposits.
func (s *State) Sum(ids []string) (total fixed.Int) {
	for _, id := range ids {
		total = storage.Must(fixed.Add(total, s.Inflows.At(id).Amount))
	}
	return total
}

// oldest returns the ledger time at which the first of the given deposits was attested.
func (s *State) oldest(ids []string) uint64 {
	millis := s.Millis
	for _, id := range ids {
		millis = min(millis, s.Inflows.At(id).Millis)
	}
	return millis
}

// carry notes that a sweep carries its deposits, and that only the rest still waits.
func (s *State) carry(o core.Outflow, rest []string) {
	for _, id := range o.Carries {
		in := s.Inflows.At(id)
		in.State, in.Outflow = core.InflowSweeping, o.ID
		s.Inflows.Put(id, in)
	}
	key := o.From + "/" + o.Asset
	s.Waiting.Delete(key)
	if len(rest) > 0 {
		s.Waiting.Put(key, rest)
	}
}

// Uncarry returns the deposits of a failed sweep to the waiting list. reverted means that the float
// has paid for the attempt.
func (s *State) Uncarry(o core.Outflow, reverted bool) {
	key := o.From + "/" + o.Asset
	if a, _ := s.Asset(o.Asset); a.IsNative() { // ether is credited already, and never merged
		s.markUncredited(o.Carries, core.InflowWaiting, 0) // except at a retired address
		s.Waiting.Put(key, slices.Concat(o.Carries, s.Waiting.At(key)))
		return
	}
	for _, id := range o.Carries {
		in := s.Inflows.At(id)
		in.State, in.Outflow = core.InflowWaiting, 0
		if reverted {
			in.Reverts++
		}
		s.Inflows.Put(id, in)
	}
	later := s.Waiting.At(key)
	s.Waiting.Put(key, o.Carries)
	s.Wait(key, later...)
}

package ledger

import (
	"cmp"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// This file decides what happens when several proposals concern the same thing.

// BallotFor returns the pending ballot for which a proposal counts as a yes, because both have the
// same effect. From MergedVotes on the ledger applies this itself, and before that nodes do.
//
// A ballot that has passed qualifies too, so that a late member does not open a duplicate. Of
// several ballots, the one with the most votes is chosen, and then the oldest.
func (s *State) BallotFor(p Proposal) (best Ballot, found bool) {
	if !p.Mergeable() {
		return best, false
	}
	for _, b := range s.Ballots.All() {
		if !b.Proposal.SameEffect(p) || b.Passed != 0 && s.outdated(b) {
			continue
		}
		if !found || cmp.Or(cmp.Compare(len(b.Yes), len(best.Yes)), cmp.Compare(best.Opened, b.Opened)) > 0 {
			best, found = b, true
		}
	}
	return best, found
}

// outdated reports whether passing a ballot again would differ from having passed it: it may no
// longer have the last word on all its parameters, or its delay has changed with their values.
func (s *State) outdated(b Ballot) bool {
	for _, other := range s.Ballots.All() {
		if b.passedBefore(other) && slices.ContainsFunc(b.Left, other.Sets) {
			return true
		}
	}
	return len(b.Left) < len(b.Proposal.Changes) || b.Delay != s.Terms(b.Proposal).DelayMillis
}

// passedBefore reports whether both ballots have passed, and b did so first.
func (b Ballot) passedBefore(other Ballot) bool {
	return b.Passed != 0 && cmp.Or(cmp.Compare(b.Passed, other.Passed), cmp.Compare(b.PassedHeight, other.PassedHeight)) < 0
}

// Sets reports whether a ballot has yet to set the parameter of a change.
func (b Ballot) Sets(c Change) bool {
	return slices.ContainsFunc(b.Left, func(own Change) bool { return own.Pool == c.Pool && own.Name == c.Name })
}

// Supersedes reports whether a change that becomes due ends the pending changes of its parameter that passed before it.
// Under protocol version 5, only those of LTV limits and liquidation thresholds do.
func (s *State) Supersedes(c Change) bool {
	return s.Has(core.LastVoteWins) || s.Has(core.RevocableVotes) && c.Stepped()
}

// supersede takes the parameters that a due ballot sets out of the ballots that passed before it, whether
// or not their steps have begun. Their other changes stay.
func (x *execution) supersede(later Ballot) {
	s := x.s
	for _, key := range s.Ballots.keys() {
		b := s.Ballots.at(key)
		if !b.passedBefore(later) {
			continue
		}
		left := slices.DeleteFunc(slices.Clone(b.Left), func(c Change) bool { return s.Supersedes(c) && later.Sets(c) })
		switch {
		case len(left) == len(b.Left):
		case len(left) == 0:
			x.decide(key, DecidedSuperseded, OK)
		default:
			b.Left = left
			s.Ballots.put(key, b)
		}
	}
}

// waitsAgain gives a due ballot a new delay if it now needs a longer one than it had, and reports whether it did. An
// earlier raise turns its own correction into a cut, for example. Borrowers get the whole notice of that cut. Like
// every ballot that is due and valid, it ends the earlier changes of its parameters.
func (x *execution) waitsAgain(key string) bool {
	s := x.s
	b := s.Ballots.at(key)
	if !s.Has(core.LastVoteWins) || b.Proposal.Kind != ProposeSet {
		return false
	}
	delay := s.Terms(Proposal{Kind: ProposeSet, Changes: b.Left}).DelayMillis
	if delay <= b.Delay || !s.stillValid(b) {
		return false
	}
	x.supersede(b)
	b.Due = s.Millis + delay
	b.Delay = b.Due - b.Passed
	s.Ballots.put(key, b)
	return true
}

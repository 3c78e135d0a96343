package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// absurdFactor is how far a member's own estimate must be from a plan before
// it says so.
const absurdFactor = 3

// absurd: f+1 members, one of them honest, find the price of the newest
// transaction absurd, and so does the agreed rate by now, which may not move as
// fast as the market (spec: outflows §7).
func (s *State) absurd(b batches.Batch) bool {
	a := b.Newest()
	e, ok := s.Committee.EpochNumber(a.Epoch)
	if !ok || len(a.Absurd) < e.F+1 || b.Full(false) {
		return false
	}
	rate, ok := s.FreshRate(b.Chain)
	if !ok {
		return false
	}
	was, is := a.FeeRate(), rate.Rate
	if a.Ethereum != nil {
		is = rate.Tip + 2*rate.Rate
	}
	return 3*is <= 2*was || 2*is >= 3*was
}

// FeeAbsurd: a member's own estimate is more than threefold away from what an
// attempt pays.
func (x *Execution) FeeAbsurd(m core.MemberID, f FeeAbsurd) core.Code {
	s := x.State
	b, ok := s.Batches.Get(f.Batch)
	if !ok || b.Kind != batches.BatchPay || b.Done || b.Spent != nil || b.Newest().Body != f.Body || core.Numbered(b.Chain) {
		return core.OK // about a transaction that is no more the newest, or soon is not
	}
	a := b.Newest()
	if e, ok := s.Committee.EpochNumber(a.Epoch); !ok || !e.Has(m) {
		return core.NotAllowed
	}
	a.Absurd = core.WithMember(a.Absurd, m)
	b.Attempts = slices.Clone(b.Attempts)
	b.Attempts[len(b.Attempts)-1] = a
	s.Batches.Put(b.ID, b)
	return core.OK
}

// FeeIsAbsurd reports whether a member whose own estimate is r should say so of
// an attempt: compared as the ledger compares, clamped alike.
func (s *State) FeeIsAbsurd(chain string, a batches.Attempt, r core.FeeReport) bool {
	if core.Numbered(chain) {
		return false
	}
	p, _ := s.Chain(chain)
	own := min(max(r.Rate, p.MinRate), p.MaxRate)
	if a.Ethereum != nil {
		own = min(max(r.Tip, p.MinTip)+2*own, p.MaxRate)
	}
	return own > absurdFactor*a.FeeRate() || a.FeeRate() > absurdFactor*own
}

package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// absurdFactor is the factor by which a member's fee estimate must differ from a plan for the member to report it.
const absurdFactor = 3

// absurd reports whether the newest transaction must be repriced: f+1 members, so at least one
// honest one, have reported its fee as absurd, and the agreed rate, which may lag the market,
// differs by a factor of 1.5 or more (spec: outflows §7).
func (s *State) absurd(b batches.Batch) bool {
	a := b.Newest()
	e, ok := s.Committee.EpochNumber(a.Epoch)
	if !ok || len(a.Absurd) < e.F+1 || b.Full(false) || !s.reprices(b.Chain) {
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

// reprices reports whether absurd fees are corrected on a chain. An EVM transaction pays only the current base fee.
func (s *State) reprices(chain string) bool {
	return !core.Numbered(chain) && (!core.IsEVM(chain) || !s.Has(core.GasWindow))
}

// FeeAbsurd records a member's report that the fee rate of a batch's newest attempt is absurd.
func (x *Execution) FeeAbsurd(m core.MemberID, f FeeAbsurd) core.Code {
	s := x.State
	b, ok := s.Batches.Get(f.Batch)
	if !ok || b.Kind != batches.BatchPay || b.Done || b.Spent != nil || b.Newest().Body != f.Body || core.Numbered(b.Chain) {
		return core.OK // The transaction is no longer the newest, or cannot be repriced.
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

// FeeIsAbsurd reports whether a member whose own estimate is r should attest that an attempt's fee
// is absurd. It clamps the estimate to the chain's limits, as the ledger does.
func (s *State) FeeIsAbsurd(chain string, a batches.Attempt, r core.FeeReport) bool {
	if !s.reprices(chain) {
		return false
	}
	p, _ := s.Chain(chain)
	own := min(max(r.Rate, p.MinRate), p.MaxRate)
	if a.Ethereum != nil {
		own = min(max(r.Tip, p.MinTip)+2*own, p.MaxRate)
	}
	return own > absurdFactor*a.FeeRate() || a.FeeRate() > absurdFactor*own
}

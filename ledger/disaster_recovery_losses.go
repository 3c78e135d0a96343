package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// A payout of a lost history shows as the loss of a whole coin. Its change arrives separately, and a
// vote records the payout itself. The loss is therefore counted only when the disaster recovery and
// those votes have ended, or before lenders would bear it.

// OpenLoss is the Bitcoin pool's loss from a lost history that is not counted yet, in satoshi.
type OpenLoss struct {
	Spent     fixed.Int `cbor:"1,keyasint"` // coins that are gone
	Uncovered fixed.Int `cbor:"2,keyasint"` // the part of Spent that the treasury could not pay
	Regained  fixed.Int `cbor:"3,keyasint"` // change, and payouts that votes have recorded
}

// changeOpenLoss applies a change to the open loss, and reports whether there is one.
func (s *State) changeOpenLoss(change func(*OpenLoss)) bool {
	if s.LostHistory == nil || !s.quenching() && s.LostHistory.Loss.Spent.IsZero() {
		return false
	}
	s.changeLostHistory(func(h *LostHistory) { change(&h.Loss) })
	return true
}

func (h *payoutsHost) DefersLoss(spent, uncovered fixed.Int) bool {
	return (*State)(h).changeOpenLoss(func(l *OpenLoss) {
		l.Spent, l.Uncovered = addCapped(l.Spent, spent), addCapped(l.Uncovered, uncovered)
	})
}

func (h *payoutsHost) NoteRegained(sats fixed.Int) {
	(*State)(h).changeOpenLoss(func(l *OpenLoss) { l.Regained = addCapped(l.Regained, sats) })
}

// openLossIsDue reports whether the open loss can no longer shrink.
func (s *State) openLossIsDue() bool {
	if s.LostHistory == nil || s.LostHistory.Loss == (OpenLoss{}) || s.quenching() {
		return false
	}
	for _, b := range s.Ballots.all() {
		p := b.Proposal
		if s.supported(b) && (p.Kind == ProposeDebit && p.Act.Asset == custody.BtcAsset || p.RecordsPayout() && s.Outflows.at(p.Act.Outflow).Asset == custody.BtcAsset) {
			return false
		}
	}
	return true
}

// countOpenLoss takes what was regained out of the treasury's statement, and has insurers and bonds
// pay what is still missing.
func (x *execution) countOpenLoss() {
	s := x.s
	loss := s.LostHistory.Loss
	s.changeLostHistory(func(h *LostHistory) { h.Loss = OpenLoss{} })
	p, listed := s.Pools.get(custody.BtcAsset)
	if !listed {
		return
	}
	p.Treasury.Losses = must(fixed.Sub(p.Treasury.Losses, p.Treasury.Losses.Min(loss.Spent).Min(loss.Regained)))
	s.Pools.put(custody.BtcAsset, p)
	s.lending().Sync()
	x.lending().Bear(custody.BtcAsset, loss.Uncovered.Min(p.Deficit))
	s.lending().RefreshRates()
}

// socialise carries out the vote that charges a pool's Deficit to its lenders.
func (x *execution) socialise(pool string) Code {
	if pool == custody.BtcAsset && x.s.LostHistory != nil {
		if x.countOpenLoss(); x.s.Pools.at(pool).Deficit.IsZero() {
			return OK
		}
	}
	return x.lending().Socialise(pool)
}

package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// A payout of a lost history shows as the loss of a whole coin. Its change arrives separately, and a
// vote records the payout itself. The loss is therefore counted only when the disaster recovery has ended,
// less what those votes would regain, or before lenders would bear it.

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

// expectedBack is the bitcoin that pending votes on a lost history's payouts would regain.
func (s *State) expectedBack() (sats fixed.Int) {
	for _, b := range s.Ballots.All() {
		switch p := b.Proposal; {
		case !s.supported(b):
		case p.Kind == ProposeDebit && p.Act.Asset == custody.BtcAsset:
			sats = addCapped(sats, p.Act.Amount)
		case p.RecordsPayout() && s.Outflows.at(p.Act.Outflow).Asset == custody.BtcAsset:
			sats = addCapped(sats, s.Outflows.at(p.Act.Outflow).Gross)
		}
	}
	return sats
}

// countOpenLoss has insurers and bonds pay what is missing beyond an amount that is still expected.
// Once that is zero, it closes the loss and takes what was regained out of the treasury's statement.
func (x *execution) countOpenLoss(expected fixed.Int) {
	s := x.s
	loss, p := s.LostHistory.Loss, s.Pools.at(custody.BtcAsset)
	due := must(fixed.Sub(loss.Uncovered.Min(p.Deficit), expected.Min(loss.Uncovered).Min(p.Deficit)))
	if loss.Uncovered = must(fixed.Sub(loss.Uncovered, due)); expected.IsZero() {
		p.Treasury.Losses = must(fixed.Sub(p.Treasury.Losses, p.Treasury.Losses.Min(loss.Spent).Min(loss.Regained)))
		s.Pools.put(custody.BtcAsset, p)
		loss = OpenLoss{}
	} else {
		loss.Uncovered = loss.Uncovered.Min(expected)
	}
	s.changeLostHistory(func(h *LostHistory) { h.Loss = loss })
	if !due.IsZero() {
		lendingOf(s).Sync()
		x.lending().Bear(custody.BtcAsset, due)
		lendingOf(s).RefreshRates()
	}
}

func (s *State) hasOpenLoss() bool { return s.LostHistory != nil && s.LostHistory.Loss != OpenLoss{} }

// socialise carries out the vote that charges a pool's Deficit to its lenders.
func (x *execution) socialise(pool string) Code {
	if pool == custody.BtcAsset && x.s.hasOpenLoss() {
		if x.countOpenLoss(fixed.Int{}); x.s.Pools.at(pool).Deficit.IsZero() {
			return OK
		}
	}
	return x.payouts().Socialise(pool)
}

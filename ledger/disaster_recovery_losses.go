package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// A payout of a lost history shows as the loss of a whole coin. Its change arrives separately, and a
// vote records the payout itself. The loss is therefore counted only when the disaster recovery has ended,
// less what those votes would regain, or before lenders would bear it.

// OpenLoss is the loss of a UTXO chain's pool from a lost history that is not counted yet, in base units.
type OpenLoss struct {
	Spent     fixed.Int `cbor:"1,keyasint"` // coins that are gone
	Uncovered fixed.Int `cbor:"2,keyasint"` // the part of Spent that the treasury could not pay
	Regained  fixed.Int `cbor:"3,keyasint"` // change, and payouts that votes have recorded
}

// openLoss returns the open loss of a chain, or the zero value.
func (s *State) openLoss(chain string) OpenLoss {
	if s.LostHistory == nil {
		return OpenLoss{}
	}
	return s.LostHistory.Losses.Get(chain, s.LostHistory.Loss)
}

func (s *State) putOpenLoss(chain string, loss OpenLoss) {
	s.changeLostHistory(func(h *LostHistory) { h.Losses.Set(chain, &h.Loss, loss) })
}

// changeOpenLoss applies a change to a chain's open loss, and reports whether there is one.
func (s *State) changeOpenLoss(chain string, change func(*OpenLoss)) bool {
	loss := s.openLoss(chain)
	if s.LostHistory == nil || !s.quenching() && loss.Spent.IsZero() {
		return false
	}
	change(&loss)
	s.putOpenLoss(chain, loss)
	return true
}

func (h *payoutsHost) DefersLoss(chain string, spent, uncovered fixed.Int) bool {
	return (*State)(h).changeOpenLoss(chain, func(l *OpenLoss) {
		l.Spent, l.Uncovered = addCapped(l.Spent, spent), addCapped(l.Uncovered, uncovered)
	})
}

func (h *payoutsHost) NoteRegained(chain string, sats fixed.Int) {
	(*State)(h).changeOpenLoss(chain, func(l *OpenLoss) { l.Regained = addCapped(l.Regained, sats) })
}

// expectedBack is the amount of an asset that pending votes on a lost history's payouts would regain.
func (s *State) expectedBack(asset string) (sats fixed.Int) {
	for _, b := range s.Ballots.All() {
		switch p := b.Proposal; {
		case !s.supported(b):
		case p.Kind == ProposeDebit && p.Act.Asset == asset:
			sats = addCapped(sats, p.Act.Amount)
		case p.RecordsPayout() && s.Outflows.at(p.Act.Outflow).Asset == asset:
			sats = addCapped(sats, s.Outflows.at(p.Act.Outflow).Gross)
		}
	}
	return sats
}

// countOpenLoss has insurers and bonds pay what is missing beyond an amount that is still expected.
// Once that is zero, it closes the loss and takes what was regained out of the treasury's statement.
func (x *execution) countOpenLoss(chain string, expected fixed.Int) {
	s, asset := x.s, core.CoinAsset(chain)
	loss, p := s.openLoss(chain), s.Pools.at(asset)
	due := must(fixed.Sub(loss.Uncovered.Min(p.Deficit), expected.Min(loss.Uncovered).Min(p.Deficit)))
	if loss.Uncovered = must(fixed.Sub(loss.Uncovered, due)); expected.IsZero() {
		p.Treasury.Losses = must(fixed.Sub(p.Treasury.Losses, p.Treasury.Losses.Min(loss.Spent).Min(loss.Regained)))
		s.Pools.put(asset, p)
		loss = OpenLoss{}
	} else {
		loss.Uncovered = loss.Uncovered.Min(expected)
	}
	s.putOpenLoss(chain, loss)
	if !due.IsZero() {
		lendingOf(s).Sync()
		x.lending().Bear(asset, due)
		lendingOf(s).RefreshRates()
	}
}

func (s *State) hasOpenLoss(a AssetParam) bool { return s.openLoss(s.CoinChain(a.ID)) != OpenLoss{} }

// countOpenLosses counts the open losses once the disaster recovery has ended.
func (x *execution) countOpenLosses() {
	if x.s.LostHistory == nil || x.s.quenching() {
		return
	}
	for _, a := range x.s.Assets {
		if x.s.hasOpenLoss(a) {
			x.task("lost coins", func(x *execution) { x.countOpenLoss(x.s.CoinChain(a.ID), x.s.expectedBack(a.ID)) })
		}
	}
}

// socialise carries out the vote that charges a pool's Deficit to its lenders.
func (x *execution) socialise(pool string) Code {
	if a, _ := x.s.Asset(pool); x.s.hasOpenLoss(a) {
		if x.countOpenLoss(x.s.CoinChain(pool), fixed.Int{}); x.s.Pools.at(pool).Deficit.IsZero() {
			return OK
		}
	}
	return x.payouts().Socialise(pool)
}

package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// A payout of a lost history shows as the loss of a whole coin, and its change arrives separately.
// From protocol version 4 on, insurers and bonds therefore pay only when the disaster recovery ends,
// or before lenders do, and only what is still missing then.

// defersLoss notes a new part of the Bitcoin pool's Deficit, and reports whether its cover waits.
func (s *State) defersLoss(sats fixed.Int) bool {
	n, fits := sats.Uint64()
	if !s.Has(core.FairDeficits) || !s.quenching() || !fits {
		return false
	}
	q := *s.Quenched
	q.LostSats += n
	s.Quenched = &q
	return true
}

func (s *State) deferredLoss() uint64 {
	if s.Quenched == nil {
		return 0
	}
	return s.Quenched.LostSats
}

// bearDeferredLoss has insurers and bonds pay what is left of the deferred loss.
func (x *execution) bearDeferredLoss() {
	s := x.s
	lost := s.deferredLoss()
	if lost == 0 {
		return
	}
	q := *s.Quenched
	q.LostSats = 0
	s.Quenched = &q
	s.lending().Sync()
	x.lending().Bear(custody.BtcAsset, fixed.New(lost).Min(s.Pools.at(custody.BtcAsset).Deficit))
	s.lending().RefreshRates()
}

// socialise carries out the vote that charges a pool's Deficit to its lenders.
func (x *execution) socialise(pool string) Code {
	if pool == custody.BtcAsset && x.s.deferredLoss() > 0 {
		if x.bearDeferredLoss(); x.s.Pools.at(pool).Deficit.IsZero() {
			return OK
		}
	}
	return x.lending().Socialise(pool)
}

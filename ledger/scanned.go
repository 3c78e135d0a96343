package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// KindScanned is the attestation that carries a list of HeightReport without hashes, from protocol version 4
// on. Each names the final height up to which the member has read every block of a chain, and has found
// nothing there that the ledger still lacks.
const KindScanned = core.KindScanned

func (x *execution) scanned(m MemberID, reports []HeightReport) Code {
	s := x.s
	if !s.Has(core.ScannedHeights) || len(reports) == 0 || len(reports) > core.MaxReports {
		return Malformed
	}
	seat := s.Seats.at(m.String())
	for _, r := range reports {
		if _, ok := s.Chain(r.Chain); !ok || r.Hash != "" || r.Height > core.MaxClockMillis {
			return Malformed
		}
		seat.Scanned = core.Upsert(seat.Scanned, r, func(h HeightReport) string { return h.Chain })
	}
	s.Seats.put(m.String(), seat)
	return OK
}

// ScannedBy returns the height that a member last reported as scanned, or 0.
func (s *State) ScannedBy(m MemberID, chain string) uint64 {
	for _, r := range s.Seats.at(m.String()).Scanned {
		if r.Chain == chain {
			return r.Height
		}
	}
	return 0
}

// Scanned returns the (f+1)-th lowest of the members' scanned heights, in which silence counts as 0.
// Faulty members can neither hold it down nor raise it above every honest report. It can fall.
func (s *State) Scanned(chain string) uint64 {
	e := s.Epoch()
	heights := make([]uint64, len(e.Members))
	for i, m := range e.Members {
		heights[i] = s.ScannedBy(m.ID, chain)
	}
	slices.Sort(heights)
	return heights[e.F]
}

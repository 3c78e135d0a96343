package history

import (
	"cmp"
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

const (
	minute = 60_000 // ms of ledger time
	hour   = 60 * minute
	// minutesKept covers the last day. These samples stay in memory, because on disk they would displace the records
	// that users look up.
	minutesKept = 24 * 60
)

// marketsKey is the index key of the records that carry Markets.
const marketsKey = Key("m/")

// Market is a sample of a pool at a record's time.
type Market struct {
	Pool        string `cbor:"1,keyasint"`
	SupplyAPY   string `cbor:"2,keyasint"` // RAY, like the next four fields
	BorrowAPY   string `cbor:"3,keyasint"`
	SupplyIndex string `cbor:"4,keyasint"`
	BorrowIndex string `cbor:"5,keyasint"`
	Utilisation string `cbor:"6,keyasint"`
	Low         string `cbor:"7,keyasint,omitempty"` // price, USD · 10⁸ per whole token; none before the first round
	High        string `cbor:"8,keyasint,omitempty"`
	FixedHeight uint64 `cbor:"9,keyasint,omitempty"` // Bitcoin height up to which fixed-rate loans have accrued
}

// MarketsOf samples all pools if a command has moved the ledger time from before into a new minute. Otherwise it
// returns nil.
func MarketsOf(s *ledger.State, before uint64) (out []Market) {
	if s.Millis/minute == before/minute {
		return nil
	}
	for id := range s.Pools.All() {
		m, code := s.Market(id)
		if code != ledger.OK {
			continue
		}
		x := Market{
			Pool: id, SupplyAPY: m.SupplyAPY.String(), BorrowAPY: m.BorrowAPY.String(), Utilisation: m.Utilisation.String(),
			SupplyIndex: m.Pool.SupplyIndex.String(), BorrowIndex: m.Pool.BorrowIndex.String(), FixedHeight: m.Pool.Fixed.Height,
		}
		if m.Price.Millis != 0 {
			x.Low, x.High = m.Price.Low.String(), m.Price.High.String()
		}
		out = append(out, x)
	}
	return out
}

// noteMarkets keeps each minute's sample in memory, and each hour's first sample on disk. The replay after a restart
// restores the samples in memory. The caller holds mu.
func (s *Store) noteMarkets(r Record) Record {
	if len(r.Markets) == 0 {
		return r
	}
	if n := len(s.minutes); n == 0 || s.minutes[n-1].Height < r.Height {
		s.minutes = append(s.minutes, Record{Height: r.Height, Millis: r.Millis, Markets: r.Markets})
		s.minutes = s.minutes[max(0, len(s.minutes)-minutesKept):]
	}
	if r.Millis/hour == s.hour {
		r.Markets = nil
	} else if r.Height > s.last {
		s.hour = r.Millis / hour
	}
	return r
}

// Markets returns the first record with Markets in each step from a time on, oldest first. The time and the step are in
// milliseconds of ledger time.
func (s *Store) Markets(from, step uint64) ([]Record, error) {
	s.mu.Lock()
	all := slices.Clone(s.minutes)
	s.mu.Unlock()
	below := uint64(0)
	const page = 512
	for {
		rs, err := s.Find(marketsKey, below, page)
		if err != nil {
			return nil, err
		}
		all = append(all, rs...)
		if len(rs) < page || rs[len(rs)-1].Millis < from {
			break
		}
		below = rs[len(rs)-1].Height
	}
	slices.SortFunc(all, func(a, b Record) int { return cmp.Compare(a.Height, b.Height) })
	var out []Record
	for _, r := range all {
		if r.Millis < from || len(out) > 0 && r.Millis/step == out[len(out)-1].Millis/step {
			continue
		}
		out = append(out, r)
	}
	return out, nil
}

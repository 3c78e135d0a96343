// Package pricefile reads histories of prices from CSV files, as exchanges and spreadsheets save them.
//
// A row has a time and either one price or a candle. The reader detects the encoding, the
// separator, the header, and the formats of times and numbers. It rejects a file that can be read in
// two ways, and its errors name the file, the line and the cause.
package pricefile

import (
	"slices"
	"sort"
	"time"
)

// Series is a history of prices with at least two rows.
type Series struct {
	Name string // of its file

	rows    []row // oldest first, with distinct times
	candles bool
	step    time.Duration // the median distance between rows
}

// row is a candle. All four values of a single price are equal.
type row struct {
	time                   time.Time
	open, high, low, close float64
	line                   int
}

// Extreme selects the low or the high of a candle.
type Extreme bool

// The extremes of a candle.
const (
	Low  Extreme = false
	High Extreme = true
)

func newSeries(rows []row, candles bool) *Series {
	steps := make([]time.Duration, len(rows)-1)
	for i := range steps {
		steps[i] = rows[i+1].time.Sub(rows[i].time)
	}
	slices.Sort(steps)
	return &Series{rows: rows, candles: candles, step: steps[(len(steps)-1)/2]}
}

// Start returns the time of the first row.
func (s *Series) Start() time.Time { return s.rows[0].time }

// End returns the time at which the last row ends.
func (s *Series) End() time.Time { return s.rows[len(s.rows)-1].time.Add(s.step) }

// At returns the price at a time. A single price holds until the next row. A candle moves in
// straight lines from its open to one extreme, which it reaches at half time, and on to its close.
func (s *Series) At(t time.Time, extreme Extreme) float64 {
	next := sort.Search(len(s.rows), func(i int) bool { return s.rows[i].time.After(t) })
	r := s.rows[max(next-1, 0)]
	if !s.candles {
		return r.close
	}
	middle := r.low
	if extreme == High {
		middle = r.high
	}
	part := min(max(float64(t.Sub(r.time))/float64(s.step), 0), 1)
	if part < 0.5 {
		return r.open + (middle-r.open)*2*part
	}
	return middle + (r.close-middle)*(2*part-1)
}

// LongestGap returns the longest time without rows that overlaps a period, and its start. It ignores
// gaps of up to three rows or 15 minutes, which are common in thin markets.
func (s *Series) LongestGap(from, to time.Time) (start time.Time, length time.Duration) {
	for i, r := range s.rows[1:] {
		before := s.rows[i].time
		gap := r.time.Sub(before)
		if gap > max(length, 4*s.step, 15*time.Minute) && r.time.After(from) && before.Before(to) {
			start, length = before, gap
		}
	}
	return start, length
}

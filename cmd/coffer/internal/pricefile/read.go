package pricefile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// The limits admit a year of one-minute candles with few columns, or several months of Binance's.
const (
	maxBytes = 64 << 20
	maxRows  = 600_000
)

// Read reads the series in a file or pipe.
func Read(path string) (*Series, error) {
	data, err := userfile.Read(path, maxBytes)
	if err != nil {
		return nil, err // It names the file.
	}
	return Parse(path, data)
}

// Parse reads the series in the contents of the named file.
func Parse(name string, data []byte) (*Series, error) {
	series, err := parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	series.Name = name
	return series, nil
}

func parse(data []byte) (*Series, error) {
	t, err := readTable(data)
	if err != nil {
		return nil, err
	}
	cols, err := findColumns(t)
	if err != nil {
		return nil, err
	}
	if err := t.checkWidths(cols); err != nil {
		return nil, err
	}
	rows := make([]row, len(t.records))
	if err := readTimes(t, cols, rows); err != nil {
		return nil, err
	}
	if err := readPrices(t, cols, rows); err != nil {
		return nil, err
	}
	if rows, err = inOrder(rows); err != nil {
		return nil, err
	}
	if len(rows) < 2 {
		return nil, fmt.Errorf("line %d is the only row with a price, but a history needs at least two", rows[0].line)
	}
	series := newSeries(rows, cols.candles())
	if cols.timeIsClose && series.candles {
		for i := range rows {
			rows[i].time = rows[i].time.Add(-series.step)
		}
	}
	return series, nil
}

func readPrices(t *table, cols columns, rows []row) error {
	decimal, err := decimalMark(t, cols.prices)
	if err != nil {
		return err
	}
	for i, rec := range t.records {
		var values [4]float64
		for n, column := range cols.prices {
			value, err := parseNumber(rec.cells[column], decimal)
			if err == nil && value <= 0 {
				err = errors.New("must be above zero")
			}
			if err != nil {
				return fmt.Errorf("line %d, column %d: the price %s %w", rec.line, column+1, typed.Shown(rec.cells[column]), err)
			}
			values[n] = value / cols.divisor
		}
		if !cols.candles() {
			values = [4]float64{values[0], values[0], values[0], values[0]}
		}
		r := &rows[i]
		r.open, r.high, r.low, r.close = values[0], values[1], values[2], values[3]
		// Some sources take a candle's open from the previous close, which may lie just outside it.
		const tolerance = 1.02
		if r.low > r.high || r.low > min(r.open, r.close)*tolerance || r.high*tolerance < max(r.open, r.close) {
			return fmt.Errorf("line %d: open %g, high %g, low %g and close %g do not form a candle: correct the row, or name the columns in a header",
				rec.line, r.open, r.high, r.low, r.close)
		}
	}
	return nil
}

// inOrder sorts the rows by time and drops repeated ones, which joined downloads often contain.
func inOrder(rows []row) ([]row, error) {
	slices.SortFunc(rows, func(a, b row) int { return cmp.Or(a.time.Compare(b.time), cmp.Compare(a.line, b.line)) })
	kept := rows[:1]
	for _, r := range rows[1:] {
		switch last := kept[len(kept)-1]; {
		case !last.time.Equal(r.time):
			kept = append(kept, r)
		case last.open != r.open || last.high != r.high || last.low != r.low || last.close != r.close:
			return nil, fmt.Errorf("line %d has the same time as line %d, but another price: the file must have one asset, and one row for each time", r.line, last.line)
		}
	}
	return kept, nil
}

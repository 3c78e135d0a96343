package client

import (
	"strconv"
	"strings"
	"time"
)

// KindMissingHistory is the kind of a row that names a period of which the node lacks records. Its note is the period
// as start/end, and its amount is 0. These rows come first in a history and in a statement.
const KindMissingHistory = "missing-history"

// MissingPeriod describes the period in the note of a KindMissingHistory row. It never repeats a node's own text.
func MissingPeriod(note string) string {
	from, to, _ := strings.Cut(note, "/")
	p, err := ParsePeriod(from, to)
	if err != nil || p.From.IsZero() || p.To.IsZero() {
		return "an unknown period"
	}
	return p.From.Format(time.RFC3339) + " to " + p.To.Format(time.RFC3339)
}

// HistoryColumns are those of the CSV form, named as in JSON.
var HistoryColumns = []string{
	"logIndex", "time", "kind", "pool", "symbol", "decimals", "amount", "price", "priceHigh", "fee", "net",
	"state", "outflow", "inflow", "txid", "request", "code", "limit", "found", "note", "final",
}

// Columns are a row's cells, as HistoryColumns names them.
func (x HistoryRow) Columns() []string {
	number := func(n uint64) string {
		if n == 0 {
			return ""
		}
		return strconv.FormatUint(n, 10)
	}
	return []string{
		number(x.LogIndex), x.Time.UTC().Format("2006-01-02T15:04:05.000Z"), x.Kind, textCell(x.Pool), textCell(x.Symbol), number(uint64(x.Decimals)),
		x.Amount, x.Price, x.PriceHigh, x.Fee, x.Net, x.State, number(x.Outflow), textCell(x.Inflow), textCell(x.TxID),
		x.Request, x.Code, x.Limit, x.Found, textCell(x.Note), strconv.FormatBool(x.Final),
	}
}

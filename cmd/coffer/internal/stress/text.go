package stress

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"golang.org/x/text/language"
	"golang.org/x/text/message"
)

// line is one labeled figure of a report.
type line struct{ Label, Value, Detail string }

// grouped formats an amount with thousands separators, and with decimals only if it is small.
func grouped(v float64) string {
	if math.Abs(v) < 100 && v != math.Trunc(v) {
		return fmt.Sprintf("%.2f", v)
	}
	return message.NewPrinter(language.English).Sprintf("%.0f", v)
}

func percent(bps int) string { return fmt.Sprintf("%.2f%%", float64(bps)/100) }

// span formats a number of minutes in the unit that suits it.
func span(minutes float64) string {
	value, unit := math.Ceil(minutes), "minute"
	switch {
	case minutes > 72*60:
		value, unit = math.Round(minutes/144)/10, "day"
	case minutes >= 120:
		value, unit = math.Round(minutes/6)/10, "hour"
	}
	return cli.Counting(value, unit)
}

// setup describes the inputs of the run.
func (r *Result) setup() []line {
	var falls []string
	for _, id := range r.assets {
		falls = append(falls, fmt.Sprintf("%s %.0f%%", id, float64(r.DeepestFallBps[id])/100))
	}
	return []line{
		{Label: "Market", Value: r.Market, Detail: fmt.Sprintf("The run covers %s. Deepest falls: %s.", span(r.Minutes), strings.Join(falls, ", "))},
		{Label: "Genesis", Value: fmt.Sprintf("%s, protocol version %d", r.Genesis, r.ProtocolVersion)},
		{
			Label: "Book", Value: fmt.Sprintf("%s of %s worth %s USD, against %s", cli.Counting(r.Loans, "loan"), r.Borrowed, grouped(r.DebtUSD), strings.Join(r.Collateral, ", ")),
			Detail: fmt.Sprintf("Seed: %d. Loans with a standing offer: %d.", r.Seed, r.Offers),
		},
		{Label: "Liquidator", Value: fmt.Sprintf("Capital of %g%% of the debt (%s USD)", float64(r.CapitalBps)/100, grouped(r.DebtUSD*float64(r.CapitalBps)/1e4))},
	}
}

// findings describes the outcome of the run.
func (r *Result) findings() []line {
	causes := slices.SortedFunc(maps.Keys(r.MinutesByCause), func(a, b string) int {
		return cmp.Or(cmp.Compare(r.MinutesByCause[b], r.MinutesByCause[a]), cmp.Compare(a, b))
	})
	for i, cause := range causes {
		causes[i] = fmt.Sprintf("%s %.0f", cause, math.Ceil(r.MinutesByCause[cause]))
	}
	blocked := "No unhealthy loan had to wait."
	if len(causes) > 0 {
		blocked = "Minutes by cause: " + strings.Join(causes, ", ") + "."
	}
	return []line{
		{
			"Bad debt", fmt.Sprintf("%s of the debt (%s USD)", percent(r.BadDebtBps), grouped(r.BadDebtUSD)),
			fmt.Sprintf("Booked: %s USD. Debt above collateral at the end: %s USD. Peak: %s.", grouped(r.BookedUSD), grouped(r.UnbackedUSD), percent(r.PeakBadDebtBps)),
		},
		{
			"Borrowers' losses", fmt.Sprintf("%s of the debt (%s USD)", percent(r.BorrowerLossBps), grouped(r.BorrowerLossUSD)),
			fmt.Sprintf("Debt repaid: %s. Loans liquidated: %d. Offer fills: %d. Unhealthy at the end: %d.", percent(r.RepaidBps), r.LiquidatedLoans, r.OfferFills, r.UnhealthyLoans),
		},
		{"Minutes without liquidations", grouped(math.Ceil(r.MinutesWithoutLiquidations)), blocked},
		r.LenderWaits.line("Lenders' withdrawal waits"),
		r.LiquidatorWaits.line("Liquidator's withdrawal waits"),
	}
}

func (w Waits) line(label string) line {
	l := line{Label: label, Value: "No withdrawal was paid"}
	if w.Paid > 0 {
		l.Value = fmt.Sprintf("Median %s, longest %s", span(w.MedianMinutes), span(w.LongestMinutes))
	}
	l.Detail = fmt.Sprintf("Paid: %d. Unpaid at the end: %d", w.Paid, w.Unpaid)
	if w.Unpaid > 0 {
		l.Detail += fmt.Sprintf(", worth %s USD, after up to %s", grouped(w.UnpaidUSD), span(w.LongestUnpaidMinutes))
	}
	l.Detail += "."
	return l
}

// WriteText writes the report for a terminal.
func (r *Result) WriteText(out io.Writer) error {
	var b strings.Builder
	for _, l := range r.setup() {
		writeWrapped(&b, l.Label, 12, l.Value, l.Detail)
	}
	b.WriteByte('\n')
	for _, l := range r.findings() {
		writeWrapped(&b, l.Label, 31, l.Value, l.Detail)
	}
	if len(r.Notes) > 0 {
		b.WriteByte('\n')
		writeWrapped(&b, "Notes", 12, r.Notes...)
	}
	_, err := io.WriteString(out, typed.Printable(b.String()))
	return err
}

// writeWrapped writes a label, and beside it paragraphs that are wrapped at 100 columns.
func writeWrapped(b *strings.Builder, label string, indent int, paragraphs ...string) {
	const width = 100
	for _, paragraph := range paragraphs {
		for words := strings.Fields(paragraph); len(words) > 0; label = "" {
			text := fmt.Sprintf("%-*s%s", indent, label, words[0])
			for words = words[1:]; len(words) > 0 && len(text)+1+len(words[0]) <= width; words = words[1:] {
				text += " " + words[0]
			}
			b.WriteString(text + "\n")
		}
	}
}

package main

import (
	"fmt"
	"io"
	"math/big"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/coffer-network/coffer/node/api/display"
)

// terminalWidth is the default width of a terminal, in columns.
const terminalWidth = 80

// printer collects rows and aligns their columns. A row with a single cell ends a block of aligned rows.
type printer struct {
	w     io.Writer
	lines []printed
	apart bool // The next row begins a new block.
}

type printed struct {
	cells []string
	under bool // it says more of the line above
}

// newPrinter returns a printer that writes to w when it is flushed.
func newPrinter(w io.Writer) *printer { return &printer{w: w} }

// row adds a row. Its last cell should not be empty, because that would leave trailing spaces.
func (p *printer) row(cells ...any) {
	if p.apart {
		p.lines, p.apart = append(p.lines, printed{cells: []string{""}}), false
	}
	parts := make([]string, len(cells))
	for i, c := range cells {
		parts[i] = fmt.Sprint(c)
	}
	p.lines = append(p.lines, printed{cells: parts})
}

// gap ends a block of aligned rows. It prints an empty line only between two rows.
func (p *printer) gap() { p.apart = len(p.lines) > 0 }

// remark prints a sentence under the row above, wrapped to the terminal's width.
func (p *printer) remark(sentence string) {
	line := ""
	for _, word := range strings.Fields(sentence) {
		if line != "" && utf8.RuneCountInString("  "+line+" "+word) > terminalWidth {
			p.under(line)
			line = ""
		}
		line = strings.TrimSpace(line + " " + word)
	}
	p.under(line)
}

// under adds text that does not fit in the row above, with as many parts on a line as the terminal holds.
// A part is never split, because it may be an ID that the reader copies.
func (p *printer) under(parts ...string) {
	text := ""
	for _, part := range parts {
		switch {
		case part == "":
		case text == "":
			text = "  " + part
		case utf8.RuneCountInString(text+"  "+part) > terminalWidth:
			p.lines = append(p.lines, printed{[]string{text}, true})
			text = "  " + part
		default:
			text += "  " + part
		}
	}
	if text != "" {
		p.lines = append(p.lines, printed{[]string{text}, true})
	}
}

// flush writes the collected rows.
func (p *printer) flush() error {
	var out strings.Builder
	for len(p.lines) > 0 {
		n := 1
		for n < len(p.lines) && len(p.lines[0].cells) > 1 && (p.lines[n].under || len(p.lines[n].cells) > 1) {
			n++
		}
		align(&out, p.lines[:n])
		p.lines = p.lines[n:]
	}
	_, err := io.WriteString(p.w, out.String())
	return err
}

func align(out *strings.Builder, lines []printed) {
	var widths []int
	for _, l := range lines {
		for i, c := range l.cells[:len(l.cells)-1] { // nothing stands behind the last
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(c))
		}
	}
	for _, l := range lines {
		last := len(l.cells) - 1
		for i, c := range l.cells[:last] {
			out.WriteString(c + strings.Repeat(" ", widths[i]+2-utf8.RuneCountInString(c)))
		}
		out.WriteString(l.cells[last] + "\n")
	}
}

// human formats a balance or a limit for reading: with thousands separators, and rounded down.
func human(units string, decimals uint8, symbol string) string {
	return readable(units, decimals, symbol, display.Down)
}

// humanSupplied is human for a supplied balance, which hides the rounding of shares.
func humanSupplied(units string, decimals uint8, symbol string) string {
	return readable(units, decimals, symbol, display.Supplied)
}

// humanUp is human for a debt or a fee, which is rounded up.
func humanUp(units string, decimals uint8, symbol string) string {
	return readable(units, decimals, symbol, display.Up)
}

// unrounded is human for a figure that the reader adds up or compares with another record.
func unrounded(units string, decimals uint8, symbol string) string {
	return readable(units, decimals, symbol, display.Unrounded)
}

// exact formats an amount that the reader must send, copy or type: unrounded, and without
// separators, which a wallet might read as a decimal comma.
func exact(units string, decimals uint8, symbol string) string {
	return strings.ReplaceAll(unrounded(units, decimals, symbol), ",", "")
}

func readable(units string, decimals uint8, symbol string, r display.Rounding) string {
	if units == "" {
		return "–"
	}
	if text, ok := display.Amount(units, decimals, symbol, r); ok {
		return text
	}
	return strings.TrimSpace(units + " " + symbol) // "max"
}

// usd formats a value in USD · 10⁸ with cents, rounded down.
func usd(value string) string {
	text, _ := display.USD(value, display.Down)
	return orDash(text)
}

// usdUp is usd for a debt, which is rounded up.
func usdUp(value string) string {
	text, _ := display.USD(value, display.Up)
	return orDash(text)
}

// coinPrice formats the price of one coin with at least four significant digits, rounded down.
func coinPrice(value string) string {
	text, _ := display.Price(value, display.Down)
	return orDash(text)
}

// coinPriceUp is coinPrice for the price at which a debt is valued, which is rounded up.
func coinPriceUp(value string) string {
	text, _ := display.Price(value, display.Up)
	return orDash(text)
}

// liquidationPrice rounds a price so that no liquidation begins before it is reached.
func liquidationPrice(value, side string) string {
	text, _ := display.LiquidationPrice(value, side)
	return orDash(text)
}

// percent formats a ratio in RAY (10²⁷) with two decimals, rounded down.
func percent(ray string) string {
	switch text := scaled(ray, 25, 2); {
	case text == "–":
		return text
	case text == "0.00" && !isZero(ray):
		return "<0.01%"
	default:
		return text + "%"
	}
}

// scaled formats n/10^digits with the given number of decimals, rounded down.
func scaled(n string, digits, decimals int) string {
	v, ok := new(big.Int).SetString(n, 10)
	if !ok {
		return "–"
	}
	v.Quo(v, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(digits-decimals)), nil))
	s := v.String()
	if missing := decimals + 1 - len(s); missing > 0 {
		s = strings.Repeat("0", missing) + s
	}
	return s[:len(s)-decimals] + "." + s[len(s)-decimals:]
}

// bps formats basis points as a percentage.
func bps(n uint64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%02d", n/100, n%100), "0"), ".") + "%"
}

// counting formats a number with its noun, which takes an s in the plural.
func counting[N int | uint64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// ago formats the time from t to now. It is never negative, although the two clocks may differ.
func ago(t *time.Time, now time.Time) string {
	if t == nil || t.IsZero() || t.Unix() == 0 {
		return "never"
	}
	return max(0, now.Sub(*t)).Truncate(time.Second).String() + " ago"
}

// orDash returns s, or a dash if s is empty.
func orDash(s string) string {
	if s == "" {
		return "–"
	}
	return s
}

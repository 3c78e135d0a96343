package cli

import (
	"cmp"
	"fmt"
	"io"
	"math/big"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/display"
)

// TerminalWidth is the default width of a terminal, in columns.
const TerminalWidth = 80

// Printer collects rows and aligns their columns. A row with a single cell ends a block of aligned rows.
type Printer struct {
	w     io.Writer
	lines []printed
	apart bool // The next row begins a new block.
}

type printed struct {
	cells []string
	under bool // it continues the line above
}

// NewPrinter returns a printer that writes to w when it is flushed.
func NewPrinter(w io.Writer) *Printer { return &Printer{w: w} }

// Row adds a row. Its last cell should not be empty, because that would leave trailing spaces.
func (p *Printer) Row(cells ...any) {
	if p.apart {
		p.lines, p.apart = append(p.lines, printed{cells: []string{""}}), false
	}
	parts := make([]string, len(cells))
	for i, c := range cells {
		parts[i] = printable(fmt.Sprint(c))
	}
	p.lines = append(p.lines, printed{cells: parts})
}

// printable keeps a node's text from moving the cursor, and from beginning a row of its own.
func printable(text string) string { return typed.Printable(strings.ReplaceAll(text, "\n", " ")) }

// shortestAddress is the length of the shortest address on any chain, which is Bitcoin's.
const shortestAddress = 26

// Name returns a code, a symbol or another name that a node has sent, unless it is long enough to hold an address.
// Such names are printed next to addresses that the reader pays.
func Name(text string) string {
	var length int
	for _, r := range text {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			length++
		}
	}
	if length >= shortestAddress {
		return "unknown"
	}
	return printable(text)
}

// Optional adds a row with a label and a text, unless the text is empty.
func (p *Printer) Optional(label, text string) {
	if text != "" {
		p.Row(label, text)
	}
}

// Gap ends a block of aligned rows. It prints an empty line only between two rows.
func (p *Printer) Gap() { p.apart = len(p.lines) > 0 }

// Remark prints a sentence under the row above, wrapped to the terminal's width.
func (p *Printer) Remark(sentence string) {
	line := ""
	for _, word := range strings.Fields(sentence) {
		if line != "" && utf8.RuneCountInString("  "+line+" "+word) > TerminalWidth {
			p.Under(line)
			line = ""
		}
		line = strings.TrimSpace(line + " " + word)
	}
	p.Under(line)
}

// Under adds text that does not fit in the row above, with as many parts on a line as the terminal holds.
// A part is never split, because it may be an ID that the reader copies.
func (p *Printer) Under(parts ...string) {
	text := ""
	for _, part := range parts {
		switch part = printable(part); {
		case part == "":
		case text == "":
			text = "  " + part
		case utf8.RuneCountInString(text+"  "+part) > TerminalWidth:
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

// Flush writes the collected rows.
func (p *Printer) Flush() error {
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
		for i, c := range l.cells[:len(l.cells)-1] { // the last cell needs no padding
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

// Human formats a balance or a limit for reading: with thousands separators, and rounded down.
func Human(units string, decimals uint8, symbol string) string {
	return readable(units, decimals, symbol, display.Down)
}

// HumanSupplied is Human for a supplied balance, which hides the rounding of shares.
func HumanSupplied(units string, decimals uint8, symbol string) string {
	return readable(units, decimals, symbol, display.Supplied)
}

// HumanUp is Human for a debt or a fee, which is rounded up.
func HumanUp(units string, decimals uint8, symbol string) string {
	return readable(units, decimals, symbol, display.Up)
}

// Unrounded is Human for a figure that the reader adds up or compares with another record.
func Unrounded(units string, decimals uint8, symbol string) string {
	return readable(units, decimals, symbol, display.Unrounded)
}

// Exact formats an amount that the reader must send, copy or type: unrounded, and without
// separators, which a wallet might read as a decimal comma.
func Exact(units string, decimals uint8, symbol string) string {
	return strings.ReplaceAll(Unrounded(units, decimals, symbol), ",", "")
}

func readable(units string, decimals uint8, symbol string, r display.Rounding) string {
	symbol = Name(symbol)
	if units == typed.Max {
		return strings.TrimSpace(units + " " + symbol)
	}
	return textOrDash(display.Amount(units, decimals, symbol, r))
}

// USD formats a value in USD · 10⁸ with cents, rounded down.
func USD(value string) string { return textOrDash(display.USD(value, display.Down)) }

// USDUp is USD for a debt, which is rounded up.
func USDUp(value string) string { return textOrDash(display.USD(value, display.Up)) }

// CoinPrice formats the price of one coin with at least four significant digits, rounded down.
func CoinPrice(value string) string { return textOrDash(display.Price(value, display.Down)) }

// CoinPriceUp is CoinPrice for the price at which a debt is valued, which is rounded up.
func CoinPriceUp(value string) string { return textOrDash(display.Price(value, display.Up)) }

// LiquidationPrice rounds a price so that no liquidation begins before it is reached.
func LiquidationPrice(value, side string) string {
	return textOrDash(display.LiquidationPrice(value, side))
}

// Percent formats a ratio in RAY (10²⁷) with two decimals, rounded down.
func Percent(ray string) string {
	switch text := Scaled(ray, 25, 2); {
	case text == "–":
		return text
	case text == "0.00" && !IsZero(ray):
		return "<0.01%"
	default:
		return text + "%"
	}
}

// Scaled formats n/10^digits with the given number of decimals, rounded down.
func Scaled(n string, digits, decimals int) string {
	v, ok := bounded.Integer(n)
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

// Bps formats basis points as a percentage.
func Bps(n uint64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%02d", n/100, n%100), "0"), ".") + "%"
}

// Counting formats a number with its noun, which takes an s in the plural.
func Counting[N int | uint64 | float64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// Ago formats the time from t to now. It is never negative, although the two clocks may differ.
func Ago(t *time.Time, now time.Time) string {
	if t == nil || t.IsZero() || t.Unix() == 0 {
		return "never"
	}
	return max(0, now.Sub(*t)).Truncate(time.Second).String() + " ago"
}

// OrDash returns s, or a dash if s is empty.
func OrDash(s string) string { return cmp.Or(s, "–") }

// textOrDash is OrDash for the results of package display, whose text is empty for an invalid value.
func textOrDash(text string, _ bool) string { return OrDash(text) }

// IsLess compares two amounts in base units. It is false if either is not a number.
func IsLess(a, b string) bool {
	x, okX := bounded.Integer(a)
	y, okY := bounded.Integer(b)
	return okX && okY && x.Cmp(y) < 0
}

// BareAddress returns the address in a CAIP-10 ID, as wallets show it.
func BareAddress(caip10 string) string { return caip10[strings.LastIndexByte(caip10, ':')+1:] }

// IsZero reports whether an amount in base units is zero or empty.
func IsZero(units string) bool { return strings.Trim(units, "0") == "" }

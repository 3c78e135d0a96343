package client

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/display"
)

// StatementColumns are the columns of a statement, which is an account's history for people and tax tools.
var StatementColumns = []string{"time", "type", "symbol", "amount", "value_usd", "price_usd", "balance", "pool", "txid", "log_index", "note"}

// statementTypes are the kinds of rows that have another name in a statement.
var statementTypes = map[string]string{
	"supply": "deposit", "suspense": "deposit", "repay": "repayment", "withdraw": "withdrawal", "reversed": "deposit-reversed",
	"liquidated": "liquidation-repayment", "liquidates": "collateral-received", "token-return": "token-return-fee",
	"escrow-seized": "liquidation-repayment", "escrow-undone": "liquidation-undone", "escrow-seizes": "liquidation-payment", "escrow-refunded": "liquidation-refund",
	"payout-covered-by-supply": "socialised-loss", "payout-covered-by-debt": "socialised-loss",
}

var statementNotes = map[string]string{
	"opening-balance":   "Earlier balance changes and interest of which this node has no record",
	"accrued-interest":  "Interest since the last balance change; a later statement replaces this row",
	"pending-payout":    "Debited and not paid yet; a later statement replaces this row",
	"refund-adjustment": "The fee of a payout that failed, or interest that was waived or earned while it was queued",
	"remainder-settled": "The last of the debt was settled from the collateral, so that the rest could be returned",
	"escrow-seized":     "The transaction takes bitcoin from the escrow, which is not a balance of this account",
	"escrow-seizes":     "The transaction pays bitcoin to the liquidator's own address, which is not a balance of this account",
}

// Statement returns the lines that a row contributes to a statement, with the cells that
// StatementColumns names: one for each balance that it changed, and one for its fee. Amounts are
// whole coins, positive if the account gains, so the lines of a debt add up to a negative number.
func (x HistoryRow) Statement() (lines [][]string) {
	if x.Kind == KindMissingHistory {
		return [][]string{x.statementLine(x.Kind, "supplied", new(big.Int))}
	}
	if !x.Final {
		return nil
	}
	kind, fee, feeKind := x.Kind, new(big.Int), ""
	if name, ok := statementTypes[kind]; ok {
		kind = name
	}
	switch {
	case x.State != "":
		fee, feeKind = number(x.Fee), "payout-fee"
	case x.Inflow != "":
		fee, feeKind = number(x.Fee), "deposit-fee"
	}
	owed := number(x.OwedChange)
	changes := []*big.Int{owed.Neg(owed), number(x.SuppliedChange), number(x.SuspenseChange)}
	unchanged := x.OwedChange == "" && x.SuppliedChange == "" && x.SuspenseChange == "" // the fee took the whole deposit
	for i, balance := range []string{"debt", "supplied", "set-aside"} {
		if changes[i].Sign() == 0 && (!unchanged || balance != "supplied") {
			continue
		}
		if fee.Sign() != 0 {
			lines = append(lines, x.statementLine(feeKind, balance, new(big.Int).Neg(fee)))
		}
		if amount := changes[i].Add(changes[i], fee); amount.Sign() != 0 {
			lines = append(lines, x.statementLine(kind, balance, amount))
		}
		fee = new(big.Int)
	}
	return lines
}

func (x HistoryRow) statementLine(kind, balance string, amount *big.Int) []string {
	const usdDecimals = 8
	value, price := "", ""
	if p := number(x.Price); p.Sign() > 0 {
		price = display.Exact(p, usdDecimals)
		value = new(big.Rat).SetFrac(new(big.Int).Mul(amount, p), tenTo(int(x.Decimals)+usdDecimals)).FloatString(2)
		value = strings.Replace(value, "-0.00", "0.00", 1)
	}
	note := statementNotes[x.Kind]
	if x.Kind == "suspense" || x.Kind == "token-return" || x.Kind == KindMissingHistory {
		note = x.Note
	}
	txid := x.TxID[strings.LastIndex(x.TxID, "/")+1:] // On the Internet Computer, the block's index follows the ledger's id.
	return []string{
		x.Time.UTC().Format(time.RFC3339), textCell(kind), textCell(x.Symbol), display.Exact(amount, int(x.Decimals)), value, price,
		balance, textCell(x.Pool), textCell(txid), strconv.FormatUint(x.LogIndex, 10), textCell(note),
	}
}

func tenTo(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

// textCell keeps a spreadsheet from evaluating text as a formula. Some spreadsheets also split
// cells at a semicolon, a tab or a line end, so a formula must not follow one of these either.
func textCell(text string) string {
	var out strings.Builder
	atStart := true
	for _, r := range text {
		if atStart && strings.ContainsRune("=+-@", r) {
			out.WriteByte('\'')
		}
		out.WriteRune(r)
		atStart = r == ';' || unicode.IsControl(r) || atStart && (unicode.IsSpace(r) || r == '"')
	}
	return out.String()
}

// Period is the time from From up to, but not including, To. A zero time leaves that side open.
type Period struct{ From, To time.Time }

// dateLayouts are the forms of a date, each with the years, months and days that it spans. Forms
// such as 03/04/2024 are missing, because countries disagree on which number is the month.
var dateLayouts = []struct {
	years, months, days int
	layouts             []string
}{
	{1, 0, 0, []string{"2006"}},
	{0, 1, 0, []string{"2006-1", "2006/1", "Jan 2006", "January 2006"}},
	{0, 0, 1, []string{"2006-1-2", "2006/1/2", "20060102", "2.1.2006", "2 Jan 2006", "2 January 2006", "Jan 2 2006", "January 2 2006"}},
	{0, 0, 0, []string{
		"2006-1-2T15:04:05Z07:00", "2006-1-2T15:04Z07:00", "2006-1-2T15:04:05", "2006-1-2T15:04",
		"2006-1-2 15:04:05Z07:00", "2006-1-2 15:04Z07:00", "2006-1-2 15:04:05", "2006-1-2 15:04",
	}},
}

// ParsePeriod reads the first and the last year, month or day of a period, so from 2024 to 2024 is
// that whole year. If to has a time of day, the period ends just before it. Dates and times are in
// UTC unless they have an offset. Empty text leaves that side open.
func ParsePeriod(from, to string) (p Period, err error) {
	if p.From, _, err = parseDate(from); err != nil {
		return Period{}, fmt.Errorf("from %w", err)
	}
	if _, p.To, err = parseDate(to); err != nil {
		return Period{}, fmt.Errorf("to %w", err)
	}
	if !p.To.IsZero() && !p.From.Before(p.To) {
		return Period{}, errors.New("the period is empty: from must be earlier than to")
	}
	return p, nil
}

func parseDate(text string) (start, end time.Time, err error) {
	if text == "" {
		return start, end, nil
	}
	words := strings.Fields(strings.ToUpper(strings.ReplaceAll(typed.Clean(text), ",", " ")))
	date := strings.TrimSuffix(strings.Join(words, " "), " UTC")
	for _, form := range dateLayouts {
		for _, layout := range form.layouts {
			t, err := time.Parse(layout, date)
			if t = t.UTC().Truncate(time.Millisecond); err == nil && t.Year() >= 1970 && t.Year() < 9999 {
				return t, t.AddDate(form.years, form.months, form.days), nil
			}
		}
	}
	return start, end, fmt.Errorf("%s: expected a year, month, day or time, such as 2024, 2024-03, 2024-03-31 or 2024-03-31T12:00:00+02:00", typed.Shown(text))
}

// String returns the period as an ISO 8601 interval, in which ".." is an open side.
func (p Period) String() string {
	side := func(t time.Time) string {
		if t.IsZero() {
			return ".."
		}
		return t.UTC().Format(time.RFC3339Nano)
	}
	return side(p.From) + "/" + side(p.To)
}

// rawAnswer receives a response that is not JSON.
type rawAnswer struct{ body []byte }

var numberPattern = regexp.MustCompile(`^-?[0-9]+(\.[0-9]+)?$`)

// Statement returns the lines of an account's statement for a period, beginning with the names of
// the columns.
func (c *Client) Statement(ctx context.Context, account string, p Period) ([][]string, error) {
	query := url.Values{}
	for name, t := range map[string]time.Time{"from": p.From, "to": p.To} {
		if !t.IsZero() {
			query.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	var answer rawAnswer
	err := c.Get(ctx, "/v1/accounts/"+url.PathEscape(account)+"/statement", query, &answer)
	if err != nil {
		return nil, err
	}
	lines, err := csv.NewReader(bytes.NewReader(answer.body)).ReadAll()
	if err != nil || len(lines) == 0 || !slices.Contains(lines[0], "amount") {
		return nil, fmt.Errorf("the response from %s is not a statement", c.name)
	}
	for _, line := range lines {
		for i, cell := range line {
			if !numberPattern.MatchString(cell) { // The node is not trusted to keep formulas out.
				line[i] = textCell(typed.Printable(cell))
			}
		}
	}
	return lines, nil
}

package client

import (
	"math/big"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/coffer-network/coffer/node/api/display"
)

// StatementColumns are the columns of a statement, which is an account's history for people and tax tools.
var StatementColumns = []string{"time", "type", "symbol", "amount", "value_usd", "price_usd", "balance", "pool", "txid", "log_index", "note"}

// statementTypes are the kinds of rows that have another name in a statement.
var statementTypes = map[string]string{
	"supply": "deposit", "suspense": "deposit", "repay": "repayment", "withdraw": "withdrawal", "reversed": "deposit-reversed",
	"liquidated": "liquidation-repayment", "liquidates": "collateral-received",
}

var statementNotes = map[string]string{
	"opening-balance":   "Earlier balance changes and interest of which this node has no record",
	"accrued-interest":  "Interest since the last balance change; a later statement replaces this row",
	"pending-payout":    "Debited and not paid yet; a later statement replaces this row",
	"refund-adjustment": "The fee of a payout that failed, or interest that was waived",
}

// Statement returns the lines that a row contributes to a statement, with the cells that
// StatementColumns names: one for each balance that it changed, and one for its fee. Amounts are
// whole coins, positive if the account gains, so the lines of a debt add up to a negative number.
func (x HistoryRow) Statement() (lines [][]string) {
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
	if x.Kind == "suspense" {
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

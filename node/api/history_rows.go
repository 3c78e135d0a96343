package api

import (
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
)

// rows returns an account's rows for a step, newest first: its events, then the movements that have no event of their
// own.
func (v view) rows(step history.Step, account ledger.AccountID) []client.HistoryRow {
	rows := eventRows(step, account)
	for _, m := range slices.Backward(step.Movements) {
		if m.Kind == "" {
			continue
		}
		x := client.HistoryRow{
			LogIndex: step.Height, Time: at(step.Millis), Kind: m.Kind, Pool: m.Asset,
			Amount: new(big.Int).Abs(m.Amount).String(), Price: m.Price,
		}
		// The amount has no sign, and the CSV has no column for the change, so the note tells both.
		direction := "credit "
		if m.Amount.Sign() < 0 {
			direction = "debit "
		}
		balance := addChange(&x, m)
		if x.Note = direction + balance; m.Outflow != 0 {
			x.Note += fmt.Sprintf(", payout %d", m.Outflow) // In the field Outflow of a final row, it would mean paid.
		}
		rows = append(rows, x)
	}
	for i := range rows {
		if a, ok := v.Asset(rows[i].Pool); ok {
			rows[i].Symbol, rows[i].Decimals = a.Symbol, a.Decimals
		}
	}
	return rows
}

// addChange makes a row the final one of a movement, and returns the name of its balance.
func addChange(x *client.HistoryRow, m history.Movement) string {
	x.Final = true
	switch m.Balance {
	case history.Debt:
		x.OwedChange = new(big.Int).Neg(m.Amount).String()
		return "owed"
	case history.Suspense:
		x.SuspenseChange = m.Amount.String()
		return "suspense"
	default:
		x.SuppliedChange = m.Amount.String()
		return "supplied"
	}
}

func eventRows(r history.Step, account ledger.AccountID) []client.HistoryRow {
	base := client.HistoryRow{LogIndex: r.Height, Time: at(r.Millis)}
	if r.Account == account {
		base.Request, base.Code = r.Request.String(), string(r.Code)
	}
	var rows []client.HistoryRow
	var refusal ledger.RefusalRecord
	for i, e := range slices.Backward(r.Entries) {
		if e.Event.Account != account {
			continue
		}
		if e.Event.Name == ledger.EventRefused { // The request's own row reports it, with its numbers.
			if json.Unmarshal([]byte(e.Event.Note), &refusal) != nil {
				refusal = ledger.RefusalRecord{} // A record of another version yields no numbers.
			}
			continue
		}
		x := base
		x.Kind, x.Pool, x.Amount = kindOf(e), e.Event.Asset, e.Event.Amount
		x.Outflow, x.Inflow, x.TxID, x.Note = e.Event.Outflow, e.Inflow, e.TxID, e.Event.Note
		x.Price, x.PriceHigh, x.Fee, x.Net = e.Low, e.High, e.Fee, e.Net
		switch e.Event.Name {
		case "outflow-state":
			x.State, x.Note, x.Amount = e.Event.Note, "", e.Gross
		case "outflow":
			x.State, x.Note = ledger.Queued.String(), ""
		case "credited", "suspended":
			_, x.Note, _ = strings.Cut(e.Event.Note, " ")
			x.TxID, x.Fee, x.Final = historyTxID(e.Inflow), e.DepositFee, true
		case ledger.EventCoveredBySupply, ledger.EventCoveredByDebt: // The row must not pass for that of the paid payout.
			x.Outflow, x.TxID, x.Fee, x.Net, x.Note = 0, "", "", "", fmt.Sprintf("payout %d", e.Event.Outflow)
		case "reversed":
			x.TxID = historyTxID(e.Event.Note)
		}
		for _, m := range r.Movements {
			if m.Kind == "" && m.Entry == i {
				addChange(&x, m)
			}
		}
		rows = append(rows, x)
	}
	if r.Account == account && (len(rows) == 0 || r.Code != ledger.OK) {
		x := base
		x.Kind, x.Pool, x.Amount = "request", r.Pool, r.Amount
		if x.Amount == "0" && r.Pool == "" {
			x.Amount = ""
		}
		x.Note, x.Limit, x.Found = r.Action, refusal.Limit, refusal.Found
		rows = append(rows, x)
	}
	return rows
}

// historyTxID is the transaction of a deposit, as a wallet shows it. A deposit that is counted by
// its address's balance ("address@height") has none.
func historyTxID(inflow string) string {
	if strings.Contains(inflow, "@") {
		return ""
	}
	return ledger.DepositTransaction(inflow)
}

// kindOf returns the API's name for the kind of an entry.
func kindOf(e history.Entry) string {
	switch e.Event.Name {
	case "credited":
		if _, reason, _ := strings.Cut(e.Event.Note, " "); reason != "" {
			return "suspense"
		}
		return e.Kind
	case "suspended":
		return "suspense"
	case "outflow", "outflow-state":
		if e.Kind == "refund" {
			return "claim"
		}
		return e.Kind
	case "inflow-waiting":
		return "deposit-seen"
	case "account":
		return "opened"
	}
	return e.Event.Name
}

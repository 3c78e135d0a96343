package queries

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
)

// The API's history has a row for each step of a deposit or payout, and its activities say what each waits for. The
// text of coffer history joins them: a transfer is listed once, at its latest step.

const (
	// activitiesRead is the most that one page of the API holds.
	activitiesRead = 200
	// maxRefills bounds the further requests that replace the rows of earlier steps.
	maxRefills = 16
)

// line is one row of the text. It has a row of the history, an activity, or both.
type line struct {
	row      *client.HistoryRow
	activity *client.Activity
}

func (l line) time() time.Time {
	if l.row == nil {
		return l.activity.Time
	}
	return l.row.Time
}

// historyTable prints a page of up to limit rows that begins with h. The page is of use without the activities and
// without further rows, so a failure to read them is not reported.
func historyTable(ctx context.Context, p *cli.Printer, c *client.Client, account, cursor string, limit int, h *client.History) {
	listed := map[string]bool{}
	lines := latestSteps(ctx, c, account, h.Rows, listed, cursor != "")
	for range maxRefills {
		if h.Next == "" || len(lines) >= limit {
			break
		}
		more, err := c.History(ctx, account, h.Next, limit-len(lines))
		if err != nil {
			break
		}
		lines = append(lines, latestSteps(ctx, c, account, more.Rows, listed, cursor != "")...)
		h.Next, h.Since = more.Next, max(h.Since, more.Since)
	}
	if l, err := c.Activities(ctx, account, "", activitiesRead); err == nil {
		lines = withActivities(lines, append(l.Local, l.Activities...), cursor == "", h.Next == "")
	}
	p.Row("ENTRY", "TIME", "TYPE", "AMOUNT", "STATE")
	for _, l := range lines {
		l.print(p)
	}
	pageRows(p, h.Next, h.Since)
}

// transferOf names the deposit or payout of which a row is a step. It is empty for other rows.
func transferOf(x client.HistoryRow) string {
	switch {
	case x.Outflow != 0 && x.State != "":
		return fmt.Sprint("outflow:", x.Outflow)
	case x.Inflow != "" && slices.Contains([]string{"deposit-seen", client.Supply, client.Repay, "suspense"}, x.Kind):
		return "inflow:" + x.Inflow
	}
	return ""
}

// latestSteps drops the steps that a later one has replaced. On a later page, that step may have been on an earlier one.
func latestSteps(ctx context.Context, c *client.Client, account string, rows []client.HistoryRow, listed map[string]bool, laterPage bool) (lines []line) {
	superseded := func(x client.HistoryRow) bool {
		if x.State != "" {
			o, err := c.Outflow(ctx, x.Outflow)
			return err == nil && o.State != x.State
		}
		in, err := c.Inflow(ctx, x.Inflow, account)
		return err == nil && len(in.Credits) > 0
	}
	for i, x := range rows {
		id := transferOf(x)
		step := id != "" && !x.Final && x.State != "REFUNDED" // A row that changed a balance is never dropped.
		repeatsPayout := x.Kind == history.KindPendingPayout || x.Kind == "loan-returned"
		if !repeatsPayout && (!step || !listed[id] && (!laterPage || !superseded(x))) {
			lines = append(lines, line{row: &rows[i]})
		}
		listed[id] = true
	}
	return lines
}

// withActivities gives each line its activity. The first page also gets the activities of its period that have no row,
// such as a transfer that the ledger has not counted yet.
func withActivities(lines []line, activities []client.Activity, firstPage, lastPage bool) []line {
	var since time.Time
	if !lastPage && len(lines) > 0 {
		since = lines[len(lines)-1].time()
	}
	for i := range activities {
		x := &activities[i]
		summary := (x.Kind == "loan" || x.Kind == "escrow") && x.Status != "action_required" // Its steps have rows of their own.
		switch at := lineOf(*x, lines); {
		case at >= 0:
			lines[at].activity = x
		case firstPage && !summary && (x.Time.After(since) || x.State == "SEEN"):
			if at = slices.IndexFunc(lines, func(l line) bool { return l.time().Before(x.Time) }); at < 0 {
				at = len(lines)
			}
			lines = slices.Insert(lines, at, line{activity: x})
		}
	}
	return lines
}

// lineOf returns the index of the line that an activity describes, or -1. A log entry can have several rows in one pool,
// and the kind of an activity is not always that of its row.
func lineOf(x client.Activity, lines []line) int {
	sameEntry := func(row *client.HistoryRow) bool {
		return x.LogIndex != 0 && x.LogIndex == row.LogIndex && x.Pool == row.Pool
	}
	for _, matches := range []func(*client.HistoryRow) bool{
		func(row *client.HistoryRow) bool {
			return transferOf(*row) == x.ID || x.Return != nil && x.Outflow == row.Outflow
		},
		func(row *client.HistoryRow) bool { return sameEntry(row) && row.Kind == x.Kind },
		func(row *client.HistoryRow) bool {
			return sameEntry(row) && row.Final && row.Kind != "interest" && row.Kind != "rounding"
		},
		sameEntry,
	} {
		if at := slices.IndexFunc(lines, func(l line) bool { return l.row != nil && l.activity == nil && matches(l.row) }); at >= 0 {
			return at
		}
	}
	return -1
}

func (l line) print(p *cli.Printer) {
	x, a := l.row, l.activity
	when := l.time().Format(time.RFC3339)
	var progress, detail, reference string
	if a != nil {
		detail, reference = view.ActivityDetail(*a), view.ActivityReference(*a)
		if n := view.Confirmations(*a); n != "" && view.InProgress(*a) {
			progress = n + " confirmations"
		}
	}
	switch {
	case x == nil && a.Chain != "":
		p.Row("–", when, "unlisted token", "–", "not credited")
		p.Under(reference)
		p.Remark("Unless you have returned it, coffer return-token shows what you can do.")
		return
	case x == nil:
		p.Row("–", when, view.EventLabel(a.Kind), cli.Unrounded(a.Amount, a.Decimals, a.Symbol), view.ActivityStatus(*a))
		p.Under(reference, progress)
	case x.Kind == client.KindMissingHistory:
		p.Row("–", when, "missing history", "–", "–")
		p.Under("this node has no records of " + client.MissingPeriod(x.Note))
	default:
		name, why := what(*x)
		state, price, fee := view.PayoutStates.Of(x.State), "", ""
		if a != nil && a.State != "SUSPENSE" && (x.State == "" || a.Status == "action_required") {
			state = view.ActivityStatus(*a)
		}
		if x.Price != "" && x.Amount != "" {
			price = "price " + cli.CoinPrice(x.Price)
		}
		if x.Fee != "" && (x.Outflow == 0 || x.State != "") { // An event that names a payout repeats its fee.
			fee = "fee " + cli.Unrounded(x.Fee, x.Decimals, x.Symbol)
		}
		p.Row(x.LogIndex, when, name, cli.Unrounded(x.Amount, x.Decimals, x.Symbol), cli.OrDash(state))
		p.Under(slices.Concat([]string{why}, references(*x, a), []string{progress, price, fee})...)
	}
	p.Remark(detail)
}

// references returns the names under which coffer show finds a row. Its activity may be nil.
func references(x client.HistoryRow, a *client.Activity) []string {
	tx := x.TxID
	if _, err := strconv.ParseUint(tx, 10, 64); err == nil && len(tx) <= len("18446744073709551615") { // It is the index of a block on the Internet Computer.
		tx = cmp.Or(x.Inflow, "block "+tx)
	}
	switch {
	case a != nil && a.Liquidation != 0:
		return []string{view.ActivityReference(*a)}
	case x.Outflow != 0 && x.Inflow == "":
		return []string{fmt.Sprint("payout ", x.Outflow), tx}
	}
	return []string{cmp.Or(tx, x.Request, x.Inflow)}
}

// what returns the name of a row, and any explanation of it.
func what(x client.HistoryRow) (name, why string) {
	switch {
	case x.Kind == "suspense":
		return view.EventLabel(x.Kind), view.SuspenseReason(x.Note)
	case x.Kind == "loan-opened":
		return view.EventLabel(x.Kind), "the amount is its collateral"
	case x.Kind == "request" && x.Code != "OK":
		return x.Kind + " " + x.Note, view.Verdict(x.Code)
	case x.Kind == "request":
		return x.Kind + " " + x.Note, ""
	case x.Kind == ledger.EventReturnRequested:
		return "token return fee", x.Note
	case x.Kind == ledger.EventEscrowClosed, x.Kind == ledger.EventEscrowExpired:
		return view.EventLabel(x.Kind), view.EscrowEndings.Of(x.Note)
	case x.Kind == ledger.EventPlacement:
		return "custody", view.PlacementChange(x.Note)
	case x.Kind == ledger.EventReturnEnded:
		return view.EventLabel(x.Kind), view.ReturnResults.Of(x.Note)
	case strings.HasPrefix(x.Note, "credit "), strings.HasPrefix(x.Note, "debit "):
		return view.EventLabel(x.Kind), balanceChange(x)
	}
	return view.EventLabel(x.Kind), ""
}

// balanceChange describes a row that changed one balance.
func balanceChange(x client.HistoryRow) string {
	name, change := "supply", x.SuppliedChange
	switch {
	case x.OwedChange != "":
		name, change = "debt", x.OwedChange
	case x.SuspenseChange != "":
		name, change = "suspended deposits", x.SuspenseChange
	}
	if strings.HasPrefix(change, "-") {
		return "deducted from " + name
	}
	return "added to " + name
}

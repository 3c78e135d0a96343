package notify

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/display"
)

// escrowToDo replaces whatToDo for an escrow loan, whose deposit addresses take no collateral.
const escrowToDo = `Repay part of the debt with "coffer repay", or send bitcoin to the escrow's own address, which "coffer escrow show" and your recovery kit have. ` +
	"A top-up counts only once it is final, and an escrow loan is liquidated whole."

// dueWarning is a distance to a loan's due height, in blocks, at which the borrower is warned.
type dueWarning struct {
	blocks uint64
	when   string
}

var dueWarnings = []dueWarning{{0, "now"}, {144, "within about a day"}, {1_008, "within about a week"}, {2_016, "within about two weeks"}}

// due warns of a due date that is so many blocks away. Polls call it too, because the notifier may have started
// after the event. From the last day on, the warning is repeated daily.
func (t *tracker) due(node, account string, left uint64, now time.Time) []Message {
	i := slices.IndexFunc(dueWarnings, func(w dueWarning) bool { return left <= w.blocks })
	if i < 0 {
		return nil
	}
	w, occasion := dueWarnings[i], "due"
	m := Message{Kind: ledger.EventEscrowDue, Account: account, Title: "Coffer: your escrow loan is due " + w.when, Urgent: w.blocks <= 144}
	m.Text = "Your escrow loan is due, so it can be liquidated whole even if it is healthy."
	if w.blocks > 0 {
		m.Text = fmt.Sprintf("Your escrow loan is due in at most %d Bitcoin blocks. From then on, it can be liquidated whole even if it is healthy.", w.blocks)
	}
	m.Text += "\n" + `It cannot be renewed, and more collateral does not help. "coffer repay" shows how to repay it. Allow time for the repayment to be credited.`
	if m.Urgent {
		occasion = now.UTC().Format(time.DateOnly)
	}
	return t.once(node, m, occasion, now)
}

// polledEscrow takes a node's current report on an escrow loan, and adds its liquidation price to the reading.
func (t *tracker) polledEscrow(node, id string, e *client.Escrow, r *reading, now time.Time) []Message {
	n := t.Nodes[node]
	if price := n.market[client.EscrowPool].Price; price != nil && number(e.LiquidationPrice) != nil {
		limit, _ := display.LiquidationPrice(e.LiquidationPrice, "below")
		current, _ := display.Price(price.Low, display.Down)
		r.figures += fmt.Sprintf("\nThe loan can be liquidated when BTC is below %s (now %s).", cmp.Or(limit, "$?"), cmp.Or(current, "$?"))
	}
	if e.Phase != client.EscrowActive {
		return nil
	}
	return t.due(node, id, e.DueHeight-min(e.Height, e.DueHeight), now)
}

// escrowEvent returns the messages for an event of an escrow loan.
func (t *tracker) escrowEvent(node string, f client.LedgerFrame, e client.Event, now time.Time) []Message {
	if left, err := strconv.ParseUint(e.Note, 10, 64); e.Name == ledger.EventEscrowDue && err == nil {
		return t.due(node, e.Account, left, now)
	}
	m, amount := Message{Kind: e.Name, Account: e.Account}, t.Nodes[node].market.amount(e.Asset, e.Amount)
	switch e.Name {
	case ledger.EventEscrowSeized:
		m.Title, m.Urgent = "your escrow loan is being liquidated", true
		m.Text = fmt.Sprintf("A liquidator repaid %s of your debt. If the guardians sign within an hour, the liquidator receives its value in bitcoin "+
			"plus the penalty, and the rest goes to your refund address. Otherwise you owe the debt again.", amount)
	case ledger.EventEscrowCollecting:
		m.Title, m.Urgent = "your escrow loan was liquidated", true
		m.Text = `The guardians have signed the liquidation. Any surplus is on its way to your refund address, and "coffer escrow show" has the amounts.`
	case ledger.EventEscrowUndone:
		m.Title, m.Urgent = "the liquidation was undone", true
		m.Text = fmt.Sprintf(`The liquidation of your escrow loan was not completed, so you owe %s again. It may be liquidated again. "coffer escrow show" has its state.`, amount)
	case ledger.EventEscrowPermitted:
		m.Title, m.Urgent = "release your bitcoin", true
		m.Text = `Your escrow loan has ended, and its coins can be released. Run "coffer escrow release" promptly: in the escrow, dishonest operators could still have them liquidated.`
	case ledger.EventEscrowExpired:
		m.Title = "your escrow loan has expired"
		m.Text = `The cluster can no longer collect this loan. From the exit block on, "coffer escrow exit" recovers the remaining coins with your recovery kit.`
	default:
		return nil
	}
	m.Title = "Coffer: " + m.Title
	m.Text += "\nThis happened at " + f.Time.UTC().Format(timeLayout) + "."
	return t.once(node, m, fmt.Sprint(f.LogIndex), now)
}

// isEscrow reports whether a message is about an account that some node knows as an escrow loan.
func (t *tracker) isEscrow(m Message) bool {
	for _, n := range t.Nodes {
		if n.escrows[m.Account] != nil {
			return true
		}
	}
	return strings.HasPrefix(m.Kind, "escrow-") // Its event may precede the first poll.
}

// forEscrow returns the text of a message about an escrow loan.
func forEscrow(text string) string {
	return strings.ReplaceAll(text, whatToDo, escrowToDo) + "\nThis is an escrow loan, so pass its account to coffer commands with --account."
}

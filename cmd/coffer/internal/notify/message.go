package notify

import (
	"cmp"
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/display"
)

// Message is a notification for the user. Of a node's answers it contains only numbers, asset symbols and
// codes, so that a dishonest node cannot insert a link or an address to pay to.
type Message struct {
	Kind    string `json:"kind"`
	Account string `json:"account,omitempty"`
	Title   string `json:"title"`
	Text    string `json:"text"`
	Urgent  bool   `json:"urgent,omitempty"`

	unsubscribeURL string // for the headers of an email to a subscriber
}

// TrialMessage lets the user check that a destination works.
func TrialMessage() Message {
	return Message{Kind: "test", Title: "Coffer: test message", Text: "This is a test. Warnings from coffer notify will arrive here."}
}

const (
	timeLayout = "2006-01-02 15:04 UTC"
	whatToDo   = `Add collateral or repay part of the debt: "coffer top-up" and "coffer repay" show where to send coins.`
)

var (
	digitsPattern = regexp.MustCompile(`^[0-9]{1,78}$`)
	symbolPattern = regexp.MustCompile(`^[A-Za-z0-9]{1,12}$`)
	poolPattern   = regexp.MustCompile(`^[a-z0-9.-]{1,32}$`)
	codePattern   = regexp.MustCompile(`^[A-Z0-9_]{1,32}$`)
)

// number reads a non-negative integer of at most 256 bits; it returns nil for anything else.
func number(text string) *big.Int {
	if !digitsPattern.MatchString(text) {
		return nil
	}
	n, _ := bounded.Integer(text)
	return n
}

func dollars(value string, r display.Rounding) string {
	if number(value) == nil {
		return "$?"
	}
	text, _ := display.USD(value, r)
	return text
}

func factor(wad string) string {
	if n := number(wad); n != nil {
		return display.HealthFactor(n)
	}
	return "?"
}

// market holds the pools by id.
type market map[string]client.Pool

func (m market) symbol(pool string) string {
	if s := m[pool].Symbol; symbolPattern.MatchString(s) {
		return s
	}
	return "an unknown asset"
}

func (m market) amount(pool, units string) string {
	p, ok := m[pool]
	if !ok || number(units) == nil {
		return "an amount of " + m.symbol(pool)
	}
	coins, _ := display.Amount(units, p.Decimals, m.symbol(pool), display.Unrounded)
	return coins
}

// maxPricesShown keeps a message far below Telegram's limit of 4,096 characters.
const maxPricesShown = 8

// figures describes an indebted account's values and liquidation prices.
func (m market) figures(h client.Health) string {
	text := fmt.Sprintf("Your collateral is worth %s and your debt is %s.", dollars(h.Collateral, display.Down), dollars(h.Debt, display.Up))
	shown := 0
	for _, p := range h.Positions {
		price := m[p.Pool].Price
		if p.LiquidationPrice == "" || price == nil || shown == maxPricesShown {
			continue
		}
		shown++
		side := p.LiquidationSide()
		limit, _ := display.LiquidationPrice(p.LiquidationPrice, side)
		now, _ := display.Price(price.Low, display.Down)
		if side == "above" {
			now, _ = display.Price(price.High, display.Up)
		}
		text += fmt.Sprintf("\nThe loan can be liquidated when %s is %s %s (now %s).", m.symbol(p.Pool), cmp.Or(side, "beyond"), cmp.Or(limit, "$?"), cmp.Or(now, "$?"))
		if utxo := address.UTXOOf(p.Pool); utxo != nil && utxo.CreditsAtFinal {
			text += fmt.Sprintf(" A deposit of %s protects the loan only once it is final, which takes about an hour.", m.symbol(p.Pool))
		}
	}
	return text
}

func fellMessage(account string, level client.Level, r reading) Message {
	risk := "Below 1, anybody may liquidate the loan, and you pay a penalty from your collateral."
	if r.healthFactor.Cmp(big.NewInt(1e18)) < 0 {
		risk = "The loan is at risk of liquidation now, which costs you a penalty from your collateral."
	}
	return Message{
		Kind: "health", Account: account, Urgent: true, Title: "Coffer: health factor below " + level.String(),
		Text: fmt.Sprintf("The health factor of your loan is %s. %s\n%s\n%s", factor(r.healthFactor.String()), risk, r.figures, whatToDo),
	}
}

func recoveredMessage(account string, level client.Level, r reading) Message {
	m := Message{Kind: "health-recovered", Account: account, Title: "Coffer: health factor recovered"}
	if r.healthFactor == nil {
		m.Title, m.Text = "Coffer: no debt left", "The account no longer has any debt, so it cannot be liquidated."
		return m
	}
	m.Text = fmt.Sprintf("The health factor of your loan has risen to %s.", factor(r.healthFactor.String()))
	if level != 0 {
		m.Text += fmt.Sprintf(" The warning for level %s still applies.", level)
	}
	m.Text += "\n" + r.figures
	return m
}

func unknownAccountMessage(account string) Message {
	return Message{
		Kind: "unknown-account", Account: account, Title: "Coffer: account not found",
		Text: "No node knows this account. It has not been opened, it was removed after its loan ended, or the ID or the nodes are wrong. It remains on the watch list.",
	}
}

func missedEventsMessage() Message {
	return Message{
		Kind: "events-missed", Title: "Coffer: some events may have been missed",
		Text: `A node could not replay all events since it was last contacted. Check your accounts with "coffer activities". Health warnings are not affected.`,
	}
}

// setAsideReasons complete the sentence "It was suspended because ...".
var setAsideReasons = map[ledger.Code]string{
	ledger.Paused:    "the pool is paused",
	ledger.Frozen:    "the pool is frozen",
	ledger.BelowMin:  "it is below the minimum deposit",
	ledger.SupplyCap: "the pool has reached its supply cap",
	ledger.SameAsset: "it arrived at the supply address of an asset that you owe",
	ledger.Uncovered: "the operators' bonds do not cover further deposits",
}

// offerEndings complete the sentence "Your offer has ended", by the reason in the event's note.
var offerEndings = map[string]string{
	"filled":    " because it was filled",
	"cancelled": " because it was canceled",
	"expired":   " because it expired",
	"repaid":    " because that debt is no longer owed", // The ledger gives this reason after a liquidation too.
	"displaced": " because another offer took its place",
}

// eventMessage describes a ledger event. It returns false for events that need no message.
func (m market) eventMessage(f client.LedgerFrame, e client.Event) (Message, bool) {
	amount := m.amount(e.Asset, e.Amount)
	out := Message{Kind: e.Name, Account: e.Account}
	switch reason := client.SetAsideReason(e.Name, e.Note); {
	case reason == string(ledger.NotAllowed): // Nearly every repayment of an escrow loan leaves such a remainder.
		out.Kind, out.Title = "set-aside", "you can claim an overpayment"
		out.Text = fmt.Sprintf(`%s was not needed to repay your escrow loan, and is not collateral. "coffer claim" sends it back.`, amount)
	case reason != "":
		because := ""
		if words, ok := setAsideReasons[ledger.Code(reason)]; ok {
			because = " because " + words
		} else if codePattern.MatchString(reason) {
			because = " with the code " + reason
		}
		out.Kind, out.Title, out.Urgent = "set-aside", "a deposit was suspended", true
		out.Text = fmt.Sprintf("Your deposit of %s was not credited. It was suspended%s, and does not count as collateral.\n"+
			`"coffer balance" shows how and when you get the coins back.`, amount, because)
	case e.Name == ledger.EventLiquidated:
		out.Title, out.Urgent = "your loan was liquidated", true
		out.Text = m.liquidation(e) + fmt.Sprintf("\n\"coffer explain %d\" shows the calculation.", f.LogIndex)
	case e.Name == ledger.EventReinstated:
		out.Title, out.Urgent = "written-off debt is owed again", true
		out.Text = fmt.Sprintf("Coins that were on their way when your debt was written off have arrived, so you owe %s again.\n%s", amount, whatToDo)
	case e.Name == ledger.EventLossRecovered:
		out.Title = "funds were taken for written-off debt"
		out.Text = fmt.Sprintf("Funds that were in transit when your debt was written off have arrived. %s of them went to the pool's reserve.", amount)
	case e.Loss != "":
		out.Kind, out.Title = "payout-loss", "your payout shared a loss"
		out.Text = fmt.Sprintf("The pool's lenders bore a loss while your payout %d was open. Its share of %s was ", e.Outflow, m.amount(e.Asset, e.Loss))
		switch e.Name {
		case ledger.EventCoveredBySupply:
			out.Text += "taken from your remaining supply."
		case ledger.EventCoveredByDebt:
			out.Text += "added to your debt."
		default:
			out.Title = "your payout was refunded after a loss"
			out.Text += "deducted from its refund. A payout is refunded if your account cannot cover that share or the pool has a deficit, and you can then request a new one."
		}
	case e.Name == ledger.EventDelayed:
		out.Title, out.Urgent = "liquidation delayed", true
		switch e.Note {
		case "deposit":
			out.Text = "Your loan's health factor is below 1, but liquidation is delayed because coins that you sent would restore it. " +
				`The delay is limited, and a further fall in prices can end it. "coffer activities" shows the progress of your deposit.`
		case "payout":
			out.Text = "Your loan's health factor is below 1, but liquidation is delayed because a payout has not reached you. Coffer tries to cancel it. " +
				"The delay ends if the payout arrives after all, or if prices fall much further.\n" + whatToDo
		case "outage":
			out.Text = "Your loan's health factor is below 1, but liquidation is delayed for a grace period after an outage or halt. Use this time.\n" + whatToDo
		default:
			out.Text = "Your loan's health factor is below 1, but liquidation is delayed for a limited time.\n" + whatToDo
		}
	case e.Name == ledger.EventSuspenseApplied:
		out.Title = "a suspended deposit was applied to your loan"
		use := "repaid your debt"
		if e.Note == "supply" {
			use = "now counts as your collateral"
		}
		out.Text = fmt.Sprintf(`The %s that had been suspended %s. "coffer position" shows the new health factor.`, amount, use)
	case e.Name == ledger.EventOfferFilled:
		var fill struct {
			Borrower, CollateralPool, Sold string
			HFAfter                        *string
		}
		if bounded.JSON([]byte(e.Note), &fill) != nil || fill.Borrower != e.Account { // The buyer gets this event too.
			return Message{}, false
		}
		out.Title = "your offer was filled"
		out.Text = fmt.Sprintf("Under your offer, %s of your collateral was sold to repay %s of your debt.", m.amount(fill.CollateralPool, fill.Sold), amount)
		if fill.HFAfter == nil {
			out.Text += " No debt is left."
		} else {
			out.Text += " The health factor afterwards was " + factor(*fill.HFAfter) + "."
		}
	case e.Name == ledger.EventRemainderSettled:
		var sale struct{ CollateralPool, Sold string }
		if bounded.JSON([]byte(e.Note), &sale) != nil {
			return Message{}, false
		}
		out.Title = "the last of your debt was settled"
		out.Text = fmt.Sprintf("Your remaining debt of %s was settled with %s of your collateral. You owe nothing, and the rest is returned automatically.",
			amount, m.amount(sale.CollateralPool, sale.Sold))
	case e.Name == "offer-ended":
		out.Title = "your offer ended"
		_, why, _ := strings.Cut(e.Note, " ")
		out.Text = "Your offer to repay with collateral has ended" + offerEndings[why] + ". If you still have debt and want this protection, sign a new offer."
	case e.Name == "loan-returned":
		out.Title = "your coins are being returned"
		out.Text = fmt.Sprintf(`Your loan has ended, and its remaining %s is being sent to your return address. "coffer activities" shows the payout.`, m.symbol(e.Asset))
	default:
		return Message{}, false
	}
	out.Title = "Coffer: " + out.Title
	out.Text += "\nThis happened at " + f.Time.UTC().Format(timeLayout) + "."
	return out, true
}

func (m market) liquidation(e client.Event) string {
	text := fmt.Sprintf("A liquidator repaid %s of your debt", m.amount(e.Asset, e.Amount))
	var r ledger.LiquidationRecord // read leniently, because a newer node may add fields
	if bounded.JSON([]byte(e.Note), &r) != nil {
		return text + " in exchange for part of your collateral."
	}
	text += fmt.Sprintf(". You lost %s of your collateral, including the penalty.", m.amount(r.CollPool, r.Seizure.Seized.String()))
	text += m.priceAndPenalty(r)
	if len(r.BadDebt) > 0 {
		text += " Debt that your collateral did not cover was written off."
	}
	if r.HFAfter == nil {
		return text + " No debt is left."
	}
	return text + fmt.Sprintf(" The health factor afterwards was %s, and the loan can be liquidated again whenever it is below 1.\n%s", factor(r.HFAfter.String()), whatToDo)
}

// priceAndPenalty gives the price of the seized collateral, and the part of it that exceeds the value of the debt.
func (m market) priceAndPenalty(r ledger.LiquidationRecord) string {
	legs := map[string]ledger.LegRecord{}
	for _, leg := range r.Legs {
		legs[leg.Pool] = leg
	}
	collateral, debt := legs[r.CollPool], legs[r.DebtPool]
	var c fixed.Calc
	worth := c.MulDivFloor(r.Seizure.Repaid, c.Mul(debt.High, c.Pow10(collateral.Decimals)), c.Mul(collateral.Low, c.Pow10(debt.Decimals)))
	penalty := c.Sub(r.Seizure.Seized, worth)
	price, ok := display.Price(collateral.Low.String(), display.Down)
	if !ok || c.Err() != nil || debt.High.IsZero() {
		return ""
	}
	return fmt.Sprintf(" The price of %s was %s, and the penalty was %s.", m.symbol(r.CollPool), price, m.amount(r.CollPool, penalty.String()))
}

// coverageMessage describes how well the nodes cover the accounts. details has a line per node.
func coverageMessage(c coverage, since time.Time, details string) Message {
	const advice = "Check your loans another way, and allow for price changes in the meantime."
	m := Message{Kind: "nodes", Urgent: true}
	switch c {
	case unreachable:
		m.Title, m.Text = "no node is responding", "Your accounts cannot be watched, and a liquidation would go unreported until a node responds. Check this machine's connection. "+advice
	case stalled:
		m.Title, m.Text = "the nodes are stalled", "The nodes respond, but their ledger is not advancing, so their figures may be out of date. "+advice
	case stalePrices:
		m.Title, m.Text = "prices are stale", "The nodes have no current price for an asset of your loan. The health factor can jump when prices resume. "+advice
	case singleNode:
		m.Title, m.Text, m.Urgent = "only one node is usable", "Warnings now depend on a single node, and no other node confirms its data.", false
	default:
		m.Kind, m.Title, m.Text, m.Urgent = "nodes-recovered", "the nodes are back", "Your accounts are being watched again with current data.", false
	}
	m.Title = "Coffer: " + m.Title
	m.Text += "\nThis was first noticed at " + since.UTC().Format(timeLayout) + ".\n" + details
	return m
}

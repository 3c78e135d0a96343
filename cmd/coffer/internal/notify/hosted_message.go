package notify

import (
	"regexp"
	"strings"

	"github.com/coffer-network/coffer/node/api/client"
)

var (
	// pageAdvice rewrites the advice in which a command cannot simply be replaced by the loan page.
	pageAdvice = strings.NewReplacer(
		whatToDo, "Add collateral or repay part of the debt.",
		` with "coffer repay"`, "",
		`"coffer claim" sends it back`, "You can claim it on the loan page",
		`your accounts with "coffer activities"`, "the loan page",
		`Run "coffer escrow release"`, "Release them",
		`"coffer escrow exit" recovers`, "you can recover",
	)
	leadingCommand = regexp.MustCompile(`(\n|\. )"coffer [^"]*"`)
	anyCommand     = regexp.MustCompile(`"coffer [^"]*"`)
	// operatorLines name the operator's nodes, or a calculation that the page does not have.
	operatorLines = regexp.MustCompile(`\n(Reported by|"coffer explain) .*`)
)

func pageOf(a *client.Account) string {
	switch {
	case a.Escrow != nil:
		return "escrow"
	case a.Loan != nil:
		return "loan"
	}
	return "account"
}

// forSubscriber makes a message refer to the loan page instead of commands, and adds the way to unsubscribe.
func (h *host) forSubscriber(s *subscription, m Message) Message {
	if s.Page == "escrow" {
		m.Text = strings.ReplaceAll(m.Text, whatToDo, escrowToDo)
	}
	m.Text = pageAdvice.Replace(operatorLines.ReplaceAllString(m.Text, ""))
	m.Text = anyCommand.ReplaceAllString(leadingCommand.ReplaceAllString(m.Text, "${1}The loan page"), "the loan page")
	m.Text += "\n\nLoan page: " + h.AppURL + "/#/" + s.Page + "/" + s.Account
	if s.Channel == byTelegram {
		m.Text += "\nSend /stop to end all warnings."
		return m
	}
	m.unsubscribeURL = h.link(unsubscribePath, grant{Address: s.Address, Account: s.Account})
	m.Text += "\nUnsubscribe: " + m.unsubscribeURL
	return m
}

func confirmationMessage(link string) Message {
	return Message{
		Kind: "confirm", Title: "Coffer: confirm your loan warnings",
		Text: "To receive warnings about a Coffer loan at this address, confirm within 24 hours:\n" + link +
			"\n\nIf you did not ask for this, ignore this message.",
	}
}

func welcomeMessage(levels client.Levels) Message {
	return Message{
		Kind: "subscribed", Title: "Coffer: warnings are on",
		Text: "You will be warned if this loan is liquidated, and when its health factor falls below each of these levels: " +
			strings.ReplaceAll(levels.String(), ",", ", ") + ". Prices can fall faster than a warning arrives.\n" +
			"These messages never contain an address to pay to.",
	}
}

// standingWarningMessage is for a new subscriber whose loan has risen above a level, but too little to end its warning.
func standingWarningMessage(level client.Level) Message {
	return Message{
		Kind: "health", Title: "Coffer: health factor was below " + level.String(), Urgent: true,
		Text: "This warning from before you subscribed still applies. It is not repeated until your loan has recovered.\n" + whatToDo,
	}
}

func closedMessage() Message {
	return Message{Kind: "closed", Title: "Coffer: warnings have ended", Text: "This loan is closed, so it is no longer watched. If you borrow again, subscribe again."}
}

func displacedMessage() Message {
	return Message{
		Kind: "displaced", Title: "Coffer: your loan is no longer watched", Urgent: true,
		Text: "This notifier is full, and your loan has no debt, so its place went to one that has. Subscribe again once you have debt.",
	}
}

func interruptionMessage(interrupted bool) Message {
	if !interrupted {
		return Message{Kind: "nodes-recovered", Title: "Coffer: warnings have resumed", Text: "Your loan is being watched with current data again."}
	}
	return Message{
		Kind: "nodes", Title: "Coffer: warnings may be late", Urgent: true,
		Text: "The notifier lacks current data or prices. Check your loan yourself until you are told that warnings have resumed.",
	}
}

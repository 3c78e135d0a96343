package session

import (
	"fmt"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client"
)

// EscrowCommand is LoanCommand for a subcommand of coffer escrow, most of which have no --with.
func (s *Session) EscrowCommand(account, subcommand string) string {
	return "coffer escrow " + subcommand + " --account " + account + s.ChosenFlags("signer", "pin", "file", "dir", "api")
}

// claimsOf returns the commands that pay out an escrow loan's overpayments, each on a new line.
func (s *Session) claimsOf(a *client.Account) (lines string) {
	for _, p := range a.Health.Positions {
		if p.Suspense != nil && !p.Suspense.TooSmall && plainWord.MatchString(p.Pool) {
			lines += "\nTo get back the suspended " + cli.Name(p.Symbol) + ":\n  " + s.LoanCommand(a.ID, "claim "+p.Pool+" --to ADDRESS")
		}
	}
	return lines
}

// EscrowStep returns the borrower's next step. It names no address, and none of the node's own text.
func (s *Session) EscrowStep(e client.Escrow) string {
	follow := "\n  " + s.EscrowCommand(e.Account, "show")
	repay := "balance"
	if plainWord.MatchString(e.Terms.Asset) {
		repay = "repay " + e.Terms.Asset
	}
	repay = "\n  " + s.LoanCommand(e.Account, repay)
	switch {
	case view.Grantable(e):
		return stepOfWaitingEscrow(e) + follow
	case e.Phase == client.EscrowWaiting:
		return "The loan was not granted in time. Send nothing more. Any coins can be released shortly:" + follow
	case e.Phase == client.EscrowActive && e.Height >= e.Terms.Due():
		return "The loan is due, so it can be liquidated even if it is healthy. Next: repay it now:" + repay
	case e.Phase == client.EscrowActive:
		return fmt.Sprintf("The loan is granted (payout %d). To be warned of a liquidation and of the due date,\nrun coffer notify %s\n"+
			"To add collateral, send it to the escrow's own address. It counts once it is final.\n"+
			"Next: repay before block %d. This prints the amount and the address:%s", e.Outflow, e.Account, e.Terms.Due(), repay)
	case e.Phase == client.EscrowSeized:
		return "A liquidator has repaid the debt. Unless the guardians sign within an hour, that is\nundone and you owe the debt again. Next: wait:" + follow
	case e.Phase == client.EscrowCollecting:
		return "The loan is liquidated. Any surplus is on its way to your refund address:" + follow
	case !cli.IsZero(e.Releasable):
		return "Next: take back your " + view.Bitcoin(e.Releasable) + " promptly. In the escrow, dishonest operators\n" +
			"could still have it liquidated. A release that you have sent shows here once it is final.\n  " + s.EscrowCommand(e.Account, "release")
	case !cli.IsZero(e.Balance):
		return "The loan has ended. Next: wait until the cluster has signed the permits, and then\nrelease your coins promptly:" + follow
	}
	return fmt.Sprintf("The loan has ended, and the cluster records no coin in the escrow. Send nothing to it.\n"+
		"From block %d on, coffer escrow exit recovers any coin that is still there.", e.Terms.Exit)
}

func stepOfWaitingEscrow(e client.Escrow) string {
	until := e.Until.UTC().Format(time.RFC3339)
	switch e.Waits {
	case "INSUFFICIENT_BALANCE":
		if e.Missing == "" {
			return "Your collateral is confirming, so send no more. Next: wait until it is final:"
		}
		return "The escrow needs collateral by " + until + ". A transfer shows only once it\nis in a block. This command tells you how much to send, and where:"
	case "NOT_ARRIVED", "":
		return "Next: wait. The loan is paid out once enough guardians have acknowledged it:"
	case "MAX_LTV", "HEALTH_FACTOR":
		return "The price of bitcoin has fallen since you signed. Next: send more to the escrow, or wait.\nIf the loan is not granted by " + until + ", you can release your coins:"
	}
	return "The loan cannot be granted yet, because " + view.Reason(e.Waits) + ".\nNext: wait. If it is not granted by " + until + ", you can release your coins:"
}

package session

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/pflag"
)

// This file tells the owner of a simple loan what to do next, with commands that can be pasted.

// plainWord matches the arguments that a shell takes as they are.
var plainWord = regexp.MustCompile(`^[\w./:@%+=,-]+$`)

// LoanCommand returns a command line for an account, with the flags by which this session chose its node,
// wallet and key.
func (s *Session) LoanCommand(account, words string) string {
	if with := s.keys[account]; with != "" {
		return s.commandFor(WalletLoan{Account: &client.Account{ID: account}, with: with}, words)
	}
	return "coffer " + words + " --account " + account + s.ChosenFlags("with", "signer", "file", "pin", "dir", "api")
}

// TransferCommand is LoanCommand for top-up and repay. It keeps a receipt's file, because an ID alone would let a node
// deny the loan's terms.
func (s *Session) TransferCommand(account, words string) string {
	if info, err := os.Stat(s.ReceiptFile); err != nil || !info.Mode().IsRegular() || strings.HasPrefix(s.ReceiptFile, "/dev/") { // It must be readable again.
		return s.LoanCommand(account, words)
	}
	return "coffer " + words + " " + shellWord(s.ReceiptFile) + s.ChosenFlags("file", "pin", "dir", "api")
}

func shellWord(value string) string {
	if plainWord.MatchString(value) {
		return value
	}
	return "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
}

// Reader describes this command's user as the reader of an account.
func (s *Session) Reader(a *client.Account) view.Reader {
	signer, _ := s.SignerAddress() // Wallet reports the error.
	return view.Reader{Command: func(words string) string { return s.LoanCommand(a.ID, words) }, HasSigner: signer != ""}
}

// ChosenFlags repeats those of the named flags that were passed, each after a space.
func (s *Session) ChosenFlags(names ...string) (line string) {
	for _, name := range names {
		f := s.Cmd.Flags().Lookup(name)
		if f == nil || !f.Changed {
			continue
		}
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, value := range values {
			switch {
			case f.NoOptDefVal != "" && value == f.NoOptDefVal:
				value = ""
			case f.NoOptDefVal != "":
				value = "=" + value
			case name == "api" && strings.Contains(value, "@"), name == "bitcoin" && !strings.HasPrefix(value, "@"): // The URL may hold a password.
				value = " URL"
			default:
				value = " " + shellWord(value)
			}
			line += " --" + name + value
		}
	}
	return line
}

// ShowNextStep prints the next step of a simple or escrow loan. It prints nothing for other accounts, and nothing
// with --json. shown is the collateral's address if the command has printed it, with its warnings.
func (s *Session) ShowNextStep(ctx context.Context, c *client.Client, a *client.Account, shown *Deposit) error {
	if a.Escrow != nil {
		s.Note("\n%s%s", s.EscrowStep(*a.Escrow), s.claimsOf(a))
	}
	if a.Loan == nil || s.JSON {
		return nil
	}
	warn, err := s.UnsignedLoanWarning(ctx, c, a)
	if err != nil {
		return err
	}
	follow := "\n  " + s.LoanCommand(a.ID, "balance")
	if c.Pin() == nil { // The reader may have no wallet, and only a few commands pin the cluster by themselves.
		follow = "\n  coffer loan " + a.ID + s.ChosenFlags("dir", "api")
	}
	l := a.Loan
	switch {
	case l.Phase == "GRANTED" && c.Pin() == nil && a.HasDebt():
		s.Note("\nThe loan is granted (payout %d). This command shows how to add collateral and how to repay:%s", l.Outflow, follow)
	case l.Phase == "GRANTED":
		s.Note("\n%s", s.stepOfGrantedLoan(a, follow))
	case l.Phase != "WAITING" || l.Status == "expired":
		s.Note("\nThe loan was not granted in time. Any collateral is refunded to %s.", cli.BareAddress(l.RefundTo))
		if r := l.AutoReturn; r != nil && r.Collateral.State != client.ReturnPending { // It also refunds a loan that was not granted.
			s.Note("%s", s.stepOfReturns(a, follow))
		}
	case cli.IsZero(l.Missing):
		s.Note("\nNext: wait. The loan is paid out once the collateral is final and the terms are met:%s", follow)
	case l.Deposit != nil && l.Deposit.Blocked != "":
		s.Note("\nNext: wait, and do not send collateral yet.\nIt might not be credited, because %s. Check again with:%s", view.Reason(l.Deposit.Blocked), follow)
	case c.Pin() == nil:
		s.Note("\nThe loan needs collateral. This command verifies and prints the address:%s", follow)
	default:
		if shown == nil {
			if shown, err = s.showCollateralAddress(ctx, c, a); err != nil {
				return s.WarnOfNewKeys(err)
			}
			warn()
		}
		if x := PositionIn(a, l.CollateralPool); x.Suspense != nil {
			s.Note("\nThe suspended %s has arrived, but does not count as collateral. The loan needs a new transfer.", cli.Human(x.Suspense.Amount, x.Decimals, x.Symbol))
		}
		s.Note("\nNext: send %s to %s\nIf you have sent it already, do not send it again: it can take a while to show here.\n"+
			"The loan is paid out if the collateral is final by %s. Follow it with:%s",
			shown.Exact(l.Missing), shown.Pay(), l.Until.UTC().Format(time.RFC3339), follow)
	}
	return nil
}

func (s *Session) showCollateralAddress(ctx context.Context, c *client.Client, a *client.Account) (*Deposit, error) {
	asset, err := c.AssetNamed(ctx, a.Loan.CollateralPool)
	if err != nil {
		return nil, err
	}
	d, err := DepositAddress(ctx, c, a, asset, client.Supply)
	if err != nil {
		return nil, err
	}
	s.Note("")
	p := cli.NewPrinter(s.Cmd.OutOrStdout())
	d.Print(p, "send collateral to", p)
	err = p.Flush()
	s.WarnDeposit(ctx, c, asset, "collateral")
	return &d, err
}

func (s *Session) stepOfGrantedLoan(a *client.Account, follow string) string {
	l := a.Loan
	if i := slices.IndexFunc(a.Health.Positions, func(p client.Position) bool { return !cli.IsZero(p.Owed) }); i >= 0 {
		if OnItsWayInFull(a.Health.Positions[i].Repayment) {
			return "Next: wait. Your repayment is on its way:" + follow
		}
		if r := l.AutoReturn; r != nil && r.Remainder != nil {
			return stepOfRemainder(*r.Remainder) + follow
		}
		text := fmt.Sprintf("The loan is granted (payout %d).\nTo be warned before a liquidation, run coffer notify %s\n", l.Outflow, a.ID+s.ChosenFlags("dir", "api"))
		debt := a.Health.Positions[i].Pool
		if a.IsUnsignedLoan() {
			debt = l.Pool
		}
		topUp, repay := s.TransferCommand(a.ID, "top-up"), s.TransferCommand(a.ID, "repay "+debt)
		switch x := PositionIn(a, l.CollateralPool); {
		case x.TopUp == nil || cli.IsZero(x.TopUp.Amount):
		case view.TopUpIsSuspended(x.TopUp):
			return text + "More collateral would be suspended now, because " + view.Reason(x.TopUp.Blocked) + ".\n" + view.SuspendedTopUp +
				"\nNext: to stay clear of a liquidation, repay part of the debt:\n  " + repay
		default:
			return text + "Next: to stay clear of a liquidation, add " + cli.Exact(x.TopUp.Amount, x.Decimals, x.Symbol) + " " + view.TopUpResult(x.TopUp) +
				", or repay.\nThese commands print the addresses:\n  " + topUp + "\n  " + repay
		}
		return text + "To add collateral, run " + topUp + "\nNext: repay whenever you like. This prints the amount and the address:\n  " + repay
	}
	if l.AutoReturn == nil {
		if left := s.takeOut(a, l.CollateralPool, l.RefundTo); left != "" {
			return "You owe nothing. Next: withdraw your collateral:" + left
		}
		return "You owe nothing, and the collateral has been withdrawn."
	}
	return "You owe nothing. " + s.stepOfReturns(a, follow)
}

func stepOfRemainder(r client.Remainder) string {
	const settled = "The small debt that is left will be settled from your collateral, and the rest is returned."
	switch r.Waits {
	case "":
		return settled + "\nNext: wait. You need not send anything:"
	case "NOT_ARRIVED":
		return "Next: wait. A repayment is on its way, and any small debt that it leaves is settled from your collateral:"
	}
	return settled + "\nNext: wait. That cannot happen yet, because " + view.Reason(r.Waits) + ":"
}

func (s *Session) stepOfReturns(a *client.Account, follow string) string {
	l := a.Loan
	text := s.stepOfReturn(a, "collateral", l.AutoReturn.Collateral, follow)
	if r := l.AutoReturn.Overpayment; r != nil && (r.State != client.ReturnComplete || r.Outflow != 0) {
		text += "\n" + s.stepOfReturn(a, "overpayment", *r, follow)
	}
	return text
}

func (s *Session) stepOfReturn(a *client.Account, what string, r client.Return, follow string) string {
	to := cli.BareAddress(r.To)
	switch {
	case r.State == client.ReturnComplete && r.Outflow != 0:
		return fmt.Sprintf("The %s was returned to %s (payout %d).", what, to, r.Outflow)
	case r.State == client.ReturnComplete:
		return fmt.Sprintf("Any remaining %s is too small to cover the fee of a payout.", what)
	case r.State == client.ReturnFailed:
		return fmt.Sprintf("The %s is not sent automatically, because a payout failed or was canceled.\nNext: withdraw it, to another address if %s cannot receive it:%s",
			what, to, s.takeOut(a, r.Pool, r.To))
	case r.State == client.ReturnSending:
		return fmt.Sprintf("The %s is on its way to %s (payout %d):%s", what, to, r.Outflow, follow)
	case r.State == client.ReturnConfirming:
		return fmt.Sprintf("The %s will be sent to %s once your deposit is final:%s", what, to, follow)
	case r.RetryAt != nil:
		return fmt.Sprintf("A payout failed or was canceled. The %s will be sent to %s again after %s:%s", what, to, r.RetryAt.UTC().Format(time.RFC3339), follow)
	case r.Waits == "DESTINATION_NOT_LISTED":
		return fmt.Sprintf("The %s cannot be sent until %s is on the account's payout list:\n  %s", what, to, s.LoanCommand(a.ID, "payout-list add "+to))
	case r.Waits != "":
		return fmt.Sprintf("The %s cannot be sent yet, because %s. Coffer keeps trying:%s", what, view.Reason(r.Waits), follow)
	}
	return fmt.Sprintf("The %s will be sent to %s shortly:%s", what, to, follow)
}

// takeOut returns the commands that pay out what an account holds of an asset, each on a new line.
func (s *Session) takeOut(a *client.Account, pool, to string) string {
	var lines string
	for _, p := range a.Health.Positions {
		if p.Pool == pool && !cli.IsZero(p.Supplied) {
			lines += "\n  " + s.LoanCommand(a.ID, "withdraw max "+pool+" --to "+cli.BareAddress(to))
		}
		if p.Pool == pool && p.Suspense != nil {
			lines += "\n  " + s.LoanCommand(a.ID, "claim "+pool+" --to "+cli.BareAddress(to))
		}
	}
	return lines
}

// ShowAfterRepayment prints what follows the repayment of a simple or escrow loan.
func (s *Session) ShowAfterRepayment(a *client.Account, q *client.DepositQuote) {
	if a.Escrow != nil {
		s.Note("\nOnce the whole debt is repaid, take your bitcoin back promptly:\n  %s\nYou can claim any overpayment with coffer claim.", s.EscrowCommand(a.ID, "release"))
	}
	if a.Loan == nil {
		return
	}
	then := "this command shows how to withdraw your collateral"
	if r := a.Loan.AutoReturn; r != nil && r.Collateral.State != client.ReturnFailed {
		then = "your collateral is sent to " + cli.BareAddress(r.Collateral.To) + " without another signature.\nFollow it with"
	}
	next := "send the repayment"
	if OnItsWayInFull(q) {
		next = "wait for the repayment that you sent"
	}
	s.Note("\nNext: %s. Once the whole debt is repaid,\n%s:\n  %s", next, then, s.LoanCommand(a.ID, "balance"))
}

// OnItsWayInFull reports whether a quote asks for nothing more. The quote may be nil.
func OnItsWayInFull(q *client.DepositQuote) bool { return q != nil && cli.IsZero(q.Amount) }

// showPenalty prints what a liquidation would cost, if the node has said so.
func (s *Session) showPenalty(p *client.Preview) {
	if p.LiquidationPenalty != nil {
		s.PreviewLine("Liquidation penalty", cli.Bps(*p.LiquidationPenalty)+" of the debt that a liquidator repays, taken from your collateral")
	}
}

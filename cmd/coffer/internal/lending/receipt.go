package lending

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/internal/receipttext"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

const receiptTitle = "Loan receipt"

const receiptAdvice = `Keep this receipt. It is no secret key, and gives nobody control of the loan.
Before you repay or add collateral, open the link or run "coffer loan FILE", because the debt
grows, and the addresses and their limits can change. Do the same to get back collateral that
arrived too late.`

func newReceiptCmd() *cobra.Command {
	var file string
	cmd := session.ClientCommand(&cobra.Command{
		Use: "receipt FILE|LINK|ACCOUNT|TXID", Short: "Verify and show a loan that was opened without a wallet",
		Long: `Shows the terms, addresses and next step of an unsigned loan (see open-loan --no-wallet), after
verifying that the addresses commit to the terms. Name the loan by its receipt, its link, its
account ID or the collateral's transaction ID.

The cluster prunes a loan that received nothing, but still returns coins that arrive later. If the
cluster has not kept the terms of a pruned loan, pass the receipt or its link, and this command
restores the loan so that they are returned.`,
		Example: "  coffer receipt loan-5f0c9a1e.txt",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, true, func(ctx context.Context, s *session.Session, args []string) error {
		if err := cli.CheckOutput("--out", file, userfile.Unused); err != nil {
			return err
		}
		return openReceipt(ctx, s, args[0], file)
	})
	session.PinFlag(cmd)
	cmd.Flags().StringVar(&file, "out", "", "new file in which to save the receipt")
	return cmd
}

// openReceipt shows the unsigned loan that a file, a link or an ID names, and restores it if it was pruned.
func openReceipt(ctx context.Context, s *session.Session, name, file string) error {
	c, err := s.Pinned(ctx)
	if err != nil {
		return err
	}
	document, err := cli.ReadIfFile(name)
	if err != nil {
		return err
	}
	terms, err := c.ReadReceipt(ctx, document)
	if errors.Is(err, client.ErrNoReceipt) && document == name {
		terms, err = findReceipt(ctx, c, name)
	}
	if err != nil {
		return err
	}
	account, err := c.Account(ctx, fmt.Sprintf("%x", terms.Command.Account))
	if client.IsCode(err, "UNKNOWN_ACCOUNT") || err == nil && account.Loan == nil {
		s.Warn("The cluster does not have this loan, so its receipt is submitted again.")
		for _, to := range terms.Command.Payees() { // No other address can receive the refund.
			c.AllowDoubtfulPayee(to)
		}
		account, err = c.SubmitUnsigned(ctx, terms)
	}
	if err != nil {
		return cli.Pending(err)
	}
	s.ReceiptFile = name
	return showReceipt(ctx, s, c, account, document, file)
}

// findReceipt returns the verified terms of the loan that an account's or a transaction's ID names.
func findReceipt(ctx context.Context, c *client.Client, name string) (client.Action, error) {
	if id, err := client.AccountID(name); err == nil {
		return c.ReceiptOf(ctx, id)
	}
	if len(typed.Addresses(name, slices.Collect(maps.Values(c.Pin().Chains))...)) > 0 {
		return client.Action{}, cli.Usagef("an address does not identify a loan: pass the receipt, the account ID or the collateral's transaction ID")
	}
	found, err := c.Search(ctx, name)
	if err != nil {
		return client.Action{}, err
	}
	var ids []string
	for _, f := range found.Finds {
		if id, err := client.AccountID(f.Account); err == nil && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	switch len(ids) {
	case 0:
		return client.Action{}, fmt.Errorf("%s is neither a file nor a known deposit. A transaction is found only once it is in a block", typed.Shown(name))
	case 1:
		return c.ReceiptOf(ctx, ids[0])
	}
	return client.Action{}, cli.Usagef("the transaction involves several accounts, so pass one of them: %s", strings.Join(ids, ", "))
}

// showReceipt prints an unsigned loan, which the user has named by document, or has just opened if that is empty. If
// file is not empty, it first saves the receipt there.
func showReceipt(ctx context.Context, s *session.Session, c *client.Client, account *client.Account, document, file string) error {
	terms, err := c.TermsOf(ctx, account)
	if err != nil {
		return err
	}
	t := terms.Command
	assets, err := c.Assets(ctx)
	if err != nil {
		return err
	}
	out, err := describeLoan(ctx, c, account, t.RefundTo.String(), assets[t.Pool], assets[t.CollateralPool])
	if err != nil {
		return err
	}
	out.Receipt, out.Link = terms.Text, c.ReceiptLink(terms)
	if file != "" {
		if err := userfile.Write(file, receiptFile(account, t, out), userfile.Unused); err != nil {
			return fmt.Errorf("save the receipt: %w", err)
		}
	}
	owes := account.HasDebt()
	takesCoins := owes || awaitsGrant(account)
	err = s.Show(out, func(p *cli.Printer) {
		if takesCoins {
			out.supply.Print(p, collateralLabel, p)
		}
		if owes {
			out.repay.Print(p, repaymentLabel, p)
		}
		summary, pools := view.SummaryOrNone(ctx, c, account), view.PoolsOrNone(ctx, c)
		view.LoanRows(p, account, summary)
		termRows(p, t, out)
		if file != "" {
			p.Row("receipt", "saved in "+file+", with a link to the loan's page")
		}
		if view.Balances(p, account, pools, s.Reader(account)); owes {
			view.HealthRows(p, account.Health)
			view.LimitRows(p, account, pools, s.Reader(account))
		}
		view.OutcomeRows(p, summary)
	})
	if err != nil {
		return err
	}
	if takesCoins {
		warnOfReceipt(ctx, s, c, account, out, document)
	}
	if !cli.IsZero(account.Loan.Missing) {
		_, _ = fmt.Fprintln(s.Cmd.ErrOrStderr(), strings.ReplaceAll(client.UnsignedLoanNoticeFor(t.RefundTo), ". ", ".\n")+".") // Scripts get this warning too.
	}
	return s.ShowNextStep(ctx, c, account, &out.supply)
}

// warnOfReceipt prints the warnings for the addresses that showReceipt has printed.
func warnOfReceipt(ctx context.Context, s *session.Session, c *client.Client, account *client.Account, l openedLoan, document string) {
	s.WarnDeposit(ctx, c, l.supply.Asset, "collateral")
	if account.HasDebt() {
		s.WarnDeposit(ctx, c, l.repay.Asset, "repayment")
	}
	if document == "" {
		return
	}
	s.Warn(session.AnybodysLoan)
	if text := receipttext.Plain(document); strings.Contains(text, receipttext.Plain(receiptTitle)) && (!strings.Contains(text, l.supply.Pay()) || !strings.Contains(text, l.repay.Pay())) {
		s.Warn("The addresses in this file are outdated or were changed. Use only those that this command prints.")
	}
}

const collateralLabel, repaymentLabel = "send or add collateral at", "send repayments to"

// termRows shows the terms to which an unsigned loan's addresses commit.
func termRows(p *cli.Printer, t address.Command, l openedLoan) {
	p.Row("account", l.Account)
	p.Row("cluster", t.Cluster)
	p.Row("amount", l.repay.Exact(t.Amount.Units)+", less a fee of at most "+cli.Exact(t.MaxFee.Units, t.MaxFee.Decimals, t.MaxFee.Symbol))
	p.Row("collateral", l.supply.Exact(t.Collateral.Units))
	p.Row("loan is paid to", t.To.Address)
	p.Row("collateral returns to", t.RefundTo.Address)
	switch {
	case t.OverpaymentTo.Address != "":
		p.Row("overpayment returns to", t.OverpaymentTo.Address)
	case t.RefundTo.CanSign():
		p.Row("overpayment", "is not returned unless the return address signs a withdrawal")
	default:
		p.Row("overpayment", "is lost, because the return address cannot sign a withdrawal")
	}
}

// receiptFile returns the text that the borrower keeps. It leaves out the limits of the addresses, which change.
func receiptFile(account *client.Account, t address.Command, l openedLoan) []byte {
	text := bytes.NewBufferString(receiptTitle + "\n\n")
	p, limits := cli.NewPrinter(text), cli.NewPrinter(io.Discard)
	termRows(p, t, l)
	if account.Loan.Status != "expired" {
		l.supply.Print(p, collateralLabel, limits)
		l.repay.Print(p, repaymentLabel, limits)
	}
	p.Row("collateral deadline", account.Loan.Until.UTC().Format(time.RFC3339))
	p.Optional("return fee limit", view.ReturnFeeLimit(account))
	_ = p.Flush() // A buffer does not fail.
	text.WriteString("\n" + receiptAdvice + "\n\n" + l.Link + "\n\nThe link contains this text, which you can also type into a file:\n\n" + l.Receipt + "\n")
	return text.Bytes()
}

package lending

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// maxReceiptBytes allows for a receipt within a long note or an email.
const maxReceiptBytes = 1 << 20

const receiptTitle = "Loan receipt"

const receiptAdvice = `Keep this receipt. It is no secret key, and gives nobody control of the loan.
Before you repay or add collateral, open the link or run "coffer receipt FILE", because the debt
grows and the addresses can change. Do the same to get back collateral that arrived too late.`

func newReceiptCmd() *cobra.Command {
	var file string
	cmd := session.ClientCommand(&cobra.Command{
		Use: "receipt FILE|LINK|ACCOUNT|TXID", Short: "Verify and show a loan that was opened without a wallet",
		Long: `Shows the terms, addresses and next step of an unsigned loan (see open-loan --no-wallet), after
verifying that the addresses commit to the terms. Name the loan by its receipt, its link, its
account ID or the collateral's transaction ID.

The cluster prunes a loan that received nothing. From protocol version 6 on, coins that arrive
later are still returned. For a loan that an older version has pruned, pass the receipt or its
link, and this command restores it so that they are.`,
		Example: "  coffer receipt loan-5f0c9a1e.txt",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, true, func(ctx context.Context, s *session.Session, args []string) error {
		if err := cli.CheckOutput("--out", file, userfile.Unused); err != nil {
			return err
		}
		c, err := s.Pinned(ctx)
		if err != nil {
			return err
		}
		document, err := readIfFile(args[0])
		if err != nil {
			return err
		}
		terms, err := c.ReadReceipt(ctx, document)
		if errors.Is(err, client.ErrNoReceipt) && document == args[0] {
			terms, err = findReceipt(ctx, c, args[0])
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
		s.Warn(session.AnybodysLoan)
		return showReceipt(ctx, s, c, account, document, file)
	})
	session.PinFlag(cmd)
	cmd.Flags().StringVar(&file, "out", "", "new file in which to save the receipt")
	return cmd
}

// readIfFile returns the text of the file with this name, or the name itself if there is no such file.
func readIfFile(name string) (string, error) {
	if info, _ := os.Stat(name); info == nil {
		return name, nil
	}
	b, err := userfile.Read(name, maxReceiptBytes)
	if converted, err := typed.UTF8(b); err == nil { // The terms are ASCII, so other encodings work as they are.
		b = converted
	}
	return string(b), err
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

// showReceipt prints an unsigned loan, which the user has named by document. If file is not empty, it first
// saves the receipt there.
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
	asset, collateral := assets[t.Pool], assets[t.CollateralPool]
	out := openedLoan{Account: fmt.Sprintf("%x", t.Account), Refund: t.RefundTo.String(), Loan: account.Loan, Receipt: terms.Text, Link: c.ReceiptLink(terms)}
	if err := out.deriveAddresses(ctx, s, c, asset, collateral); err != nil {
		return err
	}
	takesCoins := account.Loan.Status != "expired"
	if takesCoins && strings.Contains(document, receiptTitle) && (!strings.Contains(document, out.Supply.Pay()) || !strings.Contains(document, out.Repay.Pay())) {
		s.Warn("The addresses in this file are outdated or were changed. Use only those below.")
	}
	onLoan, onCollateral := session.OnNetwork(ctx, c, asset), session.OnNetwork(ctx, c, collateral)
	exact := func(a address.Amount) string { return cli.Exact(a.Units, a.Decimals, a.Symbol) }
	rows := func(p *cli.Printer) {
		p.Row("account", out.Account)
		p.Row("cluster", t.Cluster)
		p.Row("amount", exact(t.Amount)+onLoan+", less a fee of at most "+exact(t.MaxFee))
		p.Row("collateral", exact(t.Collateral)+onCollateral)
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
		if takesCoins {
			p.Row("send or add collateral at", out.Supply.Pay()+onCollateral)
			p.Row("send repayments to", out.Repay.Pay()+onLoan)
		}
	}
	if file != "" {
		text := bytes.NewBufferString(receiptTitle + "\n\n")
		p := cli.NewPrinter(text)
		rows(p)
		p.Row("collateral deadline", account.Loan.Until.UTC().Format(time.RFC3339))
		if limit := view.ReturnFeeLimit(account); limit != "" {
			p.Row("return fee limit", limit)
		}
		_ = p.Flush() // A buffer does not fail.
		text.WriteString("\n" + receiptAdvice + "\n\n" + out.Link + "\n\nThe link contains this text, which you can also type into a file:\n\n" + terms.Text + "\n")
		if err := userfile.Write(file, text.Bytes(), userfile.Unused); err != nil {
			return fmt.Errorf("save the receipt: %w", err)
		}
	}
	if !cli.IsZero(account.Loan.Missing) {
		_, _ = fmt.Fprintln(s.Cmd.ErrOrStderr(), strings.ReplaceAll(client.UnsignedLoanNoticeFor(t.RefundTo), ". ", ".\n")+".") // Scripts get this warning too.
	}
	err = s.Show(out, func(p *cli.Printer) {
		rows(p)
		summary := view.SummaryOrNone(ctx, c, account)
		view.LoanRows(p, account, summary)
		if file != "" {
			p.Row("receipt", "saved in "+file+", with a link to the loan's page")
		}
		if account.HasDebt() {
			view.PositionRows(p, account.Health, view.PoolsOrNone(ctx, c))
		}
		view.SummaryRows(p, summary)
	})
	if err != nil {
		return err
	}
	return s.ShowNextStep(ctx, c, account, true)
}

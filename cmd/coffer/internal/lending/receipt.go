package lending

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// maxReceiptBytes allows for a receipt within a long note or an email.
const maxReceiptBytes = 1 << 20

const receiptAdvice = `Keep this receipt. It is no secret key, and gives nobody control of the loan.
Before you repay or add collateral, open the link or run "coffer receipt FILE", because the debt
grows and the addresses can change. Do the same to get back collateral that arrived too late.`

func newReceiptCmd() *cobra.Command {
	var file string
	cmd := session.ClientCommand(&cobra.Command{
		Use: "receipt FILE|LINK|ACCOUNT|TXID", Short: "Verify and show a loan that was opened without a wallet",
		Long: `Shows the terms, addresses and next step of an unsigned loan (see open-loan --no-wallet), after
verifying that the addresses commit to the terms. Name the loan by its receipt, its link, its account
ID or the collateral's transaction ID.

The cluster prunes a loan that received nothing. Given the receipt or its link, this command restores
such a loan, so that coins that arrived late are returned.`,
		Example: "  coffer receipt loan-5f0c9a1e.txt",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, true, func(ctx context.Context, s *session.Session, args []string) error {
		if err := checkUnused("--out", file); err != nil {
			return err
		}
		c, err := s.Pinned(ctx)
		if err != nil {
			return err
		}
		terms, err := findReceipt(ctx, c, args[0])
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
		s.Warn("Anybody can open such a loan. Send coins only if the loan and the returns go to your own addresses.")
		return showReceipt(ctx, s, c, terms, account, file)
	})
	session.PinFlag(cmd)
	cmd.Flags().StringVar(&file, "out", "", "new file in which to save the receipt")
	return cmd
}

// checkUnused keeps a receipt from replacing another loan's.
func checkUnused(flag, file string) error {
	if info, err := os.Stat(file); err == nil && info.Size() > 0 {
		return cli.Usagef("%s: %s already exists, so choose another name", flag, file)
	}
	return nil
}

// findReceipt returns the verified terms of the loan that a file, a link or an ID names.
func findReceipt(ctx context.Context, c *client.Client, name string) (client.Action, error) {
	if _, err := os.Stat(name); err == nil {
		b, err := userfile.Read(name, maxReceiptBytes)
		if err != nil {
			return client.Action{}, err
		}
		if converted, err := typed.UTF8(b); err == nil { // The link is ASCII, so other encodings work as they are.
			b = converted
		}
		return c.ReadReceipt(ctx, string(b))
	}
	if terms, err := c.ReadReceipt(ctx, name); !errors.Is(err, client.ErrNoReceipt) {
		return terms, err
	}
	if id, err := client.AccountID(name); err == nil {
		return c.ReceiptOf(ctx, id)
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

// showReceipt prints an unsigned loan. If file is not empty, it first saves the receipt there.
func showReceipt(ctx context.Context, s *session.Session, c *client.Client, terms client.Action, account *client.Account, file string) error {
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
	onLoan, onCollateral := session.OnNetwork(ctx, c, asset), session.OnNetwork(ctx, c, collateral)
	exact := func(a address.Amount) string { return cli.Exact(a.Units, a.Decimals, a.Symbol) }
	rows := func(p *cli.Printer) {
		p.Row("account", out.Account)
		p.Row("cluster", t.Cluster)
		p.Row("amount", exact(t.Amount)+onLoan+", less a fee of at most "+exact(t.MaxFee))
		p.Row("collateral", exact(t.Collateral)+onCollateral)
		p.Row("loan is paid to", t.To.Address)
		p.Row("collateral returns to", t.RefundTo.Address)
		if t.OverpaymentTo.Address != "" {
			p.Row("overpayment returns to", t.OverpaymentTo.Address)
		} else {
			p.Row("overpayment", "is not returned unless the return address signs a withdrawal")
		}
		if account.Loan != nil && account.Loan.Status != "expired" {
			p.Row("send or add collateral at", out.Supply.Pay()+onCollateral)
			p.Row("send repayments to", out.Repay.Pay()+onLoan)
		}
	}
	if file != "" {
		text := bytes.NewBufferString("Loan receipt\n\n")
		p := cli.NewPrinter(text)
		rows(p)
		_ = p.Flush() // A buffer does not fail.
		text.WriteString("\n" + receiptAdvice + "\n\n" + out.Link + "\n")
		if err := atomicfile.Write(file, text.Bytes()); err != nil {
			return fmt.Errorf("save the receipt: %w", err)
		}
	}
	if account.Loan != nil && !cli.IsZero(account.Loan.Missing) {
		s.Warn("%s.", client.UnsignedLoanNotice)
	}
	err = s.Show(out, func(p *cli.Printer) {
		rows(p)
		view.LoanRows(p, account)
		if file != "" {
			p.Row("receipt", "saved in "+file+", with a link to the loan's page")
		}
	})
	if err != nil {
		return err
	}
	return s.ShowNextStep(ctx, c, account, true)
}

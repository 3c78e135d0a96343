package queries

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/internal/receipttext"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// found is the output of show: the matches of the query, and the account to which the first belongs.
type found struct {
	Finds   []client.Find   `json:"finds"`
	Account *client.Account `json:"account,omitempty"`
	Loans   []string        `json:"loans,omitempty"` // the IDs of a wallet's open simple and escrow loans

	Explanations []explanation `json:"explanations,omitempty"` // in the order of the finds
}

func newShowCmd() *cobra.Command {
	return session.QueryCommand(&cobra.Command{
		Use: "show QUERY", Short: "Explain any account, loan, deposit, payout, request or transaction",
		Long: `Finds what QUERY refers to, says where it stands and what it is waiting for, and shows the account
that it belongs to. QUERY can be:

  an account ID, a wallet's address or a deposit address
  the receipt of a loan, as a file or a link
  a transaction ID, a Solana signature, an ICP block index or the URL of a block explorer page
  a request ID, "payout" or "liquidation" followed by its number, or a member's name

The command needs no wallet and signs nothing. It prints no deposit address, because it cannot
verify one.`,
		Example: "  coffer show 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44\n  coffer show bcrt1q9vza2e8x573nczrlzms0wvx3gsqjx7vavgkx0l --json\n  coffer show payout 17",
		Args:    cli.Args(func(cmd *cobra.Command, a []string) error { return oneReference(cmd, withoutKind(a)) }),
	}, func(ctx context.Context, s *session.Session, c *client.Client, a []string) error {
		query, finds, err := search(ctx, s, c, withoutKind(a))
		if err != nil {
			return err
		}
		out := found{Finds: finds}
		defer out.addLoans(ctx, s, c, query)()
		if len(out.Finds) == 0 {
			return fmt.Errorf("%s: this node found no match%s", query, unknownHint(query))
		}
		if id := out.Finds[0].Account; id != "" {
			if out.Account, err = c.Account(ctx, id); err != nil {
				return err
			}
			out.Account.Addresses = nil // not checked against pinned keys
			view.HideEscrowAddresses(out.Account)
		}
		for _, x := range out.Finds {
			out.Explanations = append(out.Explanations, explain(ctx, c, x))
		}
		err = s.Show(out, func(p *cli.Printer) {
			for i := range out.Finds {
				out.findRows(ctx, p, s, c, query, i)
			}
			if a := out.Account; a != nil {
				summary := view.SummaryOrNone(ctx, c, a)
				p.Row("account", a.ID)
				view.LoanRows(p, a, summary)
				p.Row("open payouts", a.Outflows)
				view.PositionRows(p, a, view.PoolsOrNone(ctx, c), s.Reader(a))
				view.OfferRows(p, a)
				view.OutcomeRows(p, summary)
			}
		})
		if err != nil || out.Account == nil {
			return err
		}
		return s.ShowNextStep(ctx, c, out.Account, nil)
	})
}

// withoutKind drops the word before an ID that needs none, as in "account 5f0c…".
func withoutKind(a []string) []string {
	if len(a) == 2 && slices.Contains([]string{"account", "loan", "deposit", "inflow", "request", "transaction", "tx"}, strings.ToLower(a[0])) {
		return a[1:]
	}
	return a
}

// search returns the query that the arguments mean, and its verified matches.
func search(ctx context.Context, s *session.Session, c *client.Client, a []string) (query string, _ []client.Find, err error) {
	if document, err := cli.ReadIfFile(a[0]); err == nil && receipttext.Mentions(document) {
		return findReceipt(ctx, c, document)
	}
	query = typed.Reference(strings.Join(cli.PayoutAsOutflow(a), " "))
	f, err := c.Search(ctx, query)
	if err != nil {
		return "", nil, err
	}
	if err := s.VerifyWallets(ctx, c, query, f.Finds); err != nil {
		return "", nil, err
	}
	if slices.ContainsFunc(f.Finds, func(x client.Find) bool { return x.Kind == "loan" }) {
		signed, err := c.LoansOf(ctx, query) // These IDs are derived from the wallet.
		if err != nil {
			return "", nil, err
		}
		f.Finds = slices.DeleteFunc(f.Finds, func(x client.Find) bool { return x.Kind == "loan" && !slices.Contains(signed, x.Account) })
	}
	if n, err := strconv.ParseUint(query, 10, 64); err == nil && len(f.Finds) == 0 { // Lists print a liquidation's number alone too.
		if other, err := c.Search(ctx, fmt.Sprint("liquidation ", n)); err == nil {
			f = other
		}
	}
	return query, f.Finds, nil
}

// findReceipt returns the ID and the account of the loan whose receipt a document has.
func findReceipt(ctx context.Context, c *client.Client, document string) (id string, _ []client.Find, err error) {
	terms, err := c.ReadReceipt(ctx, document)
	if err != nil {
		return "", nil, err
	}
	id = fmt.Sprintf("%x", terms.Command.Account)
	if a, err := c.Account(ctx, id); client.IsCode(err, "UNKNOWN_ACCOUNT") || err == nil && a.Loan == nil {
		return "", nil, fmt.Errorf("the cluster has pruned the loan %s. If you sent coins to it, restore it with coffer receipt, which returns them", id)
	}
	return id, []client.Find{{Kind: "account", ID: id, Account: id}}, nil
}

// unknownHint suggests other ways to look up a query that matched nothing.
func unknownHint(q string) string {
	if _, err := address.ParseICPAccount(q); err == nil {
		return "; this address on the Internet Computer belongs to no account"
	}
	if _, err := typed.Hex(q, sha256.Size); err == nil {
		return "; ETH sent through a contract cannot be found by its transaction, but coffer history lists it by address and block"
	}
	if typed.IsSolanaSignature(q) {
		return "; a deposit is found once its block is final, and unlisted tokens on Solana are not detected"
	}
	return ""
}

// oneReference is one word, or two as lists print them: outflow 17.
func oneReference(cmd *cobra.Command, a []string) error {
	if len(a) == 2 && (strings.EqualFold(a[0], "payout") || strings.EqualFold(a[0], "outflow") || strings.EqualFold(a[0], "liquidation") || strings.EqualFold(a[0], "block")) {
		return nil
	}
	return cobra.ExactArgs(1)(cmd, a)
}

// addLoans adds the open loans of a wallet to the results of a search for its address. It
// returns a function that names them on standard error.
func (f *found) addLoans(ctx context.Context, s *session.Session, c *client.Client, query string) (hint func()) {
	if len(f.Finds) == 0 || slices.ContainsFunc(f.Finds, func(x client.Find) bool { return x.Kind != "wallet" && !session.IsLoan(x) }) {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(ctx, min(s.Timeout/2, session.LoanHintTimeout))
	defer cancel()
	loans, err := session.OpenLoans(ctx, c, session.WalletKey{Address: query})
	find := f.Finds[0]
	onlyLoans := session.IsLoan(find)
	var open []client.Find
	for _, l := range loans {
		if find.Kind, find.ID, find.Account = "loan", l.ID, l.ID; l.Escrow != nil {
			find.Kind = "escrow"
		}
		f.Loans, open = append(f.Loans, l.ID), append(open, find)
	}
	if len(open) > 0 && onlyLoans {
		f.Finds = open
	}
	return func() {
		s.HintLoans(loans, err, func(l session.WalletLoan) string { return "coffer show " + l.ID + s.ChosenFlags("dir", "api") })
	}
}

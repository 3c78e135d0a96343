package queries

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// found is the output of show: the matches of the query, and the single account to which they all belong.
type found struct {
	Finds   []client.Find   `json:"finds"`
	Account *client.Account `json:"account,omitempty"`
	Loans   []string        `json:"loans,omitempty"` // the IDs of a wallet's open simple and escrow loans
}

func newShowCmd() *cobra.Command {
	return session.QueryCommand(&cobra.Command{
		Use: "show QUERY", Short: "Look up an account, deposit or payout without a wallet",
		Long: `Finds what QUERY refers to, and shows the account that it belongs to. QUERY can be an account ID,
an address, a wallet, a transaction ID, a request hash, a payout number or a member name. A Solana
signature, an ICP block index or the URL of a block explorer page works too. For a wallet, the
command also lists its open simple and escrow loans.

The command is read-only and signs nothing. It does not list the account's deposit addresses. Use
"coffer deposit-address" for those, because it verifies them.`,
		Example: "  coffer show 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44\n  coffer show bcrt1q9vza2e8x573nczrlzms0wvx3gsqjx7vavgkx0l --json\n  coffer show 17",
		Args:    cli.Args(oneReference),
	}, func(ctx context.Context, s *session.Session, c *client.Client, a []string) error {
		a[0] = typed.Reference(strings.Join(cli.PayoutAsOutflow(a), " "))
		f, err := c.Search(ctx, a[0])
		if err != nil {
			return err
		}
		if err := s.VerifyWallets(ctx, c, a[0], f.Finds); err != nil {
			return err
		}
		if slices.ContainsFunc(f.Finds, func(x client.Find) bool { return x.Kind == "loan" }) {
			signed, err := c.LoansOf(ctx, a[0]) // These IDs are derived from the wallet.
			if err != nil {
				return err
			}
			f.Finds = slices.DeleteFunc(f.Finds, func(x client.Find) bool { return x.Kind == "loan" && !slices.Contains(signed, x.Account) })
		}
		out := found{Finds: f.Finds}
		defer out.addLoans(ctx, s, c, a[0])()
		if f.Finds = out.Finds; len(f.Finds) == 0 {
			return fmt.Errorf("%s: this node found no match%s", a[0], unknownHint(a[0]))
		}
		if id := f.Finds[0].Account; id != "" {
			if out.Account, err = c.Account(ctx, id); err != nil {
				return err
			}
			out.Account.Addresses = nil // not checked against pinned keys
			view.HideEscrowAddresses(out.Account)
		}
		return s.Show(out, func(p *cli.Printer) {
			several := map[string]bool{}
			for _, x := range f.Finds {
				several[x.Account] = true
			}
			for _, x := range f.Finds {
				if paidByTransaction(a[0], x) {
					onItsWay(p, x)
					continue
				}
				if x.Kind == "ignored" {
					p.Row("transaction", x.ID)
					p.Row("not credited", x.Detail)
					continue
				}
				if x.Kind == "address" && len(f.Finds) > 1 && address.IsEVM(x.Chain) {
					x.ID += " on " + x.Chain
				}
				if len(several) > 1 && x.Account != "" && x.Kind != "account" {
					p.Row(x.Kind, x.ID, "in account "+x.Account)
					continue
				}
				if out.Account == nil || x.Kind != "account" || x.ID != out.Account.ID { // that one begins the rows below
					p.Row(x.Kind, x.ID)
				}
			}
			if out.Account != nil {
				accountRows(p, out.Account, view.PoolsOrNone(ctx, c))
			}
		})
	})
}

// unknownHint suggests other ways to look up a query that matched nothing.
func unknownHint(q string) string {
	if _, err := address.ParseICPAccount(q); err == nil {
		return "; this address on the Internet Computer belongs to no account"
	}
	if _, err := typed.Hex(q, sha256.Size); err == nil {
		return "; ETH sent through a contract cannot be found by its transaction, but coffer activities lists it by address and block"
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

func accountRows(p *cli.Printer, a *client.Account, pools []client.Pool) {
	p.Row("account", a.ID)
	if a.Escrow != nil {
		view.LoanRows(p, a, nil)
	}
	view.HealthRows(p, a.Health)
	p.Row("open payouts", a.Outflows)
	view.AssetTable(p, a.Health, pools)
}

// addLoans adds the open loans of a wallet to the results of a search for its address. It
// returns a function that names them on standard error.
func (f *found) addLoans(ctx context.Context, s *session.Session, c *client.Client, query string) (hint func()) {
	if slices.ContainsFunc(f.Finds, func(x client.Find) bool { return x.Kind != "wallet" && !session.IsLoan(x) }) {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(ctx, min(s.Timeout/2, session.LoanHintTimeout))
	defer cancel()
	loans, err := session.OpenLoans(ctx, c, session.WalletKey{Address: query})
	find := client.Find{Kind: "loan"} // The search of an older node finds no loans.
	if len(f.Finds) > 0 {
		find = f.Finds[0]
	}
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

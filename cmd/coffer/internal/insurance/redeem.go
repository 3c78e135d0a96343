package insurance

import (
	"context"
	"fmt"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/spf13/cobra"
)

func newRedeemCmd() *cobra.Command {
	var to, url, key, account string
	var yes bool
	cmd := &cobra.Command{
		Use: "redeem", Short: "Claim your balance from the guardians after a theft, paid in Bitcoin",
		Long: `Submits your claim to a guardian. It works even if all nodes of the cluster are offline.

The command downloads the last state snapshot before the theft from the guardian and verifies it.
Your wallet then signs a message that names the Bitcoin address to pay. Every depositor receives
the same fraction of their claim, regardless of when they submit it.`,
		Example: "  coffer redeem --to bc1q… --guardian https://guardian.example.org",
		Args:    cli.Args(cobra.NoArgs),
	}
	s := &session.Session{Cmd: cmd}
	f := cmd.Flags()
	f.StringVar(&to, "to", "", "Bitcoin address that receives the payment")
	f.StringVar(&url, "guardian", "", "URL of a guardian")
	f.StringVar(&s.File, "file", "", "wallet file (default: $COFFER_WALLET, or wallet.json in your configuration directory)")
	f.StringVar(&key, "with", "btc", "wallet key that controls the account: btc, p2tr, eth, sol or icp")
	f.StringVar(&account, "account", "", "account ID, such as that of a simple loan (default: the account of this key)")
	f.BoolVar(&yes, "yes", false, "sign without asking for confirmation")
	f.BoolVar(&s.JSON, "json", false, "print one JSON document")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		_, w, err := s.LoadWallet()
		if err != nil {
			return err
		}
		signer, err := w.Signer(key)
		if err != nil {
			return cli.UsageError(err)
		}
		return redeem(cmd.Context(), s, w, signer, typed.Clean(account), to, cli.NodeURL(url), yes)
	}
	return cmd
}

func redeem(ctx context.Context, s *session.Session, w *client.Wallet, signer client.Signer, account, to, url string, yes bool) error {
	if url == "" {
		return cli.Usagef("--guardian is required: pass the URL of a guardian")
	}
	var genesis ledger.Hash
	if err := genesis.UnmarshalText([]byte(w.Pin().Genesis)); err != nil {
		return err
	}
	books, err := guardian.Books(ctx, url, genesis)
	if err != nil {
		return err
	}
	chain, _ := books.Chain(ledger.Bitcoin)
	payee, err := typed.Address(to, chain.CAIP2)
	if typed.NamesAmount(to, chain.CAIP2) {
		err = typed.ErrLinkAmount
	}
	if err != nil {
		return cli.Usagef("--to: %w", err)
	}
	in, err := guardian.Request(books, signer, account, payee.Address)
	if err != nil {
		return err
	}
	s.Note("%s", in.Text)
	if err := s.Confirm(yes); err != nil {
		return err
	}
	p, err := guardian.Ask(ctx, url, in)
	if err != nil {
		return fmt.Errorf("the guardian did not accept the claim: %w", err)
	}
	return s.Show(p, func(out *cli.Printer) {
		out.Row("claim", cli.Human(fmt.Sprint(p.Sats), 8, "BTC"), "(reduced if the bonds do not cover all claims)")
		out.Row("pay to", p.To, "(in the guardians' next transaction)")
	})
}

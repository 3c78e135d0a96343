package insurance

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/spf13/cobra"
)

// redemption holds the flags of coffer redeem.
type redemption struct {
	to, url, key, account, genesis string
	yes                            bool
}

func newRedeemCmd() *cobra.Command {
	var r redemption
	cmd := &cobra.Command{
		Use: "redeem", Short: "Claim your balance from the guardians after a theft, paid in Bitcoin",
		Long: `Submits the claims of every account and simple loan that your wallet controls to a guardian.
It works even if all nodes of the cluster are offline.

The command downloads the last state snapshot before the theft from the guardian and verifies it.
For each claim, your wallet then signs a message that names the Bitcoin address to pay. Every
depositor receives the same fraction of their claim, regardless of when they submit it.

A loan that was opened without a signature is controlled by its collateral return address. Anybody
can open one with your address, so these loans come last, the largest first.
You can stop at any claim.

With --json, "claims" lists the submitted claims, and the other fields repeat the first one.`,
		Example: "  coffer redeem --to bc1q… --guardian https://guardian.example.org\n" +
			"  coffer redeem --to bc1q… --guardian https://guardian.example.org --signer 0x… --genesis HASH",
		Args: cli.Args(cobra.NoArgs),
	}
	s := &session.Session{Cmd: cmd}
	f := cmd.Flags()
	f.StringVar(&r.to, "to", "", "Bitcoin address that receives the payment")
	f.StringVar(&r.url, "guardian", "", "URL of a guardian")
	f.StringVar(&s.File, "file", "", "wallet file (default: $COFFER_WALLET, or wallet.json in your configuration directory)")
	f.StringVar(&r.key, "with", "btc", "wallet key that controls the account: btc, p2tr, eth, sol or icp")
	f.StringVar(&r.account, "account", "", "ID of the only account or simple loan to claim for (default: all that the wallet controls)")
	f.BoolVar(&r.yes, "yes", false, "sign without asking for confirmation")
	f.BoolVar(&s.JSON, "json", false, "print one JSON document")
	f.StringVar(&r.genesis, "genesis", "", "genesis hash of the cluster, 64 hex digits (default: that of your wallet file or pin file)")
	session.SignerFlags(cmd, true)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return r.run(cmd.Context(), s) }
	return cmd
}

// trustedGenesis returns the hash against which the guardian's snapshot is verified.
func (r *redemption) trustedGenesis(s *session.Session) (hash ledger.Hash, err error) {
	if r.genesis != "" {
		b, err := typed.Hex(r.genesis, len(hash))
		if err != nil {
			return hash, cli.Usagef("--genesis: %w", err)
		}
		return ledger.Hash(b), nil
	}
	pin, err := s.StoredPin()
	if errors.Is(err, fs.ErrNotExist) {
		return hash, errors.New("no wallet file or pin file was found: pass --file or --pin, or --genesis with the hash that the guardians publish")
	}
	if err == nil {
		err = hash.UnmarshalText([]byte(pin.Genesis))
	}
	return hash, err
}

// signer returns the selected wallet. It asks no node, because all of them may be offline.
func (r *redemption) signer(s *session.Session, books *ledger.State) (client.Signer, error) {
	outside, err := s.SignerAddress()
	if err != nil {
		return nil, err
	}
	if outside != "" {
		var chains []typed.Listed
		for _, c := range books.Chains {
			chains = append(chains, typed.Listed{Name: c.Name, CAIP2: c.CAIP2})
		}
		id, err := typed.ReadSigner(outside, append(chains, typed.WalletChains(books.Wallets)...)...)
		if err != nil {
			return nil, cli.Usagef("--signer: %w", err)
		}
		return s.SelectedSigner(id), nil
	}
	_, w, err := s.LoadWallet()
	if err != nil {
		return nil, err
	}
	signer, err := w.Signer(r.key)
	if err != nil {
		return nil, cli.UsageError(err)
	}
	return signer, nil
}

func (r *redemption) run(ctx context.Context, s *session.Session) error {
	url, to := cli.NodeURL(r.url), r.to
	if url == "" {
		return cli.Usagef("--guardian is required: pass the URL of a guardian")
	}
	genesis, err := r.trustedGenesis(s)
	if err != nil {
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
	signer, err := r.signer(s, books)
	if err != nil {
		return err
	}
	claims := []guardian.WalletClaim{{Account: typed.Clean(r.account)}}
	if r.account == "" {
		index, err := guardian.IndexClaims(books)
		if err != nil {
			return err
		}
		if claims = index.Of(signer.ID()); len(claims) == 0 {
			return fmt.Errorf("%s controls no account or loan with a claim in the guardian's snapshot: select another wallet with --signer or --with", signer.ID().Address)
		}
	}
	var filed []guardian.Payment
	var failed error
	for i, claim := range claims {
		if r.account == "" {
			s.Note("\nClaim %d of %d: %s for %s %s\n", i+1, len(claims), cli.Human(fmt.Sprint(claim.Sats), 8, "BTC"), claim.Kind, claim.Account)
		}
		in, err := r.sign(s, books, signer, claim.Account, payee.Address)
		if err != nil {
			failed = errors.Join(failed, err)
			break
		}
		if p, err := guardian.Ask(ctx, url, in); err != nil { // One rejection must not block the other claims.
			failed = errors.Join(failed, fmt.Errorf("the guardian did not accept the claim of account %s: %w", claim.Account, err))
		} else {
			filed = append(filed, p)
		}
	}
	if failed != nil && len(claims) > 1 {
		failed = fmt.Errorf("%d of %d claims were submitted: %w", len(filed), len(claims), failed)
	}
	return showClaims(s, filed, failed)
}

// sign has the user review and sign the claim of one account.
func (r *redemption) sign(s *session.Session, books *ledger.State, signer client.Signer, id ledger.AccountID, to string) (in ledger.Intent, err error) {
	if in.Text, err = guardian.Text(books, signer.ID(), id, to); err != nil {
		return in, err
	}
	if err := s.Review(signer, in.Text, nil, r.yes); err != nil {
		return in, err
	}
	in.Signature, in.Extras, err = client.SignMessage(signer, in.Text)
	in.Scheme = signer.Scheme()
	return in, err
}

// showClaims prints the submitted claims, and returns the failure of the others.
func showClaims(s *session.Session, filed []guardian.Payment, failed error) error {
	if len(filed) == 0 {
		return failed
	}
	if failed != nil {
		failed = cli.AlreadyShown(failed)
	}
	result := struct {
		guardian.Payment
		Claims []guardian.Payment `json:"claims"`
	}{filed[0], filed}
	s.Note("")
	return errors.Join(failed, s.Show(result, func(out *cli.Printer) {
		for _, p := range filed {
			out.Row("account", p.Account, "")
			out.Row("claim", cli.Human(fmt.Sprint(p.Sats), 8, "BTC"), "(reduced if the bonds do not cover all claims)")
		}
		out.Row("pay to", result.To, "(in the guardians' next transaction)")
	}))
}

package queries

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// maxProof is above any proof that Verify takes.
const maxProof = 64 << 20

func newProofCmd() *cobra.Command {
	var w session.Who
	cmd := session.ClientCommand(&cobra.Command{
		Use: "proof", Short: "Export a proof that the cluster's liabilities include your balance",
		Long: `Prints a proof of liabilities as JSON. It contains your account's leaf and path in the Merkle sum
tree of all accounts, the certificate for the tree's root, and every committee since the genesis.

Save the output in a file. You can check it offline with coffer verify-proof.`,
		Example: "  coffer proof > proof.json\n  coffer proof --account 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 > proof.json",
		Args:    cli.Args(cobra.NoArgs),
	}, true, func(ctx context.Context, s *session.Session, _ []string) error {
		c, id, err := w.Look(ctx, s)
		if err != nil {
			return err
		}
		p, err := c.Proof(ctx, id)
		if err != nil {
			return err
		}
		return json.NewEncoder(s.Cmd.OutOrStdout()).Encode(p)
	})
	w.Flags(cmd)
	return cmd
}

func newVerifyProofCmd() *cobra.Command {
	var genesis, wallet, account string
	var asJSON bool
	cmd := &cobra.Command{
		Use: "verify-proof FILE", Short: "Verify a file from coffer proof, without contacting a node",
		Long: `Verifies a proof of liabilities, starting from a genesis hash that you trust. It checks the members
of each epoch, the certificate's signatures, every hash and sum from the account to the root, and
that the totals equal the liabilities in the ledger.

Pass the genesis hash with --genesis, or use --file to take it from a wallet. With --file, the
account must also be one that a key of that wallet opened. If your key was linked to the account
instead, specify the account with --account.

A valid proof shows that your account is included in the liabilities. It does not show that all
other accounts are included, or that the cluster holds the coins.`,
		Example: "  coffer verify-proof proof.json --file wallet.json\n  coffer verify-proof proof.json --genesis HASH",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			pinned, whose, err := pinned(genesis, wallet, account)
			if err != nil {
				return err
			}
			p, err := readProof(a[0])
			if err != nil {
				return err
			}
			got, err := p.Verify(pinned)
			if err != nil {
				return fmt.Errorf("%s is not a valid proof: %w", a[0], err)
			}
			if err := whose(got.Account); err != nil {
				return fmt.Errorf("%s is a proof for account %s, %w", a[0], got.Account, err)
			}
			if asJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{"ok": true, "proven": got})
			}
			showProven(cmd, got, p.Genesis)
			return nil
		},
	}
	cmd.Flags().StringVar(&genesis, "genesis", "", "genesis hash of the cluster, 64 hex digits")
	cmd.Flags().StringVar(&wallet, "file", "", "wallet file that provides the trusted genesis hash and the expected account")
	cmd.Flags().StringVar(&account, "account", "", "account ID that the proof must be for")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON document")
	return cmd
}

// pinned are the genesis and the account that count: they come from the reader,
// never from the proof.
func pinned(text, wallet, account string) (h ledger.Hash, whose func(ledger.AccountID) error, err error) {
	if (text == "") == (wallet == "") {
		return h, nil, cli.Usagef("a trusted genesis hash is required: pass either --genesis or --file")
	}
	whose = func(ledger.AccountID) error { return nil }
	if wallet != "" {
		w, err := client.LoadWallet(wallet)
		if err != nil {
			return h, nil, err
		}
		text = w.Pin().Genesis
		whose = func(got ledger.AccountID) error {
			for _, name := range client.SignerNames() {
				if s, err := w.Signer(name); err == nil && w.Pin().AccountOf(s.ID()) == got {
					return nil
				}
			}
			return fmt.Errorf("which was not opened by a key in %s. If one of those keys is linked to it, pass --account", wallet)
		}
	}
	if account != "" {
		if account, err = client.AccountID(account); err != nil {
			return h, nil, cli.UsageError(err)
		}
		whose = func(got ledger.AccountID) error {
			if got != account {
				return fmt.Errorf("not for %s", account)
			}
			return nil
		}
	}
	b, err := typed.Hex(text, len(h))
	if err != nil {
		return h, nil, cli.Usagef("genesis hash %q: must be 64 hex digits", text)
	}
	return ledger.Hash(b), whose, nil
}

func readProof(name string) (p ledger.AccountProof, err error) {
	if name == "-" {
		name = "/dev/stdin"
	}
	info, err := os.Stat(name)
	if err != nil {
		return p, fmt.Errorf("read proof: %w", err)
	}
	if info.Size() > maxProof {
		return p, fmt.Errorf("read proof: %s has %d bytes, but the limit is %d", name, info.Size(), maxProof)
	}
	b, err := userfile.Read(name, maxProof)
	if err == nil {
		b, err = typed.File(b)
	}
	if err != nil {
		return p, fmt.Errorf("read proof: %w", err)
	}
	var file client.Proof
	if err := bounded.JSON(b, &file); err != nil {
		return p, fmt.Errorf("read proof %s: the file is damaged or is not a proof, so export it again with coffer proof (%s)", name, userfile.DescribeJSONError(b, err))
	}
	raw, err := hex.DecodeString(file.Proof)
	if err != nil {
		return p, fmt.Errorf("read proof %s: the file is damaged or is not a proof, so export it again with coffer proof (%w)", name, err)
	}
	if err := ledger.Unmarshal(raw, &p); err != nil {
		return p, fmt.Errorf("read proof %s: the file is damaged or is not a proof, so export it again with coffer proof (%w)", name, err)
	}
	return p, nil
}

func showProven(cmd *cobra.Command, got ledger.Proven, g ledger.Genesis) {
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "The proof for account %s is valid.\nIt is one of %d accounts in cluster %s at log entry %d.\n", got.Account, got.Accounts, g.ClusterName(), got.RootHeight)
	for _, x := range got.Pools {
		units := func(v string) string { return cli.Unrounded(v, x.Decimals, x.Pool) }
		fmt.Fprintf(out, "%s: the account is owed %s", x.Pool, units(x.Supplied.String()))
		if !x.Suspended.IsZero() {
			fmt.Fprintf(out, " plus %s in suspended deposits", units(x.Suspended.String()))
		}
		fmt.Fprintf(out, ", out of total liabilities of %s\n", units(x.Total.String()))
	}
	fmt.Fprintf(out, "Certified by %d members of epoch %d at log entry %d.\nHead: %s\n", got.Signers, got.Epoch, got.Height, got.Head)
}

package escrowloan

import (
	"context"
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
	"github.com/spf13/cobra"
)

// savedKit is the output of coffer escrow kit.
type savedKit struct {
	Account    string `json:"account"`
	ExitHeight uint64 `json:"exitHeight"`
	Kit        string `json:"kit"`
	Rebuilt    bool   `json:"rebuilt,omitempty"`    // from a node's terms
	AddressEnd string `json:"addressEnd,omitempty"` // of a rebuilt kit
	KeyFile    string `json:"keyFile,omitempty"`
}

// comparedCharacters of an address are too many to forge, and too few to send coins to.
const comparedCharacters = 24

func newKitCmd() *cobra.Command {
	var c choice
	var copyTo, keyFile string
	cmd := session.ClientCommand(&cobra.Command{
		Use: "kit", Short: "Save another copy of a recovery kit, or export your key for it",
		Long: `A recovery kit is a text file with the terms of an escrow and four commands for bitcoin-cli. With
it and your key, you can take the coins after the exit block, even if the cluster has vanished.
The kit holds no secret.

This command shows where the kit is, and --out saves a copy. If the kit is lost, --out rebuilds
it from a node's terms, unless the loan still waits for its first coin. Without a node, select the
loan with --account or --kit.

The kit's commands need your private key in wallet import format (WIF). --export-key saves your
wallet file's Bitcoin key in that format. Whoever reads that file can spend your bitcoin.`,
		Example: "  coffer escrow kit --out /media/backup/escrow-kit.txt\n  coffer escrow kit --kit escrow-kit.txt --export-key escrow.wif",
		Args:    cli.Args(cobra.NoArgs),
	}, true, func(ctx context.Context, s *session.Session, _ []string) error {
		kit, file, err := findKit(ctx, s, c)
		if err != nil {
			return err
		}
		t := kit.Contract.Terms
		out := savedKit{Account: t.Account, ExitHeight: t.Exit, Kit: file, Rebuilt: file == "", KeyFile: keyFile}
		if copyTo != "" {
			out.Kit, err = copyTo, saveNew(copyTo, []byte(kit.Text()))
		} else if out.Rebuilt {
			err = cli.Usagef("the kit of this loan is not next to your wallet file: pass --out FILE to rebuild it")
		}
		if err == nil && keyFile != "" {
			err = exportKey(s, kit, keyFile)
		}
		if err != nil {
			return err
		}
		if out.Rebuilt {
			address := kit.Contract.Address()
			out.AddressEnd = address[len(address)-comparedCharacters:]
			if _, err := fmt.Fprintf(s.Cmd.ErrOrStderr(), "This kit was rebuilt from a node's terms. Its address ends with %s.\n"+ // --json does not hide it.
				"The kit is right only if you sent the collateral to that address, so compare the two.\nDo not send coins on its word.\n", out.AddressEnd); err != nil {
				return err
			}
		}
		return s.Show(out, func(p *cli.Printer) {
			p.Row("account", out.Account)
			p.Row("recovery kit", out.Kit)
			p.Row("usable from", fmt.Sprint("block ", out.ExitHeight))
			p.Optional("private key (WIF)", out.KeyFile)
		})
	})
	c.flags(cmd)
	cmd.Flags().StringVar(&copyTo, "out", "", "new file for a copy of the kit")
	cmd.Flags().StringVar(&keyFile, "export-key", "", "new file for your wallet file's private Bitcoin key, in wallet import format")
	return cmd
}

// findKit returns the selected kit with its file, which is "" if the kit was rebuilt. It asks a node only if it must.
func findKit(ctx context.Context, s *session.Session, c choice) (kit *escrowwallet.Kit, file string, err error) {
	d, _ := storeOf(s) // local reports the error if the store is needed.
	account, kit, err := c.local(s)
	if err != nil || c.kit != "" {
		return kit, c.kit, err
	}
	if kit != nil {
		return kit, d.kitFile(account), nil
	}
	l, err := c.read(ctx, s)
	switch {
	case err != nil:
		return nil, "", fmt.Errorf("%w\nThe kits that were saved with this wallet file are in %s, and --kit selects one without a node", err, d)
	case l.kitFile != "":
		return l.kit, l.kitFile, nil
	case view.Grantable(l.Escrow) && len(l.Coins) == 0: // A kit names the address.
		return nil, "", errors.New("this escrow has not been funded, so only coffer escrow open saves its kit, after it has verified the terms and your key")
	}
	kit, err = l.anyKit(ctx)
	return kit, "", err
}

func exportKey(s *session.Session, kit *escrowwallet.Kit, file string) error {
	_, wallet, err := s.LoadWallet()
	if err != nil {
		return err
	}
	t := kit.Contract.Terms
	if escrowwallet.PublicKey(wallet.BitcoinKey()) != t.Key {
		return errors.New("the escrow's key is not in this wallet file: export it from the wallet that holds it, or have that wallet sign the PSBT of coffer escrow exit --psbt")
	}
	return saveNew(file, []byte(escrowwallet.WIF(wallet.BitcoinKey(), t.Network())+"\n"))
}

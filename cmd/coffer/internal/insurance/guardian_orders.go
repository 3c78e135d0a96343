package insurance

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/spf13/cobra"
)

// orderCmd makes cmd create an order and write it to a file.
func orderCmd(cmd *cobra.Command, do func(context.Context, *guardian.Guardian, []string) (*guardian.Order, []guardian.Payment, error)) *cobra.Command {
	var out string
	cmd = guardianCmd(cmd, func(ctx context.Context, s *session.Session, g *guardian.Guardian, a []string) error {
		o, pays, err := do(ctx, g, a)
		if err != nil {
			return err
		}
		if err := WriteOrder(out, o); err != nil {
			return err
		}
		sign := "coffer guardian sign " + out
		if o.Why == guardian.Return {
			sign += " --clear " + typed.Clean(a[0])
		}
		s.Note("Wrote %s. Each guardian now signs it in turn with: %s", out, sign)
		return s.Show(pays, func(p *cli.Printer) { printPayments(p, pays) })
	})
	cmd.Flags().StringVar(&out, "out", "order.json", "order file to write")
	return cmd
}

// withEarlierOrders gives a guardian's command the flag --after.
func withEarlierOrders(cmd *cobra.Command) *cobra.Command {
	files := cmd.Flags().StringArray("after", nil, "file of an earlier order that this guardian did not sign (repeatable)")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, a []string) error {
		for _, file := range *files {
			o, err := ReadOrder(file)
			if err != nil {
				return err
			}
			if err := guardian.Remember(cmd.Flag("dir").Value.String(), o); err != nil {
				return fmt.Errorf("--after %s: %w", file, err)
			}
		}
		return run(cmd, a)
	}
	return cmd
}

func guardianMember(g *guardian.Guardian, name string) (ledger.MemberID, error) {
	id, ok := g.MemberNamed(typed.Clean(name))
	if !ok {
		return id, cli.Usagef("the guardian's snapshot has no member named %q", name)
	}
	return id, nil
}

func newGuardianSlashCmd() *cobra.Command {
	return withEarlierOrders(orderCmd(&cobra.Command{
		Use: "slash", Short: "Create the order that pays depositors from all bonds after a theft",
		Long: `Creates an order that pays the claims that depositors have submitted to this guardian with
"coffer redeem". Every depositor receives the same fraction of their claim, regardless of when
they submit it. Payouts that a depositor received after the snapshot are deducted. The order skips
requests that it cannot pay, and the guardians keep the remainder for later claims.

One order takes at most 150 bonds. Repeat the command until it has nothing left to do, because it
takes the remaining bonds even after all claims are paid.

Publish theft.evidence first. A guardian signs the order only after the notice period, by default
three days from when they found the theft (see --notice of "coffer guardian init"). Collect the
signatures within a day, and wait for the order to confirm before you create the next one.`,
		Example: "  coffer guardian slash --dir ./g1 --out slash.json",
		Args:    cli.Args(cobra.NoArgs),
	}, func(ctx context.Context, g *guardian.Guardian, _ []string) (*guardian.Order, []guardian.Payment, error) {
		return g.NewSlash(ctx)
	}))
}

func newGuardianReturnCmd() *cobra.Command {
	return withEarlierOrders(orderCmd(&cobra.Command{
		Use: "return MEMBER", Short: "Create the order that returns the bond of an operator whom you have cleared",
		Long: `After a theft, the guardians take all external bonds, because a threshold signature does not show
who signed. This command creates an order that pays one member's bond back, as far as the bonds
exceed all claims. It pays the Taproot (BIP-86) address of the operator's bond key.

With n members and a signing threshold of m, the guardians can clear at most n - m members. Each
guardian who agrees signs the order with "coffer guardian sign FILE --clear MEMBER".`,
		Example: "  coffer guardian return node-4 --dir ./g1 --out return.json",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, g *guardian.Guardian, a []string) (*guardian.Order, []guardian.Payment, error) {
		member, err := guardianMember(g, a[0])
		if err != nil {
			return nil, nil, err
		}
		return g.NewReturn(ctx, member)
	}))
}

// RollCommand returns the command that creates the order to renew an external bond.
func RollCommand() *cobra.Command {
	return orderCmd(&cobra.Command{
		Use: "roll MEMBER", Short: "Create the order that renews a member's external bond for 60 days",
		Example: "  coffer guardian roll node-1 --dir ./g1 --out roll.json",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, g *guardian.Guardian, a []string) (*guardian.Order, []guardian.Payment, error) {
		member, err := guardianMember(g, a[0])
		if err != nil {
			return nil, nil, err
		}
		return g.NewRoll(ctx, member)
	})
}

func newGuardianSignCmd() *cobra.Command {
	var cleared string
	sign := func(ctx context.Context, g *guardian.Guardian, o *guardian.Order) ([]guardian.Payment, error) {
		if cleared == "" {
			return g.Sign(ctx, o)
		}
		member, err := guardianMember(g, cleared)
		if err != nil {
			return nil, err
		}
		return g.SignReturn(ctx, o, member)
	}
	cmd := guardianCmd(&cobra.Command{
		Use: "sign FILE", Short: "Check an order against your own snapshot and sign it",
		Example: "  coffer guardian sign slash.json --dir ./g2",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, g *guardian.Guardian, a []string) error {
		o, err := ReadOrder(a[0])
		if err != nil {
			return err
		}
		pays, err := sign(ctx, g, o)
		if err != nil {
			return err
		}
		if err := WriteOrder(a[0], o); err != nil {
			return err
		}
		return s.Show(pays, func(p *cli.Printer) { printPayments(p, pays) })
	})
	cmd.Flags().StringVar(&cleared, "clear", "", "member whom you have cleared, if the order returns a bond")
	return withEarlierOrders(cmd)
}

func newGuardianSendCmd() *cobra.Command {
	return guardianCmd(&cobra.Command{
		Use: "send FILE", Short: "Broadcast an order that a quorum of guardians has signed",
		Example: "  coffer guardian send slash.json --dir ./g1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, g *guardian.Guardian, a []string) error {
		o, err := ReadOrder(a[0])
		if err != nil {
			return err
		}
		txid, err := g.Send(ctx, o)
		if err != nil {
			return err
		}
		return s.Show(map[string]string{"txid": txid}, func(p *cli.Printer) { p.Row("transaction", txid) })
	})
}

func printPayments(p *cli.Printer, pays []guardian.Payment) {
	p.Row("AMOUNT", "TO", "ACCOUNT")
	for _, x := range pays {
		account := x.Account
		if x.Member != (ledger.MemberID{}) {
			account = "(returned bond)"
		} else if account == "" {
			account = "(renewed bond, or reserve for later claims)"
		}
		p.Row(address.Amount{Units: fmt.Sprint(x.Sats), Decimals: 8, Symbol: "BTC"}, x.To, account) // The amount is unrounded, because guardians sign it.
	}
}

// ReadOrder reads an order file.
func ReadOrder(file string) (*guardian.Order, error) {
	var o guardian.Order
	if err := userfile.ReadJSON(file, userfile.MaxData, &o); err != nil {
		return nil, fmt.Errorf("read the order file: %w", err)
	}
	return &o, nil
}

// WriteOrder creates or replaces an order file.
func WriteOrder(file string, o *guardian.Order) error {
	b, err := json.MarshalIndent(o, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(file, append(b, '\n'))
}

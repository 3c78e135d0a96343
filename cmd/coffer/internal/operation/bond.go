package operation

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/insurance"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

const bondHelp = `A bond is money that an operator locks as insurance for depositors. Without a subcommand, this
command lists all bonds. There are two kinds.

A pool bond is supply that an operator locks for a member. It keeps earning interest, and it
absorbs its pool's losses before any depositor does: bad debt, and what a chain charges beyond the
fees collected. If the bonds in that asset do not cover a loss, the bonds in other assets take on
the rest as debt. A new bond in that asset for the same member repays this debt first. Otherwise
liquidators sell part of the bond. The operator can release what remains 90 days after the member
has left the committee.

An external bond is Bitcoin locked in a script outside the cluster. It is meant to cover theft by
members, who could steal the pool bonds along with everything else. The operator can reclaim it
after 90 days. Guardians, who are not operators, can spend it at any time to pay depositors (see
"coffer guardian"). Payment is complete only while the theft cover is at least 100%, and it depends
on honest guardians.`

func newBondCmd() *cobra.Command {
	cmd := session.QueryCommand(&cobra.Command{
		Use: "bond", Short: "List and manage the bonds that insure depositors against losses", Long: bondHelp,
		Example: "  coffer bond\n  coffer bond lock 0.5 btc --member node-1\n  coffer bond script 79be667e… --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
	}, func(ctx context.Context, s *session.Session, c *client.Client, _ []string) error {
		bonds, err := c.Bonds(ctx)
		if err != nil {
			return err
		}
		return s.Show(bonds, func(p *cli.Printer) { printBonds(p, bonds) })
	})
	cmd.AddCommand(newBondScriptCmd(), insurance.RollCommand(),
		newBondAskCmd(&cobra.Command{
			Use: "lock AMOUNT ASSET", Aliases: []string{"add"}, Short: "Lock supply as a member's bond, or add to the bond",
			Long: `Locks part of your account's supply as the member's bond in that asset. If another account has
already locked such a bond, yours must be larger. It then replaces that bond, which is returned to
its owner.`,
			Example: "  coffer bond lock 0.5 btc --member node-1\n  coffer bond add 2000 usdt.eth --member node-1 --yes --json",
			Args:    cli.Args(cobra.ExactArgs(2)),
		}, address.ActionLockBond),
		newBondAskCmd(&cobra.Command{
			Use: "release ASSET", Short: "Release what remains of a bond, 90 days after the member has left",
			Example: "  coffer bond release btc --member node-1",
			Args:    cli.Args(cobra.ExactArgs(1)),
		}, address.ActionReleaseBond),
	)
	return cmd
}

func printBonds(p *cli.Printer, all *client.Bonds) {
	p.Row("First-loss cover: " + cli.Bps(all.CoverBps) + " of deposits. Bad debt up to this amount does not reach depositors.")
	if len(all.Bonds) > 0 {
		p.Row("MEMBER", "POOL BOND", "LOCKED BY", "RELEASABLE")
	}
	for _, b := range all.Bonds {
		opens := "90 days after leaving"
		if b.Opens != nil {
			opens = b.Opens.Format(time.RFC3339)
		}
		p.Row(b.Member, cli.Human(b.Amount, b.Decimals, b.Symbol), b.Owner, opens)
		for _, o := range b.Owes {
			p.Row("", "owes "+cli.HumanUp(o.Amount, o.Decimals, o.Symbol), "repaid first from a new bond in "+o.Symbol)
		}
	}
	for _, f := range all.Faults {
		if f.Due != nil {
			p.Row(f.Member, "approved conflicting histories", "penalty due at "+f.Due.Format(time.RFC3339))
		}
	}
	p.Row("")
	p.Row("Theft cover: " + view.TheftCoverText(all) + ".")
	if len(all.External) > 0 {
		p.Row("MEMBER", "EXTERNAL BOND", "VALID FOR", "COIN")
	}
	for _, b := range all.External {
		counts := "expired"
		if b.Blocks > 0 {
			counts = fmt.Sprintf("%d days", (b.Blocks+143)/144)
		}
		if b.FormerGuardians {
			counts += " (under former guardians)"
		}
		p.Row(b.Member, cli.Human(b.Amount, b.Decimals, b.Symbol), counts, b.Outpoint[:16]+"…")
	}
	p.Gap()
	view.GuardianRows(p, all)
}

func newBondScriptCmd() *cobra.Command {
	return session.ControlCommand(&cobra.Command{
		Use: "script KEY", Short: "Show the Bitcoin address for your node's external bond",
		Long: `Registers KEY for your member, and prints the address and descriptor of its external bond. KEY is
an x-only public key (64 hex digits) from a wallet that you keep on another machine. Import the
descriptor into that wallet.

Bitcoin that you send to the address counts as your member's bond for 60 days once the transfer is
final. After 90 days you can reclaim it with KEY.

A new node can run this command once it is admitted and has read the log. Lock its bond before it
becomes a member, because a member without one lowers the theft cover.

Guardians can spend the bond at any time. If funds are stolen from custody, they take the bonds of
all members, because no member can prove that it did not sign.`,
		Example: "  coffer bond script 79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798 --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, c *client.Control, a []string) error {
		b, err := c.BondScript(ctx, a[0])
		if err != nil {
			return err
		}
		return s.Show(b, func(p *cli.Printer) {
			p.Row("address", b.Address)
			p.Row("descriptor", b.Descriptor)
		})
	})
}

// newBondAskCmd makes cmd submit a request about a bond. Its last argument is the asset.
func newBondAskCmd(cmd *cobra.Command, action string) *cobra.Command {
	var o session.AccountRequest
	var member string
	cmd = session.ClientCommand(cmd, true, session.WithClient(func(ctx context.Context, s *session.Session, c *client.Client, a []string) error {
		asset, err := c.AssetNamed(ctx, a[len(a)-1])
		if err != nil {
			return err
		}
		ask := address.Command{Action: action, Pool: asset.ID}
		if ask.Member, err = memberNamed(ctx, c, member, asset.ID); err != nil {
			return err
		}
		if len(a) == 2 {
			amount, err := cli.Units(a[0], asset)
			if err != nil {
				return err
			}
			ask.Amount = address.Amount{Units: amount, Symbol: asset.Symbol, Decimals: asset.Decimals}
		}
		return o.Run(ctx, s, ask, nil)
	}))
	o.Flags(cmd)
	cmd.Flags().StringVar(&member, "member", "", "name of the member, as coffer status shows it")
	return cmd
}

// memberNamed finds a current member, or a former one that still has a bond in the pool.
func memberNamed(ctx context.Context, c *client.Client, name, pool string) (ledger.MemberID, error) {
	var members client.Members
	if err := c.Get(ctx, "/v1/members", nil, &members); err != nil {
		return ledger.MemberID{}, err
	}
	bonds, err := c.Bonds(ctx)
	if err != nil {
		return ledger.MemberID{}, err
	}
	ids, names := map[string]string{}, []string{}
	for _, b := range bonds.Bonds {
		if b.Pool == pool {
			ids[b.Member] = b.MemberID
		}
	}
	for _, m := range members.Members {
		ids[m.Name], names = m.ID, append(names, m.Name)
	}
	name = typed.Clean(name)
	id, ok := ids[name]
	if !ok {
		return ledger.MemberID{}, cli.Usagef("--member %q: expected one of %s", name, strings.Join(names, ", "))
	}
	var out ledger.MemberID
	return out, out.UnmarshalText([]byte(id))
}

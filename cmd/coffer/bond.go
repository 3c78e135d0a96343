package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

const bondHelp = `There are two kinds, for two losses.

In the pool: supply that an operator locks for his member. It goes on earning, and
pays for what its pool loses, before any depositor does: debt that nobody repays, and
what chains charge beyond the fees. What bonds in that coin leave of a loss, the others
take over as debt: who locks that coin for the same member pays it first, and else
liquidators sell a part of the bond. 90 days after the member lost its seat he may have
back what is left.

Outside: Bitcoin under a script, for a theft by members, who would take the bonds in
the pool with all the rest. Its operator alone has it back after 90 days, and guardians,
who are no operators, can take it at any time to pay the depositors: coffer guardian.
This insurance does not yet withstand colluding operators.

Without a command, all bonds are listed.`

func newBondCmd() *cobra.Command {
	cmd := askCmd(&cobra.Command{
		Use: "bond", Short: "Lock supply that pays for losses before any depositor does", Long: bondHelp,
		Example: "  coffer bond\n  coffer bond lock 0.5 btc --member node-1\n  coffer bond script 79be667e… --dir ./n1",
		Args:    args(cobra.NoArgs),
	}, func(ctx context.Context, s *session, c *client.Client, _ []string) error {
		bonds, err := c.Bonds(ctx)
		if err != nil {
			return err
		}
		return s.show(bonds, func(p *printer) { printBonds(p, bonds) })
	})
	cmd.AddCommand(newBondScriptCmd(), newGuardianRollCmd(),
		newBondAskCmd(&cobra.Command{
			Use: "lock AMOUNT ASSET", Aliases: []string{"add"}, Short: "Lock supply of the account as a member's bond, or add to it",
			Long: `What the account supplies becomes the member's bond in that asset. Where another
account has locked one, this one must be larger, and the other gets his back.`,
			Example: "  coffer bond lock 0.5 btc --member node-1\n  coffer bond add 2000 usdt.eth --member node-1 --yes --json",
			Args:    args(cobra.ExactArgs(2)),
		}, address.ActionLockBond),
		newBondAskCmd(&cobra.Command{
			Use: "release ASSET", Short: "Have back what is left of a bond, 90 days after the member lost its seat",
			Example: "  coffer bond release btc --member node-1",
			Args:    args(cobra.ExactArgs(1)),
		}, address.ActionReleaseBond),
	)
	return cmd
}

func printBonds(p *printer, all *client.Bonds) {
	p.row("Of a loss by bad debt " + bps(all.CoverBps) + " of what depositors have is paid for by others first.")
	if len(all.Bonds) > 0 {
		p.row("MEMBER", "IN THE POOL", "LOCKED BY", "MAY GO BACK")
	}
	for _, b := range all.Bonds {
		opens := "90 days after it leaves"
		if b.Opens != nil {
			opens = b.Opens.Format(time.RFC3339)
		}
		p.row(b.Member, human(b.Amount, b.Decimals, b.Symbol), b.Owner, opens)
		for _, o := range b.Owes {
			p.row("", "owes "+human(o.Amount, o.Decimals, o.Symbol), "paid first by a bond in "+o.Symbol)
		}
	}
	for _, f := range all.Faults {
		if f.Due != nil {
			p.row(f.Member, "approved two histories", "costs bonds from "+f.Due.Format(time.RFC3339))
		}
	}
	p.row("")
	p.row("Theft cover: " + bps(all.TheftCoverBps) + " of the funds in custody. This insurance does not yet withstand colluding operators.")
	if len(all.External) > 0 {
		p.row("MEMBER", "OUTSIDE", "COUNTS", "COIN")
	}
	for _, b := range all.External {
		counts := "no more"
		if b.Blocks > 0 {
			counts = fmt.Sprintf("%d days", (b.Blocks+143)/144)
		}
		p.row(b.Member, human(b.Amount, b.Decimals, b.Symbol), counts, b.Outpoint[:16]+"…")
	}
}

func newBondScriptCmd() *cobra.Command {
	return controlCmd(&cobra.Command{
		Use: "script KEY", Short: "Where to send Bitcoin that vouches for your node, with the key that takes it back",
		Long: `KEY is an x-only public key (64 hex digits) of a wallet of yours that is not on this
machine. What you send to the address counts for your member once it is final, for 60
days; after 90 only that key can take it back. Import the descriptor where the key is.

Guardians can take it at any time. They do if coins are stolen from the pool, and then
they take the bonds of all members, since nobody can prove that he did not sign.`,
		Example: "  coffer bond script 79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798 --dir ./n1",
		Args:    args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session, c *client.Control, a []string) error {
		b, err := c.BondScript(ctx, a[0])
		if err != nil {
			return err
		}
		return s.show(b, func(p *printer) {
			p.row("address", b.Address)
			p.row("descriptor", b.Descriptor)
		})
	})
}

// newBondAskCmd asks for an action about a bond; the asset is its last argument.
func newBondAskCmd(cmd *cobra.Command, action string) *cobra.Command {
	var o control
	var member string
	cmd = clientCmd(cmd, true, func(ctx context.Context, s *session, a []string) error {
		c, err := s.client(nil)
		if err != nil {
			return err
		}
		asset, err := c.AssetNamed(ctx, a[len(a)-1])
		if err != nil {
			return err
		}
		ask := address.Command{Action: action, Pool: asset.ID}
		if ask.Member, err = memberNamed(ctx, c, member, asset.ID); err != nil {
			return err
		}
		if len(a) == 2 {
			amount, err := units(a[0], asset)
			if err != nil {
				return err
			}
			ask.Amount = address.Amount{Units: amount, Symbol: asset.Symbol, Decimals: asset.Decimals}
		}
		return o.run(ctx, s, ask, nil)
	})
	o.flags(cmd)
	cmd.Flags().StringVar(&member, "member", "", "name of the member, as coffer status shows it")
	return cmd
}

// memberNamed finds who holds a seat, or held one and still has a bond in the pool.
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
		return ledger.MemberID{}, usagef("--member %q: want one of %s", name, strings.Join(names, ", "))
	}
	var out ledger.MemberID
	return out, out.UnmarshalText([]byte(id))
}

package insurance

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/spf13/cobra"
)

// orderCmd makes cmd create an order and write it to a file.
func orderCmd(cmd *cobra.Command, do func(context.Context, *guardian.Guardian, []string) (*guardian.Order, []guardian.Payment, error)) *cobra.Command {
	var out, set string
	cmd = guardianCmd(cmd, func(ctx context.Context, s *session.Session, g *guardian.Guardian, a []string) error {
		if err := cli.CheckOutput("--out", out, orderFile); err != nil {
			return err
		}
		g.OnlySet = strings.ToLower(typed.Clean(set))
		o, pays, err := do(ctx, g, a)
		noteSets(s, g, err != nil)
		if err != nil {
			return err
		}
		if err := saveNewOrder(s, out, o); err != nil {
			return err
		}
		sign := "coffer guardian sign " + out
		if o.Why == guardian.Return {
			sign += " --clear " + typed.Clean(a[0])
		}
		if o.Why == guardian.Excess {
			sign += " --custody BTC"
		}
		if len(o.Guardians) > 0 { // Each signer must get the keys from their owners.
			sign += fmt.Sprintf(" --guardians KEYS --quorum %d", o.Quorum)
		}
		noteReturn(s, g, o)
		s.Note("Wrote %s. Each guardian now signs it in turn with: %s", out, sign)
		return s.Show(pays, func(p *cli.Printer) { printPayments(p, pays) })
	})
	cmd.Flags().StringVar(&out, "out", "order.json", "order file to write")
	cmd.Flags().StringVar(&set, "set", "", "address of the set of guardians whose bonds to spend, as this command lists it")
	return cmd
}

// noteSets lists the sets of guardians if there is a choice, or if no order could be created.
func noteSets(s *session.Session, g *guardian.Guardian, failed bool) {
	if sets, _ := g.BondSets(); len(sets) > 1 || failed && len(sets) > 0 { // Creating the order has reported any error.
		s.Note("An order spends the bonds of one set of guardians, by default your first that has something to do:")
		for _, set := range sets {
			s.Note("  --set %s  %d of %d guardians, %s in bonds, plus any reserve at that address", set.Address, set.Terms.Quorum, len(set.Terms.Guardians), cli.Human(fmt.Sprint(set.Sats), 8, "BTC"))
		}
	}
}

// noteReturn says whom a return clears, or on what a return of the excess rests.
func noteReturn(s *session.Session, g *guardian.Guardian, o *guardian.Order) {
	if o.Why == guardian.Return {
		s.Note("The order clears %s.", g.DescribeMember(o.Member))
	}
	if o.Why == guardian.Excess && g.Books() != nil {
		s.Note("The order assumes that coins worth %s were in custody. Your log ends at %s. Your watcher misses deposits to accounts that were opened later, and ether or Solana deposits that were stolen before the log had them.",
			address.Amount{Units: fmt.Sprint(o.Custody), Decimals: 8, Symbol: "BTC"}, g.LogEnd().Format(time.RFC3339))
	}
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
		return id, cli.Usagef("the guardian's snapshot has no member named %q: check the name, or pass the member ID", name)
	}
	return id, nil
}

func newGuardianSlashCmd() *cobra.Command {
	return withEarlierOrders(orderCmd(&cobra.Command{
		Use: "slash", Short: "Create the order that pays depositors from all bonds after a theft",
		Long: `Creates an order that pays the claims that depositors have submitted to this guardian with
"coffer redeem". Every depositor receives the same fraction of their claim, regardless of when
they submit it. Payouts that the cluster made after the snapshot are not deducted. The order skips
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

// custodySats parses the flag --custody.
func custodySats(text string) (uint64, error) {
	units, err := typed.Amount(text, 8, "BTC")
	sats, rangeErr := strconv.ParseUint(units, 10, 64)
	if err = cmp.Or(err, rangeErr); err != nil && text != "" {
		return 0, cli.Usagef("--custody: %w", err)
	}
	return sats, nil
}

func newGuardianReturnCmd() *cobra.Command {
	var custody string
	cmd := withEarlierOrders(orderCmd(&cobra.Command{
		Use: "return [MEMBER]", Short: "Create the order that returns what exceeds the damage, or a cleared bond",
		Long: `After a theft, the guardians take all external bonds, because a threshold signature does not show
who signed. This command creates an order that pays a part of them back, to the Taproot (BIP-86)
addresses of the operators' bond keys. Enough for all unpaid claims always remains.

Without MEMBER, it returns each operator's bond above 125%/m of the damage, where m is the signing
threshold. The damage is the greater of all claims and all coins that were in custody at or since
the snapshot. Wait until deposits have stopped, because thieves can take later ones too. Each signer
names the value of those coins with --custody, because a watcher can miss deposits. If a bond is
smaller than its share, the others forfeit more.

With MEMBER, a name or a member ID, it returns the whole bond of an operator whom you have cleared
of the theft. Of the n members in the snapshot, the guardians can clear at most n - m. Each guardian
who agrees signs that order with "coffer guardian sign FILE --clear MEMBER".`,
		Example: "  coffer guardian return --dir ./g1 --out excess.json\n  coffer guardian return node-4 --dir ./g1 --out return.json",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
	}, func(ctx context.Context, g *guardian.Guardian, a []string) (*guardian.Order, []guardian.Payment, error) {
		if len(a) == 0 {
			sats, err := custodySats(custody)
			if err != nil {
				return nil, nil, err
			}
			return g.NewExcessReturn(ctx, sats)
		}
		member, err := guardianMember(g, a[0])
		if err != nil {
			return nil, nil, err
		}
		return g.NewReturn(ctx, member)
	}))
	cmd.Flags().StringVar(&custody, "custody", "", "value in BTC of all coins in custody, if the watcher has missed some")
	return cmd
}

// namedGuardians holds the flags with which a guardian names the set that takes over a bond.
type namedGuardians struct {
	keys   []string
	quorum uint8
}

func (n *namedGuardians) addTo(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringSliceVar(&n.keys, "guardians", nil, "keys of all present guardians, to hand the bond over to them")
	cmd.Flags().Uint8Var(&n.quorum, "quorum", 0, "their quorum (default: the smallest majority)")
	return cmd
}

// set returns no guardians if neither flag was given.
func (n *namedGuardians) set() (to address.BondTerms, err error) {
	if len(n.keys) == 0 && n.quorum == 0 {
		return to, nil
	}
	for key := range strings.FieldsSeq(strings.Join(n.keys, " ")) {
		to.Guardians = append(to.Guardians, strings.TrimPrefix(strings.ToLower(typed.Clean(key)), "0x"))
	}
	slices.Sort(to.Guardians)
	to.Quorum = cmp.Or(int(n.quorum), len(to.Guardians)/2+1)
	if err := address.CheckGuardians(to.Guardians, uint64(to.Quorum)); err != nil {
		return to, cli.Usagef("--guardians: %w", err)
	}
	return to, nil
}

// RollCommand returns the command that creates the order to renew an external bond.
func RollCommand() *cobra.Command {
	var named namedGuardians
	return named.addTo(orderCmd(&cobra.Command{
		Use: "roll MEMBER", Short: "Create the order that renews a member's external bond for 60 days",
		Long: `Creates an order that pays a member's bonds back to their own address. After a change of
guardians, pass --guardians to hand the bonds over to the present set instead. Each signer then
names that set too, and must have no alarm, because the members could appoint their own people.`,
		Example: "  coffer guardian roll node-1 --dir ./g1 --out roll.json",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, g *guardian.Guardian, a []string) (*guardian.Order, []guardian.Payment, error) {
		member, err := guardianMember(g, a[0])
		if err != nil {
			return nil, nil, err
		}
		to, err := named.set()
		if err != nil {
			return nil, nil, err
		}
		return g.NewHandover(ctx, member, to)
	}))
}

func newGuardianSignCmd() *cobra.Command {
	var cleared, custody string
	var named namedGuardians
	sign := func(ctx context.Context, g *guardian.Guardian, o *guardian.Order) ([]guardian.Payment, error) {
		switch to, err := named.set(); {
		case err != nil:
			return nil, err
		case len(to.Guardians) > 0:
			return g.SignHandover(ctx, o, to)
		case custody != "":
			sats, err := custodySats(custody)
			if err != nil {
				return nil, err
			}
			return g.SignExcessReturn(ctx, o, sats)
		case cleared == "":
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
		noteReturn(s, g, o)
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
	cmd.Flags().StringVar(&custody, "custody", "", "least value in BTC of all coins in custody, if the order returns the excess")
	return withEarlierOrders(named.addTo(cmd))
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

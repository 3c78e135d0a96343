package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/guardian"
)

func newGuardianCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "guardian", Short: "Watch for theft, and pay depositors from the external bonds",
		Long: `Guardians are depositors, or people whom depositors trust. They are never operators. Each guardian
keeps the latest state snapshot that more members have approved than are needed to sign, and
follows Bitcoin through their own Bitcoin node. If coins in custody are spent by a transaction
that the ledger did not plan, a quorum of guardians takes the external bonds of all operators and
pays the depositors in Bitcoin.

This insurance does not yet withstand colluding operators: they can forge the snapshot and claim
most of the bonds for themselves. See docs/security.md.

The "slash" and "roll" commands write an order: a file with a Bitcoin transaction that the
guardians sign one after the other. Signing needs only the guardian's directory, so it works on an
offline machine.`,
		Example: `  coffer guardian init --dir ./g1 --genesis 9f2c… --node https://node-1.example.org \
    --bitcoin http://127.0.0.1:8332 --cookie-file ~/.bitcoin/.cookie
  coffer guardian watch --dir ./g1`,
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newGuardianInitCmd(), newGuardianWatchCmd(), newGuardianJudgeCmd(), newGuardianSlashCmd(), newGuardianRollCmd(), newGuardianSignCmd(), newGuardianSendCmd())
	return cmd
}

// guardianCmd gives cmd the folder of a guardian.
func guardianCmd(cmd *cobra.Command, do func(ctx context.Context, s *session, g *guardian.Guardian, args []string) error) *cobra.Command {
	s := &session{cmd: cmd}
	f := cmd.Flags()
	f.StringVar(&s.dir, "dir", ".", "the guardian's directory")
	f.BoolVar(&s.json, "json", false, "print one JSON document")
	cmd.RunE = func(cmd *cobra.Command, a []string) error {
		g, err := guardian.Open(s.dir)
		if err != nil {
			return err
		}
		return do(cmd.Context(), s, g, a)
	}
	return cmd
}

func newGuardianInitCmd() *cobra.Command {
	var o guardian.Settings
	var dir, genesis string
	var patience, notice time.Duration
	var watches bool
	cmd := &cobra.Command{
		Use: "init", Short: "Create a guardian's key and configure what to watch",
		Long: `Creates a guardian's key and prints the public key. The secret key is stored in DIR/key. Keep a
copy of it in a separate place.

The operators list the guardians' public keys, in ascending order, in the genesis or in a vote:

  coffer vote param guardians=KEY,KEY,KEY guardian_quorum=2 --text 'why' --dir NODE_DIR

To use the directory with "coffer guardian watch", also pass --genesis, --node and --bitcoin. You
can do that later, or in a separate directory with --watch-only, because watching needs no key.`,
		Example: `  coffer guardian init --dir ./g1 --genesis 9f2c… \
    --node https://node-1.example.org --node https://node-2.example.org \
    --bitcoin http://127.0.0.1:8332 --cookie-file ~/.bitcoin/.cookie`,
		Args: args(cobra.NoArgs),
	}
	s := &session{cmd: cmd}
	f := cmd.Flags()
	f.StringVar(&dir, "dir", ".", "directory to create")
	f.StringVar(&genesis, "genesis", "", "genesis hash of the cluster, as its operators publish it (see coffer status)")
	f.StringSliceVar(&o.Nodes, "node", nil, "API address of a node to download snapshots from (repeatable)")
	f.StringVar(&o.Bitcoin, "bitcoin", "", "RPC address of your own Bitcoin node")
	f.StringVar(&o.Cookie, "cookie-file", "", "file with user:password for the Bitcoin node")
	f.DurationVar(&patience, "patience", 24*time.Hour, "how long to wait for a new snapshot before raising an alarm, or before treating an unexplained transaction as theft")
	f.DurationVar(&notice, "notice", 72*time.Hour, "how long to wait after finding a theft before signing an order that slashes bonds")
	f.BoolVar(&watches, "watch-only", false, "do not create a key")
	f.BoolVar(&s.json, "json", false, "print one JSON document")
	cmd.RunE = func(*cobra.Command, []string) (err error) {
		key := ""
		if !watches {
			if key, err = guardian.MakeKey(dir); err != nil {
				return err
			}
		}
		show := func() error {
			return s.show(map[string]string{"key": key}, func(p *printer) {
				p.row("directory", dir)
				if key != "" {
					p.row("public key", key)
				}
			})
		}
		if genesis == "" && len(o.Nodes) == 0 && o.Bitcoin == "" && !watches {
			return show()
		}
		if err := o.Genesis.UnmarshalText([]byte(typed.Clean(genesis))); err != nil {
			return usagef("--genesis %q: expected a genesis hash of 64 hex digits", genesis)
		}
		if len(o.Nodes) == 0 || o.Bitcoin == "" {
			return usagef("--node and --bitcoin are both required: a guardian compares the nodes' snapshots with their own Bitcoin node")
		}
		for i, n := range o.Nodes {
			o.Nodes[i] = nodeURL(n)
		}
		o.Bitcoin, o.Patience, o.Notice = nodeURL(o.Bitcoin), guardian.Duration(patience), guardian.Duration(notice)
		if _, err := guardian.Create(dir, o); err != nil {
			return err
		}
		return show()
	}
	return cmd
}

func newGuardianWatchCmd() *cobra.Command {
	var every time.Duration
	var listen string
	var once bool
	cmd := guardianCmd(&cobra.Command{
		Use: "watch", Short: "Follow the ledger and Bitcoin, and raise an alarm on theft",
		Long: `Downloads state snapshots from the cluster, compares them with the Bitcoin chain, and prints a
line whenever something changes. It runs until you press Ctrl-C. With --once it checks once, and
exits with code 1 if there is an alarm.

If it finds a theft, it writes DIR/theft.evidence, which anyone can check with
"coffer evidence check".

With --listen it serves the snapshot to depositors and accepts their claims, even if all nodes of
the cluster are offline. Depositors run "coffer redeem --guardian URL" or open the URL in a
browser.`,
		Example: "  coffer guardian watch --dir ./g1\n  coffer guardian watch --dir ./g1 --once --json",
		Args:    args(cobra.NoArgs),
	}, func(ctx context.Context, s *session, g *guardian.Guardian, _ []string) error {
		var last guardian.Report
		tell := func(r guardian.Report, err error) {
			if err != nil {
				r.Alarm = err.Error()
			}
			if r.Height == last.Height && r.Alarm == last.Alarm && r.Bonds == last.Bonds {
				return
			}
			last = r
			_ = s.show(r, func(p *printer) { printLook(p, r) }) // standard output gone: the folder has it
		}
		if once {
			r, err := g.Look(ctx)
			if err != nil {
				return err
			}
			if tell(r, nil); r.Alarm != "" {
				return &shownError{errors.New(r.Alarm)}
			}
			return nil
		}
		var l net.Listener
		if listen != "" {
			var err error
			if l, err = net.Listen("tcp", listen); err != nil {
				return usagef("--listen: %w", err)
			}
		}
		return g.Watch(ctx, every, l, tell)
	})
	f := cmd.Flags()
	f.DurationVar(&every, "every", time.Minute, "time between checks")
	f.StringVar(&listen, "listen", "", "HOST:PORT on which to serve depositors")
	f.BoolVar(&once, "once", false, "check once and exit")
	return cmd
}

func printLook(p *printer, r guardian.Report) {
	p.row(r.Time.Format(time.RFC3339), fmt.Sprintf("snapshot at height %d", r.Height), "owed "+human(fmt.Sprint(r.Claims), 8, "BTC"), "bonds "+human(fmt.Sprint(r.Bonds), 8, "BTC"))
	if r.Alarm != "" {
		p.row("ALARM", r.Alarm)
	}
}

// orderCmd is one that makes an order and writes it to a file.
func orderCmd(cmd *cobra.Command, do func(context.Context, *guardian.Guardian, []string) (*guardian.Order, []guardian.Payment, error)) *cobra.Command {
	var out string
	cmd = guardianCmd(cmd, func(ctx context.Context, s *session, g *guardian.Guardian, a []string) error {
		o, pays, err := do(ctx, g, a)
		if err != nil {
			return err
		}
		if err := writeOrder(out, o); err != nil {
			return err
		}
		s.note("Wrote %s. Each guardian now signs it in turn with: coffer guardian sign %s", out, out)
		return s.show(pays, func(p *printer) { printPayments(p, pays) })
	})
	cmd.Flags().StringVar(&out, "out", "order.json", "order file to write")
	return cmd
}

func newGuardianSlashCmd() *cobra.Command {
	return orderCmd(&cobra.Command{
		Use: "slash", Short: "Create the order that pays depositors from all bonds after a theft",
		Long: `Creates an order that pays the claims that depositors have submitted to this guardian with
"coffer redeem". Every depositor receives the same fraction of their claim, regardless of when
they submit it. The guardians keep the remainder for later claims.

Publish theft.evidence first. A guardian signs the order only after the notice period, by default
three days from when they found the theft (see --notice of "coffer guardian init"). This gives
anyone with a snapshot that explains the transaction time to present it.`,
		Example: "  coffer guardian slash --dir ./g1 --out slash.json",
		Args:    args(cobra.NoArgs),
	}, func(ctx context.Context, g *guardian.Guardian, _ []string) (*guardian.Order, []guardian.Payment, error) {
		return g.NewSlash(ctx)
	})
}

func newGuardianJudgeCmd() *cobra.Command {
	return guardianCmd(&cobra.Command{
		Use: "judge WHY", Short: "Declare a loss that your Bitcoin node cannot show",
		Long: `Records your own finding that the funds in custody are lost, with WHY as the reason. Use it if the
key shares are lost, or if coins on another chain were stolen and too few honest members remain to
report it.

The finding applies only to this guardian. Slashing the bonds still requires a quorum of guardians
who have reached the same conclusion.`,
		Example: "  coffer guardian judge 'the USDT vault was emptied by 0x5f…, nodes 1 to 3 are gone' --dir ./g1",
		Args:    args(cobra.ExactArgs(1)),
	}, func(_ context.Context, s *session, g *guardian.Guardian, a []string) error {
		if err := g.Judge(a[0]); err != nil {
			return err
		}
		t, err := g.Theft()
		if err != nil {
			return err
		}
		return s.show(t, func(p *printer) { p.row(t.String()) })
	})
}

func newGuardianRollCmd() *cobra.Command {
	return orderCmd(&cobra.Command{
		Use: "roll MEMBER", Short: "Create the order that renews a member's external bond for 60 days",
		Example: "  coffer guardian roll node-1 --dir ./g1 --out roll.json",
		Args:    args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, g *guardian.Guardian, a []string) (*guardian.Order, []guardian.Payment, error) {
		members := g.Members()
		i := slices.IndexFunc(members, func(m ledger.Member) bool { return m.Name == typed.Clean(a[0]) })
		if i < 0 {
			return nil, nil, usagef("the guardian's snapshot has no member named %q", a[0])
		}
		return g.NewRoll(ctx, members[i].ID)
	})
}

func newGuardianSignCmd() *cobra.Command {
	return guardianCmd(&cobra.Command{
		Use: "sign FILE", Short: "Check an order against your own snapshot and sign it",
		Example: "  coffer guardian sign slash.json --dir ./g2",
		Args:    args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session, g *guardian.Guardian, a []string) error {
		o, err := readOrder(a[0])
		if err != nil {
			return err
		}
		pays, err := g.Sign(ctx, o)
		if err != nil {
			return err
		}
		if err := writeOrder(a[0], o); err != nil {
			return err
		}
		return s.show(pays, func(p *printer) { printPayments(p, pays) })
	})
}

func newGuardianSendCmd() *cobra.Command {
	return guardianCmd(&cobra.Command{
		Use: "send FILE", Short: "Broadcast an order that a quorum of guardians has signed",
		Example: "  coffer guardian send slash.json --dir ./g1",
		Args:    args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session, g *guardian.Guardian, a []string) error {
		o, err := readOrder(a[0])
		if err != nil {
			return err
		}
		txid, err := g.Send(ctx, o)
		if err != nil {
			return err
		}
		return s.show(map[string]string{"txid": txid}, func(p *printer) { p.row("transaction", txid) })
	})
}

func printPayments(p *printer, pays []guardian.Payment) {
	p.row("AMOUNT", "TO", "ACCOUNT")
	for _, x := range pays {
		account := x.Account
		if account == "" {
			account = "(renewed bond, or reserve for later claims)"
		}
		p.row(address.Amount{Units: fmt.Sprint(x.Sats), Decimals: 8, Symbol: "BTC"}, x.To, account) // exact: guardians sign it
	}
}

func readOrder(file string) (*guardian.Order, error) {
	var o guardian.Order
	if err := userfile.ReadJSON(file, userfile.MaxData, &o); err != nil {
		return nil, fmt.Errorf("read the order file: %w", err)
	}
	return &o, nil
}

func writeOrder(file string, o *guardian.Order) error {
	b, err := json.MarshalIndent(o, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(b, '\n'), 0o600)
}

func newEvidenceCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "evidence", Short: "Check or submit evidence of theft or of conflicting approvals",
		Example: "  coffer evidence check theft.evidence --dir ./g1\n  coffer evidence submit ./n1/raft/contradictions/5f6c…-3 --dir ./n1",
		Args:    args(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(controlCmd(&cobra.Command{
		Use: "submit FILE", Short: "Submit evidence that a member approved conflicting histories",
		Long: `Submits a file that a node wrote to DIR/raft/contradictions. It proves that a member approved
two different heads at the same height. A member writes each approval to disk before sending it,
so no crash, clock error or network failure can make an honest member do this.

After three days (with the default delays), the member loses 5% of its pool bonds, unless the
members cancel the penalty with "coffer vote waive".`,
		Example: "  coffer evidence submit ./n1/raft/contradictions/5f6c…-3 --dir ./n1",
		Args:    args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session, c *client.Control, a []string) error {
		b, err := userfile.Read(a[0], userfile.MaxData)
		if err != nil {
			return err
		}
		return s.showSaid(c.SubmitEvidence(ctx, b))
	}), guardianCmd(&cobra.Command{
		Use: "check FILE", Short: "Check evidence of theft or of conflicting approvals",
		Long: `For evidence of a theft, the command uses your own Bitcoin node to check three things:

  * More members than are needed to sign approved a snapshot in which the coin is in custody.
  * A block in your node's best chain spends the coin.
  * That snapshot did not plan the transaction.

A passed check is not proof of theft, because the snapshot in the file may be older than a
legitimate payout. For evidence of conflicting approvals, the command verifies the signatures and
names the members.

--dir is a directory created by "coffer guardian init". One created with --watch-only is enough.`,
		Example: "  coffer evidence check theft.evidence --dir ./g1 --json",
		Args:    args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session, g *guardian.Guardian, a []string) error {
		if b, err := userfile.Read(a[0], userfile.MaxData); err == nil && !bytes.HasPrefix(b, []byte("{")) {
			names, err := g.CheckContradiction(a[0])
			if err != nil {
				return err
			}
			return s.show(map[string]any{"members": names}, func(p *printer) {
				p.row("approved conflicting histories", strings.Join(names, ", "))
			})
		}
		t, err := g.CheckEvidence(ctx, a[0])
		if err != nil {
			return fmt.Errorf("the file does not show a theft: %w", err)
		}
		return s.show(t, func(p *printer) {
			p.row("coin", t.Coin)
			p.row("spent by", t.TxID)
			if t.Told {
				p.row("More members than are needed to sign have attested this theft. Verify it on that chain yourself.")
				return
			}
			p.row("in block", fmt.Sprint(t.Height))
			p.row("The coin was in custody, and the snapshot in the file did not plan this transaction.")
		})
	}))
	return cmd
}

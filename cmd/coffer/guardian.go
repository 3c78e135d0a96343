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

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/guardian"
)

func newGuardianCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "guardian", Short: "Guard external bonds: judge a theft, and pay depositors from them",
		Long: `Guardians are depositors or people they trust, never operators. Each keeps the books
that more members approved than can steal together, and follows Bitcoin by a node of his
own. If coins of the pool are spent and no books planned it, a quorum of guardians takes
the bonds of all operators and pays the depositors on Bitcoin.

This insurance does not yet withstand colluding operators: they can forge the books and
claim most of the bonds for themselves. See docs/security.md.

An order (slash, roll) is a file that each guardian signs in turn, on a machine without a
network if he likes: it needs the folder's books and key alone.`,
		Example: "  coffer guardian init --dir ./g1 --genesis 9f2c… --node https://node-1.example.org --bitcoin http://127.0.0.1:8332 --cookie-file ~/.bitcoin/.cookie\n  coffer guardian watch --dir ./g1",
		Args:    args(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newGuardianInitCmd(), newGuardianWatchCmd(), newGuardianJudgeCmd(), newGuardianSlashCmd(), newGuardianRollCmd(), newGuardianSignCmd(), newGuardianSendCmd())
	return cmd
}

// guardianCmd gives cmd the folder of a guardian.
func guardianCmd(cmd *cobra.Command, do func(ctx context.Context, s *session, g *guardian.Guardian, args []string) error) *cobra.Command {
	s := &session{cmd: cmd}
	f := cmd.Flags()
	f.StringVar(&s.dir, "dir", ".", "the guardian's folder")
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
		Use: "init", Short: "Make a guardian's key, and say what he watches",
		Long: `Prints the public key, for the vote that names the guardians: coffer vote param
guardians=KEY,KEY,KEY guardian_quorum=2 (keys ascending), or for a genesis. The secret key
is in the folder, in the file key: keep a copy apart.

With --genesis, --node and --bitcoin the folder can watch. That may come later, and in
another folder: watching needs no key.`,
		Example: "  coffer guardian init --dir ./g1 --genesis 9f2c… --node https://node-1.example.org --node https://node-2.example.org --bitcoin http://127.0.0.1:8332 --cookie-file ~/.bitcoin/.cookie",
		Args:    args(cobra.NoArgs),
	}
	s := &session{cmd: cmd}
	f := cmd.Flags()
	f.StringVar(&dir, "dir", ".", "folder to make")
	f.StringVar(&genesis, "genesis", "", "the cluster's genesis hash, as operators publish it (coffer status)")
	f.StringSliceVar(&o.Nodes, "node", nil, "API of a node to read books from, once for each")
	f.StringVar(&o.Bitcoin, "bitcoin", "", "your own Bitcoin node")
	f.StringVar(&o.Cookie, "cookie-file", "", "file with user:password for it")
	f.DurationVar(&patience, "patience", 24*time.Hour, "after which missing books, or a spend that none explain, are an alarm")
	f.DurationVar(&notice, "notice", 72*time.Hour, "after a theft was found, in which you sign no order that takes bonds")
	f.BoolVar(&watches, "watch-only", false, "make no key")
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
				p.row("folder", dir)
				if key != "" {
					p.row("public key", key)
				}
			})
		}
		if genesis == "" && len(o.Nodes) == 0 && o.Bitcoin == "" && !watches {
			return show()
		}
		if err := o.Genesis.UnmarshalText([]byte(typed.Clean(genesis))); err != nil {
			return usagef("--genesis %q: want the 64 hex digits of a genesis hash", genesis)
		}
		if len(o.Nodes) == 0 || o.Bitcoin == "" {
			return usagef("--node and --bitcoin: a guardian reads books of nodes, and believes his own Bitcoin node")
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
		Use: "watch", Short: "Keep the books, follow Bitcoin, and say when coins are stolen",
		Long: `Prints a line whenever something changes, until Ctrl-C; with --once one look, and exit
code 1 on an alarm. A theft is written to theft.evidence, which anybody can check: coffer
evidence check.

With --listen depositors get the books from here and leave requests for their claims,
also when all nodes are gone: coffer redeem --guardian URL.`,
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
	f.DurationVar(&every, "every", time.Minute, "between two looks")
	f.StringVar(&listen, "listen", "", "serve depositors at HOST:PORT")
	f.BoolVar(&once, "once", false, "look once")
	return cmd
}

func printLook(p *printer, r guardian.Report) {
	p.row(r.Time.Format(time.RFC3339), fmt.Sprintf("books %d", r.Height), "owed "+human(fmt.Sprint(r.Claims), 8, "BTC"), "bonds "+human(fmt.Sprint(r.Bonds), 8, "BTC"))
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
		s.note("%s: each guardian signs it in turn, coffer guardian sign %s", out, out)
		return s.show(pays, func(p *printer) { printPayments(p, pays) })
	})
	cmd.Flags().StringVar(&out, "out", "order.json", "file to write")
	return cmd
}

func newGuardianSlashCmd() *cobra.Command {
	return orderCmd(&cobra.Command{
		Use: "slash", Short: "After a theft: make the order that pays depositors from all bonds",
		Long: `Pays the requests left with this guardian (coffer redeem). All claims get the same part,
whenever they come; what nobody asked for yet stays with the guardians.

Publish theft.evidence first: guardians sign three days after they found the theft (init
--notice), so that whoever has books that explain the spend can show them.`,
		Example: "  coffer guardian slash --dir ./g1 --out slash.json",
		Args:    args(cobra.NoArgs),
	}, func(ctx context.Context, g *guardian.Guardian, _ []string) (*guardian.Order, []guardian.Payment, error) {
		return g.NewSlash(ctx)
	})
}

func newGuardianJudgeCmd() *cobra.Command {
	return guardianCmd(&cobra.Command{
		Use: "judge WHY", Short: "Hold that the pool is lost, where your Bitcoin node cannot show it",
		Long: `Key shares are gone, or coins of another chain were stolen and no member was left to say so.
It is your own word: a slash still wants a quorum of guardians who hold the same.`,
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
		Use: "roll MEMBER", Short: "Make the order that renews a member's bond, which counts for 60 days more then",
		Example: "  coffer guardian roll node-1 --dir ./g1 --out roll.json",
		Args:    args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, g *guardian.Guardian, a []string) (*guardian.Order, []guardian.Payment, error) {
		members := g.Members()
		i := slices.IndexFunc(members, func(m ledger.Member) bool { return m.Name == typed.Clean(a[0]) })
		if i < 0 {
			return nil, nil, usagef("member %q: no seat in these books has that name", a[0])
		}
		return g.NewRoll(ctx, members[i].ID)
	})
}

func newGuardianSignCmd() *cobra.Command {
	return guardianCmd(&cobra.Command{
		Use: "sign FILE", Short: "Check an order against your own books and sign it",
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
		Use: "send FILE", Short: "Send an order that a quorum has signed",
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
	p.row("PAYS", "TO", "ACCOUNT")
	for _, x := range pays {
		account := x.Account
		if account == "" {
			account = "(bond, or kept for later claims)"
		}
		p.row(human(fmt.Sprint(x.Sats), 8, "BTC"), x.To, account)
	}
}

func readOrder(file string) (*guardian.Order, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var o guardian.Order
	if err := json.Unmarshal(b, &o); err != nil {
		return nil, fmt.Errorf("%s is no order: %w", file, err)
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
		Use: "evidence", Short: "Check what is said to prove a theft, and charge who approved two histories",
		Example: "  coffer evidence check theft.evidence --dir ./g1\n  coffer evidence submit ./n1/consensus/contradictions/5f6c…-3 --dir ./n1",
		Args:    args(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(controlCmd(&cobra.Command{
		Use: "submit FILE", Short: "Charge a member that approved two histories, by the file that a node wrote",
		Long: `A member promises on its disk before it approves, so no crash, clock or network makes an
honest one approve two heads of one height. It costs a twentieth of its bonds in the pool
after three days, unless members waive it: coffer vote waive.`,
		Example: "  coffer evidence submit ./n1/consensus/contradictions/5f6c…-3 --dir ./n1",
		Args:    args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session, c *client.Control, a []string) error {
		b, err := os.ReadFile(a[0])
		if err != nil {
			return err
		}
		return s.showSaid(c.SubmitEvidence(ctx, b))
	}), guardianCmd(&cobra.Command{
		Use: "check FILE", Short: "Check evidence of a theft by your own Bitcoin node, or of two approvals",
		Long: `More members than can sign together approved books in which the coin is the pool's, a
block of your node's best chain spends it, and these books did not plan that. --dir is a
folder of coffer guardian init, --watch-only is enough.`,
		Example: "  coffer evidence check theft.evidence --dir ./g1 --json",
		Args:    args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session, g *guardian.Guardian, a []string) error {
		if b, err := os.ReadFile(a[0]); err == nil && !bytes.HasPrefix(b, []byte("{")) {
			names, err := g.CheckContradiction(a[0])
			if err != nil {
				return err
			}
			return s.show(map[string]any{"members": names}, func(p *printer) {
				p.row("approved two histories", strings.Join(names, ", "))
			})
		}
		t, err := g.CheckEvidence(ctx, a[0])
		if err != nil {
			return fmt.Errorf("it proves no theft: %w", err)
		}
		return s.show(t, func(p *printer) {
			p.row("coin", t.Coin)
			p.row("taken by", t.TxID)
			if t.Told {
				p.row("More members say so than can steal together. Look at that chain yourself.")
				return
			}
			p.row("in block", fmt.Sprint(t.Height))
			p.row("The coin was the pool's, and no books planned this.")
		})
	}))
	return cmd
}

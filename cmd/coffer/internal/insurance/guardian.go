package insurance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/spf13/cobra"
)

func newGuardianCmd() *cobra.Command {
	return cli.Group(&cobra.Command{
		Use: "guardian", Short: "Watch for theft, pay depositors from the bonds, and co-sign for escrows",
		Long: `Guardians are depositors, or people whom depositors trust. They are never operators. Each guardian
computes their own copy of the ledger from the cluster's log, and compares it with their own nodes
of Bitcoin, Ethereum, Solana and ICP. If funds leave custody and the ledger did not plan it, a
quorum of guardians takes the external bonds of all operators and pays the depositors in Bitcoin.

See docs/security.md for what this insurance does not cover.

Escrow guardians have keys of their own. They run "coffer guardian watch --cosign", which checks and
signs the liquidations of escrow loans.

The "slash" and "roll" commands write an order: a file with a Bitcoin transaction that the
guardians sign one after the other. Signing needs only the guardian's directory, so it works on an
offline machine.`,
		Example: `  coffer guardian init --dir ./g1 --genesis 9f2c… --node https://node-1.example.org \
    --bitcoin http://127.0.0.1:8332 --cookie-file ~/.bitcoin/.cookie
  coffer guardian watch --dir ./g1`,
	}, newGuardianInitCmd(), newGuardianWatchCmd(), newGuardianAcceptCmd(), newGuardianJudgeCmd(), newGuardianSlashCmd(), RollCommand(), newGuardianReturnCmd(), newGuardianSignCmd(), newGuardianSendCmd())
}

// guardianCmd gives cmd the flags --dir and --json, and makes it run do with the guardian of that
// directory.
func guardianCmd(cmd *cobra.Command, do func(ctx context.Context, s *session.Session, g *guardian.Guardian, args []string) error) *cobra.Command {
	s := &session.Session{Cmd: cmd}
	f := cmd.Flags()
	f.StringVar(&s.Dir, "dir", ".", "the guardian's directory")
	f.BoolVar(&s.JSON, "json", false, "print one JSON document")
	cmd.RunE = func(cmd *cobra.Command, a []string) error {
		g, err := guardian.Open(s.Dir)
		if err != nil {
			return err
		}
		return do(cmd.Context(), s, g, a)
	}
	return cmd
}

// maxCosignInterval leaves an escrow guardian several tries at each collection.
const maxCosignInterval = 10 * time.Minute

func newGuardianWatchCmd() *cobra.Command {
	var every time.Duration
	var listen string
	var once, cosign bool
	cmd := guardianCmd(&cobra.Command{
		Use: "watch", Short: "Follow the ledger and the chains, and raise an alarm on theft",
		Long: `Replays the cluster's log, compares the result with your own chain nodes, and prints a line
whenever something changes. It runs until you press Ctrl-C. With --once it checks once, and exits
with code 1 if there is an alarm.

If a loss is final and the log does not explain it within --patience, the command writes
DIR/theft.evidence, which anyone can check with "coffer evidence check". It withdraws the evidence
if the log explains the loss later. A chain node that fails raises an alarm, but is never a theft.

With --listen it serves the snapshot to depositors and accepts their claims, even if all nodes of
the cluster are offline. Depositors run "coffer redeem --guardian URL" or open the URL in a
browser.

With --cosign it also serves the escrow loans that name the directory's key. It acknowledges each
one that is funded, and signs a collection if your own Bitcoin node and prices allow it. A refusal
raises an alarm, and cannot be overridden. The key is online, so never use one that guards bonds.`,
		Example: "  coffer guardian watch --dir ./g1\n  coffer guardian watch --dir ./g1 --once --json\n  coffer guardian watch --dir ./escrow-guardian --cosign",
		Args:    cli.Args(cobra.NoArgs),
	}, func(ctx context.Context, s *session.Session, g *guardian.Guardian, _ []string) error {
		if cosign {
			if err := g.EnableCosigning(); err != nil {
				return cli.Usagef("--cosign: %w", err)
			}
		}
		var last guardian.Report
		tell := func(r guardian.Report, err error) {
			if err != nil {
				r.Alarm = strings.TrimSuffix(err.Error()+"; "+r.Alarm, "; ")
			}
			if r.Height == last.Height && r.Alarm == last.Alarm && r.Bonds == last.Bonds &&
				r.NewestRoot == last.NewestRoot && r.Warning == last.Warning && reflect.DeepEqual(r.Escrows, last.Escrows) {
				return
			}
			shown := r
			if r.Warning == last.Warning { // The text output shows a warning only once.
				shown.Warning = ""
			}
			last = r
			_ = s.Show(r, func(p *cli.Printer) { printLook(p, shown) }) // A closed output must not stop the watch.
		}
		if once {
			r, err := g.Look(ctx)
			if err != nil {
				return err
			}
			if tell(r, nil); r.Alarm != "" {
				return cli.AlreadyShown(errors.New(r.Alarm))
			}
			return nil
		}
		if every <= 0 {
			return cli.Usagef("--every must be positive, for example 1m")
		}
		if cosign && every > maxCosignInterval {
			return cli.Usagef("--every must be at most %s with --cosign, because a collection must be signed within an hour", maxCosignInterval)
		}
		var l net.Listener
		if listen != "" {
			var err error
			if l, err = net.Listen("tcp", listen); err != nil {
				return cli.Usagef("--listen: %w", err)
			}
		}
		return g.Watch(ctx, every, l, tell)
	})
	f := cmd.Flags()
	f.DurationVar(&every, "every", time.Minute, "time between checks")
	f.StringVar(&listen, "listen", "", "HOST:PORT on which to serve depositors")
	f.BoolVar(&once, "once", false, "check once and exit")
	f.BoolVar(&cosign, "cosign", false, "acknowledge escrow loans and sign their collections")
	return cmd
}

func printLook(p *cli.Printer, r guardian.Report) {
	if r.Height > 0 {
		p.Row(r.Time.Format(time.RFC3339), fmt.Sprintf("snapshot at height %d", r.Height), "owed "+cli.Human(fmt.Sprint(r.Claims), 8, "BTC"), "bonds "+cli.Human(fmt.Sprint(r.Bonds), 8, "BTC"))
		p.Row("root", r.Root.String())
	} else {
		p.Row("snapshot", "none has passed the checks yet")
	}
	if r.NewestHeight > 0 {
		p.Row("newest root", fmt.Sprintf("%s at height %d is waiting: %s", r.NewestRoot, r.NewestHeight, r.Waiting))
	}
	if r.Escrows != nil {
		p.Row("escrows", fmt.Sprintf("%d followed", r.Escrows.Followed))
		for _, a := range r.Escrows.Answers {
			p.Row("escrow", a.String())
		}
	}
	p.Optional("warning", r.Warning)
	p.Optional("key fingerprint", r.KeyFingerprint)
	p.Optional("ALARM", r.Alarm)
}

func newGuardianJudgeCmd() *cobra.Command {
	var withdraw bool
	cmd := guardianCmd(&cobra.Command{
		Use: "judge [WHY]", Short: "Declare a loss that your chain nodes cannot prove",
		Long: `Records your own finding that the funds in custody are lost, with WHY as the reason. Use it if the
key shares are lost, or if "coffer guardian watch" reports a loss as unproven and you have
established that it is a theft. The finding starts a new notice period. You can take it back with
--withdraw until you have signed a slash or a return.

A cluster that makes no payouts because nobody has requested one is idle, not lost.

The finding applies only to this guardian. Slashing the bonds still requires a quorum of guardians
who have reached the same conclusion.`,
		Example: "  coffer guardian judge 'the USDT vault was emptied by 0x5f…, nodes 1 to 3 are gone' --dir ./g1",
		Args: cli.Args(func(cmd *cobra.Command, a []string) error {
			if withdraw {
				return cobra.MaximumNArgs(0)(cmd, a)
			}
			return cobra.ExactArgs(1)(cmd, a)
		}),
	}, func(ctx context.Context, s *session.Session, g *guardian.Guardian, a []string) error {
		if withdraw {
			t, _ := g.Theft() // WithdrawJudgment reports the error.
			if err := g.WithdrawJudgment(ctx); err != nil {
				return err
			}
			return s.Show(t, func(p *cli.Printer) {
				p.Row("Withdrawn. Your snapshot advances again at the next check that finds no loss.")
			})
		}
		if err := g.Judge(strings.TrimSpace(a[0])); err != nil {
			return err
		}
		t, err := g.Theft()
		if err != nil {
			return err
		}
		return s.Show(t, func(p *cli.Printer) { p.Row(t.String()) })
	})
	cmd.Flags().BoolVar(&withdraw, "withdraw", false, "take back the theft that you have declared")
	return cmd
}

func newEvidenceCmd() *cobra.Command {
	return cli.Group(&cobra.Command{
		Use: "evidence", Short: "Check or submit evidence of theft or of conflicting approvals",
		Example: "  coffer evidence check theft.evidence --dir ./g1\n  coffer evidence submit ./n1/raft/contradictions/5f6c…-3 --dir ./n1",
	}, session.ControlCommand(&cobra.Command{
		Use: "submit FILE", Short: "Submit evidence that a member approved conflicting histories",
		Long: `Submits a file that a node wrote to DIR/raft/contradictions. It proves that a member approved
two different heads at the same height. A member writes each approval to disk before sending it,
so no crash, clock error or network failure can make an honest member do this.

After three days (with the default delays), the member loses 5% of its pool bonds, unless the
members cancel the penalty with "coffer vote waive".`,
		Example: "  coffer evidence submit ./n1/raft/contradictions/5f6c…-3 --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, c *client.Control, a []string) error {
		b, err := userfile.Read(a[0], userfile.MaxData)
		if err != nil {
			return err
		}
		return s.ShowSaid(c.SubmitEvidence(ctx, b))
	}), guardianCmd(&cobra.Command{
		Use: "check FILE", Short: "Check evidence of theft or of conflicting approvals",
		Long: `Evidence of a theft only tells the command where to look. The command replays the cluster's log
and reads your own chain nodes, as "coffer guardian watch --once" does, and passes if it finds the
same loss. The loss must be final. If the log ends before the block of the loss, your own
--patience must also have passed since you first saw it.

For evidence of conflicting approvals, the command verifies the signatures and names the members.

--dir is a directory created by "coffer guardian init". One created with --watch-only is enough.`,
		Example: "  coffer evidence check theft.evidence --dir ./g1 --json",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, g *guardian.Guardian, a []string) error {
		if b, err := userfile.Read(a[0], userfile.MaxData); err == nil && !bytes.HasPrefix(b, []byte("{")) {
			names, err := g.CheckContradiction(a[0])
			if err != nil {
				return err
			}
			return s.Show(map[string]any{"members": names}, func(p *cli.Printer) {
				p.Row("approved conflicting histories", strings.Join(names, ", "))
			})
		}
		t, err := g.CheckEvidence(ctx, a[0])
		if err != nil {
			return fmt.Errorf("the file does not show a theft: %w", err)
		}
		return s.Show(t, func(p *cli.Printer) {
			p.Row("chain", t.Chain)
			if t.Asset != "" {
				p.Row("missing", t.Missing+" base units of "+t.Asset)
			} else {
				p.Row("coin", t.Coin)
				p.Row("spent by", t.TxID)
			}
			p.Row("in block", fmt.Sprint(t.Height))
			p.Row("Your own chain node shows this loss, and your copy of the ledger does not explain it.")
		})
	}))
}

func newGuardianAcceptCmd() *cobra.Command {
	return guardianCmd(&cobra.Command{
		Use: "accept ROOT", Short: "End a dispute by accepting a state root without the usual checks",
		Long: `Makes the ledger state under ROOT this guardian's snapshot, from which claims are computed. Use it
when "coffer guardian watch" reports a dispute or a gap in the log, or when the guardians need a
common snapshot for an order. The watcher prints the roots, and it can keep running meanwhile.

The command checks nothing but the members' signatures. First find out what caused the dispute,
and compare the root with those of the other guardians. Evidence of a theft is kept as long as
coins are missing, and a declared theft until "coffer guardian judge --withdraw".`,
		Example: "  coffer guardian accept 5f6c… --dir ./g1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, g *guardian.Guardian, a []string) error {
		var root ledger.Hash
		if err := root.UnmarshalText([]byte(strings.TrimPrefix(strings.ToLower(typed.Clean(a[0])), "0x"))); err != nil {
			return cli.Usagef("ROOT %q: expected a state root of 64 hex digits, as coffer guardian watch prints it", a[0])
		}
		if err := g.Accept(ctx, root); err != nil {
			return err
		}
		height := g.Books().Height
		return s.Show(map[string]any{"root": root, "height": height}, func(p *cli.Printer) {
			p.Row("accepted root", root.String())
			p.Row("height", fmt.Sprint(height))
		})
	})
}

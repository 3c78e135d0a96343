package operation

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newVoteCmd() *cobra.Command {
	return cli.Group(&cobra.Command{
		Use: "vote", Short: "Make a proposal, or vote on one",
		Long: `Your running node signs and submits your proposals and votes. The commands reach it through
control.sock in its data directory, which only the directory's owner can open.

Every proposal has a public reason (--text). Most take effect only after a delay, so that users
who disagree can withdraw first. Proposals that stop something take effect immediately. The delays
in these help texts are the defaults, and a cluster's genesis can set others.

If a pending proposal differs from yours only in its reason, yours counts as a yes to it. Proposals
that pay or book an amount, decide a payout or end a pause are never merged: agree with
"coffer vote yes". You can write an amount with its unit, such as '0.5 BTC'.

"coffer votes" shows the open proposals, who has agreed, and when they take effect.`,
		Example: "  coffer vote param ltv=74% --pool btc --text 'thin order books' --dir ./n1\n  coffer vote yes 3b1f0c52 --dir ./n2",
	}, newVoteParamCmd(), newVoteFlagCmd(), newVoteSocialiseCmd(), newVoteSettleCmd(), newVoteTreasuryCmd(), newVoteSchemeCmd(),
		newVoteHaltCmd(), newVoteUnhaltCmd(), newVoteResumeCmd(), newVoteWaiveCmd(),
		newVoteAdmitCmd(), newVoteReplaceCmd(), newVoteEvictCmd(), newVoteRefreshCmd(), newVoteRekeyCmd(), newVoteAbortCmd(), newVoteRollbackCmd(),
		newVoteHoldCmd(), newVoteCancelCmd(), newVoteTopUpCmd(), newVoteFloatCmd(), newVoteBookCmd(), newVoteAbandonCmd(), newVoteDebitCmd(), newVoteRulesCmd(), newVoteChainCmd(), newVoteAssetCmd(), newVoteYesCmd(true), newVoteYesCmd(false))
}

const (
	reasonUsage = "public reason, which becomes part of the proposal"
	poolUsage   = "pool that the proposal applies to (default: the whole cluster)"
)

var errNoReason = cli.Usagef("--text is required: give the public reason for the proposal")

// proposeCmd is a command that brings a proposal: read makes it of flags and
// arguments.
func proposeCmd(cmd *cobra.Command, pooled bool, read func(pool string, args []string) (client.Proposal, error)) *cobra.Command {
	var text, pool string
	session.ControlCommand(cmd, func(ctx context.Context, s *session.Session, c *client.Control, a []string) error {
		p, err := read(pool, a)
		if err != nil {
			return err
		}
		if text == "" {
			return errNoReason
		}
		p.Text = text
		return propose(ctx, s, c, p)
	})
	cmd.Flags().StringVar(&text, "text", "", reasonUsage)
	if pooled {
		cmd.Flags().StringVar(&pool, "pool", "", poolUsage)
	}
	return cmd
}

func newVoteFlagCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "flag paused|frozen|borrow-off|withdraw-off on|off", Short: "Propose to turn a restriction on or off",
		Long: `Turning a restriction on needs as many votes as an attestation (the fact quorum), and takes effect
immediately. Turning it off needs a quorum of members, and takes effect after an hour.

The flags paused, frozen and withdraw-off apply to one pool and need --pool. The flag borrow-off
applies to one pool or, without --pool, to all pools.`,
		Example: "  coffer vote flag frozen on --pool btc --text 'price feeds disagree' --dir ./n1\n  coffer vote flag borrow-off off --text 'prices are stable again' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}, true, func(pool string, a []string) (client.Proposal, error) {
		kind, err := onOff(a[1], "stop", "lift")
		return client.Proposal{Kind: kind, Pool: pool, Flag: a[0]}, err
	})
}

func newVoteSocialiseCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "socialise POOL", Short: "Propose that a pool's suppliers bear its deficit",
		Long: `The members must approve this proposal twice, at least a day apart. A day after the second vote,
the pool's treasury pays what it can, and the rest is deducted from all suppliers in proportion to
their supply, including what they have withdrawn since the deficit froze the pool.`,
		Example: "  coffer vote socialise btc --text 'nothing else is left' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, false, func(_ string, a []string) (client.Proposal, error) {
		return client.Proposal{Kind: "socialise", Pool: a[0]}, nil
	})
}

func newVoteSchemeCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "scheme eip712 on|off", Short: "Propose to enable or disable an optional signature scheme",
		Example: "  coffer vote scheme eip712 on --text 'wallets ask for it' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}, false, func(_ string, a []string) (client.Proposal, error) {
		value, err := onOff(a[1], "true", "false")
		return client.Proposal{Kind: "set", Changes: []client.Setting{{Name: a[0], Value: value}}}, err
	})
}

func newVoteHaltCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "halt", Short: "Propose to halt all payouts, or those of one asset, until a vote lifts the halt",
		Example: "  coffer vote halt --text 'unplanned transaction' --dir ./n1\n  coffer vote halt --pool usdt.eth --text 'its issuer froze the vault' --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
	}, true, func(pool string, _ []string) (client.Proposal, error) {
		return client.Proposal{Kind: "stop", Flag: "halt", Pool: pool}, nil
	})
}

func newVoteUnhaltCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "unhalt", Short: "Propose to lift the current halt",
		Long: `Lifts the halt of all payouts or, with --pool, the halt of one asset. --pool also accepts an asset
that has no pool, such as ETH that only pays for gas. The proposal applies to the halt that your
node shows now, and not to any later one.

If there is no such halt, the command lifts the halt of one chain, such as after a deep fork. With
--pool, that is the asset's chain. Each halt needs its own vote.

Payouts of an asset resume only after the next reconciliation shows that custody covers what the
ledger owes. If it does not, the asset is halted again.`,
		Example: "  coffer vote unhalt --text 'explained: see the incident report' --dir ./n1\n  coffer vote unhalt --pool btc --text 'the coins were brought back' --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
	}, true, func(pool string, _ []string) (client.Proposal, error) {
		return client.Proposal{Kind: "lift", Flag: "halt", Pool: pool}, nil
	})
}

func newVoteResumeCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "resume", Short: "Propose to end the pauses that other members have imposed",
		Example: "  coffer vote resume --text 'a false alarm' --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
	}, false, func(string, []string) (client.Proposal, error) {
		return client.Proposal{Kind: "resume"}, nil
	})
}

func newVoteWaiveCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "waive MEMBER", Short: "Propose to waive a member's penalty for conflicting approvals caused by a bug",
		Example: "  coffer vote waive node-3 --text 'release 0.2.1 lost approvals' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, false, func(_ string, a []string) (client.Proposal, error) {
		return client.Proposal{Kind: "waive", Halt: a[0]}, nil
	})
}

func newVoteYesCmd(yes bool) *cobra.Command {
	word, short, more := "yes", "Vote for an open proposal", ""
	if !yes {
		word, short = "no", "Vote against a proposal, or to cancel one that has passed"
		more = `

This replaces your yes vote, if you cast one. A quorum of no votes cancels a proposal, even while
it waits for its delay or takes effect in steps. Completed steps stay in force.`
	}
	return session.ControlCommand(&cobra.Command{
		Use: word + " HASH", Short: short,
		Long:    short + ".\n\nHASH is the proposal's hash as \"coffer votes\" shows it, or a unique prefix of it." + more,
		Example: "  coffer vote " + word + " 3b1f0c52 --dir ./n2",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, c *client.Control, a []string) error {
		said, err := c.Vote(ctx, strings.TrimPrefix(strings.ToLower(typed.Clean(a[0])), "0x"), yes)
		if err != nil {
			return err
		}
		return showTally(s, said)
	})
}

func newPauseCmd() *cobra.Command {
	var span time.Duration
	cmd := session.ControlCommand(&cobra.Command{
		Use: "pause", Short: "Pause all payouts immediately, without a vote",
		Long: `Stops the cluster from planning and signing payouts. One operator can do this alone, for at most
an hour at a time and twice in 24 hours. Transactions that were already sent are still tracked.
Sweeps stop too, so deposits and repayments in assets other than BTC, LTC and ETH are delayed.

To stop payouts for longer, use "coffer vote halt".`,
		Example: "  coffer pause --for 30m --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
	}, func(ctx context.Context, s *session.Session, c *client.Control, _ []string) error {
		return s.ShowSaid(c.Pause(ctx, span))
	})
	cmd.Flags().DurationVar(&span, "for", 30*time.Minute, "duration of the pause, from 1s to 1h")
	return cmd
}

func newResumeCmd() *cobra.Command {
	return session.ControlCommand(&cobra.Command{
		Use: "resume", Short: "End your own pause early",
		Example: "  coffer resume --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
	}, func(ctx context.Context, s *session.Session, c *client.Control, _ []string) error {
		return s.ShowSaid(c.Resume(ctx))
	})
}

func newWeighCmd() *cobra.Command {
	return session.ControlCommand(&cobra.Command{
		Use: "reconcile ASSET", Aliases: []string{"weigh"}, Short: "Reconcile an asset's custody with the ledger now",
		Long: `Asks the members to compare the coins in custody with what the ledger owes in ASSET. The cluster
does this once a minute anyway, and this command starts a reconciliation immediately.
"coffer status" shows the result.`,
		Example: "  coffer reconcile usdt.eth --dir ./n1\n  coffer status",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, c *client.Control, a []string) error {
		return s.ShowSaid(c.Weigh(ctx, a[0]))
	})
}

func onOff(word, on, off string) (string, error) {
	switch word {
	case "on":
		return on, nil
	case "off":
		return off, nil
	}
	return "", cli.Usagef("%q: expected on or off", word)
}

func newVotesCmd() *cobra.Command {
	var settings bool
	cmd := session.QueryCommand(&cobra.Command{
		Use: "votes", Short: "List proposals, their votes and when they take effect",
		Example: "  coffer votes\n  coffer votes --settings --json",
		Args:    cli.Args(cobra.NoArgs),
	}, func(ctx context.Context, s *session.Session, c *client.Client, _ []string) error {
		v, err := c.Votes(ctx)
		if err != nil {
			return err
		}
		return s.Show(v, func(p *cli.Printer) {
			if settings {
				settingRows(p, v)
				return
			}
			voteRows(p, v)
		})
	})
	cmd.Flags().BoolVar(&settings, "settings", false, "show the current parameters, with the names that proposals use")
	return cmd
}

func settingRows(p *cli.Printer, v *client.Votes) {
	p.Row("POOL", "PARAMETER", "VALUE")
	for i, x := range v.Settings {
		if i < len(v.SettingsShown) && x.Value != "" && v.SettingsShown[i] != x.Value {
			x.Value += " (" + v.SettingsShown[i] + ")"
		}
		if isChainSetting(x.Name) {
			x.Pool = "chain " + x.Pool
		}
		if x.Name == "repay_grace_sec" {
			x.Value += " (deprecated, has no effect)"
		}
		p.Row(cli.OrDash(x.Pool), x.Name, cli.OrDash(x.Value))
	}
}

func voteRows(p *cli.Printer, v *client.Votes) {
	if v.Paused != nil {
		p.Row("payouts paused", fmt.Sprintf("by %s until %s", v.Paused.By, v.Paused.Until.Format(time.RFC3339)))
	}
	if len(v.Proposals) == 0 {
		p.Row("open proposals", "none")
	}
	for _, b := range v.Proposals {
		p.Row("proposal", fmt.Sprintf("%s by %s: %s", b.Hash, b.By, b.Proposal.Text))
		effectRows(p, "  changes", b.Effects)
		coverRows(p, "  ", b.TheftCover)
		p.Row("  state", view.ProposalState(b.State))
		tallyRows(p, "  ", b)
		switch {
		case b.Effective != nil:
			p.Row("  takes effect", b.Effective.Format(time.RFC3339))
		case b.SecondFrom != nil:
			p.Row("  second vote from", b.SecondFrom.Format(time.RFC3339))
		case b.DelaySeconds == 0:
			p.Row("  delay", "none")
		default:
			p.Row("  delay", span(b.DelaySeconds)+" after it passes")
		}
		if b.Expires != nil {
			p.Row("  expires", b.Expires.Format(time.RFC3339))
		}
		if b.ObjectUntil != nil {
			p.Row("  veto", cli.Bps(b.ObjectedBps)+" of deposits so far (more than half stops it), open until "+b.ObjectUntil.Format(time.RFC3339))
		}
	}
	for _, d := range v.Decided {
		p.Row("decided", fmt.Sprintf("%.8s %s at %s: %s", d.Hash, ending(d), d.Time.Format(time.RFC3339), d.Proposal.Text))
	}
}

func newVoteRulesCmd() *cobra.Command {
	var text string
	var no bool
	cmd := session.ControlCommand(&cobra.Command{
		Use: "rules VERSION", Short: "Hold, hasten or cancel the upgrade to a new protocol version",
		Long: `Nodes vote for a new protocol version by themselves, once every member has run a release that
supports it for a day and the guardians have upgraded. The version takes effect two days after the
decision, and from the decision on, older releases cannot run in this cluster. "coffer status" shows
what the upgrade is waiting for.

--no holds the upgrade, also across restarts: no node votes for it by itself. If the upgrade is
already decided but not yet in effect, --no also votes to cancel it.

Without --no, the command lifts your hold, and your node votes as soon as every node supports the
version. It then waits neither for the day, nor for the guardians, nor for another member's hold.`,
		Example: "  coffer vote rules VERSION --dir ./n1\n  coffer vote rules VERSION --no --text 'a fault was found' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, c *client.Control, a []string) error {
		to, err := strconv.ParseUint(strings.TrimSpace(a[0]), 10, 32)
		if err != nil || to == 0 {
			return cli.Usagef("%q is not a protocol version: expected a number such as 7", a[0])
		}
		r, err := c.VoteRules(ctx, client.RulesWord{To: to, Yes: !no, Text: text})
		if err != nil {
			return err
		}
		return s.Show(r, func(p *cli.Printer) { view.RulesRows(p, r) })
	})
	cmd.Flags().StringVar(&text, "text", "", "public reason for the vote, unless an earlier voter has given one")
	cmd.Flags().BoolVar(&no, "no", false, "hold the upgrade, and vote to cancel it if it is decided")
	return cmd
}

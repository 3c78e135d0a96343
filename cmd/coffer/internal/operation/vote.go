package operation

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger"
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

"coffer votes" shows the open proposals, who has agreed, and when they take effect.`,
		Example: "  coffer vote param ltv=7400 --pool btc --text 'thin order books' --dir ./n1\n  coffer vote yes 3b1f0c52 --dir ./n2",
	}, newVoteParamCmd(), newVoteFlagCmd(), newVoteSocialiseCmd(), newVoteSettleCmd(), newVoteTreasuryCmd(), newVoteSchemeCmd(),
		newVoteHaltCmd(), newVoteUnhaltCmd(), newVoteResumeCmd(), newVoteWaiveCmd(),
		newVoteAdmitCmd(), newVoteReplaceCmd(), newVoteEvictCmd(), newVoteRefreshCmd(), newVoteRekeyCmd(), newVoteAbortCmd(), newVoteRollbackCmd(),
		newVoteHoldCmd(), newVoteCancelCmd(), newVoteTopUpCmd(), newVoteFloatCmd(), newVoteBookCmd(), newVoteAbandonCmd(), newVoteDebitCmd(), newVoteRulesCmd(), newVoteChainCmd(), newVoteAssetCmd(), newVoteYesCmd(true), newVoteYesCmd(false))
}

const reasonUsage = "public reason, which becomes part of the proposal"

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
		return s.ShowSaid(c.Propose(ctx, p))
	})
	cmd.Flags().StringVar(&text, "text", "", reasonUsage)
	if pooled {
		cmd.Flags().StringVar(&pool, "pool", "", "pool that the proposal applies to (default: the whole cluster)")
	}
	return cmd
}

func newVoteParamCmd() *cobra.Command {
	var chain string
	cmd := proposeCmd(&cobra.Command{
		Use: "param NAME=VALUE...", Aliases: []string{"set"}, Short: "Propose to change one or more parameters",
		Long: `Proposes new values for parameters of one pool (--pool), of one chain (--chain) or of the whole
cluster. Give the values in basis points, base units or seconds, as "coffer votes --settings" shows
them. You can also write a ratio as a percentage, such as ltv=74%.

A chain has these parameters, which require protocol version 4. Bitcoin has only the first two.

  min_rate, max_rate  the lowest and highest fee rate: satoshis per 1,000 virtual bytes on Bitcoin,
                      wei per gas on EVM networks, and micro-lamports per compute unit on Solana
  min_tip             the lowest tip in wei per gas on EVM networks, or rent in lamports on Solana
  float               the size to which fees refill each gas float, in wei or lamports

Escrow loans have these parameters of the cluster, which require protocol version 4. Set all of them
in one proposal to enable escrow loans. An open escrow keeps its guardians and ratios.

  escrow_guardians    the guardians' public keys, separated by commas, or none
  escrow_quorum       how many of them sign a liquidation, which must be more than half
  escrow_debt_cap     the limit on all open loans, in whole dollars; 0 allows no new loan
  escrow_max_loan     the limit on one loan, in whole dollars
  escrow_ltv          the LTV limit, such as 60%
  escrow_lt           the liquidation threshold, such as 70%
  escrow_bonus        the liquidation bonus, such as 8%
  escrow_rate_bps     the most yearly interest that a liquidation collects, such as 30%

From protocol version 5 on, the optional escrow_fixed_rate_bps is the yearly interest of new escrow
loans, such as 9%. Its default of 0 stands for the pool's rate at its optimal utilization. Neither
can exceed escrow_rate_bps, and an open loan keeps its rate.

The parameter repay_grace_sec is deprecated and has no effect. It is still accepted.

The delay depends on the change. If a proposal has several changes, the longest delay applies to
all.

  a lower cap                                      none
  a lower cap_hour_floor or cap_day_floor          none
  a lower ltv or lt (liquidation threshold)        7 days, then the value falls by 100 bps a day
  guardians, guardian_quorum                       7 days
  escrow_guardians, escrow_quorum                  7 days
  a lower theft_cover_bps                          7 days (2 days before protocol version 4)
  anything else, such as higher caps and rates     2 days`,
		Example: "  coffer vote param ltv=7400 lt=7900 --pool btc --text 'thin order books' --dir ./n1\n  coffer vote param price_max_age=90 --text 'rounds are reliable' --dir ./n1\n  coffer vote param max_rate=1000000000000 --chain eth --text 'allow 1,000 gwei' --dir ./n1",
		Args:    cli.Args(cobra.MinimumNArgs(1)),
	}, true, func(pool string, a []string) (client.Proposal, error) {
		p := client.Proposal{Kind: "set"}
		for _, x := range a {
			name, value, ok := strings.Cut(x, "=")
			if !ok || name == "" {
				return p, cli.Usagef("%q: expected NAME=VALUE", x)
			}
			value, err := settingValue(name, value)
			if err != nil {
				return p, cli.Usagef("%s: %w", name, err)
			}
			switch ofChain := isChainSetting(name); {
			case chain != "" && pool != "":
				return p, cli.Usagef("--chain and --pool cannot be combined: make two proposals")
			case chain != "" && !ofChain: // A pool can have the same name as its chain.
				return p, cli.Usagef("%q is not a parameter of a chain: expected min_rate, max_rate, min_tip or float", name)
			case chain == "" && ofChain:
				return p, cli.Usagef("%s is a parameter of a chain: name the chain with --chain", name)
			}
			p.Changes = append(p.Changes, client.Setting{Pool: cmp.Or(pool, strings.ToLower(typed.Clean(chain))), Name: name, Value: value})
		}
		return p, nil
	})
	cmd.Flags().StringVar(&chain, "chain", "", "chain that the proposal applies to, such as eth")
	return cmd
}

// isChainSetting reports whether a parameter belongs to a chain.
func isChainSetting(name string) bool {
	return ledger.Change{Pool: ledger.Ethereum, Name: name}.OfChain()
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
their supply, including what they have withdrawn since the deficit froze the pool. Before protocol
version 4, the treasury and withdrawals get no such treatment, and bad debt needs this vote too.`,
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
	word, short := "yes", "Vote for an open proposal"
	if !yes {
		word, short = "no", "Vote against an open proposal, or withdraw your vote before it passes"
	}
	return session.ControlCommand(&cobra.Command{
		Use: word + " HASH", Short: short,
		Long:    short + ".\n\nHASH is the proposal's hash as \"coffer votes\" shows it, or a unique prefix of it.",
		Example: "  coffer vote " + word + " 3b1f0c52 --dir ./n2",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, c *client.Control, a []string) error {
		return s.ShowSaid(c.Vote(ctx, strings.TrimPrefix(strings.ToLower(typed.Clean(a[0])), "0x"), yes))
	})
}

func newPauseCmd() *cobra.Command {
	var span time.Duration
	cmd := session.ControlCommand(&cobra.Command{
		Use: "pause", Short: "Pause all payouts immediately, without a vote",
		Long: `Stops the cluster from planning and signing payouts. One operator can do this alone, for at most
an hour at a time and twice in 24 hours. Deposits, repayments and the tracking of transactions
that were already sent continue.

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
	for _, x := range v.Settings {
		if isChainSetting(x.Name) {
			x.Pool = "chain " + x.Pool
		}
		if x.Name == "repay_grace_sec" {
			x.Value += " (deprecated, has no effect)"
		}
		p.Row(cli.OrDash(x.Pool), x.Name, cli.OrDash(x.Value))
	}
}

// proposalStates explain the states of a proposal whose names in the API do not explain themselves.
var proposalStates = map[string]string{
	"first passed": "passed the first of two votes",
	"waiting":      "passed, waiting for its delay to end",
	"stepping":     "passed, taking effect in steps",
	"refused":      "could not be applied",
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
		for _, e := range b.Effects {
			p.Row("  changes", e)
		}
		p.Row("  state", cmp.Or(proposalStates[b.State], b.State))
		p.Row("  yes", fmt.Sprintf("%d of %d: %s", len(b.Yes), b.Needs, cli.OrDash(strings.Join(b.Yes, ", "))))
		if len(b.No) > 0 {
			p.Row("  no", strings.Join(b.No, ", "))
		}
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
		how := cmp.Or(proposalStates[d.State], d.State)
		if d.Code != "" {
			how += " because " + view.Reason(d.Code)
		}
		p.Row("decided", fmt.Sprintf("%.8s %s at %s: %s", d.Hash, how, d.Time.Format(time.RFC3339), d.Proposal.Text))
	}
}

func newVoteRulesCmd() *cobra.Command {
	var text string
	var no bool
	cmd := session.ControlCommand(&cobra.Command{
		Use: "rules VERSION", Short: "Vote for a new protocol version",
		Long: `Votes to upgrade the cluster to a newer protocol version. Install a release that supports it on
every node first. "coffer status" shows which nodes still need it.

Your node holds your vote, even across restarts, until every node supports the version. When a
quorum of members agrees, the upgrade is announced, and it takes effect after the same delay as a
parameter change. From the moment it is announced, older releases can no longer run in this
cluster.

--no withdraws your vote. If the upgrade is already decided but not yet in effect, --no votes to
cancel it.`,
		Example: "  coffer vote rules 5 --dir ./n1\n  coffer vote rules 5 --no --text 'a fault was found' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, c *client.Control, a []string) error {
		to, err := strconv.ParseUint(strings.TrimSpace(a[0]), 10, 32)
		if err != nil || to == 0 {
			return cli.Usagef("%q is not a protocol version: expected a number such as 4", a[0])
		}
		r, err := c.VoteRules(ctx, client.RulesWord{To: to, Yes: !no, Text: text})
		if err != nil {
			return err
		}
		return s.Show(r, func(p *cli.Printer) { view.RulesRows(p, r) })
	})
	cmd.Flags().StringVar(&text, "text", "", "public reason for the vote (default: the reason of earlier voters)")
	cmd.Flags().BoolVar(&no, "no", false, "withdraw your vote, or vote to cancel a decided upgrade")
	return cmd
}

package operation

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/internal/units"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newVoteParamCmd() *cobra.Command {
	var text, pool, chain string
	var dryRun bool
	cmd := session.ControlCommand(&cobra.Command{
		Use: "param NAME=VALUE...", Aliases: []string{"set"}, Short: "Propose to change one or more parameters",
		Long: `Proposes new values for parameters of one pool (--pool), of one chain (--chain) or of the whole
cluster. It shows the old and new values, and how many loans they would make unhealthy. It does not
ask for confirmation, so run it with --dry-run first.

Write each value with its unit, as in ltv=74%, cap_day='5 BTC', price_max_age=90s or
max_rate='500 gwei'. A bare number is in basis points, base units or seconds, so ltv=65 means 0.65%
and cap_day=5 means five satoshis. "coffer votes --settings" shows both forms. The values none, 0
and 0% remove a cap.

A chain has these parameters. Bitcoin and Litecoin have only the first two.

  min_rate, max_rate  the lowest and highest fee rate: base units per 1,000 virtual bytes on Bitcoin
                      and Litecoin, wei per gas on EVM networks, and micro-lamports per compute unit
                      on Solana
  min_tip             the lowest tip in wei per gas on EVM networks, or rent in lamports on Solana
  float               the size to which fees refill each gas float, in wei or lamports
  gas_window          the most gas that a vault on an EVM network has unmined

Escrow loans have these parameters of the cluster. Set all of them in one proposal to enable escrow
loans. An open escrow keeps its guardians and ratios.

  escrow_guardians    the guardians' public keys, separated by commas, or none
  escrow_quorum       how many of them sign a liquidation, which must be more than half
  escrow_debt_cap     the limit on all open loans, in whole dollars; 0 allows no new loan
  escrow_max_loan     the limit on one loan, in whole dollars
  escrow_ltv          the LTV limit, such as 60%
  escrow_lt           the liquidation threshold, such as 70%
  escrow_bonus        the liquidation bonus, such as 8%
  escrow_rate_bps     the most yearly interest that a liquidation collects, such as 30%

The optional escrow_fixed_rate_bps is the yearly interest of new escrow loans, such as 9%. Its
default of 0 stands for the pool's rate at its optimal utilization. Neither can exceed
escrow_rate_bps, and an open loan keeps its rate.

Custodians have these parameters of the cluster. A coin keeps the fee and the time to return it
that applied to its request.

  custodian_share_bps       the highest utilization of the Bitcoin pool after a placement, at most
                            30%; with the default of 0, there are no custodians
  custodian_fee_bps         the yearly fee, at most 2% (default: 0.5%)
  custodian_fee_pool        the stablecoin pool whose treasury pays it (default: usdt.eth)
  custodian_return_seconds  the time to return a recalled coin, from 60s to 30d (default: 2d)

The parameter repay_grace_sec is deprecated and has no effect. It is still accepted.

The delay depends on the change. If a proposal has several changes, the longest delay applies to
all.

  a lower cap                                      none
  a lower cap_hour_floor or cap_day_floor          none
  a lower custodian_share_bps                      none
  a lower ltv or lt (liquidation threshold)        7 days, then the value falls by 100 bps a day
  guardians, guardian_quorum                       7 days
  escrow_guardians, escrow_quorum                  7 days
  a higher custodian_share_bps                     7 days
  a lower theft_cover_bps                          7 days
  anything else, such as higher caps and rates     2 days`,
		Example: "  coffer vote param ltv=74% lt=79% --pool btc --dry-run --dir ./n1\n  coffer vote param cap_day='5 BTC' --pool btc --text 'limit the damage of a theft' --dir ./n1\n  coffer vote param max_rate='1000 gwei' --chain eth --text 'gas is expensive' --dir ./n1",
		Args:    cli.Args(cobra.MinimumNArgs(1)),
	}, func(ctx context.Context, s *session.Session, c *client.Control, a []string) error {
		p, err := paramProposal(s.Cmd.ErrOrStderr(), listedAssets(ctx, c), pool, chain, a)
		if err != nil {
			return err
		}
		if dryRun {
			return showDryRun(ctx, s, c, p.Changes)
		}
		if p.Text = text; text == "" {
			return errNoReason
		}
		return propose(ctx, s, c, p)
	})
	cmd.Flags().StringVar(&text, "text", "", reasonUsage)
	cmd.Flags().StringVar(&pool, "pool", "", poolUsage)
	cmd.Flags().StringVar(&chain, "chain", "", "chain that the proposal applies to, such as eth")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect of the changes, and propose nothing")
	return cmd
}

func showDryRun(ctx context.Context, s *session.Session, c *client.Control, changes []client.Setting) error {
	preview, err := c.PreviewChanges(ctx, changes)
	if err != nil {
		return err
	}
	return s.Show(preview, func(p *cli.Printer) {
		previewRows(p, preview)
		p.Row("terms", fmt.Sprintf("it needs %s, and then takes effect %s", cli.Counting(preview.Needs, "vote"), afterDelay(preview.DelaySeconds)))
		p.Row("next", "nothing was proposed; to propose this, repeat the command with --text and without --dry-run")
	})
}

// listedAssets returns the cluster's assets under their IDs in lowercase. They serve only for warnings, so a node that
// does not answer is reported by the next request, after any mistake in the arguments.
func listedAssets(ctx context.Context, c *client.Control) (l ledger.Listing) {
	var listed client.Assets
	_ = c.Get(ctx, "/v1/assets", nil, &listed)
	for _, a := range listed.Assets {
		l.Assets = append(l.Assets, ledger.AssetParam{ID: strings.ToLower(a.ID), Symbol: a.Symbol, Decimals: a.Decimals, Chain: a.Chain, Token: a.Token, Stable: a.Stable})
	}
	return l
}

// paramProposal reads arguments of the form NAME=VALUE, and warns of bare numbers that are probably meant in another
// unit.
func paramProposal(warnings io.Writer, l ledger.Listing, pool, chain string, a []string) (client.Proposal, error) {
	p := client.Proposal{Kind: "set"}
	owner := cmp.Or(pool, strings.ToLower(typed.Clean(chain)))
	for _, x := range a {
		name, value, ok := strings.Cut(x, "=")
		if !ok || name == "" {
			return p, cli.Usagef("%q: expected NAME=VALUE, with quotes around a value that has a space, as in cap_day='5 BTC'", x)
		}
		value, err := proposedValue(warnings, units.Of(name, strings.ToLower(typed.Clean(owner)), l), name, value)
		if err != nil {
			return p, cli.Usagef("%s: %w", name, err)
		}
		switch ofChain := isChainSetting(name); {
		case chain != "" && pool != "":
			return p, cli.Usagef("--chain and --pool cannot be combined: make two proposals")
		case chain != "" && !ofChain: // A pool can have the same name as its chain.
			return p, cli.Usagef("%q is not a parameter of a chain: expected min_rate, max_rate, min_tip, float or gas_window", name)
		case chain == "" && ofChain:
			return p, cli.Usagef("%s is a parameter of a chain: name the chain with --chain", name)
		}
		p.Changes = append(p.Changes, client.Setting{Pool: owner, Name: name, Value: value})
	}
	return p, nil
}

// proposedValue returns what a proposal carries for a typed value. It converts ratios and dollars, so that
// their mistakes are found before the node is called. The node converts the other units.
func proposedValue(warnings io.Writer, u units.Unit, name, value string) (string, error) {
	text := typed.Clean(value)
	switch {
	case name == "escrow_guardians" && (text == "" || strings.EqualFold(text, "none")):
		return "", nil
	case name == "escrow_guardians":
		keys, err := guardianKeys(strings.Split(text, ","))
		return strings.Join(keys, ","), err
	case u.Kind == units.Ratio && strings.HasPrefix(name, "escrow_") && units.IsBare(text) && len(text) < len("100") && text != "0":
		return "", fmt.Errorf("a plain number is in basis points: write %s%% if you mean a percentage", text)
	case u.Unusual(text) != "":
		fmt.Fprintf(warnings, "Warning: %s\n", unusualValue(name+"="+text, text, u))
	}
	if u.Kind == units.Ratio || u.Kind == units.Dollars {
		return u.Read(text)
	}
	return value, nil
}

// isChainSetting reports whether a parameter belongs to a chain.
func isChainSetting(name string) bool {
	return ledger.Change{Pool: ledger.Ethereum, Name: name}.OfChain()
}

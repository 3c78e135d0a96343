package escrowloan

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newReleaseCmd() *cobra.Command {
	var c choice
	var w sweep
	var only []string
	cmd := session.ClientCommand(&cobra.Command{
		Use: "release", Short: "Take your bitcoin back after the loan has ended",
		Long: `Sends an escrow's coins to your own address. Once the loan is repaid, or was not granted in time,
the cluster signs a permit for each coin. This command adds your signature, and sends the
transaction through the node. You pay its network fee.

Release the coins promptly. While they stay in the escrow, dishonest operators could still have
them liquidated once the price falls or the due date passes.

` + sweepHelp,
		Example: `  coffer escrow release --to bcrt1q…
  coffer escrow release --to bcrt1q… --fee-rate 25
  coffer escrow release --kit escrow-kit.txt --psbt release.psbt
  coffer escrow release --kit escrow-kit.txt --signed release-signed.psbt`,
		Args: cli.Args(cobra.NoArgs),
	}, true, func(ctx context.Context, s *session.Session, _ []string) error {
		if err := w.check(); err != nil {
			return err
		}
		l, err := c.read(ctx, s)
		if err != nil {
			return err
		}
		from, err := l.releasable(ctx, s, only)
		if err != nil {
			return err
		}
		if w.print || w.psbt != "" {
			s.Warn("Finish the release promptly: until it confirms, dishonest operators could still\nhave the coins liquidated once the price falls or the due date passes.\n")
		}
		return w.run(s, from, func(raw []byte) error {
			ctx, cancel := s.StartTimeout()
			defer cancel()
			_, err := l.node.BroadcastRelease(ctx, raw)
			if err != nil && len(from.coins) > 1 {
				err = fmt.Errorf("%w\nIf an earlier release has spent some of the coins, select the others with --coin", err)
			}
			return err
		})
	})
	c.flags(cmd)
	w.flags(cmd, "the cluster's current rate")
	cmd.Flags().StringSliceVar(&only, "coin", nil, "release only this coin, given as TXID:VOUT; repeat for several (default: all that have a permit)")
	return cmd
}

// releasable returns the coins that have a permit, or those of them that the borrower has selected.
func (l *loan) releasable(ctx context.Context, s *session.Session, only []string) (source, error) {
	coins, permits := l.Permitted()
	if len(coins) == 0 {
		return source{}, l.whyNoRelease(s)
	}
	kit, err := l.anyKit(ctx)
	if err != nil {
		return source{}, err
	}
	digests, err := kit.Contract.PermitDigests(coins)
	if err != nil || !escrow.VerifyAll(kit.Contract.ClusterKey(), digests, permits) {
		return source{}, errors.New("the node's permits are invalid: use another node")
	}
	from := source{
		contract: kit.Contract, leaf: escrow.Release, permits: map[string]escrow.Signature{},
		again: s.EscrowCommand(l.Account, "release") + s.ChosenFlags("kit"),
		feeRate: func() (uint64, error) {
			cluster, err := l.node.Cluster(ctx)
			if err != nil {
				return 0, err
			}
			return max(minFeeRate, min(cluster.Chain(client.EscrowPool).Rate, l.Terms.FeeRate)), nil
		},
	}
	for i, k := range coins {
		from.permits[k.Outpoint] = permits[i]
	}
	for i, text := range only {
		if only[i], err = parseOutpoint(text); err != nil {
			return from, err
		}
		if _, permitted := from.permits[only[i]]; !permitted {
			return from, cli.Usagef("--coin %s is not a coin with a permit: coffer escrow show lists them", only[i])
		}
	}
	from.coins = slices.DeleteFunc(coins, func(k escrow.Coin) bool { return len(only) > 0 && !slices.Contains(only, k.Outpoint) })
	if left := uint64(len(l.Coins)-len(permits)) + l.MoreCoins; left > 0 {
		s.Warn("This release leaves %s in the escrow. Run the command again once it is final.", cli.Counting(left, "further coin"))
	}
	return from, nil
}

func (l *loan) whyNoRelease(s *session.Session) error {
	if !l.Open() && len(l.Coins) > 0 {
		return fmt.Errorf("the cluster has not signed the permits yet: try again in a minute. A halt or a pause delays them. After block %d, coffer escrow exit needs none", l.Terms.Exit)
	}
	if l.Open() {
		return fmt.Errorf("the coins can be released only after the loan has ended.\n%s", s.EscrowStep(l.Escrow))
	}
	return fmt.Errorf("the cluster records no coin in this escrow. A new coin is recorded once it is final. "+
		"For one below %s, or one that is left at block %d, use coffer escrow exit from that block on", btc(escrow.MinCoin), l.Terms.Exit)
}

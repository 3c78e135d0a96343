package escrowloan

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newShowCmd() *cobra.Command {
	var c choice
	var conditions bool
	cmd := session.ClientCommand(&cobra.Command{
		Use: "show", Short: "Show an escrow loan and its next step, or the conditions of new ones",
		Long: `Shows the state, the coins, the debt and the due date of an escrow loan. If your wallet has none,
it shows the conditions of new loans.

The escrow's address appears only while coins that you send to it would count as collateral, and
only if coffer escrow open has verified it with this wallet file.`,
		Example: "  coffer escrow show\n  coffer escrow show --account 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 --json\n  coffer escrow show --conditions",
		Args:    cli.Args(cobra.NoArgs),
	}, true, func(ctx context.Context, s *session.Session, _ []string) error {
		if conditions {
			return showConditions(ctx, s)
		}
		l, err := c.read(ctx, s)
		if errors.Is(err, errNoLoan) {
			s.Warn("This wallet has no escrow loan.")
			return showConditions(ctx, s)
		}
		if err != nil {
			return err
		}
		return showLoan(ctx, s, l)
	})
	c.flags(cmd)
	cmd.Flags().BoolVar(&conditions, "conditions", false, "show the conditions of new escrow loans")
	return cmd
}

func showConditions(ctx context.Context, s *session.Session) error {
	node, err := s.Client(nil)
	if err != nil {
		return err
	}
	o, err := readOffer(ctx, node)
	if err != nil {
		return err
	}
	assets := make([]client.Asset, len(o.ByPool))
	for i, x := range o.ByPool {
		if assets[i], err = node.AssetNamed(ctx, x.Pool); err != nil {
			return err
		}
	}
	return s.Show(o.EscrowSettings, func(p *cli.Printer) {
		p.Row("assets to borrow", strings.Join(o.Pools, ", "))
		p.Row("largest loan now", "$"+cli.Human(fmt.Sprint(min(o.MaxLoan, o.Room)), 0, "")+", if its pool has the liquidity")
		for i, a := range assets {
			p.Row(a.ID+" interest", view.EscrowInterest(o.ByPool[i].FixedRate))
			p.Row(a.ID+" liquidity", cli.Human(o.ByPool[i].Liquidity, a.Decimals, a.Symbol))
		}
		p.Row("duration", fmt.Sprintf("%d to %d days", o.MinBlocks/blocksPerDay, o.MaxBlocks/blocksPerDay))
		p.Row("LTV", fmt.Sprintf("limit %s, liquidation threshold %s", cli.Bps(o.LTV), cli.Bps(o.Threshold)))
		p.Row("liquidation penalty", cli.Bps(o.Bonus-10_000)+", plus a network fee of "+view.Bitcoin(o.FeeReserve))
		p.Row("debt ceiling", "grows by "+cli.Bps(o.RateLimit)+" a year")
		p.Row("guardians", fmt.Sprintf("%d of %d must sign a liquidation", o.Quorum, len(o.Guardians)))
	})
}

// shownLoan is the output of show and open.
type shownLoan struct {
	*client.EscrowDetail
	Address string `json:"address,omitempty"` // It hides the node's field, and is set only if coins may be sent there.
	Kit     string `json:"kit,omitempty"`     // the file in the store
}

func showLoan(ctx context.Context, s *session.Session, l *loan) error {
	cluster, err := l.node.Cluster(ctx)
	if err != nil {
		return err
	}
	asset, err := l.node.AssetNamed(ctx, l.Terms.Asset)
	if err != nil {
		return err
	}
	out := shownLoan{EscrowDetail: l.EscrowDetail, Kit: l.kitFile}
	if out.Address, err = l.fundingAddress(ctx); s.WarnOfNewKeys(err) != nil {
		return err
	}
	for i := range l.Local {
		l.Local[i].Address = out.Address
	}
	if l.Phase == client.EscrowActive && l.opening.finished() && !l.verified() {
		s.Warn("The escrow's address is not shown, because its recovery kit is missing next to your wallet file.\n")
	}
	err = s.Show(out, func(p *cli.Printer) {
		p.Row("account", l.Account)
		view.EscrowRows(p, l.Escrow, asset)
		p.Optional("escrow address", out.Address)
		p.Optional("recovery kit", out.Kit)
		coinTable(p, l.EscrowDetail)
	})
	if out.Address != "" {
		s.WarnDeposit(ctx, l.node, client.Asset{Chain: client.EscrowPool, Symbol: "BTC", CAIP2: bitcoinChain(l.Terms)}, "escrow's")
		s.Warn("A transfer below %s does not count, and is locked until the exit block.\n", btc(escrow.MinCoin))
		if sats := l.displaced(); sats > 0 {
			s.Warn("Only %d transfers count as collateral. A further one counts only if it exceeds\n%s, and it then replaces the coin of that value.\n", escrow.MaxCoins, btc(sats))
		}
	}
	switch waiting := view.Grantable(l.Escrow); {
	case l.Open() && len(l.opening.Also) > 0, waiting && !l.verified() && l.opening.Request != "":
		s.Note("\nSend no coins yet. Next: finish opening the loan:\n  %s", s.EscrowCommand(l.Account, "open"))
	case waiting && l.Missing != "" && out.Address != "":
		s.Note("\n%s", fundingStep(s, l, out.Address, cluster.LedgerTime))
	case waiting && l.Missing != "" && l.verified():
		s.Note("\nThe cluster has changed its keys, so this loan will not be granted. Send no coins.")
	case waiting && l.Missing != "":
		s.Note("\nThe address is not shown, because it was not verified with this wallet file.\nContinue where you opened the loan.")
	default:
		s.Note("\n%s", s.EscrowStep(l.Escrow))
	}
	return err
}

// fundingAddress returns the escrow's address if it is verified and a new coin would help the loan, or else "".
func (l *loan) fundingAddress(ctx context.Context) (string, error) {
	switch {
	case !l.verified() || l.node.Pin() == nil:
		return "", nil
	case view.Grantable(l.Escrow):
		if err := l.node.FollowKeys(ctx); err != nil || l.Terms.Generation != l.node.Pin().Generation() {
			return "", err // A key rotation cancels a waiting loan.
		}
	case l.Phase != client.EscrowActive || l.Height >= l.Terms.Due():
		return "", nil
	}
	return l.kit.Contract.Address(), nil
}

// displaced returns the value of the coin that a larger one would replace as collateral, or 0 if there is room.
func (l *loan) displaced() uint64 {
	var counted []uint64
	for _, k := range l.Coins {
		if k.Counted {
			counted = append(counted, k.Sats)
		}
	}
	if len(counted) < escrow.MaxCoins {
		return 0
	}
	return slices.Min(counted[1:]) // The first coin always counts.
}

// bitcoinChain returns the CAIP-2 ID of an escrow's network.
func bitcoinChain(t escrow.Terms) string {
	return strings.TrimSuffix(t.RefundTo, ":"+t.RefundAddress())
}

func coinTable(p *cli.Printer, e *client.EscrowDetail) {
	p.Gap()
	for _, k := range e.Coins {
		state := "does not count as collateral"
		switch {
		case k.Permit != nil:
			state = "can be released"
		case k.Counted:
			state = "counts as collateral"
		case !e.Open():
			state = "waits for its permit"
		}
		p.Row("coin " + k.Outpoint)
		p.Under(btc(k.Sats), state)
	}
	if e.MoreCoins > 0 {
		p.Row(fmt.Sprintf("%d smaller coins are not listed.", e.MoreCoins))
	}
}

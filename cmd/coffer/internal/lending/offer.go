package lending

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

const repayWithCollateralHelp = `Signs an offer to sell collateral at the oracle price less a discount. Liquidators
fill it by repaying your debt, so you need no coins of your own. Nothing moves on
a chain. Nobody is obliged to fill an offer; a larger discount attracts more buyers.

With --below and --restore, the offer is standing: whenever your health factor is
below --below, it sells enough to raise it to --restore. This costs less than a
liquidation. AMOUNT then limits the total of all repayments, and max means no limit.

An offer ends when it is filled, expires or is canceled, or when the debt is repaid.
coffer position shows your open offers, and coffer cancel-offer cancels one.`

// oneTimePriceBps is the default minimum price of a one-time offer, as a part of its sale
// price now. A standing offer has none, because it is meant to sell in a falling market.
const oneTimePriceBps = 9_800

// offerFlags are the flags of repay-with-collateral.
type offerFlags struct {
	session.AccountRequest
	sell, discount, minPrice, below, restore, lifetime string
}

func newRepayWithCollateralCmd() *cobra.Command {
	var o offerFlags
	cmd := session.ClientCommand(&cobra.Command{
		Use: "repay-with-collateral AMOUNT|max ASSET", Short: "Sell collateral to repay debt, now or when the health factor falls",
		Long: repayWithCollateralHelp, SuggestFor: []string{"offer", "protect", "sell", "stop-loss"},
		Example: "  coffer repay-with-collateral 5000 usdt.eth --sell btc\n" +
			"  coffer repay-with-collateral max usdt.eth --below 1.15 --restore 1.4",
		Args: cli.Args(cobra.ExactArgs(2)),
	}, true, o.place)
	o.Flags(cmd)
	f := cmd.Flags()
	f.StringVar(&o.sell, "sell", "", "collateral asset to sell (default: your only collateral asset)")
	f.StringVar(&o.discount, "discount", "1%", "discount on the oracle price, at most the collateral's liquidation bonus")
	f.StringVar(&o.minPrice, "min-price", "", "minimum price of one coin of collateral, in ASSET, or 0 for no limit (default: 2% below the current sale price, or no limit for a standing offer)")
	f.StringVar(&o.below, "below", "", "make the offer standing: sell when the health factor is below this, such as 1.15")
	f.StringVar(&o.restore, "restore", "", "health factor that a standing offer restores, such as 1.4")
	f.StringVar(&o.lifetime, "for", "", "how long the offer stays open, such as 12h or 30d (default: 1d, or 365d for a standing offer)")
	return cmd
}

func (o *offerFlags) place(ctx context.Context, s *session.Session, a []string) error {
	t, lifetime, err := o.ratios()
	if err != nil {
		return err
	}
	c, signer, account, err := o.Signer(ctx, s)
	if err != nil {
		return err
	}
	debt, err := c.AssetNamed(ctx, a[1])
	if err != nil {
		return err
	}
	coll, err := o.collateral(ctx, c, account, debt)
	if err != nil {
		return err
	}
	t.Pool, t.CollateralPool = debt.ID, coll.ID
	if t.Amount, err = cli.UnitsOrMax(a[0], debt); err != nil {
		return err
	}
	if lifetime != 0 {
		cl, err := c.Cluster(ctx)
		if err != nil {
			return err
		}
		t.Expires = cl.LedgerTime.Add(lifetime)
	}
	prepare := func() (client.Action, error) { return c.PrepareOffer(ctx, signer.ID(), account, t) }
	switch {
	case o.minPrice != "":
		t.MinPrice, err = cli.UnitsOf("--min-price", o.minPrice, debt)
	case t.Trigger == 0:
		t.MinPrice, err = defaultMinPrice(ctx, c, prepare, debt)
	}
	if err != nil {
		return err
	}
	action, err := prepare()
	if err != nil {
		return err
	}
	r, err := s.Send(ctx, c, signer, nil, action, quoteOffer(ctx, s, c, action, debt, coll), o.Yes)
	if err != nil {
		return cli.Pending(err)
	}
	s.Note("Offer %d is open. You can see it with coffer position, and cancel it with:\n  %s", r.LogIndex, s.LoanCommand(account, fmt.Sprint("cancel-offer ", r.LogIndex)))
	return s.ShowRequest(r)
}

// ratios reads the flags that need no node.
func (o *offerFlags) ratios() (t client.OfferTerms, lifetime time.Duration, err error) {
	if t.DiscountBps, err = typed.Percent(o.discount); err != nil {
		return t, 0, cli.Usagef("--discount: %w", err)
	}
	if t.Trigger, err = typed.HealthFactor(o.below); err != nil {
		return t, 0, cli.Usagef("--below: %w", err)
	}
	if t.Target, err = typed.HealthFactor(o.restore); err != nil {
		return t, 0, cli.Usagef("--restore: %w", err)
	}
	if (t.Trigger == 0) != (t.Target == 0) || t.Trigger != 0 && t.Target <= t.Trigger {
		return t, 0, cli.Usagef("a standing offer needs --below and a higher --restore, such as --below 1.15 --restore 1.4")
	}
	if o.lifetime == "" {
		return t, 0, nil
	}
	if days, err := strconv.ParseUint(strings.TrimSuffix(o.lifetime, "d"), 10, 16); err == nil && strings.HasSuffix(o.lifetime, "d") {
		lifetime = time.Duration(days) * 24 * time.Hour
	} else if d, err := time.ParseDuration(o.lifetime); err == nil {
		lifetime = d
	}
	if lifetime <= 0 {
		return t, 0, cli.Usagef("--for %s: must be a duration such as 30m, 12h or 30d", typed.Shown(o.lifetime))
	}
	return t, lifetime, nil
}

// collateral is the asset that --sell names, or else the only other one that the account supplies.
func (o *offerFlags) collateral(ctx context.Context, c *client.Client, account string, debt client.Asset) (client.Asset, error) {
	if o.sell != "" {
		return c.AssetNamed(ctx, o.sell)
	}
	a, err := c.Account(ctx, account)
	if err != nil {
		return client.Asset{}, err
	}
	var supplied []string
	for _, p := range a.Health.Positions {
		if p.Pool != debt.ID && strings.Trim(p.Supplied, "0") != "" {
			supplied = append(supplied, p.Pool)
		}
	}
	switch len(supplied) {
	case 0:
		return client.Asset{}, fmt.Errorf("account %s has no collateral to sell for %s", account, debt.Symbol)
	case 1:
		return c.AssetNamed(ctx, supplied[0])
	}
	return client.Asset{}, cli.Usagef("the account has several collateral assets: pass --sell %s", strings.Join(supplied, " or --sell "))
}

// defaultMinPrice previews an offer without a price limit, and derives one from its sale price.
func defaultMinPrice(ctx context.Context, c *client.Client, prepare func() (client.Action, error), debt client.Asset) (string, error) {
	action, err := prepare()
	if err != nil {
		return "", err
	}
	p, err := c.Preview(ctx, action)
	if err != nil {
		return "", err
	}
	if p.Offer == nil {
		return "", fmt.Errorf("the offer would be rejected: %w", &client.Problem{Code: p.Code, Detail: p.Detail, Accepted: p.Accepted})
	}
	price, ok := new(big.Int).SetString(p.Offer.SalePrice, 10)
	if !ok {
		return "", fmt.Errorf("there is no sale price now (%s): try again, or pass --min-price in %s", p.Offer.Detail, debt.Symbol)
	}
	return price.Quo(price.Mul(price, big.NewInt(oneTimePriceBps)), big.NewInt(10_000)).String(), nil
}

// quoteOffer previews the effect of an offer before it is signed.
func quoteOffer(ctx context.Context, s *session.Session, c *client.Client, a client.Action, debt, coll client.Asset) func() error {
	return func() error {
		p, err := c.Preview(ctx, a)
		switch {
		case err != nil:
			return err
		case p.Offer == nil:
			s.ShowPreview(p, debt)
		default:
			s.Note("%s", strings.Join(view.DescribeOffer(*p.Offer, debt, coll), "\n"))
		}
		return nil
	}
}

func newCancelOfferCmd() *cobra.Command {
	var o session.AccountRequest
	cmd := session.ClientCommand(&cobra.Command{
		Use: "cancel-offer [OFFER]", Short: "Cancel an offer to sell collateral",
		Long:    "OFFER is the number that coffer position shows. You may leave it out if only one offer is open.",
		Example: "  coffer cancel-offer\n  coffer cancel-offer 1207 --yes --json",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
	}, true, func(ctx context.Context, s *session.Session, a []string) error {
		id, err := offerNamed(ctx, &o, s, a)
		if err != nil {
			return err
		}
		return o.Run(ctx, s, address.Command{Action: address.ActionCancelOffer, Offer: id}, nil)
	})
	o.Flags(cmd)
	return cmd
}

// offerNamed is the offer that the argument names, or else the account's only one.
func offerNamed(ctx context.Context, o *session.AccountRequest, s *session.Session, a []string) (uint64, error) {
	if len(a) == 1 {
		id, err := typed.Number(a[0], "offer")
		if err != nil {
			return 0, cli.Usagef("%s is not an offer number: run coffer position to list your offers", typed.Shown(a[0]))
		}
		return id, nil
	}
	c, _, id, err := o.Signer(ctx, s)
	if err != nil {
		return 0, err
	}
	account, err := c.Account(ctx, id)
	if err != nil {
		return 0, err
	}
	switch len(account.Offers) {
	case 0:
		return 0, errors.New("the account has no open offer")
	case 1:
		return account.Offers[0].ID, nil
	}
	return 0, cli.Usagef("the account has %d open offers: specify one by the number that coffer position shows", len(account.Offers))
}

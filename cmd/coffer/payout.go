package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// payout holds the flags of a request that can make a payout, such as a borrow or a withdrawal.
type payout struct {
	who
	action string
	to     string
	maxFee string
	yes    bool
	paid   bool // --until-paid

	feeOnTop bool
}

// flags adds the flags of a payout to cmd.
func (o *payout) flags(cmd *cobra.Command) {
	o.who.flags(cmd)
	f := cmd.Flags()
	f.StringVar(&o.to, "to", "", "destination address on the asset's chain")
	f.StringVar(&o.maxFee, "max-fee", "", "maximum payout fee, in the asset that is paid out (default: the node's suggestion)")
	f.BoolVar(&o.yes, "yes", false, yesUsage)
	f.BoolVar(&o.paid, "until-paid", false, "wait until the payout is final on its chain (see --timeout)")
	verboseFlag(cmd)
	if o.action == address.ActionBorrow || o.action == address.ActionWithdraw {
		f.BoolVar(&o.feeOnTop, "fee-on-top", false, feeOnTopUsage)
		cmd.Long += feeOnTopHelp + " The default of\n--max-fee is then close to the current fee. If the fee rises above it, the payout waits."
	}
}

// payoutHelp ends the help of borrow, withdraw and claim.
const payoutHelp = ` The payout fee is deducted from the amount.

The command builds the request locally, shows it with a fee quote, signs it with your wallet, and
waits for the result. On a terminal, it asks for confirmation unless you pass --yes or --json.`

func newBorrowCmd() *cobra.Command {
	o := &payout{action: address.ActionBorrow}
	cmd := clientCmd(&cobra.Command{
		Use: "borrow AMOUNT|max ASSET", Short: "Borrow an asset against your collateral",
		Long: "Borrows ASSET against the assets that your account has supplied, and pays it to the address in --to.\n" +
			"From protocol version 4 on, any supply of ASSET in your account then repays the new debt.\n" +
			"The amount max borrows as much as is possible now." + payoutHelp,
		Example: "  coffer borrow 15000 usdt.eth --to 0x71C7656EC7ab88b098defB751B7401B5f6d8976F\n  coffer borrow 0.1 btc --to bcrt1q… --with eth --yes --json",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}, true, func(ctx context.Context, s *session, a []string) error { return o.run(ctx, s, a[0], a[1]) })
	o.flags(cmd)
	return cmd
}

func newWithdrawCmd() *cobra.Command {
	o := &payout{action: address.ActionWithdraw}
	cmd := clientCmd(&cobra.Command{
		SuggestFor: []string{"send", "pay", "transfer"},
		Use:        "withdraw AMOUNT|max ASSET", Short: "Withdraw an asset that you have supplied",
		Long: "Withdraws ASSET from your account's supply and pays it to the address in --to. The amount max\n" +
			"withdraws as much as is possible now." + payoutHelp,
		Example: "  coffer withdraw max btc --to bcrt1q…\n  coffer withdraw 250.50 usdt.eth --to 0x71C7656EC7ab88b098defB751B7401B5f6d8976F --max-fee 3",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}, true, func(ctx context.Context, s *session, a []string) error { return o.run(ctx, s, a[0], a[1]) })
	o.flags(cmd)
	return cmd
}

func newClaimCmd() *cobra.Command {
	o := &payout{action: address.ActionClaim}
	cmd := clientCmd(&cobra.Command{
		Use: "claim ASSET", Short: "Claim back suspended deposits, which could not be credited",
		Long: "Pays your suspended deposits of ASSET to the address in --to. A deposit is suspended if it cannot be\n" +
			"credited, for example because it is below the minimum." + payoutHelp,
		Example: "  coffer claim usdt.eth --to 0x71C7656EC7ab88b098defB751B7401B5f6d8976F",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, true, func(ctx context.Context, s *session, a []string) error { return o.run(ctx, s, "", a[0]) })
	o.flags(cmd)
	return cmd
}

// run prepares, signs and submits a borrow, a withdrawal or a claim. A claim has no amount.
func (o *payout) run(ctx context.Context, s *session, amount, assetName string) (err error) {
	defer func() {
		if err != nil && o.action != address.ActionBorrow { // The coins may be in a simple loan.
			o.nameLoans(s, "position", err)
		}
	}()
	c, signer, account, err := o.signer(ctx, s)
	if err != nil {
		return err
	}
	asset, err := c.AssetNamed(ctx, assetName)
	if err != nil {
		return err
	}
	p := client.Payout{Pool: asset.ID}
	if o.to == "" {
		return cli.Usagef("no destination address specified: pass --to")
	}
	if o.action != address.ActionClaim {
		if p.Amount, err = cli.UnitsOrMax(amount, asset); err != nil {
			return err
		}
	}
	if p.To, err = cli.PayTo("--to", o.to, asset, p.Amount); err != nil {
		return err
	}
	p.FeeOnTop = o.feeOnTop
	if err := s.noteFeeOnTop(o.feeOnTop, o.to, &p.To, p.Amount, asset); err != nil {
		return err
	}
	if p.Amount == "max" {
		if p.Amount, err = s.most(ctx, c, o.action, account, asset); errors.Is(err, errCannotBorrow) {
			return o.settleOnly(ctx, s, c, signer, account, p, err)
		} else if err != nil {
			return err
		}
	}
	if o.maxFee != "" {
		if p.MaxFee, err = cli.UnitsOf("--max-fee", o.maxFee, asset); err != nil {
			return err
		}
	}
	action, err := c.PreparePayout(ctx, o.action, signer.ID(), account, p)
	if err != nil {
		return explainLargeFee(err, asset)
	}
	return o.ask(ctx, s, c, signer, action, asset, asset)
}

// settleOnly handles a borrow max for which nothing is left. The cause may be the same command,
// whose answer was lost: then its result is shown. Otherwise the error stands.
func (o *payout) settleOnly(ctx context.Context, s *session, c *client.Client, signer client.Signer, account string, p client.Payout, cause error) error {
	p.Amount, p.MaxFee = "1", "0" // Neither is compared, and nothing is signed.
	action, err := c.PreparePayout(ctx, o.action, signer.ID(), account, p)
	if err != nil {
		return cause
	}
	r, _, err := s.settleSent(ctx, c, action.Command)
	if r == nil {
		return cli.Pending(cmp.Or(err, cause))
	}
	return o.result(ctx, s, c, r)
}

// ask shows a prepared request, and signs and submits it once the user agrees. paid is the asset that is
// paid out, and stated is the asset of the request's amount.
func (o *payout) ask(ctx context.Context, s *session, c *client.Client, signer client.Signer, action client.Action, paid, stated client.Asset) error {
	r, err := s.send(ctx, c, signer, nil, action, s.quote(ctx, c, action, paid), o.yes)
	if err != nil {
		return cli.Pending(s.explainFeeOnTop(explain(err, stated), action.Command, paid))
	}
	ctx, cancel := s.startTimeout()
	defer cancel()
	return o.result(ctx, s, c, r)
}

// result shows an applied request, or with --until-paid its payout.
func (o *payout) result(ctx context.Context, s *session, c *client.Client, r *client.Request) error {
	if !o.paid {
		return s.showRequest(r)
	}
	last := ""
	d, err := c.WaitOutflow(ctx, r.Outflow, time.Second, func(o *client.OutflowDetail) bool {
		if o.State != last {
			last = o.State
			s.note("Payout %d: %s", o.ID, view.PayoutStates.Of(o.State))
		}
		return client.Settled(o)
	})
	if err != nil {
		return cli.Pending(fmt.Errorf("%w\nThe request was accepted, so do not repeat it. Follow the payout with coffer outflow %d", err, r.Outflow))
	}
	if err := s.showReceipt(d); err != nil {
		return err
	}
	if !d.Paid && d.State != "PAID" { // of 0.1.0, which has no paid
		return fmt.Errorf("payout %d was not paid: its state is %q", d.ID, view.PayoutStates.Of(d.State))
	}
	return nil
}

// quote returns a function that shows what a request would do, before it is signed.
func (s *session) quote(ctx context.Context, c *client.Client, a client.Action, paid client.Asset) func() error {
	return func() error {
		preview, err := c.Preview(ctx, a)
		if err == nil {
			s.showFeeOnTop(a.Command, paid)
			s.showPreview(preview, paid)
		}
		return err
	}
}

// previewLine prints one labeled line of the preview that precedes signing.
func (s *session) previewLine(label, text string) { s.note("%-19s  %s", label, text) }

// showPreview shows the fee and the effect of a request, or why it would be rejected.
func (s *session) showPreview(p *client.Preview, a client.Asset) {
	if p.Code != "OK" {
		problem := &client.Problem{Code: p.Code, Detail: cmp.Or(p.Detail, view.CodeTexts[ledger.Code(p.Code)]), Limit: p.Limit, Found: p.Found, Accepted: p.Accepted}
		s.note("This request would be rejected now: %s", explain(problem, a))
		return
	}
	if p.Fee != "" {
		s.previewLine("Current fee", cli.HumanUp(p.Fee, a.Decimals, a.Symbol))
	}
	if p.Fee != "" && s.payeeAmount == "" {
		s.previewLine("You receive", cli.Human(p.Net, a.Decimals, a.Symbol))
	}
	if p.ExpectedAfterCaps != nil {
		s.previewLine("Payout expected", "around "+p.ExpectedAfterCaps.Format(time.RFC3339)+", because of the outflow cap")
	}
	if p.RepaidFromSupply != "" {
		s.previewLine("From your supply", cli.Human(p.RepaidFromSupply, a.Decimals, a.Symbol)+" repays debt immediately")
	}
	switch {
	case p.After == nil:
		return
	case p.Before == nil: // an account that a loan opens
		s.previewLine("Health factor", shownHealth(p.After))
	default:
		s.previewLine("Health factor", shownHealth(p.Before)+" → "+shownHealth(p.After))
	}
	s.showTerms(p)
	s.showPenalty(p)
}

// showTerms shows what an account that owes something would stand at: how near its limits, what ends the debt in the
// action's pool, and at which prices its collateral is sold.
func (s *session) showTerms(p *client.Preview) {
	h := p.After
	if h.LTV == nil || h.Debt == "0" {
		return
	}
	s.previewLine("LTV", fmt.Sprintf("%s (limit %s, liquidation threshold %s)", cli.Bps(*h.LTV), cli.Bps(h.MaxLTV), cli.Bps(h.LiquidationLTV)))
	for _, x := range h.Positions {
		if x.Pool == p.Pool && x.FullRepay != "" && p.PoolAfter != nil {
			s.previewLine("Borrow APY", cli.Percent(p.PoolAfter.BorrowAPY))
			s.previewLine("Full repayment", cli.HumanUp(x.FullRepay, x.Decimals, x.Symbol)+" if you repay within an hour")
		}
	}
	var sold []string
	for _, x := range h.Positions {
		moves := "reaches"
		switch {
		case x.LiquidationPrice == "":
			continue
		case x.Owed == "0":
			moves = "falls to"
		case x.Collateral == "0":
			moves = "rises to"
		}
		sold = append(sold, x.Symbol+" "+moves+" "+cli.LiquidationPrice(x.LiquidationPrice, x.LiquidationSide()))
	}
	if len(sold) > 0 {
		s.previewLine("Liquidation price", strings.Join(sold, ", or "))
	}
}

func shownHealth(h *client.Health) string {
	if h.HealthFactorShown == nil {
		return "∞"
	}
	return *h.HealthFactorShown
}

// explain adds the figures of a rejection to its error, in whole coins.
func explain(err error, a client.Asset) error {
	var p *client.Problem
	if !errors.As(err, &p) || p.Found == "" || p.Accepted != "" {
		return err
	}
	switch p.Code {
	case "HEALTH_FACTOR":
		return fmt.Errorf("%w: the health factor would be %s", err, cli.Scaled(p.Found, 18, 2))
	case "FEE_TOO_HIGH", "NO_LIQUIDITY", "BELOW_MIN", "INSUFFICIENT_BALANCE", "BORROW_CAP":
		return fmt.Errorf("%w: the limit is %s and the actual amount is %s", err, cli.Unrounded(p.Limit, a.Decimals, a.Symbol), cli.Unrounded(p.Found, a.Decimals, a.Symbol))
	}
	return err
}

// confirm asks the user to agree to signing. It asks only on a terminal, and not with --yes or --json.
func (s *session) confirm(yes bool) error {
	in, ok := s.cmd.InOrStdin().(*os.File)
	if yes || s.json || !ok || !term.IsTerminal(int(in.Fd())) {
		return nil
	}
	fmt.Fprint(s.cmd.OutOrStdout(), "\nSign and send? [y/N] ")
	line, err := cli.AtPrompt(func() (string, error) { return bufio.NewReader(in).ReadString('\n') })
	if e := new(cli.ExitError); errors.As(err, &e) {
		return err
	}
	if answer := strings.ToLower(strings.TrimSpace(line)); err != nil || answer != "y" && answer != "yes" {
		return errors.New("canceled: nothing was signed")
	}
	return nil
}

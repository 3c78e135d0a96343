package session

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
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// Payout holds the flags of a request that can make a payout, such as a borrow or a withdrawal.
type Payout struct {
	Who
	Action string
	To     string
	MaxFee string
	Yes    bool
	Paid   bool // --until-paid

	feeOnTop bool
}

// Flags adds the flags of a payout to cmd.
func (o *Payout) Flags(cmd *cobra.Command) {
	o.SigningFlags(cmd)
	f := cmd.Flags()
	f.StringVar(&o.To, "to", "", "destination address on the asset's chain")
	f.StringVar(&o.MaxFee, "max-fee", "", "maximum payout fee, in the asset that is paid out (default: the node's suggestion)")
	f.BoolVar(&o.Yes, "yes", false, YesUsage)
	f.BoolVar(&o.Paid, "until-paid", false, "wait until the payout is final on its chain (see --timeout)")
	VerboseFlag(cmd)
	if o.Action == address.ActionBorrow || o.Action == address.ActionWithdraw {
		f.BoolVar(&o.feeOnTop, "fee-on-top", false, FeeOnTopUsage)
		cmd.Long += FeeOnTopHelp + " The default of\n--max-fee is then close to the current fee. If the fee rises above it, the payout waits."
	}
}

// Run prepares, signs and submits a borrow, a withdrawal or a claim. A claim has no amount.
func (o *Payout) Run(ctx context.Context, s *Session, amount, assetName string) (err error) {
	defer func() {
		if err != nil && o.Action != address.ActionBorrow { // The coins may be in a simple loan.
			o.nameLoans(s, "balance", err)
			o.explainUnsignedLoan(s)
		}
	}()
	c, signer, account, err := o.Signer(ctx, s)
	if err != nil {
		return err
	}
	asset, err := c.AssetNamed(ctx, assetName)
	if err != nil {
		return err
	}
	p := client.Payout{Pool: asset.ID}
	if o.To == "" {
		return cli.Usagef("no destination address specified: pass --to")
	}
	if o.Action != address.ActionClaim {
		if p.Amount, err = cli.UnitsOrMax(amount, asset); err != nil {
			return err
		}
	}
	if p.To, err = cli.PayTo("--to", o.To, asset, p.Amount); err != nil {
		return err
	}
	p.FeeOnTop = o.feeOnTop
	if err := s.NoteFeeOnTop(o.feeOnTop, o.To, &p.To, p.Amount, asset); err != nil {
		return err
	}
	if p.Amount == "max" {
		if _, err = s.Most(ctx, c, o.Action, account, asset); errors.Is(err, errCannotBorrow) {
			return o.repeatOnly(ctx, s, c, signer, account, p, err)
		} else if err != nil {
			return err
		}
	}
	if o.MaxFee != "" {
		if p.MaxFee, err = cli.UnitsOf("--max-fee", o.MaxFee, asset); err != nil {
			return err
		}
	}
	action, err := c.PreparePayout(ctx, o.Action, signer.ID(), account, p)
	if err != nil {
		return ExplainLargeFee(err, asset)
	}
	return o.Ask(ctx, s, c, signer, action, asset, asset)
}

// repeatOnly handles a borrow max for which nothing is left. The cause may be the same command, whose
// answer was lost: then its result is shown. Otherwise the error is returned.
func (o *Payout) repeatOnly(ctx context.Context, s *Session, c *client.Client, signer client.Signer, account string, p client.Payout, cause error) error {
	p.MaxFee = "0" // It is not compared, and nothing is signed.
	action, err := c.PreparePayout(ctx, o.Action, signer.ID(), account, p)
	if client.IsCode(err, "ALREADY_DONE") || errors.Is(err, client.ErrUncertified) {
		return err
	}
	if _, executed := action.Repeats(); !executed {
		return cause
	}
	return o.AskAfter(ctx, s, c, signer, action, nil, client.Asset{}, client.Asset{})
}

// Ask shows a prepared request, and signs and submits it once the user agrees. paid is the asset that is
// paid out, and stated is the asset of the request's amount.
func (o *Payout) Ask(ctx context.Context, s *Session, c *client.Client, signer client.Signer, action client.Action, paid, stated client.Asset) error {
	return o.AskAfter(ctx, s, c, signer, action, s.Quote(ctx, c, action, paid), paid, stated)
}

// AskAfter is Ask with another preview, whose error prevents the signature.
func (o *Payout) AskAfter(ctx context.Context, s *Session, c *client.Client, signer client.Signer, action client.Action, preview func() error, paid, stated client.Asset) error {
	r, err := s.Send(ctx, c, signer, nil, action, preview, o.Yes)
	if err != nil {
		return cli.Pending(s.ExplainFeeOnTop(Explain(err, stated), action.Command, paid))
	}
	ctx, cancel := s.StartTimeout()
	defer cancel()
	return o.result(ctx, s, c, r)
}

// result shows an applied request, or with --until-paid its payout.
func (o *Payout) result(ctx context.Context, s *Session, c *client.Client, r *client.Request) error {
	if !o.Paid {
		return s.ShowRequest(r)
	}
	d, err := c.WaitOutflow(ctx, r.Outflow, time.Second, func(o *client.OutflowDetail) bool {
		state := view.PayoutStates.Of(o.State)
		if o.Return != nil {
			state = payoutState(&o.Outflow)
		}
		s.Waiting(fmt.Sprintf("Payout %d: %s", o.ID, state))
		return client.Settled(o)
	})
	if err != nil {
		return fmt.Errorf("%w\nThe request was accepted, so do not repeat it. Follow the payout with coffer show payout %d", s.StoppedWaiting(err), r.Outflow)
	}
	if err := s.ShowReceipt(d); err != nil {
		return err
	}
	if t := d.Return; t != nil && !d.Paid {
		return fmt.Errorf("return %d did not succeed: %s", d.ID, t.Detail)
	}
	if !d.Paid {
		return fmt.Errorf("payout %d was not paid: its state is %q", d.ID, view.PayoutStates.Of(d.State))
	}
	return nil
}

// Quote returns a function that shows what a request would do, before it is signed.
func (s *Session) Quote(ctx context.Context, c *client.Client, a client.Action, paid client.Asset) func() error {
	return func() error {
		preview, err := c.Preview(ctx, a)
		if err == nil {
			s.ShowQuote(ctx, c, a, preview, paid)
		}
		return err
	}
}

// ShowQuote shows the preview of a request.
func (s *Session) ShowQuote(ctx context.Context, c *client.Client, a client.Action, preview *client.Preview, paid client.Asset) {
	if OnNetwork(ctx, c, paid) != "" && len(a.Command.Payees()) > 0 {
		s.PreviewLine("Network", address.NetworkTitle(paid.Chain, paid.CAIP2))
	}
	s.showFeeOnTop(a.Command, paid)
	s.ShowPreview(preview, paid)
}

// PreviewLine prints one labeled line of the preview that precedes signing.
func (s *Session) PreviewLine(label, text string) { s.Note("%-19s  %s", label, text) }

// ShowPreview shows the fee and the effect of a request, or why it would be rejected.
func (s *Session) ShowPreview(p *client.Preview, a client.Asset) {
	if p.Code != "OK" {
		problem := &client.Problem{Code: p.Code, Detail: cmp.Or(p.Detail, view.CodeTexts[ledger.Code(p.Code)]), Limit: p.Limit, Found: p.Found, Accepted: p.Accepted}
		s.Note("This request would be rejected now: %s", Explain(problem, a))
		return
	}
	if p.Fee != "" {
		s.PreviewLine("Current fee", cli.HumanUp(p.Fee, a.Decimals, a.Symbol))
	}
	if p.Fee != "" && s.payeeAmount == "" {
		s.PreviewLine("You receive", cli.Human(p.Net, a.Decimals, a.Symbol))
	}
	if p.ExpectedAfterCaps != nil {
		s.PreviewLine("Payout expected", "around "+p.ExpectedAfterCaps.Format(time.RFC3339)+", because of the outflow cap")
	}
	if p.RepaidFromSupply != "" {
		s.PreviewLine("From your supply", cli.Human(p.RepaidFromSupply, a.Decimals, a.Symbol)+" repays debt immediately")
	}
	switch {
	case p.After == nil:
		return
	case p.Before == nil: // an account that a loan opens
		s.PreviewLine("Health factor", shownHealth(p.After))
	default:
		s.PreviewLine("Health factor", shownHealth(p.Before)+" → "+shownHealth(p.After))
	}
	s.showTerms(p)
	s.showPenalty(p)
	for _, line := range view.CutLines(p.After.AfterCuts) {
		s.Note("%s", line)
	}
	if after := p.After.HealthFactor; after != nil && (p.Before == nil || p.Before.HealthFactor == nil || cli.IsLess(*after, *p.Before.HealthFactor)) {
		s.WarnOfLiquidation(*after)
	}
}

// showTerms prints the position that an indebted account would have: how close it is to its limits, what
// repays the debt in the action's pool, and the liquidation prices of its collateral.
func (s *Session) showTerms(p *client.Preview) {
	h := p.After
	if h.LTV == nil || h.Debt == "0" {
		return
	}
	s.PreviewLine("LTV", fmt.Sprintf("%s (limit %s, liquidation threshold %s)", cli.Bps(*h.LTV), cli.Bps(h.MaxLTV), cli.Bps(h.LiquidationLTV)))
	for _, x := range h.Positions {
		if x.Pool == p.Pool && x.FullRepay != "" && p.PoolAfter != nil {
			s.PreviewLine("Borrow APY", cli.Percent(p.PoolAfter.BorrowAPY))
			s.PreviewLine("Full repayment", cli.HumanUp(x.FullRepay, x.Decimals, x.Symbol)+" if you repay within an hour")
			s.ShowMonthlyCost(x.Owed, MonthlyRate(p.PoolAfter.BorrowAPY), x.Decimals, x.Symbol)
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
		sold = append(sold, cli.Name(x.Symbol)+" "+moves+" "+cli.LiquidationPrice(x.LiquidationPrice, x.LiquidationSide()))
	}
	if len(sold) > 0 {
		s.PreviewLine("Liquidation price", strings.Join(sold, ", or "))
	}
}

func shownHealth(h *client.Health) string {
	if h.HealthFactorShown == nil {
		return "∞"
	}
	return cli.Name(*h.HealthFactorShown)
}

// Explain adds the figures of a rejection to its error, in whole coins.
func Explain(err error, a client.Asset) error {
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

// Asks reports whether Confirm asks the user. It does so only on a terminal, and not with --yes or --json.
func (s *Session) Asks(yes bool) bool { return !yes && !s.JSON && s.atTerminal() }

func (s *Session) atTerminal() bool {
	in, ok := s.Cmd.InOrStdin().(*os.File)
	return ok && term.IsTerminal(int(in.Fd()))
}

// Confirm asks the user to agree to signing.
func (s *Session) Confirm(yes bool) error {
	if !s.Asks(yes) {
		return nil
	}
	fmt.Fprint(s.Cmd.OutOrStdout(), "\nSign and send? [y/N] ")
	line, err := cli.AtPrompt(func() (string, error) { return bufio.NewReader(s.Cmd.InOrStdin()).ReadString('\n') })
	if e := new(cli.ExitError); errors.As(err, &e) {
		return err
	}
	if answer := strings.ToLower(strings.TrimSpace(line)); err != nil || answer != "y" && answer != "yes" {
		return errors.New("canceled: nothing was signed")
	}
	return nil
}

var errCannotBorrow = errors.New("the account cannot borrow")

// Most returns the amount that a request names for "max", and explains it if it is not everything.
func (s *Session) Most(ctx context.Context, c *client.Client, action, account string, asset client.Asset) (string, error) {
	a, err := c.Account(ctx, account)
	if err != nil {
		return "", err
	}
	most := a.Health.ResolveMax(action, asset.ID)
	switch {
	case action == address.ActionBorrow && (most == "0" || most == typed.Max):
		return "", fmt.Errorf("%w %s now%s: check its collateral with coffer balance and the pool with coffer markets",
			errCannotBorrow, asset.Symbol, view.Because(limitCode(a.Health, action, asset.ID)))
	case most != typed.Max:
		done := map[string]string{address.ActionBorrow: "borrowed", address.ActionWithdraw: "withdrawn", address.ActionRepayFromSupply: "repaid"}[action]
		s.Note("At most %s can be %s now%s.", cli.Exact(most, asset.Decimals, asset.Symbol), done, view.Because(limitCode(a.Health, action, asset.ID)))
	}
	return most, nil
}

// limitCode is the code with which a request for more than the maximum is rejected.
func limitCode(h client.Health, action, pool string) string {
	for _, p := range h.Positions {
		switch {
		case p.Pool != pool:
		case action == address.ActionBorrow:
			return p.MaxBorrowLimit
		case action == address.ActionWithdraw:
			return p.MaxWithdrawLimit
		}
	}
	return "DEFICIT_LIMIT" // This is the only limit of a repayment from supply.
}

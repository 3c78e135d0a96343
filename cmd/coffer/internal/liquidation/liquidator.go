package liquidation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/venues"
	"github.com/spf13/cobra"
)

const liquidatorHelp = `Watches for borrowers whose health factor is below 1 and liquidates them, the most profitable first.
It examines the largest debts first, and signs requests without asking for confirmation.

With --signer and --sign-command, the key stays in your own wallet or key service. The command must
work without a terminal, and finish within --timeout. The bot tests it at the start with a message
that is no request. $COFFER_SIGNER applies only with --sign-command, or if there is no wallet file.

The bot repays debt from your account's supply, so fund it first: send the borrowed assets, such as
USDT, to the addresses that --fund shows. Liquidations also spend final deposits that the supply cap
or the cover limit has suspended.

Profit is valued at oracle prices, which can be 15 minutes old. With --venues, it is valued at the
median of the venues' current prices. If no venue has a price for an asset, the bot warns you, uses
the oracle price for liquidations, and skips offers with that asset.

Before it liquidates a borrower, the bot fills their offers to repay with collateral if the
discount is at least --min-discount and the profit is at least --least.

The bot also fills float offers, with the same two limits. These sell the tokens that users paid for
gas at a discount, and the proceeds refill the cluster's floats. The bot pays with your account's
supply of ETH or SOL, and the tokens stay in the account. It skips a pool that has a deficit.

Use --reserve to keep part of your supply for liquidations, or --no-offers to fill neither kind of
offer.

Collateral from liquidations and borrowers' offers stays in the account, unless --withdraw-to gives
an address for that asset. What cannot leave at once is withdrawn later, in parts, whenever the
maximum fee is at most 1% of the amount. The bot never withdraws your other supply. A restart
forgets what was still to be withdrawn, so the bot reports that amount when it stops.

The bot takes an insolvent borrower's last collateral (below $1,000) regardless of --least if it
loses at most a cent, because the loss is not booked until then.

With --escrow, the bot also liquidates escrow loans that are unhealthy or due, after its other work.
It repays the whole debt at once, and the bitcoin goes to --escrow-to after the guardians have
signed. For that wait, it values the bitcoin lower by --escrow-margin. If the guardians do not sign
within an hour, your payment is refunded. The bot then leaves the loan alone for an hour, and for
twice as long after each further refund, up to a day.

The bot runs until you interrupt it. If the node does not respond, it reports the error and keeps
trying. It reports a skipped borrower once, and again if the reason changes.

With --json, each line of standard output is one event: watching, fund, liquidated, filled,
refilled, withdrawn, unwithdrawn, seized, collected, refunded, skipped, warning, error or stopped.`

// botEvent is one line of the liquidator's output. Kind determines which other fields are set.
type botEvent struct {
	Event string    `json:"event"`
	Time  time.Time `json:"time"` // of this machine

	Account    string             `json:"account,omitempty"`
	Suspended  []botSupply        `json:"suspended,omitempty"` // watching: the suspended balances that can pay
	Supplied   []botSupply        `json:"supplied,omitempty"`  // watching
	Addresses  []botAddress       `json:"addresses,omitempty"` // fund
	Liquidated *client.Liquidated `json:"liquidated,omitempty"`
	Filled     *client.Filled     `json:"filled,omitempty"`
	Refilled   *client.Refilled   `json:"refilled,omitempty"`
	Skipped    *client.Skipped    `json:"skipped,omitempty"`
	Error      string             `json:"error,omitempty"`

	Withdrawn   *client.Withdrawn `json:"withdrawn,omitempty"`
	Unwithdrawn []botSupply       `json:"unwithdrawn,omitempty"` // seized collateral that the bot leaves supplied when it stops
	Warning     string            `json:"warning,omitempty"`
	Escrow      *botEscrow        `json:"escrow,omitempty"` // seized, collected, refunded
}

// botSupply is the account's supply in one pool, in base units.
type botSupply struct {
	Pool   string `json:"pool"`
	Amount string `json:"amount"`
}

// botAddress is where an asset is supplied to, derived here.
type botAddress struct {
	Asset   string `json:"asset"`
	Address string `json:"address"`
	Minimum string `json:"minimum,omitempty"`
	Room    string `json:"room,omitempty"`

	deposit session.Deposit
}

// bot is the liquidator at work.
type bot struct {
	*session.Session
	client.Liquidator
	who    session.Who
	every  time.Duration
	once   bool
	to     []string // --withdraw-to
	assets map[string]client.Asset

	reserves []string // --reserve
	venues   []*venues.Venue
	escrowTo string     // --escrow-to
	escrows  *escrowBot // nil without --escrow

	watching bool   // said so, and the last round was good
	unfed    bool   // said where to supply
	failed   string // the last reported error; empty if the last round succeeded
	lost     error  // of standard output
}

func newLiquidatorCmd() *cobra.Command {
	b := &bot{}
	var fund, noOffers, escrow bool
	var minDiscount, margin string
	var least string
	var sources []string
	cmd := session.ClientCommand(&cobra.Command{
		Use: "liquidator", Short: "Run a bot that liquidates unhealthy loans and fills offers", Long: liquidatorHelp,
		Example: "  coffer liquidator --fund --file bot.json\n  coffer liquidator --signer 0x71C7… --sign-command ./sign.sh\n  coffer liquidator --file bot.json --least 5 --json\n  coffer liquidator --file bot.json --withdraw-to btc=bcrt1q… --every 2s\n  coffer liquidator --file bot.json --venues kraken,coinbase,bitstamp --reserve usdt.eth=20000\n  coffer liquidator --file bot.json --escrow --escrow-to bcrt1q…",
		Args:    cli.Args(cobra.NoArgs),
	}, true, func(ctx context.Context, s *session.Session, _ []string) error {
		b.Session = s
		if b.every < time.Second {
			return cli.Usagef("--every %s: must be at least 1s", b.every)
		}
		usd, err := cli.Units(least, client.Asset{Symbol: "USD", Decimals: 8})
		if err != nil {
			return cli.Usagef("--least: %w", err)
		}
		b.Least, _ = new(big.Int).SetString(usd, 10)
		for _, x := range b.to {
			if asset, to, ok := strings.Cut(x, "="); !ok || asset == "" || to == "" {
				return cli.Usagef("--withdraw-to %q: must have the form ASSET=ADDRESS", x)
			}
		}
		for _, x := range b.reserves {
			if asset, amount, ok := strings.Cut(x, "="); !ok || asset == "" || amount == "" {
				return cli.Usagef("--reserve %q: must have the form ASSET=AMOUNT", x)
			}
		}
		if escrow && !fund {
			bps, err := typed.Percent(margin)
			if err != nil || bps >= 10_000 {
				return cli.Usagef("--escrow-margin must be a percentage below 100%%, such as 2%%")
			}
			b.escrows = newEscrowBot(b, bps)
		} else if !escrow && (b.escrowTo != "" || s.Cmd.Flags().Changed("escrow-margin")) {
			return cli.Usagef("--escrow-to and --escrow-margin require --escrow")
		}
		if b.venues, err = openVenues(sources); err != nil {
			return err
		}
		outside, err := b.selectSigner(!fund)
		if err != nil {
			return err
		}
		// An outside signer's address is read with the node's help, so each round tries again.
		if err := b.connect(ctx); err != nil && (!outside || fund || !client.Retryable(err)) {
			return err
		}
		if fund {
			if err := b.learn(ctx); err != nil {
				return err
			}
			return b.fund(ctx)
		}
		if b.MinDiscountBps, err = typed.Percent(minDiscount); err != nil {
			return cli.Usagef("--min-discount: %w", err)
		}
		if !noOffers {
			b.OnFill = func(f client.Filled) { b.say(botEvent{Event: "filled", Filled: &f}) }
			b.OnRefill = func(r client.Refilled) { b.say(botEvent{Event: "refilled", Refilled: &r}) }
		}
		b.OnWithdraw = func(w client.Withdrawn) { b.say(botEvent{Event: "withdrawn", Withdrawn: &w}) }
		return b.run()
	})
	f := cmd.Flags()
	b.who.KeyFlags(cmd)
	session.SignerFlags(cmd, true)
	f.Lookup("sign-command").Usage = "shell command that reads a message on standard input and prints the signature of --signer (default: $COFFER_SIGN_COMMAND)"
	f.DurationVar(&b.every, "every", 3*time.Second, "pause between rounds, at least 1s")
	f.BoolVar(&b.once, "once", false, "run one round and exit")
	f.BoolVar(&fund, "fund", false, "show the addresses for funding the bot and exit")
	f.StringVar(&minDiscount, "min-discount", "0.5%", "minimum discount at which to fill an offer")
	f.BoolVar(&noOffers, "no-offers", false, "only liquidate, and do not fill offers")
	f.StringVar(&least, "least", "0.01", "minimum profit of a liquidation or a fill, in USD")
	f.StringArrayVar(&b.to, "withdraw-to", nil, "withdraw collateral from liquidations and offers, given as ASSET=ADDRESS; repeat for each asset")
	f.StringArrayVar(&b.reserves, "reserve", nil, "supply that only liquidations may spend, given as ASSET=AMOUNT; repeat for each asset (default: none)")
	f.StringSliceVar(&sources, "venues", nil, "price sources for valuing profit: names of exchanges, URLs of price servers with {asset} for the symbol, or @FILE")
	f.BoolVar(&escrow, "escrow", false, "also liquidate escrow loans")
	f.StringVar(&b.escrowTo, "escrow-to", "", "Bitcoin address for the collateral of escrow loans (default: the address for btc in --withdraw-to)")
	f.StringVar(&margin, "escrow-margin", "2%", "fall in the price of bitcoin to allow for until an escrow's coins arrive")
	f.Lookup("timeout").Usage = "maximum duration of one round"
	return cmd
}

// run goes round until it is interrupted. Only what asking again cannot mend
// ends it before.
func (b *bot) run() error {
	base := b.Cmd.Context()
	for {
		ctx, cancel := context.WithTimeout(base, b.Timeout)
		err := b.round(ctx)
		cancel()
		if base.Err() != nil || b.once || hopeless(err) {
			b.sayUnwithdrawn()
		}
		switch {
		case b.lost != nil:
			return b.lost
		case base.Err() != nil:
			b.say(botEvent{Event: "stopped", Account: b.Account})
			return cli.AlreadyShown(errors.New("interrupted"))
		case cli.ExitCode(base, err) == cli.ExitUsage:
			return err
		case err != nil && (b.once || hopeless(err)):
			b.say(botEvent{Event: "error", Error: err.Error()})
			return cli.AlreadyShown(err)
		case err != nil && !errors.Is(err, client.ErrNothingSupplied):
			if b.watching = false; b.failed != err.Error() {
				b.say(botEvent{Event: "error", Error: err.Error()})
			}
			b.failed = err.Error()
		case b.once:
			return nil
		default:
			b.failed = ""
		}
		select {
		case <-base.Done():
		case <-time.After(b.every):
		}
	}
}

// sayUnwithdrawn reports the seized collateral that the next run will not know of.
func (b *bot) sayUnwithdrawn() {
	e, amounts := botEvent{Event: "unwithdrawn", Account: b.Account}, b.AwaitingWithdrawal()
	for _, pool := range slices.Sorted(maps.Keys(amounts)) {
		e.Unwithdrawn = append(e.Unwithdrawn, botSupply{pool, amounts[pool]})
	}
	if len(amounts) > 0 {
		b.say(e)
	}
}

// hopeless errors stay however often the node is asked.
func hopeless(err error) bool {
	var pin *client.PinError
	var address *client.MismatchError
	return errors.As(err, &pin) || errors.As(err, &address) ||
		errors.Is(err, client.ErrNotController) || client.IsCode(err, "UNKNOWN_ACCOUNT")
}

func (b *bot) round(ctx context.Context) (failure error) {
	defer bounded.Contain(&failure)
	if b.assets == nil {
		if err := b.connect(ctx); err != nil {
			return err
		}
		if err := b.learn(ctx); err != nil {
			return err
		}
		b.testSigner()
	}
	if !b.watching {
		a, err := b.Liquidator.Client.Account(ctx, b.Account)
		if client.IsCode(err, "UNKNOWN_ACCOUNT") {
			return fmt.Errorf("%w (run coffer account open%s)", err, b.ChosenFlags("with", "signer", "file", "pin", "dir", "api"))
		}
		if err != nil {
			return err
		}
		var has, suspended []botSupply
		for _, p := range a.Health.Positions {
			if p.Supplied != "0" {
				has = append(has, botSupply{p.Pool, p.Supplied})
			}
			if p.Suspense != nil && p.Suspense.ForLiquidations != "" {
				suspended = append(suspended, botSupply{p.Pool, p.Suspense.ForLiquidations})
			}
		}
		if b.watching = len(has)+len(suspended) > 0; b.watching {
			b.say(botEvent{Event: "watching", Account: b.Account, Supplied: has, Suspended: suspended})
		}
	}
	err := b.Round(ctx,
		func(l client.Liquidated) { b.say(botEvent{Event: "liquidated", Liquidated: &l}) },
		func(s client.Skipped) { b.say(botEvent{Event: "skipped", Skipped: &s}) })
	if b.escrows != nil && !hopeless(err) { // It also follows the liquidations that have spent all of the supply.
		if failed := b.escrows.round(ctx); failed != nil && (err == nil || errors.Is(err, client.ErrNothingSupplied)) {
			return failed
		}
	}
	if !errors.Is(err, client.ErrNothingSupplied) {
		b.unfed = false
		return err
	}
	if b.watching = false; !b.unfed {
		if err := b.WarnOfNewKeys(b.fund(ctx)); err != nil {
			return err
		}
		b.unfed = true
	}
	return err
}

// learn reads what assets there are, and where they may leave to.
func (b *bot) learn(ctx context.Context) error {
	assets, err := b.Liquidator.Client.Assets(ctx)
	if err != nil {
		return err
	}
	to := map[string]string{}
	for _, x := range b.to {
		name, addr, _ := strings.Cut(x, "=")
		asset, err := b.Liquidator.Client.AssetNamed(ctx, name)
		if err != nil {
			return cli.Usagef("--withdraw-to %s: %w", x, err)
		}
		if to[asset.ID] != "" {
			return cli.Usagef("--withdraw-to %s: %s is specified twice", x, asset.ID)
		}
		if to[asset.ID], err = cli.PayTo("--withdraw-to "+x, addr, asset, ""); err != nil {
			return err
		}
		if err := b.CheckPayee(b.Liquidator.Client, to[asset.ID]); err != nil {
			return err
		}
	}
	if b.escrows != nil {
		payee := cmp.Or(b.escrowTo, to[client.EscrowPool])
		if payee == "" {
			return cli.Usagef("--escrow needs a Bitcoin address for the collateral: pass --escrow-to ADDRESS")
		}
		if b.escrows.payee, err = cli.PayTo("--escrow-to", payee, assets[client.EscrowPool], ""); err != nil {
			return err
		}
	}
	if b.Reserve, err = b.readReserves(ctx); err != nil {
		return err
	}
	if len(b.venues) > 0 {
		b.VenuePrice = newVenuePrices(b.venues, assets, func(text string) { b.say(botEvent{Event: "warning", Warning: text}) }).price
	}
	b.WithdrawTo, b.assets = to, assets
	return nil
}

// readReserves converts the values of --reserve to base units by pool.
func (b *bot) readReserves(ctx context.Context) (map[string]*big.Int, error) {
	reserves := map[string]*big.Int{}
	for _, x := range b.reserves {
		name, amount, _ := strings.Cut(x, "=")
		asset, err := b.Liquidator.Client.AssetNamed(ctx, name)
		switch {
		case err != nil:
			return nil, cli.Usagef("--reserve %s: %w", x, err)
		case !asset.Pool:
			return nil, cli.Usagef("--reserve %s: %s has no pool", x, asset.ID)
		case reserves[asset.ID] != nil:
			return nil, cli.Usagef("--reserve %s: %s is specified twice", x, asset.ID)
		}
		n, err := cli.UnitsOf("--reserve", amount, asset)
		if err != nil {
			return nil, err
		}
		reserves[asset.ID], _ = new(big.Int).SetString(n, 10)
	}
	return reserves, nil
}

// fund tells the user where to supply the funds with which the account repays debt.
func (b *bot) fund(ctx context.Context) error {
	e := botEvent{Event: "fund", Account: b.Account}
	for _, id := range slices.Sorted(maps.Keys(b.assets)) {
		if !b.assets[id].Pool {
			continue
		}
		d, err := session.DepositAddress(ctx, b.Liquidator.Client, &client.Account{ID: b.Account}, b.assets[id], client.Supply)
		if err != nil {
			return err
		}
		e.Addresses = append(e.Addresses, botAddress{id, d.Pay(), d.Minimum, d.Room, d})
	}
	b.say(e)
	for _, x := range e.Addresses {
		b.WarnDeposit(ctx, b.Liquidator.Client, x.deposit.Asset, x.Asset)
	}
	return b.lost
}

// say prints an event: as a JSON line, or as lines for people.
func (b *bot) say(e botEvent) {
	if b.lost != nil {
		return
	}
	e.Time = time.Now().UTC().Truncate(time.Millisecond)
	if out := b.Cmd.OutOrStdout(); b.JSON {
		b.lost = json.NewEncoder(out).Encode(e)
	} else {
		_, b.lost = fmt.Fprintln(out, e.Time.Format(time.RFC3339), b.words(e))
	}
}

// words tell an event to people.
func (b *bot) words(e botEvent) string {
	amount := func(pool, n string) string { return cli.Human(n, b.assets[pool].Decimals, b.assets[pool].Symbol) }
	cost := func(pool, n string) string { return cli.HumanUp(n, b.assets[pool].Decimals, b.assets[pool].Symbol) }
	switch e.Event {
	case "watching":
		has := make([]string, len(e.Supplied))
		for i, x := range e.Supplied {
			has[i] = amount(x.Pool, x.Amount)
		}
		for _, x := range e.Suspended {
			has = append(has, amount(x.Pool, x.Amount)+" (suspended)")
		}
		return "watching with " + strings.Join(has, ", ") + " in account " + e.Account
	case "fund":
		var list strings.Builder
		p := cli.NewPrinter(&list)
		for _, x := range e.Addresses {
			x.deposit.Print(p, x.Asset, p)
		}
		_ = p.Flush() // A builder does not fail.
		return "to fund account " + e.Account + ", send the borrowed assets to:\n" + list.String() +
			"To fill float offers, also send the native coin of the token's chain (ETH or SOL).\n" +
			"A deposit that exceeds the room is suspended, but can pay for liquidations."
	case "liquidated":
		l := e.Liquidated
		s := fmt.Sprintf("liquidated %s: repaid %s, received %s, profit %s", l.Borrower, cost(l.Debt, l.Repaid), amount(l.Collateral, l.Gained), cli.USD(l.Profit))
		if l.Outflow != 0 {
			s += fmt.Sprintf(". Payout %d withdraws the collateral for a fee of at most %s", l.Outflow, cost(l.Collateral, l.MaxFee))
		}
		if l.Kept != "" {
			s += ". The collateral was not withdrawn because " + skipReason(l.Kept)
		}
		return s
	case "filled":
		f := e.Filled
		return fmt.Sprintf("filled offer %d of %s: repaid %s, received %s, profit %s", f.Offer, f.Borrower, cost(f.Debt, f.Repaid), amount(f.Collateral, f.Gained), cli.USD(f.Profit))
	case "refilled":
		r := e.Refilled
		return fmt.Sprintf("filled the float offer of %s: paid %s, received %s, profit %s", r.Pool, cost(r.CoinPool, r.Paid), amount(r.Pool, r.Bought), cli.USD(r.Profit))
	case "withdrawn":
		w := e.Withdrawn
		return fmt.Sprintf("payout %d withdraws %s of seized collateral for a fee of at most %s, and %s remains to be withdrawn",
			w.Outflow, amount(w.Pool, w.Amount), cost(w.Pool, w.MaxFee), amount(w.Pool, w.Remaining))
	case "unwithdrawn":
		left := make([]string, len(e.Unwithdrawn))
		for i, x := range e.Unwithdrawn {
			left[i] = cli.Exact(x.Amount, b.assets[x.Pool].Decimals, b.assets[x.Pool].Symbol)
		}
		return "seized collateral that stays supplied: " + strings.Join(left, ", ") + ". The next run will not withdraw it, so use coffer withdraw"
	case "seized", "collected", "refunded":
		return escrowWords(e.Event, e.Escrow, cost(e.Escrow.Debt, e.Escrow.Repaid))
	case "skipped":
		return skippedWords(e.Skipped)
	case "warning":
		return e.Warning
	case "error":
		return e.Error
	}
	return e.Event
}

func skippedWords(s *client.Skipped) string {
	what := s.Borrower
	switch {
	case s.FloatOffer != "":
		what = "the float offer of " + s.FloatOffer
	case s.Withdrawal != "":
		what = "the withdrawal of " + s.Withdrawal + " for now"
	case s.Offer != 0:
		what = fmt.Sprintf("offer %d of %s", s.Offer, what)
	}
	if s.Detail != "" {
		return "skipped " + what + ": " + s.Detail + " (" + s.Code + ")"
	}
	return "skipped " + what + ": " + skipReason(s.Code)
}

// skipTexts explain the codes that are the liquidator's own.
var skipTexts = map[string]string{
	client.SkipNoVenuePrice:     "no venue has a price for one of its assets",
	client.SkipReserve:          "the remaining supply is reserved for liquidations",
	client.SkipWithdrawalFailed: "the withdrawal could not be prepared",
}

func skipReason(code string) string {
	if text, ok := skipTexts[code]; ok {
		return text + " (" + code + ")"
	}
	return view.Reason(code)
}

package queries

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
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

func newExplainCmd() *cobra.Command {
	var account string
	cmd := session.QueryCommand(&cobra.Command{
		Use: "explain ID", Short: "Explain a request's result, a pending transfer or a liquidation",
		Long: `ID is a request ID, the transaction of a deposit or payout, "payout" followed by a number, or the
number of a liquidation.

For a request, the command shows the result, the figures that decided it, and what would have been
accepted. For a deposit or payout, it shows what the transfer is waiting for.

For a liquidation, the node recalculates every figure from the record in the log, and the command
shows each step. It exits with code 1 if a figure differs from the record.`,
		Example: "  coffer explain 4711\n  coffer explain payout 17\n  coffer explain 3b1f0c52d1e14c0f5f7a0f6bb5d2f7f3c0a1b2c3d4e5f60718293a4b5c6d7e8f --json",
		Args:    cli.Args(func(cmd *cobra.Command, a []string) error { return oneReference(cmd, cli.PayoutAsOutflow(a)) }),
	}, func(ctx context.Context, s *session.Session, c *client.Client, a []string) error {
		a[0] = typed.Reference(strings.Join(cli.PayoutAsOutflow(a), " "))
		id, err := typed.Number(a[0], "liquidation")
		if _, hash := typed.Hex(a[0], sha256.Size); err != nil || hash == nil {
			return explainNamed(ctx, s, c, a[0], account)
		}
		x, err := c.Explain(ctx, id)
		if err != nil {
			return explainBlock(ctx, s, c, id, account, err)
		}
		if err := s.Show(x, func(p *cli.Printer) { explainRows(p, x) }); err != nil || x.Agrees {
			return err
		}
		return cli.AlreadyShown(fmt.Errorf("liquidation %d: the recalculated figures differ from the log: %s", id, x.Differs))
	})
	cmd.Flags().StringVar(&account, "account", "", requestAccountUsage)
	return cmd
}

// explainNamed explains the current state of the object that name identifies.
func explainNamed(ctx context.Context, s *session.Session, c *client.Client, name, account string) error {
	var unknown error
	if id, err := typed.Hex(name, sha256.Size); err == nil {
		if unknown = requestWhy(ctx, s, c, hex.EncodeToString(id), account); !client.IsCode(unknown, "UNKNOWN_REQUEST") {
			return unknown
		}
	}
	f, err := c.Search(ctx, name)
	if err != nil {
		return err
	}
	if len(f.Finds) > 0 {
		x := f.Finds[0]
		switch x.Kind {
		case "inflow", "ignored":
			return inflowWhy(ctx, s, c, x.ID, cmp.Or(account, x.Account))
		case "outflow":
			id, err := typed.Number(x.ID, "outflow")
			if err != nil {
				return err
			}
			return outflowWhy(ctx, s, c, id)
		}
		if paidByTransaction(name, x) {
			return s.Show(x, func(p *cli.Printer) { onItsWay(p, x) })
		}
		return cli.Usagef("%s matches a record of type %s, which has nothing to explain: use coffer show", typed.Shown(name), x.Kind)
	}
	if unknown != nil {
		return fmt.Errorf("%w. No deposit or payout has this transaction ID either%s", unknown, unknownHint(name))
	}
	if namesTransaction(name) {
		return fmt.Errorf("%s: this node has no record of a deposit or payout with this transaction%s", name, unknownHint(name))
	}
	return cli.Usagef("%s is not a liquidation number, a request ID (64 hex digits), or the transaction of a deposit or payout", typed.Shown(name))
}

// paidByTransaction reports whether the query is the hash of a transaction that paid the address x.
// An address on the Internet Computer has the same form as a hash.
func paidByTransaction(query string, x client.Find) bool {
	_, err := typed.Hex(query, sha256.Size)
	return err == nil && x.Kind == "address" && x.Chain != address.ChainICP
}

// onItsWay explains a transaction that paid an address of the cluster and is not counted yet.
func onItsWay(p *cli.Printer, x client.Find) {
	p.Row("paid to", x.ID)
	p.Row("state", "not credited yet: ETH is credited only after its block is final")
}

func explainRows(p *cli.Printer, x *client.Explanation) {
	l := x.Liquidation
	p.Row("liquidation", fmt.Sprintf("%d at %s", l.ID, l.Time.Format(time.RFC3339)))
	p.Row("borrower", l.Borrower)
	p.Row("liquidator", l.Liquidator)
	for _, g := range x.Legs {
		if !cli.IsZero(g.Collateral) {
			p.Row(g.Pool+" collateral", fmt.Sprintf("%s, worth %s at %s (liquidation threshold %s)",
				cli.Unrounded(g.Collateral, g.Decimals, g.Symbol), cli.USD(g.CollateralValue), cli.CoinPrice(g.Low), cli.Bps(g.LT)))
		}
		if !cli.IsZero(g.Debt) {
			p.Row(g.Pool+" debt", fmt.Sprintf("%s, worth %s at %s", cli.Unrounded(g.Debt, g.Decimals, g.Symbol), cli.USDUp(g.DebtValue), cli.CoinPriceUp(g.High)))
		}
		p.Row(g.Pool+" price", fmt.Sprintf("from round %d, closed at %s", g.Round, g.Closed.Format(time.RFC3339)))
	}
	for _, st := range x.Steps {
		words := st.Words
		if !st.Agrees {
			words += fmt.Sprintf(" (MISMATCH: the log records %s, but the recalculation gives %s)", st.Recorded, st.Computed)
		}
		p.Row(st.What, words)
	}
	if l.Outflow != 0 {
		p.Row("payout", fmt.Sprintf("%d sends the collateral to the liquidator", l.Outflow))
	}
	if x.Agrees {
		p.Row("verified", "yes, every figure in the log matches the recalculation")
	} else {
		p.Row("verified", "NO: "+x.Differs)
	}
}

// requestWhy shows why a request came to what it came to.
func requestWhy(ctx context.Context, s *session.Session, c *client.Client, id, account string) error {
	w, err := c.RequestWhy(ctx, id, account)
	if err != nil {
		return err
	}
	return s.Show(w, func(p *cli.Printer) { requestRows(p, w) })
}

func requestRows(p *cli.Printer, w *client.RequestWhy) {
	p.Row("request", w.Request)
	if w.Code == "" { // Otherwise the result includes it.
		p.Row("state", w.State)
	}
	if w.Action != "" {
		what := w.Action
		switch {
		case w.Amount == "max":
			what += " max " + w.Symbol
		case w.Action == address.ActionReturnToken:
			what += ", with the fee from " + w.Pool
		case w.Symbol != "":
			what += " " + cli.Unrounded(w.Amount, w.Decimals, w.Symbol)
		}
		p.Row("requested", what)
	}
	if w.Code != "" {
		view.ResultRows(p, w.Code, w.LogIndex)
	}
	p.Row("details", w.Detail)
	if w.Limit != "" || w.Found != "" {
		p.Row("raw figures", fmt.Sprintf("limit %s, actual %s", cli.OrDash(w.Limit), cli.OrDash(w.Found)))
	}
	p.Optional("hint", w.Accepted)
	if w.MostNow != "" {
		p.Row("maximum now", cli.Human(w.MostNow, w.Decimals, w.Symbol))
	}
	if w.State == "refused" {
		if w.NonceUsed {
			p.Row("next nonce", fmt.Sprintf("%d (sign a new request to try again)", w.NextNonce))
		} else {
			p.Row("next nonce", fmt.Sprintf("%d (this request did not consume a nonce)", w.NextNonce))
		}
	}
	if w.Outflow != nil {
		p.Row("payout", w.Outflow.Outflow)
		whyRows(p, w.Outflow)
	}
}

const requestAccountUsage = "account that made the request, needed if the node does not remember the request"

func newInflowCmd() *cobra.Command {
	var why bool
	var account string
	cmd := session.QueryCommand(&cobra.Command{
		Use: "inflow ID", Short: "Show a deposit's state, confirmations and any shortfall",
		Long: `ID is TRANSACTION:OUTPUT for bitcoin, TRANSACTION:POSITION for tokens, and ADDRESS@HEIGHT for ETH.
On Litecoin and on a further EVM network, it begins with the chain's name, as in
ltc:TRANSACTION:OUTPUT. The transaction alone is enough if it made only one deposit.

With --account, the command also finds deposits that this node has seen but a quorum of members has
not attested yet.`,
		Example: "  coffer inflow 9f0c…:0\n  coffer inflow 9f0c…:0 --why --account 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 --json",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, c *client.Client, a []string) error {
		if why {
			return inflowWhy(ctx, s, c, a[0], account)
		}
		f, err := c.Inflow(ctx, a[0], account)
		if err != nil {
			return err
		}
		asset := assetOrUnits(ctx, c, f.Asset)
		return s.Show(f, func(p *cli.Printer) {
			p.Row("deposit", f.ID)
			p.Row("account", f.Account)
			p.Row("purpose", cli.OrDash(f.Purpose))
			p.Row("amount", cli.Unrounded(f.Amount, asset.Decimals, asset.Symbol))
			p.Row("state", view.WithStatus(view.DepositStates.Of(f.State), f.Status))
			p.Row("confirmations", fmt.Sprintf("%d of %d", f.Confirmations, max(f.Required, f.CollateralDepth)))
			for _, x := range f.Credits {
				when := fmt.Sprintf("at log entry %d, %s", x.LogIndex, x.Time.Format(time.RFC3339))
				if x.Reason == "" {
					p.Row("credited", when)
				} else {
					p.Row("suspended", when)
					p.Row("reason", view.Reason(x.Reason))
				}
			}
			shortRows(p, f.Shortfall, asset, session.OnNetwork(ctx, c, asset))
		})
	})
	cmd.Flags().BoolVar(&why, "why", false, "show what the deposit is waiting for")
	cmd.Flags().StringVar(&account, "account", "", "account that received the deposit, needed if only this node has seen it")
	return cmd
}

// inflowWhy shows what a deposit waits for.
func inflowWhy(ctx context.Context, s *session.Session, c *client.Client, id, account string) error {
	f, err := c.Inflow(ctx, id, account)
	if err != nil {
		return err
	}
	w, err := c.InflowWhy(ctx, f.ID, account)
	if err != nil {
		return err
	}
	return s.Show(w, func(p *cli.Printer) { depositRows(ctx, p, c, f, w) })
}

// depositRows shows a deposit and what it waits for.
func depositRows(ctx context.Context, p *cli.Printer, c *client.Client, f *client.InflowDetail, w *client.InflowWhy) {
	asset := assetOrUnits(ctx, c, f.Asset)
	p.Row("deposit", w.Inflow)
	p.Row("amount", cli.Unrounded(f.Amount, asset.Decimals, asset.Symbol))
	p.Optional("purpose", f.Purpose)
	if w.State == "SUSPENSE" && len(w.WaitingFor) == 0 { // Its owner has nothing to do.
		p.Row("state", view.DepositStates.Of(w.State))
	} else {
		p.Row("state", view.WithStatus(view.DepositStates.Of(w.State), w.Status))
	}
	p.Row("confirmations", fmt.Sprintf("%d of %d", min(w.Confirmations, max(w.Required, w.CollateralDepth)), max(w.Required, w.CollateralDepth)))
	p.Row("details", w.Detail)
	shortRows(p, w.Shortfall, asset, session.OnNetwork(ctx, c, asset))
	if len(w.WaitingFor) > 0 || w.State != "SUSPENSE" {
		waitingRows(p, w.WaitingFor)
	}
	if w.Sweep != nil {
		p.Row("swept by transfer", w.Sweep.Outflow)
		whyRows(p, w.Sweep)
	}
}

// assetOrUnits looks up an asset. If that fails, its amounts are shown in base units.
func assetOrUnits(ctx context.Context, c *client.Client, asset string) client.Asset {
	all, _ := c.Assets(ctx)
	if a, ok := all[asset]; ok {
		return a
	}
	return client.Asset{Symbol: asset}
}

func shortRows(p *cli.Printer, x *client.Short, a client.Asset, network string) {
	amount := func(units string) string { return cli.Exact(units, a.Decimals, a.Symbol) }
	if x == nil {
		return
	}
	if !x.TopUp {
		p.Row("minimum", amount(x.Minimum)+" in a single deposit (smaller ones are not added up)")
		return
	}
	p.Row("missing", fmt.Sprintf("%s of the minimum of %s. Send it to the same address%s to have the total credited", amount(x.Missing), amount(x.Minimum), network))
	if x.ValidUntil != nil {
		p.Row("valid until", x.ValidUntil.Format(time.RFC3339))
	}
}

// explainBlock handles a number that is not a liquidation's, and may be the block index of a deposit or
// payout on the Internet Computer. If it is not, explainBlock returns the error of the first attempt.
func explainBlock(ctx context.Context, s *session.Session, c *client.Client, number uint64, account string, first error) error {
	if !client.IsCode(first, "UNKNOWN_LIQUIDATION") {
		return first
	}
	name := fmt.Sprint("block ", number)
	if f, err := c.Search(ctx, name); err != nil || len(f.Finds) == 0 {
		return first
	}
	return explainNamed(ctx, s, c, name, account)
}

// namesTransaction reports whether text is a well-formed Solana signature or block index.
func namesTransaction(text string) bool {
	_, _, block := typed.Block(text)
	return block || typed.IsSolanaSignature(text)
}

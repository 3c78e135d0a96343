package lending

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// balances is the output of coffer balance.
type balances struct {
	Accounts []holding `json:"accounts"`
}

// holding is one account without its deposit addresses, and with its transfers that are not finished.
type holding struct {
	*client.Account
	Unfinished []client.Activity `json:"unfinished,omitempty"`
}

const (
	// recentActivities are searched for unfinished transfers. An account has at most 16 open payouts.
	recentActivities = 50
	// newTransferWait is how long --wait looks for a transfer that no node has seen yet. That gives a chain with fast
	// blocks the time to include one that was sent just before the command.
	newTransferWait = 15 * time.Second
	// waitTimeout replaces the default of --timeout, because Bitcoin and Litecoin usually need an hour.
	waitTimeout = 2 * time.Hour
)

func newBalanceCmd() *cobra.Command {
	var w session.Who
	var wait bool
	cmd := session.ClientCommand(&cobra.Command{
		Use: "balance", Short: "Show what you have supplied and what you owe, with the next step",
		Aliases: []string{"balances"}, SuggestFor: []string{"health", "portfolio", "debt"},
		Long: `Shows your account and each of your open loans, with any transfers that are on their way. Each loan
from coffer loan has its own account and health factor, so their balances are never added together.
coffer position shows how much more one account can borrow of each asset.

--wait first waits until no transfer is on its way, for up to two hours unless you pass --timeout.
Nodes see a transfer only once it is in a block, so it looks for a new one for only 15 seconds if
the account has coins already.`,
		Example: "  coffer balance\n  coffer balance --wait\n  coffer balance --account 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 --json",
		Args:    cli.Args(cobra.NoArgs),
	}, true, func(ctx context.Context, s *session.Session, _ []string) error {
		h, err := w.Holdings(ctx, s)
		if err != nil {
			return err
		}
		if h.Ended != nil && !slices.ContainsFunc(h.Open, func(l session.WalletLoan) bool { return l.InUse() }) {
			h.Open = append(h.Open, *h.Ended)
		}
		if wait && len(h.Open) > 0 {
			if !s.Cmd.Flags().Changed("timeout") {
				s.Timeout = waitTimeout
			}
			if err := awaitTransfers(s, h); err != nil {
				return s.StoppedWaiting(err)
			}
		}
		return showHoldings(s, h, "This wallet has supplied nothing and has no loan. Start with coffer supply or coffer loan.")
	})
	w.Flags(cmd)
	cmd.Flags().BoolVar(&wait, "wait", false, "first wait until no deposit or payout is on its way")
	return cmd
}

// showHoldings prints each account with its next step, or the text none.
func showHoldings(s *session.Session, h session.Holdings, none string) error {
	ctx, cancel := s.StartTimeout()
	defer cancel()
	c, out := h.Client, balances{Accounts: []holding{}}
	for _, l := range h.Open {
		l.Addresses = nil // They are not verified.
		view.HideEscrowAddresses(l.Account)
		unfinished, _ := unfinishedTransfers(ctx, c, l.ID) // The balances are of use without them.
		out.Accounts = append(out.Accounts, holding{l.Account, unfinished})
	}
	if s.JSON || len(h.Open) == 0 {
		return s.Show(out, func(p *cli.Printer) { p.Row(none); p.Row(session.ReceiptAdvice) })
	}
	pools := view.PoolsOrNone(ctx, c)
	first := true
	for i, x := range out.Accounts {
		if len(h.Open) > 1 && x.Loan == nil && x.Escrow == nil && !x.InUse() && len(x.Unfinished) == 0 { // An empty account says nothing beside a loan.
			continue
		}
		if !first {
			s.Note("")
		}
		first = false
		s.NoteKey(h.Open[i])
		p := cli.NewPrinter(s.Cmd.OutOrStdout())
		p.Row("account", x.ID+s.KeyOf(x.ID))
		holdingRows(p, x, view.SummaryOrNone(ctx, c, x.Account), pools, s.Reader(x.Account))
		if err := p.Flush(); err != nil {
			return err
		}
		if err := s.ShowNextStep(ctx, c, x.Account, nil); err != nil {
			return err
		}
	}
	return nil
}

func holdingRows(p *cli.Printer, x holding, summary *client.Summary, pools []client.Pool, r view.Reader) {
	a := x.Account
	isLoan := a.Loan != nil || a.Escrow != nil
	view.LoanRows(p, a, summary)
	view.Balances(p, a, pools, r)
	if a.HasDebt() {
		view.HealthRows(p, a.Health)
	}
	for _, at := range a.Health.Positions {
		if !cli.IsZero(at.Owed) {
			p.Row(at.Pool+" borrow APY", cli.Percent(at.BorrowAPY))
		} else if !cli.IsZero(at.Supplied) && !isLoan {
			p.Row(at.Pool+" supply APY", cli.Percent(at.SupplyAPY))
		}
		if price := view.PoolIn(pools, at.Pool).Price; price != nil && at.LiquidationPrice != "" && at.Owed == "0" {
			p.Row(at.Pool+" price", cli.CoinPrice(price.Low))
		}
		if t := at.TopUp; t != nil && !cli.IsZero(t.Amount) && !isLoan { // A loan has this in its next step.
			view.QuoteRows(p, at.Pool+" top-up", view.TopUpResult(t), &t.DepositQuote, at.Decimals, at.Symbol)
			p.Under(r.Command("top-up " + cli.Name(at.Pool)))
		}
	}
	if !isLoan && !cli.IsZero(a.Health.Borrowable) {
		p.Row("available to borrow", cli.USD(a.Health.Borrowable)+", if a pool has that much")
	}
	if !isLoan && !a.InUse() && len(x.Unfinished) == 0 {
		p.Row("balance", "nothing is supplied or owed")
	}
	view.OfferRows(p, a)
	if len(x.Unfinished) > 0 {
		p.Gap()
		view.ActivityTable(p, withoutNodeText(x.Unfinished))
	}
	for _, t := range x.Unfinished {
		if room := view.PoolIn(pools, t.Pool).MaxDeposit; t.Kind == client.Supply && t.State != "CREDITED" && cli.IsLess(room, t.Amount) {
			p.Remark("The deposit of " + cli.Human(t.Amount, t.Decimals, t.Symbol) + " exceeds the pool's room of " + cli.Human(room, t.Decimals, t.Symbol) + ", so it will probably be suspended.")
		}
	}
	if summary != nil && len(summary.Sales) > 0 {
		view.SummaryRows(p, summary)
	}
}

// withoutNodeText keeps only the kinds, amounts and progress of transfers. A loan's address may follow them, so a node
// must not be able to add a sentence of its own.
func withoutNodeText(transfers []client.Activity) (list []client.Activity) {
	for _, x := range transfers {
		if x.Inflow != "" {
			x.Outflow = 0 // It is the sweep.
		}
		x.Kind, x.Detail, x.Inflow, x.TxID, x.Return = cli.Name(x.Kind), "", "", "", nil
		if x.Status == "action_required" {
			x.Detail = "coffer history says what you can do"
		}
		list = append(list, x)
	}
	return list
}

// unfinishedTransfers returns an account's deposits and payouts that are on their way or wait for their owner. It leaves
// out suspended deposits and the loan itself, which the balances show.
func unfinishedTransfers(ctx context.Context, c *client.Client, account string) ([]client.Activity, error) {
	l, err := c.Activities(ctx, account, "", recentActivities)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(append(l.Local, l.Activities...), func(x client.Activity) bool {
		return !view.Unfinished(x) || x.State == "SUSPENSE" || x.Kind == "loan" || x.Kind == "escrow"
	}), nil
}

// awaitTransfers waits until none of the accounts expects a transfer, and leaves their newest state in h.
func awaitTransfers(s *session.Session, h session.Holdings) error {
	ctx, cancel := s.StartTimeout()
	defer cancel()
	patience := time.Now().Add(min(newTransferWait, s.Timeout/2))
	for {
		waiting, err := refresh(ctx, h)
		switch {
		case client.Retryable(err):
			waiting = "The node is not responding. Trying again."
		case err != nil:
			return err
		case waiting != "":
			patience = time.Time{}
		case time.Now().After(patience):
			return nil
		default:
			waiting = "No new transfer has appeared yet. Watching briefly for one."
		}
		s.Waiting(waiting)
		select {
		case <-time.After(time.Duration(len(h.Open)) * time.Second / 2): // A node allows 50 requests a second.
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// refresh reads the accounts again, and returns what the first one that expects a transfer is waiting for.
func refresh(ctx context.Context, h session.Holdings) (waiting string, _ error) {
	for i, l := range h.Open {
		// The transfers are read first, so that one that ends meanwhile is in one of the answers.
		transfers, err := unfinishedTransfers(ctx, h.Client, l.ID)
		if err != nil {
			return "", err
		}
		a, err := h.Client.Account(ctx, l.ID)
		if err != nil {
			return "", err
		}
		alone := !slices.ContainsFunc(h.Open, func(other session.WalletLoan) bool { return other.ID != l.ID && (other.InUse() || other.Loan != nil) })
		h.Open[i].Account, waiting = a, cmp.Or(waiting, expected(a, transfers, alone))
	}
	return waiting, nil
}

// expected says what an account is waiting for, or returns "". An account waits for its first coins only if it is the
// only one that matters, because a wallet may have an empty account or an abandoned loan beside the one that its owner means.
func expected(a *client.Account, transfers []client.Activity, alone bool) string {
	if i := slices.IndexFunc(transfers, view.InProgress); i >= 0 {
		x := transfers[i]
		return "Waiting for the " + map[bool]string{true: "payout", false: "transfer"}[x.Outflow != 0 && x.Inflow == ""] + " of " + cli.Human(x.Amount, x.Decimals, x.Symbol) + " to be final."
	}
	untouched := alone && len(transfers) == 0 && !slices.ContainsFunc(a.Health.Positions, func(x client.Position) bool { return x.Suspense != nil })
	switch l := a.Loan; {
	case awaitsGrant(a) && l != nil && cli.IsZero(l.Missing) && (l.Waits == "" || l.Waits == view.CollateralNotFinal):
		return "Waiting for the loan to be granted."
	case awaitsGrant(a) && untouched && (l == nil || !cli.IsZero(l.Missing)):
		return "Waiting for the collateral."
	case l != nil && l.AutoReturn != nil && isDue(l.AutoReturn.Collateral):
		x := session.PositionIn(a, l.CollateralPool)
		left := cli.HumanSupplied(x.Supplied, x.Decimals, x.Symbol)
		if x.Suspense != nil {
			left += " and the suspended " + cli.Human(x.Suspense.Amount, x.Decimals, x.Symbol)
		}
		return "Waiting for the return of " + left + ". An amount above the pool's outflow cap leaves in parts."
	case l == nil && a.Escrow == nil && untouched && !a.InUse() && a.NextNonce <= 1:
		return "Waiting for a deposit."
	}
	return ""
}

// isDue reports whether a return will be paid shortly.
func isDue(r client.Return) bool {
	return r.State == client.ReturnConfirming || r.State == client.ReturnSending || r.State == client.ReturnWaiting && r.Waits == "" && r.RetryAt == nil
}

package queries

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newPositionCmd() *cobra.Command {
	var w session.Who
	var wait, summaryOnly bool
	var deposit string
	cmd := session.ClientCommand(&cobra.Command{
		Use: "position", Short: "Show one account's balances, health factor and limits",
		Long: `Shows the position of your account, with a row for each asset that it holds or owes. Each simple
or escrow loan has its own account, so the command also lists the open loans of all your wallet's
keys on standard error, with the command that shows each.

Nodes see a transfer only once it is in a block. If the account already has collateral and no
deposit is pending, --wait watches for a new one for ten seconds. To wait for a transfer that may
take longer to appear, pass its transaction ID with --deposit. For an escrow loan, --wait waits
until the loan is granted.

If the deposit is still pending after --timeout, the exit code is 4. Bitcoin and Litecoin usually
need an hour, so pass --timeout 2h.`,
		Example: "  coffer position\n  coffer position --account 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 --json",
		Args:    cli.Args(cobra.NoArgs),
	}, true, w.NamingLoans("position", func(ctx context.Context, s *session.Session, _ []string) error {
		c, id, err := w.Look(ctx, s)
		if err != nil {
			return err
		}
		if _, err := c.Cluster(ctx); err != nil {
			return err
		}
		a, err := c.Account(ctx, id)
		if err != nil {
			return err
		}
		switch {
		case a.Escrow != nil && (wait || deposit != ""):
			err = awaitEscrow(ctx, s, c, id, deposit)
		case deposit != "":
			err = awaitDeposit(ctx, s, c, id, deposit)
		case wait:
			err = awaitCollateral(ctx, s, c, id, newDepositPolls)
		}
		if err != nil {
			return s.StoppedWaiting(err)
		}
		if wait || deposit != "" {
			if a, err = c.Account(ctx, id); err != nil {
				return err
			}
		}
		view.HideEscrowAddresses(a)
		if summaryOnly {
			summary, err := c.Summary(ctx, id)
			if err != nil {
				return err
			}
			return s.Show(summary, func(p *cli.Printer) { view.SummaryRows(p, summary) })
		}
		err = s.Show(a.Health, func(p *cli.Printer) {
			summary := view.SummaryOrNone(ctx, c, a)
			view.LoanRows(p, a, summary)
			pools := view.PoolsOrNone(ctx, c)
			view.PositionRows(p, a, pools, s.Reader(a))
			view.LimitRows(p, a, pools, s.Reader(a))
			view.OfferRows(p, a)
			view.SummaryRows(p, summary)
		})
		if err != nil {
			return err
		}
		return s.ShowNextStep(ctx, c, a, nil)
	}))
	w.Flags(cmd)
	cmd.Flags().BoolVar(&summaryOnly, "summary", false, "show only how the balances came about, including interest and liquidations")
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the account has collateral and no deposit is pending")
	cmd.Flags().StringVar(&deposit, "deposit", "", "like --wait, but first wait for the deposit with this transaction ID")
	return cmd
}

// DepositPoll is the pause between two looks at an account's deposits. Tests shorten it.
var DepositPoll = time.Second

// newDepositPolls is how often --wait looks for a transfer that no node has seen yet. That gives a
// chain with fast blocks the time to include one that was sent just before the command.
const newDepositPolls = 10

// awaitDeposit waits until the node knows the deposit of a transaction, and then for its credit.
func awaitDeposit(ctx context.Context, s *session.Session, c *client.Client, account, transaction string) error {
	for {
		f, err := c.Search(ctx, typed.Reference(transaction))
		if err != nil {
			return err
		}
		for _, x := range f.Finds {
			switch {
			case x.Account != account:
			case x.Kind == "ignored":
				return fmt.Errorf("the transfer will not be credited: %s", x.Detail)
			case x.Kind == "inflow":
				if err := awaitCollateral(ctx, s, c, account, 0); err != nil {
					return err
				}
				return checkCredited(ctx, c, account, x.ID)
			}
		}
		s.Waiting("Waiting for the transaction to appear.")
		if err := pauseBetweenPolls(ctx); err != nil {
			return err
		}
	}
}

// checkCredited fails if a deposit that is no longer pending has not been credited. id names the
// deposit or its transaction.
func checkCredited(ctx context.Context, c *client.Client, account, id string) error {
	deposits, err := c.Inflows(ctx, account)
	if err != nil {
		return err
	}
	for _, in := range deposits.Inflows {
		if (in.ID == id || ledger.DepositTransaction(in.ID) == id) && in.State != "CREDITED" && in.MergedInto == "" {
			return fmt.Errorf("the deposit has not been credited: see coffer show %s", in.ID)
		}
	}
	return nil
}

// depositsPerPage is the API's default limit, which applies to Client.Inflows.
const depositsPerPage = 50

// awaitCollateral waits until the account has supply, all of it counts as collateral, and no deposit
// is pending. If that is so from the start, it looks for a new deposit up to spare more times.
func awaitCollateral(ctx context.Context, s *session.Session, c *client.Client, account string, spare int) error {
	var newest string
	for first := true; ; first = false {
		// The deposits are read first, so that one that is credited meanwhile is in one of the answers.
		deposits, err := c.Inflows(ctx, account)
		if err != nil {
			return err
		}
		a, err := c.Account(ctx, account)
		if err != nil {
			return err
		}
		if first {
			warnIfIncomplete(s, len(deposits.Inflows), depositsPerPage, deposits.Next)
		}
		if len(deposits.Inflows) > 0 && deposits.Inflows[0].ID != newest {
			if newest = deposits.Inflows[0].ID; !first {
				spare = 0
			}
		}
		progress := depositProgress(a.Health, deposits)
		deadline, limited := ctx.Deadline()
		switch {
		case progress != "":
			spare = 0
		case spare == 0:
			return nil
		case spare == 1 || limited && time.Until(deadline) < 3*DepositPoll:
			s.Note("No new deposit has appeared. To wait for one, pass its transaction ID with --deposit.")
			return nil
		default:
			spare--
			progress = "No deposit is pending. Watching briefly for a new one."
		}
		s.Waiting(progress)
		if err := pauseBetweenPolls(ctx); err != nil {
			return err
		}
	}
}

// depositProgress describes what an account's collateral is waiting for, or "" if nothing is outstanding. A
// deposit that will not be credited under current conditions is not pending, because anybody can send one.
func depositProgress(h client.Health, deposits *client.Inflows) string {
	seen := func(x client.Sighting) bool { return x.Ignored == "" && x.Shortfall == nil }
	attested := func(x client.Inflow) bool { return x.State == "SWEEPING" || x.State == "WAITING" && x.Shortfall == nil }
	switch {
	case slices.ContainsFunc(deposits.Local, seen) || slices.ContainsFunc(deposits.Inflows, attested):
		return "A deposit has been seen. Waiting for it to be credited."
	case slices.ContainsFunc(h.Positions, func(p client.Position) bool { return p.Collateral != p.Supplied }):
		return "The deposit is credited. It will count as collateral once its block is final."
	case slices.ContainsFunc(h.Positions, func(p client.Position) bool { return !cli.IsZero(p.Supplied) }):
		return ""
	case slices.ContainsFunc(deposits.Inflows, func(x client.Inflow) bool { return x.Status == "action_required" }):
		return "Waiting for a deposit. An earlier one was not credited, and coffer history says why."
	}
	return "Waiting for a deposit."
}

func pauseBetweenPolls(ctx context.Context) error {
	select {
	case <-time.After(DepositPoll):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

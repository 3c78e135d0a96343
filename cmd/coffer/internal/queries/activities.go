package queries

import (
	"context"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newActivitiesCmd() *cobra.Command {
	var of session.Who
	var cursor string
	var limit int
	cmd := session.ClientCommand(&cobra.Command{
		Use: "activities", Short: "List an account's activities with their progress and next steps",
		Long: `Lists deposits, repayments, borrows, withdrawals, claims, liquidations and simple loans, newest
first. Each row shows the status, the confirmations and anything that you need to do, such as
topping up a deposit that is below the minimum.

In JSON, the status is action_required, processing, confirming, active, completed, failed or
expired. A credited deposit or repayment can remain active there.`,
		Example: "  coffer activities\n  coffer activities --account 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 --json",
		Args:    cli.Args(cobra.NoArgs),
	}, true, of.NamingLoans("activities", func(ctx context.Context, s *session.Session, _ []string) error {
		c, id, err := accountOrOwn(ctx, s, of)
		if err != nil {
			return err
		}
		if limit < 1 {
			return cli.Usagef("--limit %d: must be at least 1", limit)
		}
		l, err := c.Activities(ctx, id, cursor, limit)
		if err != nil {
			return err
		}
		return s.Show(l, func(p *cli.Printer) {
			p.Row("TIME", "TYPE", "AMOUNT", "STATUS", "CONFIRMED")
			for _, x := range append(l.Local, l.Activities...) {
				activityRow(p, x)
			}
			pageRows(p, l.Next, l.Since)
		})
	}))
	of.Flags(cmd)
	cmd.Flags().StringVar(&cursor, "cursor", "", cursorUsage)
	cmd.Flags().IntVar(&limit, "limit", 50, "maximum number of rows")
	return cmd
}

const cursorUsage = "continue from this cursor, which the previous page printed"

// pageRows end a page of a list that begins at the log entry since.
func pageRows(p *cli.Printer, next string, since uint64) {
	if next != "" {
		p.Row("For the next page, pass --cursor " + next)
	}
	if since > 1 {
		p.Row(fmt.Sprintf("This node's history is complete from log entry %d onward.", since))
	}
}

func activityRow(p *cli.Printer, x client.Activity) {
	confirmations := "–"
	if x.Required > 0 {
		confirmations = fmt.Sprintf("%d/%d", min(x.Confirmations, x.Required), x.Required)
	}
	reference := x.TxID
	switch {
	case x.Liquidation != 0:
		reference = fmt.Sprintf("liquidation %d", x.Liquidation)
	case x.Outflow != 0 && x.Inflow == "":
		reference = fmt.Sprintf("payout %d", x.Outflow)
	case x.Inflow != "":
		reference = x.Inflow
	}
	todo := x.Detail
	if x.Shortfall != nil && x.Kind != "loan" { // A loan's Detail names the amount, which is in another asset.
		decimals, symbol := x.Decimals, x.Symbol
		if x.Shortfall.TopUp {
			todo = fmt.Sprintf("%s short of the minimum of %s: %s", cli.Exact(x.Shortfall.Missing, decimals, symbol), cli.Exact(x.Shortfall.Minimum, decimals, symbol), todo)
			if until := x.Shortfall.ValidUntil; until != nil {
				todo += ". This amount is valid until " + until.Format(time.RFC3339)
			}
		} else { // to send what is missing would be a second deposit that is too small
			todo = fmt.Sprintf("each deposit must be at least %s (smaller ones are not added up): %s", cli.Exact(x.Shortfall.Minimum, decimals, symbol), todo)
		}
	}
	p.Row(x.Time.Format(time.RFC3339), view.EventLabel(x.Kind), cli.Unrounded(x.Amount, x.Decimals, x.Symbol), activityStatus(x), confirmations)
	p.Under(reference, todo)
}

// activityStatus names the status of an activity. The API calls a credited deposit or repayment
// active, but nothing more happens to it once it is final.
func activityStatus(x client.Activity) string {
	switch {
	case x.State != "CREDITED" || x.Status != "active":
		return view.Statuses.Of(x.Status)
	case x.Confirmations < x.Required:
		return "confirming"
	}
	return "completed"
}

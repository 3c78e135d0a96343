package queries

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newHistoryCmd() *cobra.Command {
	var asCSV, statement bool
	var of session.Who
	var cursor, from, to string
	var limit int
	cmd := session.ClientCommand(&cobra.Command{
		Use: "history", Short: "List your deposits, payouts and other events, or export them",
		Long: `Shows the account's history as far back as the node keeps it, newest first. Each deposit and payout
has one row, with its progress and anything that you need to do. The first column is the number of
the log entry. Use --cursor to continue where a page ended.

--csv exports the whole history, unless you pass --limit. A payout has one row for each state that
it passed through, so add up only the rows whose "final" column is true.

--statement exports a CSV file for spreadsheets and tax tools. It has one row for each movement,
including fees and interest, with a signed amount in whole coins and its value in US dollars. The
amounts add up to the account's balances, where debt is negative. A missing-history row names each
period of which the node has no records.

--from and --to limit the statement to a period, with its opening balances and its interest. Each
takes a year, a month or a day in UTC, and both are included: --from 2024 --to 2024 is that year.
For another time zone, give the times at which the period begins and ends, with their offset.`,
		Example: "  coffer history\n  coffer history --statement > statement.csv\n  coffer history --statement --from 2024-04-06 --to 2025-04-05 > tax-year.csv\n  coffer history --account 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 --csv > history.csv\n  coffer history --limit 10 --json",
		Args:    cli.Args(cobra.NoArgs),
	}, true, of.NamingLoans("history", func(ctx context.Context, s *session.Session, _ []string) error {
		if asCSV && s.JSON {
			return cli.Usagef("--csv and --json cannot be used together")
		}
		if statement && (asCSV || s.JSON || cursor != "" || s.Cmd.Flags().Changed("limit")) {
			return cli.Usagef("--statement always exports the whole history or period as CSV, so it cannot be used with --csv, --json, --cursor or --limit")
		}
		period, err := statementPeriod(s.Cmd, statement, from, to)
		if err != nil {
			return err
		}
		c, id, err := accountOrOwn(ctx, s, of)
		if err != nil {
			return err
		}
		if period != (client.Period{}) {
			return periodCSV(ctx, s, c, id, period)
		}
		if limit < 1 {
			return cli.Usagef("--limit %d: must be at least 1 (to export all rows, use --csv without --limit)", limit)
		}
		if (asCSV || statement) && !s.Cmd.Flags().Changed("limit") {
			limit = 0
		}
		h, err := c.History(ctx, id, cursor, limit)
		if client.IsCode(err, "UNKNOWN_ACCOUNT") && !asCSV && !statement && !s.JSON && of.SelectOnlyLoan(ctx, s) {
			id = of.Account
			h, err = c.History(ctx, id, cursor, limit)
		}
		if err != nil {
			return err
		}
		switch {
		case asCSV:
			return historyCSV(s, h)
		case statement:
			return statementCSV(s, h)
		}
		return s.Show(h, func(p *cli.Printer) { historyTable(ctx, p, c, id, cursor, limit, h) })
	}))
	cmd.Flags().BoolVar(&asCSV, "csv", false, "print CSV with amounts in base units")
	cmd.Flags().BoolVar(&statement, "statement", false, "print CSV for spreadsheets and tax tools, with signed amounts in whole coins and USD values")
	cmd.Flags().StringVar(&from, "from", "", "first year, month or day of the statement, such as 2024, 2024-04 or 2024-04-06 (default: the start of the history)")
	cmd.Flags().StringVar(&to, "to", "", "last year, month or day of the statement (default: now)")
	of.Flags(cmd)
	cmd.Flags().StringVar(&cursor, "cursor", "", cursorUsage)
	cmd.Flags().IntVar(&limit, "limit", 50, "maximum number of rows; --csv exports all rows unless this is set")
	return cmd
}

// accountOrOwn is a client and an account: the named one, or the wallet's.
func accountOrOwn(ctx context.Context, s *session.Session, of session.Who) (*client.Client, string, error) {
	if account := of.Account; account != "" {
		c, err := s.Client(nil)
		if err != nil {
			return nil, "", err
		}
		if id, err := s.AccountNamed(ctx, c, account); err == nil {
			account = id // otherwise the node reports the error
		} else if errors.Is(err, session.ErrOnlyLoans) || errors.Is(err, client.ErrLinkUnverified) {
			return nil, "", err
		}
		return c, account, nil
	}
	return of.Look(ctx, s)
}

// historyCSV writes the page with the columns of the HTTP form.
func historyCSV(s *session.Session, h *client.History) error {
	w := csv.NewWriter(s.Cmd.OutOrStdout())
	_ = w.Write(client.HistoryColumns) // w.Error reports any failure.
	for _, x := range h.Rows {
		_ = w.Write(x.Columns())
	}
	w.Flush()
	return w.Error()
}

// statementCSV writes the same file as the API's statement.
func statementCSV(s *session.Session, h *client.History) error {
	lines := [][]string{client.StatementColumns}
	for _, x := range h.Rows {
		lines = append(lines, x.Statement()...)
	}
	warnOfGaps(s, lines)
	return csv.NewWriter(s.Cmd.OutOrStdout()).WriteAll(lines)
}

// warnOfGaps repeats the periods that the lines of a statement name as missing.
func warnOfGaps(s *session.Session, lines [][]string) {
	for _, line := range lines {
		if len(line) > 1 && line[1] == client.KindMissingHistory {
			s.Warn("coffer: the statement may be incomplete, because this node has no records of %s. Another node may have them", client.MissingPeriod(line[len(line)-1]))
		}
	}
}

// statementPeriod reads --from and --to. It returns the zero period if neither was given.
func statementPeriod(cmd *cobra.Command, statement bool, from, to string) (client.Period, error) {
	for _, name := range []string{"from", "to"} {
		switch flag := cmd.Flags().Lookup(name); {
		case flag.Changed && !statement:
			return client.Period{}, cli.Usagef("--%s selects the period of a statement: add --statement", name)
		case flag.Changed && flag.Value.String() == "":
			return client.Period{}, cli.Usagef("--%s is empty: give a date such as 2024-03-31, or leave the flag out", name)
		}
	}
	period, err := client.ParsePeriod(from, to)
	if err != nil {
		return period, cli.UsageError(err)
	}
	return period, nil
}

// periodCSV writes the statement of a period, which only the node can compute.
func periodCSV(ctx context.Context, s *session.Session, c *client.Client, id string, period client.Period) error {
	lines, err := c.Statement(ctx, id, period)
	if err != nil {
		return err
	}
	warnOfGaps(s, lines)
	return csv.NewWriter(s.Cmd.OutOrStdout()).WriteAll(lines)
}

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
		warnIfIncomplete(s, len(l.Activities), limit, l.Next)
		return s.Show(l, func(p *cli.Printer) {
			view.ActivityTable(p, append(l.Local, l.Activities...))
			pageRows(p, l.Next, l.Since)
		})
	}))
	of.Flags(cmd)
	cmd.Flags().StringVar(&cursor, "cursor", "", cursorUsage)
	cmd.Flags().IntVar(&limit, "limit", 50, "maximum number of rows")
	return cmd
}

const cursorUsage = "continue from this cursor, which the previous page printed"

// warnIfIncomplete reports a gap in the node's archive, which ends a page early although more records exist.
func warnIfIncomplete(s *session.Session, rows, limit int, next string) {
	if next != "" && rows < limit {
		s.Warn("This node lacks a part of its archive, so older deposits and payouts may be missing.")
	}
}

// pageRows end a page of a list that begins at the log entry since.
func pageRows(p *cli.Printer, next string, since uint64) {
	if next != "" {
		p.Row("For the next page, pass --cursor " + next)
	}
	if since > 1 {
		p.Row(fmt.Sprintf("This node's history is complete from log entry %d onward.", since))
	}
}

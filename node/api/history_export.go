package api

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
	"github.com/danielgtaylor/huma/v2"
)

const csvType = "text/csv; charset=utf-8"

func wantsCSV(accept string) bool { return strings.HasPrefix(strings.TrimSpace(accept), "text/csv") }

type statementInput struct {
	ReadInput
	ID   string `path:"id" doc:"The account ID: 32 lowercase hex digits."`
	From string `query:"from" doc:"The first year, month or day of the period in UTC, or the time at which it begins. The default is the start of the history." example:"2024-01-01"`
	To   string `query:"to" doc:"The last year, month or day of the period in UTC, or the time before which it ends. The default is now." example:"2024-12-31"`
}

type statementReply struct {
	ContentType string `header:"Content-Type"`
	Disposition string `header:"Content-Disposition" doc:"The suggested file name."`
	AsOf        uint64 `header:"X-As-Of" doc:"The log index at which the statement was computed. Without an end, the amounts add up to the account's balances at this index."`
	Period      string `header:"X-Period" doc:"The period as start/end, where the end is excluded and .. is an open side. A node that omits this header ignores from and to."`
	Body        func(huma.Context)
}

func (s *server) statements(api huma.API) {
	op := huma.Operation{
		OperationID: "get-account-statement", Method: http.MethodGet, Path: "/v1/accounts/{id}/statement",
		Summary: "Download an account statement as CSV",
		Description: "The statement is meant for spreadsheets and tax tools. It has one row for each balance change, newest first, with a signed amount in whole coins and its value in US dollars. " +
			"The amounts add up to the account's balances. Debt is negative. A `missing-history` row names each period that the node lacks. " +
			"With `from` or `to`, it has the opening balances, movements and interest of that period. The status is 503 if this node's history does not cover the period.",
		Errors: []int{400, 404, 503},
		Responses: map[string]*huma.Response{"200": {Description: "OK", Content: map[string]*huma.MediaType{
			"text/csv": {Schema: &huma.Schema{Type: "string"}},
		}}},
	}
	huma.Register(api, op, func(ctx context.Context, in *statementInput) (*statementReply, error) {
		period, err := client.ParsePeriod(in.From, in.To)
		if err != nil {
			return nil, s.answer(s.problem(ledger.Malformed, err.Error()))
		}
		first := &historyInput{ReadInput: in.ReadInput, ID: in.ID, Limit: 1}
		v, _, err := s.accountHistory(ctx, first) // A rejection must come before the first byte of the file.
		lines := s.rowLines(v, first, 0, client.HistoryRow.Statement)
		if err == nil && period != (client.Period{}) {
			lines, err = s.periodLines(ctx, v, in.ID, period)
		}
		if err != nil {
			return nil, s.answer(err)
		}
		return &statementReply{
			ContentType: csvType, Disposition: `attachment; filename="coffer-` + in.ID + `.csv"`, AsOf: v.Height, Period: period.String(),
			Body: func(ctx huma.Context) { s.export(ctx, in.ID, client.StatementColumns, lines) },
		}, nil
	})
}

func historyLines(x client.HistoryRow) [][]string { return [][]string{x.Columns()} }

// lineSource calls write with the lines of a CSV file until it returns false.
type lineSource func(ctx context.Context, write func(lines [][]string) bool) error

// rowLines is the source of an account's rows, all of them if limit is 0.
func (s *server) rowLines(v view, in *historyInput, limit int, lines func(client.HistoryRow) [][]string) lineSource {
	return func(ctx context.Context, write func([][]string) bool) error {
		n := 0
		return s.historyRows(ctx, v, in, func(x client.HistoryRow, _ string) bool {
			n++
			return write(lines(x)) && n != limit
		})
	}
}

// export streams a CSV file. A long history takes no more memory than a short one, and the export
// ends when the caller leaves.
func (s *server) export(ctx huma.Context, account string, columns []string, source lineSource) {
	ctx.SetStatus(http.StatusOK)
	w := csv.NewWriter(ctx.BodyWriter())
	gone := w.Write(columns)
	err := source(ctx.Context(), func(lines [][]string) bool {
		for _, line := range lines {
			gone = w.Write(line) // After one failure, every write fails.
		}
		return gone == nil
	})
	if err != nil {
		if ctx.Context().Err() == nil {
			s.log.Warn("api: export aborted", "account", account, "err", err)
		}
		panic(http.ErrAbortHandler) // A truncated file must not look complete.
	}
	w.Flush()
}

// periodLines returns the source of a statement for a period, or the reason why this node cannot give one.
func (s *server) periodLines(ctx context.Context, v view, account string, p client.Period) (lineSource, error) {
	if p.From.After(v.now()) {
		return nil, s.problem(ledger.Malformed, "from: the period has not begun, because the ledger time is "+v.now().Format(time.RFC3339))
	}
	period, err := s.history.Period(ctx, v.State, account, p.From, p.To)
	if incomplete := new(history.IncompleteError); errors.As(err, &incomplete) {
		return nil, s.incompletePeriod(v, account, p, incomplete)
	}
	if err != nil {
		return nil, s.noHistory(err)
	}
	gaps, err := s.gapRows(v, account, p)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, write func([][]string) bool) error {
		for _, x := range gaps {
			if !write(x.Statement()) {
				return nil
			}
		}
		return period.Steps(ctx, func(step history.Step) bool {
			var lines [][]string
			for _, x := range v.rows(step, account) {
				s.records(v).describeReturn(&x)
				for _, line := range x.Statement() {
					if step.Boundary {
						line[len(line)-1] = boundaryNote(x.Kind, step.IndexDistance)
					}
					lines = append(lines, line)
				}
			}
			return write(lines)
		})
	}, nil
}

// boundaryNote describes a row at the start or end of a period, and says if its interest is an estimate.
func boundaryNote(kind string, distance time.Duration) string {
	note := "Interest up to the end of the period"
	if kind == history.KindOpeningBalance {
		note = "Balance at the start of the period"
	}
	if distance == 0 {
		return note
	}
	return fmt.Sprintf("%s. The interest is interpolated: the nearest recorded index is %s away", note, distance)
}

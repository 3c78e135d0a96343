package api

import (
	"context"
	"encoding/csv"
	"net/http"
	"strings"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/danielgtaylor/huma/v2"
)

const csvType = "text/csv; charset=utf-8"

func wantsCSV(accept string) bool { return strings.HasPrefix(strings.TrimSpace(accept), "text/csv") }

type statementInput struct {
	ReadInput
	ID string `path:"id" doc:"The account ID: 32 lowercase hex digits."`
}

type statementReply struct {
	ContentType string `header:"Content-Type"`
	Disposition string `header:"Content-Disposition" doc:"The suggested file name."`
	AsOf        uint64 `header:"X-As-Of" doc:"The log index at which the amounts add up to the account's balances."`
	Body        func(huma.Context)
}

func (s *server) statements(api huma.API) {
	op := huma.Operation{
		OperationID: "get-account-statement", Method: http.MethodGet, Path: "/v1/accounts/{id}/statement",
		Summary: "Download an account statement as CSV",
		Description: "The statement is meant for spreadsheets and tax tools. It has one row for each balance change, newest first, with a signed amount in whole coins and its value in US dollars. " +
			"The amounts add up to the account's balances. Debt is negative.",
		Errors: []int{400, 404, 503},
		Responses: map[string]*huma.Response{"200": {Description: "OK", Content: map[string]*huma.MediaType{
			"text/csv": {Schema: &huma.Schema{Type: "string"}},
		}}},
	}
	huma.Register(api, op, func(ctx context.Context, in *statementInput) (*statementReply, error) {
		first := &historyInput{ReadInput: in.ReadInput, ID: in.ID, Limit: 1}
		v, _, err := s.accountHistory(ctx, first) // A refusal must come before the first byte of the file.
		if err != nil {
			return nil, s.answer(err)
		}
		return &statementReply{
			ContentType: csvType, Disposition: `attachment; filename="coffer-` + in.ID + `.csv"`, AsOf: v.Height,
			Body: func(ctx huma.Context) {
				s.export(ctx, v, first, 0, client.StatementColumns, client.HistoryRow.Statement)
			},
		}, nil
	})
}

func historyLines(x client.HistoryRow) [][]string { return [][]string{x.Columns()} }

// export streams rows as CSV, all of them if limit is 0. A long history takes no more memory
// than a short one, and the export ends when the caller leaves.
func (s *server) export(ctx huma.Context, v view, in *historyInput, limit int, columns []string, lines func(client.HistoryRow) [][]string) {
	ctx.SetStatus(http.StatusOK)
	w := csv.NewWriter(ctx.BodyWriter())
	gone, n := w.Write(columns), 0
	err := s.historyRows(ctx.Context(), v, in, func(x client.HistoryRow, _ string) bool {
		for _, line := range lines(x) {
			gone = w.Write(line) // After one failure, every write fails.
		}
		n++
		return gone == nil && n != limit
	})
	if err != nil {
		if ctx.Context().Err() == nil {
			s.log.Warn("api: export aborted", "account", in.ID, "err", err)
		}
		panic(http.ErrAbortHandler) // half a file must not look like a whole one
	}
	w.Flush()
}

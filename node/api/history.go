package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/internal/admission"
	"github.com/danielgtaylor/huma/v2"
)

// historyLag bounds the wait for the history to reach a view. After a snapshot it never does.
const historyLag = 250 * time.Millisecond

func (s *server) histories(api huma.API) {
	s.statements(api)
	op := huma.Operation{
		OperationID: "get-account-history", Method: http.MethodGet, Path: "/v1/accounts/{id}/history",
		Summary:     "List an account's history with prices and fees, newest first",
		Description: "The history comes from this node's own database, and is complete from the log index in `since`. It begins with a `missing-history` row for each period that the node lacks. The response is JSON, or CSV if you send `Accept: text/csv`. A CSV request without `limit` returns the entire history.",
		Errors:      []int{400, 404, 503},
		Responses: map[string]*huma.Response{"200": {Description: "OK", Content: map[string]*huma.MediaType{
			"application/json": {Schema: api.OpenAPI().Components.Schemas.Schema(reflect.TypeOf(client.History{}), true, "")},
			"text/csv":         {Schema: &huma.Schema{Type: "string"}},
		}}},
	}
	huma.Register(api, op, func(ctx context.Context, in *historyInput) (*historyReply, error) {
		if in.period {
			return nil, s.answer(s.problem(ledger.Malformed, "the history does not take from or to: use /v1/accounts/ID/statement for a period"))
		}
		csv := wantsCSV(in.Accept)
		v, h, err := s.accountHistory(ctx, in)
		if err != nil {
			return nil, s.answer(err)
		}
		out := &historyReply{ContentType: "application/json", Vary: "Accept", AsOf: h.AsOf, Next: h.Next}
		if !csv {
			body, err := json.Marshal(h)
			out.Body = func(ctx huma.Context) {
				ctx.SetStatus(http.StatusOK)
				_, _ = ctx.BodyWriter().Write(body) // the caller has gone if this fails
			}
			return out, err
		}
		out.ContentType = csvType
		limit := in.Limit
		if in.whole {
			out.Next, limit = "", 0
		}
		out.Body = func(ctx huma.Context) {
			s.export(ctx, in.ID, client.HistoryColumns, s.rowLines(v, in, limit, historyLines))
		}
		return out, nil
	})
}

type historyInput struct {
	ReadInput
	ID     string `path:"id" doc:"The account ID: 32 lowercase hex digits."`
	Cursor string `query:"cursor" doc:"The value of next from the previous page."`
	Limit  int    `query:"limit" minimum:"1" maximum:"200" default:"50"`
	Accept string `header:"Accept" doc:"Set this to text/csv to receive CSV."`

	whole  bool // no limit was asked for
	period bool // from or to was given
}

// Resolve notes what the library hides behind the default.
func (in *historyInput) Resolve(ctx huma.Context) []error {
	in.whole = ctx.Query("limit") == ""
	in.period = ctx.Query("from") != "" || ctx.Query("to") != ""
	return nil
}

type historyReply struct {
	ContentType string `header:"Content-Type"`
	Vary        string `header:"Vary"`
	AsOf        uint64 `header:"X-As-Of" doc:"The value of asOf, for CSV responses."`
	Next        string `header:"X-Next-Cursor" doc:"The value of next, for CSV responses."`
	Body        func(huma.Context)
}

// accountHistory is one page, and the view that it was read at.
func (s *server) accountHistory(ctx context.Context, in *historyInput) (view, *client.History, error) {
	v, err := s.fresh(ctx, in.read())
	if err != nil {
		return v, nil, err
	}
	if _, err := client.ParseAccount(in.ID); err != nil {
		return v, nil, s.problem(ledger.Malformed, err.Error())
	}
	s.awaitHistory(ctx, v.Height)
	out := &client.History{Rows: []client.HistoryRow{}}
	limit, last := min(max(in.Limit, 1), maxPage), ""
	err = s.historyRows(ctx, v, in, func(x client.HistoryRow, cursor string) bool {
		if len(out.Rows) == limit {
			out.Next = last
			return false
		}
		out.Rows, last = append(out.Rows, x), cursor
		return true
	})
	if err != nil {
		return v, nil, err
	}
	if len(out.Rows) == 0 && !v.has(in.ID) {
		return v, nil, s.problem(ledger.UnknownAccount, in.ID)
	}
	out.AsOf, out.Since = v.Height, s.history.Since()
	return v, out, nil
}

// awaitHistory waits until the history has the commands of a view, which is published a moment earlier.
func (s *server) awaitHistory(ctx context.Context, height uint64) {
	ctx, cancel := context.WithTimeout(ctx, historyLag)
	defer cancel()
	for last, more := s.history.Now(); last < height && ctx.Err() == nil; last, more = s.history.Now() {
		resume := admission.Idle(ctx)
		select {
		case <-more:
		case <-ctx.Done():
		}
		resume()
	}
}

// historyRows calls yield with the rows after the input's cursor, each with the cursor that follows
// it, until it returns false. A cursor is the LogIndex of the last record shown and how many of its
// rows were. LogIndex 0 stands for the rows that precede the newest record.
func (s *server) historyRows(ctx context.Context, v view, in *historyInput, yield func(x client.HistoryRow, cursor string) bool) error {
	from, skip, below := uint64(0), 0, uint64(0)
	if in.Cursor != "" {
		height, shown, ok := strings.Cut(in.Cursor, "-")
		h, err := strconv.ParseUint(height, 10, 63)
		n, err2 := strconv.Atoi(shown)
		if !ok || err != nil || err2 != nil || n < 0 {
			return s.badCursor()
		}
		if from, skip = h, n; from > 0 {
			below = from + 1
		}
	}
	gaps, err := s.gapRows(v, in.ID, client.Period{})
	if err != nil {
		return err
	}
	return s.noHistory(s.history.Statement(ctx, v.State, in.ID, below, func(step history.Step) bool {
		rows, height := v.rows(step, in.ID), step.Height
		if step.Current {
			rows, height = slices.Concat(gaps, rows), 0
		}
		for i, x := range rows {
			s.records(v).describeReturn(&x)
			cursor := fmt.Sprintf("%d-%d", height, i+1)
			if step.Current && i == len(rows)-1 {
				cursor = fmt.Sprintf("%d-0", step.Height) // Newer records would not add up with these rows.
			}
			if (height != from || i >= skip) && !yield(x, cursor) {
				return false
			}
		}
		return true
	}))
}

func (s *server) noHistory(err error) error {
	if errors.Is(err, history.ErrUnavailable) {
		return s.rejection(unavailable, "this node cannot read its history database at the moment: try another node. The ledger is not affected")
	}
	return err
}

package api

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strconv"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/logarchive"
	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
)

// LogArchive is the certified log that a node keeps for guardians.
type LogArchive interface {
	// ReadEncoded returns the page that begins at a height.
	ReadEncoded(from uint64) ([]byte, error)
}

type logInput struct {
	From uint64 `query:"from" required:"true" minimum:"1" doc:"The log index of the first entry."`
}

// logPages registers the route of the log. It answers like logarchive.Store.ServeHTTP, but with
// this API's problem documents.
func (s *server) logPages(api huma.API, archive LogArchive) {
	huma.Register(api, huma.Operation{
		OperationID: "get-log", Method: http.MethodGet, Path: logarchive.Path, Summary: "Download a page of the certified log", Errors: []int{404, 410, 503},
		Description: "Guardians replay this log, which `coffer guardian` downloads and verifies. A page holds consecutive log entries and a certificate that covers them. Status 404 means that the cluster has named no guardians. Status 410 means that this node lacks the entry, and the header `" + logarchive.NextHeader + "` gives the log index at which its archive continues.",
		Responses: map[string]*huma.Response{
			"200": {Description: "A compressed page of the log", Content: map[string]*huma.MediaType{
				"application/octet-stream": {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary"}},
			}},
			"204": {Description: "The archive has no certified entry at or above this log index yet"},
		},
	}, func(_ context.Context, in *logInput) (*huma.StreamResponse, error) {
		return &huma.StreamResponse{Body: func(ctx huma.Context) {
			_, w := humago.Unwrap(ctx)
			s.writeLogPage(w, archive, in.From)
		}}, nil
	})
}

func (s *server) writeLogPage(w http.ResponseWriter, archive LogArchive, from uint64) {
	var page []byte
	err := logarchive.ErrNoLog
	if archive != nil {
		page, err = archive.ReadEncoded(from)
	}
	w.Header().Set("Cache-Control", "no-store")
	var pruned *logarchive.PrunedError
	switch {
	case err == nil:
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = w.Write(page) // A reader that has left needs no answer.
	case errors.Is(err, logarchive.ErrNothingNew):
		w.WriteHeader(http.StatusNoContent)
	case errors.Is(err, logarchive.ErrNoLog):
		s.write(w, s.problem(unknownLogEntry, "the cluster has named no guardians"))
	case errors.Is(err, logarchive.ErrBusy):
		s.write(w, s.problem(unavailable, "the log archive is not open"))
	case errors.As(err, &pruned):
		next := strconv.FormatUint(pruned.Next, 10)
		w.Header().Set(logarchive.NextHeader, next)
		s.write(w, newProblem(http.StatusGone, unknownLogEntry, "its archive continues at log index "+next))
	default:
		p := s.problem(internal, "")
		s.log.Error("cannot read the log archive", slog.String("request", p.RequestID), slog.Any("err", err))
		s.write(w, p)
	}
}

// books serves the whole ledger as of the last state root, for guardians.
func (s *server) books(api huma.API) {
	huma.Register(api, huma.Operation{
		OperationID: "get-books", Method: http.MethodGet, Path: "/v1/books", Summary: "Download the latest certified state snapshot", Errors: []int{404, 503},
		Description: "Guardians and auditors use this snapshot, which `coffer guardian` downloads and verifies. The response is a sequence of length-prefixed CBOR frames. It begins with a certificate from more members than the signing threshold, followed by the state. A new snapshot is available every minute.",
		Responses: map[string]*huma.Response{"200": {Description: "Length-prefixed CBOR frames", Content: map[string]*huma.MediaType{
			"application/octet-stream": {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary"}},
		}}},
	}, func(_ context.Context, _ *struct{}) (*huma.StreamResponse, error) {
		c, ok := s.b.StrongCertificate()
		if !ok {
			return nil, s.problem(unknownCertificate, "")
		}
		books, err := s.b.View().BooksUnder(c)
		if err != nil {
			return nil, s.problem(unknownProof, "")
		}
		return &huma.StreamResponse{Body: func(ctx huma.Context) {
			_, w := humago.Unwrap(ctx)
			w.Header().Set("Content-Type", "application/octet-stream")
			out := bufio.NewWriterSize(w, 1<<20)
			if err := ledger.WriteBooks(out, books, c); err == nil {
				_ = out.Flush() // A reader that gets a truncated download notices that its end is missing.
			}
		}}, nil
	})
}

package api

import (
	"bufio"
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/coffer-network/coffer/ledger"
)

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

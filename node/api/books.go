package api

import (
	"bufio"
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/coffer-network/coffer/ledger"
)

// books are the whole state under the last root, for guardians.
func (s *server) books(api huma.API) {
	huma.Register(api, huma.Operation{
		OperationID: "get-books", Method: http.MethodGet, Path: "/v1/books", Summary: "The whole state under the last root, with who approved it", Errors: []int{404, 503},
		Description: "For guardians and auditors: coffer guardian reads and checks it. A certificate of more members than can sign together, then the state, as frames of a length and CBOR. A new one each minute.",
		Responses: map[string]*huma.Response{"200": {Description: "Frames", Content: map[string]*huma.MediaType{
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
				_ = out.Flush() // the reader has gone, and finds that its books have no end
			}
		}}, nil
	})
}

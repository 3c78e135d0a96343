package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
)

const pathSegment = "/v1/archive/{number}"

type segmentInput struct {
	Number uint64 `path:"number" minimum:"1" doc:"The number of the segment, counted from 1."`
}

// segments registers the route from which guardians restore archived records. The function linked returns
// the hash of the archive's head before a segment and then the segment's encoding, or nil if the node lacks it.
func (s *server) segments(api huma.API, linked func(number uint64) []byte) {
	huma.Register(api, huma.Operation{
		OperationID: "get-segment", Method: http.MethodGet, Path: pathSegment, Summary: "Download a segment of the archive", Errors: []int{404, 503},
		Description: "A segment holds finished deposits, payouts and batches that have left the ledger's state. `coffer guardian` downloads those that it lacks, and verifies them against the archive's head in a certified state. Status 404 means that this node lacks the segment.",
		Responses: map[string]*huma.Response{
			"200": {Description: "The 32-byte hash of the archive's head before the segment, followed by the segment in CBOR", Content: map[string]*huma.MediaType{
				"application/octet-stream": {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary"}},
			}},
		},
	}, func(_ context.Context, in *segmentInput) (*huma.StreamResponse, error) {
		b := linked(in.Number)
		if b == nil {
			return nil, s.problem(unknownLogEntry, "it lacks this segment of the archive")
		}
		return &huma.StreamResponse{Body: func(ctx huma.Context) {
			_, w := humago.Unwrap(ctx)
			w.Header().Set("Cache-Control", "no-store")
			w.Header().Set("Content-Type", "application/octet-stream")
			_, _ = w.Write(b) // A reader that has left needs no answer.
		}}, nil
	})
}

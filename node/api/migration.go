package api

import (
	"slices"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
)

// servedBeforeMigration lists the operations that concern the node itself, and the downloads from which guardians learn
// which payouts were planned. All others can rely on a protocol version under which this release operates.
var servedBeforeMigration = []string{
	"healthz", "readyz", "get-status", "get-genesis", "node", "vote-rules", "backup", "keys", "get-log", "get-books", "get-segment",
}

// awaitMigration answers with a retryable error while the node can only replay its ledger.
func (s *server) awaitMigration(ctx huma.Context, next func(huma.Context)) {
	v := s.b.View()
	if !v.NeedsMigration() || slices.Contains(servedBeforeMigration, ctx.Operation().OperationID) {
		next(ctx)
		return
	}
	_, w := humago.Unwrap(ctx)
	s.write(w, s.rejection(unavailable, "this node's ledger is still at protocol version %d, so the node is catching up or waiting for the cluster to migrate: "+
		"try again later, or use another node", v.Version))
}

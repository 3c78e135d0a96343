package node

import (
	"context"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/archive"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
)

const (
	// archiveDir holds the records that the ledger has archived, within the node's directory.
	archiveDir = "archive"
	// fetchArchiveEvery is the time between two attempts to fill the archive's gaps.
	fetchArchiveEvery = 10 * time.Second
)

// serveArchive answers the peers' requests for segments.
func serveArchive(peers *p2p.Host, store *archive.Store) {
	server := &archive.Server{Store: store}
	peers.HandleRequest(worker.RequestArchive, func(_ context.Context, from p2p.ID, request []byte) ([]byte, error) {
		return server.Answer(ledger.MemberID(from), request)
	})
}

// fetchArchive fills the archive's gaps from the other members, until ctx ends.
func fetchArchive(ctx context.Context, m *member, asker worker.Asker) {
	tick := time.NewTicker(fetchArchiveEvery)
	defer tick.Stop()
	for {
		var peers []archive.Peer
		for _, other := range m.View().Epoch().Members {
			if other.ID != m.self {
				peers = append(peers, func(ctx context.Context, request []byte) ([]byte, error) {
					return asker.Request(ctx, p2p.ID(other.ID), worker.RequestArchive, request)
				})
			}
		}
		m.app.records.Fetch(ctx, peers)
		if !worker.Wait(ctx, tick.C) {
			return
		}
	}
}

package node

import (
	"context"
	"fmt"
	"path/filepath"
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

// WriteArchiveSegment adds a segment to the archive of the stopped node in dir, and returns the head that
// follows before. It is meant for benchmarks. A node serves the segment only if its ledger's
// State.Archive is that head or a later one.
func WriteArchiveSegment(dir string, before ledger.ArchiveHead, g *ledger.Segment) (ledger.ArchiveHead, error) {
	head, err := archive.Write(filepath.Join(dir, archiveDir), before, g)
	if err != nil {
		return before, fmt.Errorf("write segment %d of the archive: %w", g.Number, err)
	}
	return head, nil
}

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

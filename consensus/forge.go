package consensus

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// ServerName returns a member's name in Raft's requests, for the Byzantine member of `coffer chaos`.
func ServerName(m ledger.MemberID) string { return string(serverID(m)) }

// ForgeSnapshot takes a snapshot and returns its stream as a leader would send it, but with a false Raft index. It is
// for the Byzantine member of `coffer chaos`, and sends nothing itself.
func (c *Consensus) ForgeSnapshot(index uint64) (raft.SnapshotMeta, []byte, error) {
	if err := c.raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return raft.SnapshotMeta{}, nil, fmt.Errorf("take a snapshot: %w", err)
	}
	list, err := c.snaps.List()
	if err != nil || len(list) == 0 {
		return raft.SnapshotMeta{}, nil, errors.Join(errors.New("there is no snapshot yet"), err)
	}
	meta, r, err := c.snaps.Open(list[0].ID)
	if err != nil {
		return raft.SnapshotMeta{}, nil, err
	}
	defer r.Close()
	head, err := readPrefix(r, c.cfg.Cluster)
	if err != nil {
		return raft.SnapshotMeta{}, nil, err
	}
	rest, err := io.ReadAll(r)
	head.Index = index
	stream := append(frame(streamMagic, head.format(), ledger.Marshal(head)), rest...)
	meta.Index, meta.Size = index, int64(len(stream))
	return *meta, stream, err
}

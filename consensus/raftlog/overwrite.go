package raftlog

import (
	"fmt"

	"github.com/dgraph-io/badger/v4"
	"github.com/hashicorp/raft"
)

// Overwrite replaces stored entries and returns when they are durable. A crash leaves each entry
// either old or new. It is meant for repairs while raft does not run.
func (s *Store) Overwrite(ls []*raft.Log) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	values := make([][]byte, len(ls))
	for i, l := range ls {
		if l.Index == 0 || l.Index < s.first || l.Index > s.last {
			return fmt.Errorf("overwrite entry %d: %w", l.Index, raft.ErrLogNotFound)
		}
		if values[i] = encode(l); len(values[i]) > MaxEntry {
			return fmt.Errorf("entry %d of %d bytes: %w", l.Index, len(values[i]), ErrTooLarge)
		}
	}
	if err := s.write(len(ls), func(t *badger.Txn, i int) error { return t.Set(logKey(ls[i].Index), values[i]) }); err != nil {
		return fmt.Errorf("overwrite raft log entries: %w", err)
	}
	return nil
}

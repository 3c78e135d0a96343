// Package raftlog stores Raft's log, term and vote in Badger. It guarantees that:
//
//   - Data stored by a call that has returned survives a crash or a power loss.
//   - The log is one contiguous run of entries, whenever a crash occurs.
//   - After a failed write, the store accepts no more writes.
//
// The caller decides what the entries mean and which of them may be deleted.
package raftlog

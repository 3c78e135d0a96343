// Package history stores one node's record of past log entries. For each entry that had an effect,
// a [Record] holds the log index, ledger time, result code, request and events. The API serves
// account activity, statements, event streams and charts from these records.
//
// The ledger does not depend on the history and, except in [Store.Cut], never waits for it. A full
// disk, a damaged file or an expensive query affects only the history. All nodes create the same
// record for the same log index, and an entry that Raft replays after a restart is stored only
// once.
//
// A [Recorder] creates the records, and a [Store] keeps them in segment files of a bounded total
// size. [Store.Since] reports the log index from which the history is complete. DESIGN.md describes
// the design.
package history

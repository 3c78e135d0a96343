// Package transcript defines what package ledgertest writes for the differential test in package
// recorded: the log entries that the clusters of tests apply, with the result of today's ledger.
//
// The package is copied into the source tree of a release, so it imports nothing.
package transcript

// Entry is one log entry. A transcript is a stream of entries in the encoding of package gob.
//
// Tests continue from one state in several ways, and also change states directly. An entry therefore
// applies either to the state after an earlier entry, or to a snapshot.
type Entry struct {
	Follows  int    // the index of the earlier entry
	Snapshot []byte // nil unless the entry applies to it

	Command []byte
	// Recovery marks a disaster recovery. Command then holds its certificate, and Gone the members
	// whose seats it gives up.
	Recovery bool
	Gone     [][32]byte
	// Complete marks a complete recovery, whose proof is in Command. If the ledger refuses the proof, it is executed
	// like any other entry, as it is when a node finds it in a history.
	Complete bool
	// Unsigned marks an entry whose signatures all count as valid, except the text Forged.
	Unsigned bool

	Code string
	Head [32]byte
	// State is the SHA-256 hash of the snapshot after the entry. Heads cover the state only now and
	// then, and hashing it takes far longer than most entries, so it is nil after most clocks and prices.
	State []byte
}

// Forged is the invalid signature of an unsigned entry.
const Forged = "forged"

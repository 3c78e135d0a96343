// Package keystore stores the data that a node must never lose: key shares, pre-parameters, joined
// sessions, persisted approvals, the last position of the Raft log, and finished signatures (spec:
// signing §11). It guarantees that:
//
//   - Every write is on disk before the call returns.
//   - Each record is encrypted under the operator's passphrase and bound to its location, so it
//     cannot be substituted for another record.
//   - Insert-only records are never overwritten.
//
// The package has no knowledge of protocol rounds, the ledger or the network. It wipes a key share
// only when the caller presents proof from a certificate, and the ledger decides whether that proof
// is sufficient.
//
// Only one process may use a directory at a time. All methods are safe for concurrent use.
package keystore

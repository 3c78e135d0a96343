// Package core defines the types that several subjects of the ledger share:
//
//   - Results: codes (code.go), events (event.go) and the causes of halts (sentences1.go).
//   - Configuration: the genesis and its validation (genesis.go, genesis_check.go), listed chains
//     and assets (listing.go), settings (setting.go) and protocol versions (version.go).
//   - Members: identities (identity.go), epochs (epoch.go) and certificates (certificate.go).
//   - Formats: attestations (attestation.go), attested values (attested.go) and proposals
//     (proposal.go).
//   - Records: a deposit (deposit.go) and a payout with the diagram of its states (payout.go).
//
// [Env] is the part of the state that every subject may read and none may change.
//
// Most of these types are hashed or signed, so their CBOR keys, codes and texts are fixed for
// every released protocol version. A new field must be omitted from the encoding while it is unused.
//
// The package owns no table and applies no log entry. A type that only one subject needs belongs
// to that subject.
package core

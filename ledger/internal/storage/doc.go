// Package storage provides the ledger's encoding and its sorted maps. [Marshal] and [Unmarshal]
// implement deterministic CBOR. A [Table] is a copy-on-write B-tree, and [Rows] stores packed
// records in pages, for collections with millions of entries.
//
// Invariants:
//
//   - A value has one encoding, and Unmarshal rejects any other.
//   - Iteration follows the order of the keys.
//   - A copy takes constant time and shares memory with its original. Call [Table.Share] before
//     you copy a table, and never change a stored value in place.
//
// The package does not know what the values mean. Package ledger decides when to copy a state
// and when to roll it back.
package storage

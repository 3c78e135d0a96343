// Package batches defines the records of what the members are asked to sign. A [Batch] is a
// transaction, a key ceremony or a test signature, and an [Attempt] is one planned version of it
// (batch.go). The package also defines planned transactions (transactions.go), their Bitcoin
// transaction IDs (txid.go) and the order in which sets of signers take turns (turns.go).
//
// Invariants:
//
//   - All attempts of a payment consume the same anchor, so at most one of them can confirm.
//   - An attempt determines its transaction completely.
//   - The signers of a turn depend only on the attempt and the number of the turn.
//
// The package owns no table. Packages committee and payouts create and change batches, and
// ledger.State.Check verifies their anchors.
package batches

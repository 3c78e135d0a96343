// Package proofs builds the Merkle sum tree of what the cluster owes its accounts (tree.go), and
// creates and verifies the proof of one account's balances (proof.go).
//
// Invariants:
//
//   - Each node covers the hashes and the sums of both of its children.
//   - The root depends only on the accounts and their suspended deposits, not on the order of
//     writes or the layout of pages.
//   - A finished [Tree] is never changed, so copies of the state can share it.
//   - [AccountProof.Verify] needs only the genesis hash, and no state.
//
// Package lending tracks which accounts have changed, and package ledger decides when to compute
// a state root. A proof says nothing about the coins in custody.
package proofs

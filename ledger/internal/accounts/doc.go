// Package accounts defines the [Account] record, its packed form (pack.go), the marks that the
// risk index stores with it (marks.go) and an account's payout list (payout_list.go). Package
// lending writes these records, and package proofs hashes them.
//
// Invariants:
//
//   - An account's positions are sorted by pool, and none is empty.
//   - The packed form is covered by the state root. Fields are added only at its end, and the list
//     of names that it abbreviates is closed.
//   - Marks are derived data and are not covered by the state root.
//
// The table of accounts and all operations on balances are in package lending.
package accounts

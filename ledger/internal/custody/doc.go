// Package custody records what the cluster holds on the external chains:
//
//   - Addresses: their derivation (vaults.go) and the table of watched addresses (watches.go).
//   - Holdings: Bitcoin coins (coins.go), and the nonces and balances of addresses (sender.go).
//   - Deposits: their table (deposit_table.go), and those that a reorganization can still reverse
//     (recent.go).
//   - Safety: the records of reconciliation (balance.go) and halts (halt.go).
//
// Invariants:
//
//   - A watched address is never changed or removed, so one running hash covers all of them.
//   - Coins are numbered in the order of their arrival, so that reconciliation can leave out those
//     that arrived after it began.
//   - A halt of the asset that pays a chain's fees also halts the assets that depend on it.
//
// The package cannot reach balances or pools. Package ledger credits deposits (ledger/inflow.go)
// and reconciles custody (ledger/solvency.go), and package payouts spends the coins.
package custody

// Package icp is the chain adapter for the Internet Computer. It builds transfers on the ICP ledger
// and on the ledgers of ICRC-1 tokens, with one payout in each (tx.go), and it follows the blocks
// of those ledgers (watch.go). The adapter guarantees that:
//
//   - Reads and Finish accept only such transfers.
//   - A transfer is reported only from a block that links to a certified tip.
//   - A payout is reported as unpaid only after the network has certified a time at which no copy
//     of it can execute any longer, and every block up to that time has been read.
//
// Addresses are watched by account identifier, because the ICP ledger's blocks contain nothing
// else. View.Vaults and Ask.At use the ICRC-1 notation of principal and subaccount, because token
// ledgers report balances only in that form.
//
// Blocks and balances are verified with the root key in Config, so an endpoint cannot fabricate
// state. The adapter also compares the certified time with the clock, so an endpoint cannot serve
// outdated state for long.
package icp

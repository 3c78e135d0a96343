// Package solana is the chain adapter for Solana. It builds transactions that pay SOL or a token
// (tx.go), and it follows the chain (watch.go). The follower finds deposits and the cluster's own
// payouts from the state of accounts. The adapter guarantees that (spec: outflows §5.1):
//
//   - Reads and Finish accept only a single transfer that is guarded by the marker of its nonce. At
//     most one transaction with a given nonce can therefore pay, however many were signed.
//   - Only finalized state decides whether a payout happened. The adapter draws no conclusion from
//     a chain node not knowing a signature.
//
// Solana provides no proofs, so the adapter trusts the chain node for state and history. A wrong
// answer is caught by a second endpoint or outvoted by the other members.
package solana

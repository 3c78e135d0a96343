// Package payouts takes a payout from its acceptance to its settlement:
//
//   - Acceptance: accept.go, payee.go and fees.go.
//   - Queue: table.go, queue.go, wait.go, the borrower's collateral (gates.go), outflow caps
//     (caps*.go) and pauses (pause.go).
//   - Planning: plan.go, gas estimates (gas.go, estimates.go), later attempts (replace.go,
//     fee_absurd.go) and the rules of older protocol versions (legacy*.go).
//   - The check before signing: verify.go.
//   - Settlement: facts.go, settle.go, states.go, liabilities.go and loss.go.
//   - Decisions by vote: votes.go, hold.go and floats.go.
//   - Sweeps of deposits to a vault: sweep.go, sweep_deposits.go and sweep_fee.go.
//
// Each family of chains implements the interface in planner.go: Bitcoin in bitcoin_*.go, all EVM
// networks in ethereum_*.go, and Solana and ICP in numbered*.go.
//
// Invariants:
//
//   - A payout changes its state only along the transitions in states.go.
//   - A payout that was planned is refunded or planned again only after it is proven unpaid.
//   - No two batches share an anchor, and every attempt of a batch consumes its anchor.
//   - An attempt is settled under the protocol version that planned it.
//
// The package calls lending, custody and committee directly, and reaches the rest of the state
// through [Host] and [ExecutionHost]. Package ledger credits swept deposits and counts votes. The
// node builds, signs and broadcasts the transactions.
package payouts

// Package payouts takes a payout from its acceptance to its settlement:
//
//   - Acceptance: accept.go and payee.go.
//   - Queue: queue.go, wait.go, outflow caps (caps.go) and pauses (pause.go).
//   - Planning: plan.go, numbered.go, bitcoin_pool.go, gas.go and estimates.go.
//   - Later attempts: replace.go and descendants.go.
//   - The check before signing: verify.go.
//   - Settlement: facts.go, settle.go, states.go, loss.go and decisions by vote (votes.go).
//   - Sweeps of deposits to a vault: sweep.go, sweep_fee.go and ether.go.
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

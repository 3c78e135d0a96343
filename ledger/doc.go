// Package ledger is the replicated state machine of a Coffer cluster. It keeps the
// accounts, pools, deposits, payouts, members and votes, and it plans the transactions
// that the members sign.
//
// [NewState] creates a [State] from a [Genesis]. [State.Execute] applies one log entry
// and extends the hash chain of heads. It is deterministic: the same entries produce the
// same state and the same head on every node. It returns no error. A rejected entry has
// a [Code], and an entry that panics is rolled back. Readers work on a copy from
// [State.View] or [State.Frozen].
//
// The package does no I/O. Package consensus orders the log, package chains reads and
// writes the external chains, and package tss signs transactions.
//
// The main files, by subject:
//
//   - Execution: state.go, apply.go, tick.go (scheduled work), rules.go (protocol
//     versions), check.go (invariants) and containment.go (what halts after a panic).
//   - Requests: judge.go (common checks), intent.go (actions) and refusal.go.
//   - Attestations: attestation.go (formats) and attest.go (counting).
//   - Lending: pool.go, lending.go, rates.go, health.go, liquidation.go, loan.go (simple
//     loans), offer.go and bond.go.
//   - Deposits: inflow.go, sweep.go and reverse.go (reorganizations).
//   - Payouts: payout.go (acceptance), outflow.go (states), queue.go, plan.go, numbered.go
//     (Solana and ICP), replace.go (later attempts), verify.go and settle.go.
//   - Safety limits: outcap.go (outflow caps), solvency.go (reconciliation) and pause.go.
//   - Governance: proposal.go, vote.go, change.go (membership), epoch.go, keys.go,
//     reshare.go and quench.go (disaster recovery).
//   - Storage: table.go, rows.go, accounts.go, accounts_root.go and snapshot.go.
//
// Identifiers use some older names: an Intent is a request, an Inflow is a deposit, an
// Outflow is a payout, and the rules version is the protocol version.
//
// Read DESIGN.md in this directory before you change the package. The rules that it
// implements are specified in docs/protocol.
package ledger

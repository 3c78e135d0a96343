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
// # Packages
//
// Each subject is a package below internal, with a doc.go that lists its files. A package
// imports only packages that precede it here:
//
//	storage    deterministic CBOR and copy-on-write tables
//	core       shared types: codes, events, the genesis, attestations and proposals
//	accounts   the account record and its packed form
//	proofs     the liabilities tree and account proofs
//	batches    the records of batches and attempts, and signing turns
//	committee  members, epochs, key ceremonies, blame and the counting of facts
//	custody    watched addresses, coins, nonces, deposit records and halts
//	lending    pools, balances, interest, health, liquidation, bonds and offers
//	payouts    the queue, outflow caps, planning, sweeps and settlement
//	escrows    loans against bitcoin that stays out of the pool
//
// # Files
//
// This package holds the state, applies log entries and implements the rules that span subjects.
//
// State and execution:
//
//	state.go              State and its copies
//	subjects.go           the part of the state that each subject gets
//	tables.go             read-only wrappers of the tables
//	tables_generated.go   the generated part of those wrappers
//	exports.go            exported names that are implemented in the packages below
//	stress_exports.go     execution without hashes, for simulations
//	testhook.go           access to internals for tests
//	apply.go              Execute, Apply, rollback and the state root
//	tick.go               scheduled work
//	check.go              invariants
//	containment.go        what halts after a panic
//	strike.go             log entries that operators skip
//	root_schedule.go      when an extra state root is due
//	rules.go              protocol versions
//	conversion.go         converting the state to a newer version; rules3.go has the steps to version 3
//	stablecoin_rates.go   the conversion to version 7
//	snapshot.go           snapshots
//	certified_state.go    the certified state that guardians keep
//	replay.go             resuming execution from a snapshot
//
// Requests:
//
//	request.go            parsing, common checks and previews
//	verdict.go            signature checks
//	intent.go             dispatch by action
//	payout.go             borrows, withdrawals, their limits and payout lists
//	liquidation.go        requests to liquidate and to cover a deficit
//	offer.go              requests to place, cancel and fill offers
//	token_return.go       requests to return an unlisted token
//	bond.go               requests to lock and release bonds
//	wallets.go            linked wallets
//	refusal.go            the details of a rejection
//	prune.go              limits on idle accounts
//	archive.go            moving finished records out of the state
//
// Attestations, deposits and reconciliation:
//
//	attestation.go        the formats of log entries
//	attest.go             dispatch by kind; time, prices, fee rates and heights
//	bundle.go             periodic attestations that share a log entry
//	scanned.go            how far members have read each chain
//	sequences.go          each asset's payment numbers on the Internet Computer
//	inflow.go             crediting a deposit on any chain (inflow, then credit)
//	unfinal.go            deposits that are credited before they are final; legacy_unfinal.go has older rules
//	reverse.go            reorganizations and unplanned spends
//	chain_halt.go         reporting and lifting the halt of one chain
//	conflict.go           transactions that make a reversed deposit impossible
//	deposit_quote.go      how much to deposit for a repayment, a top-up or a loan
//	solvency.go           reconciliation
//	ether_height.go       the height at which members attest deposits of ether
//	shortage.go           the balance checks that guardians repeat
//
// Loans:
//
//	loan.go               simple loans, with loan_defer.go
//	loan_return.go        their automatic return; loan_return_view.go reads it, and legacy_loan_return.go has older rules
//	loan_remainder.go     the small debt that would hold up a return
//	loan_pruned.go        reviving a pruned loan for a late deposit
//	loan_unsigned.go      simple loans that are opened without a signature
//	escrow_loan.go        escrow loans in requests, attestations and the tick; escrow_queries.go reads them
//	escrow_interest.go    the fixed rates of escrow loans, and the liquidity for them
//	placement.go          custodians: the record of a placed coin, and the request to take one
//	placement_phases.go   keeping, recalling and defaulting on a coin; placement_fee.go pays for keeping it
//	protection.go         grace periods and delays of liquidation
//	unread_tokens.go      grace periods for tokens that too few members can read
//	held_funds.go         an account as it would be if Coffer had done its part; legacy_hidden_ether.go has an older rule
//	rescue.go             applying those funds to a loan at risk
//	losses.go             held funds and funds in transit when bad debt is booked
//	quote.go              scratch states for queries
//
// Governance:
//
//	vote.go, veto.go      counting votes and depositors' vetoes
//	vote_expiry.go        how long votes last
//	vote_overlap.go       proposals that concern the same thing
//	vote_queries.go       awaited votes, and a proposal's impact on loans
//	proposal.go           the terms and effects of proposals
//	threshold_cut.go      the schedule of passed cuts of a liquidation threshold
//	listing.go            adding chains and assets
//	fee_limits.go         votes on a chain's fee limits
//	treasury.go           payments from a pool's treasury
//	networks.go           queries about further EVM networks
//	epoch.go              epoch activation
//	rekey.go              key rotation
//	rekey_ethereum.go     Ethereum addresses under retired keys
//	key_notice.go         members' signatures of new keys
//	equivocation.go       fines for members who approved conflicting heads
//	external_bond.go      bonds on Bitcoin
//	cover_limit.go        limiting supply to what those bonds cover
//	cover_forecast.go     the theft cover at a later block or after a proposal
//	heartbeat.go          guardians' reports that they follow the ledger
//	settlement.go         deducting the guardians' payments from accounts
//
// Disaster recovery:
//
//	disaster_recovery.go         resuming after too many members lost their data
//	disaster_recovery_nonces.go  using up the nonces that a lost history may have signed
//	disaster_recovery_losses.go  counting the bitcoin that a lost history spent
//	lost_payouts.go              votes that record a lost history's payouts
//	complete_recovery.go         resuming from a history that has the plan of every signature
//	recovery_proof.go            the witnesses that prove a history complete
//
// Identifiers use some older names: an Intent is a request, an Inflow is a deposit, an
// Outflow is a payout, and the rules version is the protocol version.
//
// Read DESIGN.md in this directory before you change the package. The rules that it
// implements are specified in docs/protocol.
package ledger

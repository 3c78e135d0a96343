// Package accidents tests that a cluster of honest members survives ordinary trouble without an operator.
// Its members run Raft with its network transport, package consensus, the ledger and the attestation plan,
// in virtual time. Links, disks and clocks are simulated.
//
// No signing sessions run. A payout counts as signed once a quorum holds a certificate for it, which is
// the precondition of a session, and the key shares of a committee change come from package plantest.
package accidents

// Package committee manages the members and their keys:
//
//   - Membership: who may attest (membership.go), and the queue of changes (change.go).
//   - Keys: epochs (epoch.go), key generation (keygen.go), resharing (reshare.go), wiping of old key
//     shares (wipe.go) and recovery drills (drill.go).
//   - Signing: rosters and retries of attempts (attempts.go), and blame (blame.go).
//   - Facts: counting attestations until they reach a quorum (tally.go).
//
// Invariants, most of which [State.CheckCommittee] verifies:
//
//   - Epoch numbers increase, and each activation has a certificate of the previous epoch.
//   - At most one epoch is being prepared, and a resharing never changes a public key.
//   - No member has wiped the key shares that are in use.
//   - Only the attestations of current members count towards a fact.
//
// The package cannot reach accounts, pools or payouts. Package ledger counts votes, activates an
// epoch and fines members. Key shares never enter the ledger: package tss holds them.
package committee

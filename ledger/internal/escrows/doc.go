// Package escrows implements escrow loans, whose bitcoin stays at an address of its own (docs/protocol/escrow.md):
//
//   - The record and its indexes: record.go, state.go and check.go.
//   - Opening and granting a loan: open.go.
//   - Coins that arrive, are reversed or are spent: coins.go.
//   - Liquidation: seize.go, and the guardians' signatures in cosign.go.
//   - The cluster's signatures of permits and collections: sign.go.
//   - Work that waits for a time or a height: schedule.go.
//   - Disaster recoveries: lost_history.go.
//
// Invariants:
//
//   - A permit is planned only for a CLOSED escrow, and an escrow that may have a permit never opens again.
//   - The cluster signs a collection only after the guardians have, and refunds its liquidator only if the
//     cluster has not signed it or it can no longer confirm.
//   - Escrow coins are in no pool and not in custody. Package lending sees them only as collateral.
//
// The collateral has no pool of its own, because every rule about pools, from reconciliation to the symbols in
// released clients, would have needed an exception for it. Package escrow has the scripts and the arithmetic.
package escrows

// Package lending implements pools, balances, interest and liquidation:
//
//   - State and tables: state.go, pool.go, pool_table.go, account_table.go and recent_roots.go.
//   - Operations: supply, borrow, repay and withdraw (operations.go), the shares of queued payouts
//     (locked.go), refunds (refund.go), and interest (interest.go, fixed_rate.go).
//   - Health: health.go, the risk index (risk.go), prices (oracle.go, twap.go, stale_prices.go),
//     deposits that are not final (unfinal.go, reversal.go), balances on a halted chain (chain_halt.go) and the
//     collateral that a withdrawal must leave (min_collateral.go).
//   - Liquidation: liquidation.go, liquidation_record.go, grace periods (first_dip.go,
//     repay_grace.go, delay.go) and the use of suspended deposits, both a borrower's (rescue.go)
//     and a liquidator's (liquidation_funds.go).
//   - Losses: bad debt (booking.go), funds that arrive after it is booked (recovery.go), deficits
//     (deficit.go, deficit_charge.go) and their cover (insurance.go, bond.go, bond_debt.go).
//   - Write-offs of protocol version 3, which later versions only complete: writeoff.go and
//     reinstatement.go. Rules that version 6 has replaced: legacy.go.
//   - The treasury's income (treasury.go) and accounts that guardians have paid (settlement.go).
//   - The collateral and the liquidator of an escrow loan: escrow.go and escrow_liquidator.go.
//   - Offers: offer.go, offer_fill.go and offer_view.go.
//   - The last of a simple loan's debt: remainder.go.
//   - Queries: views.go, limits.go and the details of rejections (refusal.go).
//
// Invariants, which check.go verifies (spec: lending §14):
//
//   - A pool's cash, debt and deficit cover the claims of its suppliers and its treasury.
//   - A pool's supply and debt shares equal the sums over its accounts.
//   - Every unit that was credited is accounted for, and the reserved amount equals the open payouts.
//
// The package cannot reach a batch, a coin or a key. It asks [Host] for what depends on other
// subjects. Package ledger authenticates requests, rolls back rejected operations, and implements
// simple loans and the decision to delay a liquidation.
package lending

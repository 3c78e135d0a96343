package ledger

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
)

// Coins delay a liquidation, the price falls further, and debt is written off before they count.
// They are worth more than the shortfall, so in the end the lenders lose nothing.
func TestCoinsThatDelayedALiquidationPayItsWrittenOffDebt(t *testing.T) {
	for name, tc := range map[string]struct {
		asset    string
		purpose  Purpose
		obstacle Proposal
	}{
		"repayment":                   {"usdc.sol", PurposeRepay, stop("", FlagHalt)},
		"repayment, wrong address":    {"usdc.sol", PurposeSupply, stop("", FlagHalt)},
		"collateral":                  {"icp", PurposeSupply, stop("", FlagHalt)},
		"collateral of a paused pool": {"icp", PurposeSupply, stop("icp", FlagPaused)},
	} {
		t.Run(name, func(t *testing.T) {
			w := newProtectionWorld(1)
			if failure := w.failureOf(func() { w.playReinstatement(tc.asset, tc.purpose, tc.obstacle) }); failure.kind != "" {
				t.Fatalf("%s: %s\n%s", failure.kind, failure.detail, strings.Join(w.trace, "\n"))
			}
		})
	}
}

func (w *wholeWorld) playReinstatement(asset string, purpose Purpose, obstacle Proposal) {
	const debt = "usdc.sol"
	lender, borrower := w.lendAgainst(debt, "btc") // 250,000 USD against 10 BTC
	w.carry(obstacle)
	to, _ := w.s.AddressOf(borrower.id, w.s.Pools.at(asset).Chain, purpose)
	w.transfer(to, asset, w.worth(asset, 60_000))
	w.settle()
	liquidateAt := func(price uint64, want Code) {
		w.prices["btc"] = price
		w.pass(15_000)
		w.pass(65_000)
		if code := w.ask(lender, address.Command{
			Action: address.ActionLiquidate, Borrower: must(hexBytes16(borrower.id)), Pool: debt, Amount: w.s.Grammar().MaxAmount(debt),
			CollateralPool: "btc", MaxFee: w.units("btc", n("0")),
		}); code != want {
			w.fail("a liquidation has another result", "%s, want %s", code, want)
		}
	}
	liquidateAt(29_000e8, Grace)
	liquidateAt(22_000e8, OK)
	if w.owes(borrower) || w.s.Pools.at(debt).Deficit.IsZero() {
		w.fail("the write-off is postponed", "%+v", w.s.Accounts.at(borrower.id).Positions)
	}
	if code := w.ask(borrower, w.plainPayout(address.ActionClaim, asset, w.worth(asset, 60_000), payeePlain)); code == OK {
		w.fail("the coins are claimed", "after the write-off")
	}
	w.checkState()
	for _, p := range w.lifts() {
		w.carry(p)
	}
	w.settle()
	w.progress(15_000)
	w.checkState()
	if deficit := w.s.Pools.at(debt).Deficit; !deficit.IsZero() || w.s.Reinstatable.len() > 0 {
		w.fail("lenders bear the loss", "%s, with %d records", deficit, w.s.Reinstatable.len())
	}
	// The shortfall was about 40,500 USD.
	h, _ := w.s.Health(borrower.id)
	if left, _ := lessOrZero(h.CollValue, h.DebtValue).Uint64(); left < 19_000e8 || left > 20_000e8 {
		w.fail("the borrower is left with another amount", "%d", left)
	}
}

package ledger_test

import (
	"encoding/json"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A refused Intent leaves an effect that says why, with the numbers of the state
// it was judged on; one that the prelude refuses leaves none.
func TestRefusedEvent(t *testing.T) {
	c, lender, borrower := dipped(t, "4700000000000")
	for name, tc := range map[string]struct {
		by           Wallet
		cmd          address.Command
		code         Code
		limit, found string
	}{
		"health":    {borrower, c.BorrowUSDT("5000000000"), HealthFactor, "1000000000000000000", "895238075969161412"},
		"liquidity": {borrower, c.BorrowUSDT("500000000000"), NoLiquidity, At(&c.State.Pools, "usdt.eth").Cash.String(), "500000000000"},
		"minimum":   {borrower, c.BorrowUSDT("1"), BelowMin, "1000000", "1"},
		"healthy":   {lender, liquidateCommand(c, borrower, "10000000000", "", "0"), Healthy, "1000000000000000000", "1016216191371"},
		"fee":       {lender, c.Payout(address.ActionWithdraw, "usdt.eth", "10000000000", PayeeETH, "1"), FeeTooHigh, "1", ""},
		"same":      {lender, c.BorrowUSDT("5000000000"), SameAsset, "0", LendingOf(c.State).SuppliedIn(AccountOf(c, lender), "usdt.eth").String()},
		"fee eats":  {lender, c.Payout(address.ActionWithdraw, "usdt.eth", "10000000000", PayeeETH, "10000000000"), BelowMin, "10000000001", "10000000000"},
		"no number": {borrower, liquidateCommand(c, borrower, "10000000000", "", "0"), SelfLiquidation, "", ""},
	} {
		w := *c
		w.State = c.State.View()
		if code := w.Ask(tc.by, tc.cmd); code != tc.code {
			t.Fatalf("%s: %s, want %s", name, code, tc.code)
		}
		e, ok := w.Event(EventRefused)
		var r RefusalRecord
		if !ok || json.Unmarshal([]byte(e.Note), &r) != nil {
			t.Fatalf("%s: events %+v", name, w.Last.Events)
		}
		if e.Account != AccountOf(c, tc.by) || r.Code != tc.code || r.Limit != tc.limit || tc.found != "" && r.Found[:min(8, len(r.Found))] != tc.found[:min(8, len(tc.found))] {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

package client_test

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// The liquidator supplies nothing of the borrowed asset, so it cannot take the collateral
// of 500 USD. It has the rest of the debt written off, once.
func TestLiquidatorHasBadDebtWrittenOff(t *testing.T) {
	h := newHunt(t, apitest.NewWithKeys(t))
	h.lend(100_000)
	h.feed("btc", 1_000_000)
	id := h.borrower(30_000, map[string]uint64{"btc": 100_000_000})
	h.fall(500)
	h.believed()
	took, _ := h.round()
	if len(took) != 1 || took[0].WrittenOff == "" || !near(h.owed(id), 500_000_000, 1_000) {
		t.Fatalf("%+v; the borrower owes %d", took, h.owed(id))
	}
	h.fall(500) // Interest makes new bad debt, which is not worth a request.
	if took, _ := h.round(); len(took) != 0 {
		t.Errorf("in the next round: %+v", took)
	}
}

// In a pool with a deficit the liquidator repays as much as it may withdraw.
func TestLiquidatorKeepsToDeficitLimit(t *testing.T) {
	h := newHunt(t, apitest.NewWithKeys(t))
	signer, lender := h.person(map[string]uint64{"usdt.eth": 100_000_000_000})
	h.feed("usdt.eth", 10_000_000_000)
	insolvent := h.borrower(35_000, map[string]uint64{"btc": 100_000_000})
	h.borrower(26_000, map[string]uint64{"btc": 100_000_000})
	h.fall(30_000)
	h.believed()
	a, err := h.bot.Client.PrepareLiquidation(h.ctx, signer.ID(), lender, client.Liquidation{Borrower: insolvent, Debt: "usdt.eth", Collateral: "btc", Amount: "max"})
	if err == nil {
		_, err = h.bot.Client.Submit(h.ctx, signer, a)
	}
	if err != nil {
		t.Fatal(err)
	}
	may := h.View().MaxWithdraw(h.bot.Account, "usdt.eth")
	if took, skips := h.round(); len(took) != 1 || !may.Less(fixed.New(10_000_000_000)) || !h.View().MaxWithdraw(h.bot.Account, "usdt.eth").IsZero() {
		t.Errorf("with a limit of %s it took %+v and skipped %v", may, took, skips)
	}
}

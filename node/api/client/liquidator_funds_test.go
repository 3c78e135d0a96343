package client_test

import (
	"errors"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func underNewestRules(g *ledger.Genesis) { g.Version = ledger.NewestRules }

func TestLiquidatorSpendsASuspendedDeposit(t *testing.T) {
	h := newHunt(t, apitest.NewWithKeys(t, underNewestRules, func(g *ledger.Genesis) {
		g.Pools[slices.IndexFunc(g.Pools, func(p ledger.PoolParam) bool { return p.Asset == "usdt.eth" })].SupplyCap = fixed.New(61_000e6)
	}))
	h.lend(60_000)
	id := h.borrower(35_000, map[string]uint64{"btc": 1e8})
	h.feed("usdt.eth", 20_000e6)
	h.fall(41_000)
	h.believed()
	h.bot.Least = big.NewInt(2_000 * dollar)
	if took, skips := h.round(); len(took) != 0 || !slices.Equal(skips, []string{id[:4] + " UNPROFITABLE"}) {
		t.Fatalf("the suspended balance does not count as a cost: %+v %v", took, skips)
	}
	h.bot.Least = nil
	took, _ := h.round()
	if len(took) != 1 || !near(bigInt(t, took[0].Repaid), 20_000e6, 5e6) {
		t.Fatalf("liquidated %+v", took)
	}
	x, err := h.bot.Client.Explain(h.ctx, took[0].LogIndex)
	if err != nil || !x.Agrees || x.Liquidation.FromSuspended != took[0].Repaid {
		t.Errorf("the explanation is %+v: %v", x, err)
	}
	history, err := h.bot.Client.History(h.ctx, h.bot.Account, "", 50)
	if err != nil || !slices.ContainsFunc(history.Rows, func(r client.HistoryRow) bool {
		return r.Kind == "liquidation-payment" && r.SuspenseChange == "-"+took[0].Repaid
	}) {
		t.Errorf("the history is %+v: %v", history, err)
	}
}

func TestScanReturnsToTheLargestDebtAndMissesNoLoan(t *testing.T) {
	h := newHunt(t, apitest.NewWithKeys(t))
	h.lend(60_000)
	var ids []string // The older of two equal loans owes slightly more.
	for _, usdt := range []uint64{7_000, 3_500, 3_500, 700} {
		ids = append(ids, h.borrower(usdt, map[string]uint64{"btc": usdt * 1e8 / 35_000}))
		h.fall(50_000)
	}
	h.fall(41_000)
	var scan client.AtRiskScan
	read := func(ends bool, want ...string) {
		t.Helper()
		for i, id := range want {
			page, last, err := scan.Next(h.ctx, h.bot.Client, 1)
			if err != nil || len(page.Accounts) != 1 || page.Accounts[0].ID != id || last != (ends && i == len(want)-1) {
				t.Fatalf("page %d is %+v, want %s: %v", i, page, id, err)
			}
			h.Tick(5 * time.Minute) // Interest takes the next loan past the value in the cursor.
		}
	}
	read(true, ids[0], ids[1], ids[0], ids[2], ids[0], ids[3])
	read(false, ids[0])
	if _, err := h.bot.Client.AtRiskByDebt(h.ctx, ids[0], 1); !client.IsCode(err, "MALFORMED") {
		t.Errorf("a cursor of the other order gives %v", err)
	}
}

func TestMinCollateralSaysHowToClearTheDebt(t *testing.T) {
	h := newHunt(t, apitest.NewWithKeys(t, underNewestRules, func(g *ledger.Genesis) {
		g.Pools[slices.IndexFunc(g.Pools, func(p ledger.PoolParam) bool { return p.Asset == "usdt.eth" })].MinBorrow = fixed.New(500e6)
	}))
	h.lend(60_000)
	c := h.bot.Client
	s, id := h.person(map[string]uint64{"btc": 10_000_000})
	if _, err := c.Borrow(h.ctx, s, id, client.Payout{Pool: "usdt.eth", Amount: "500000000", To: payee}); err != nil {
		t.Fatal(err)
	}
	h.Settle()
	h.Deposit(id, "usdt.eth", ledger.PurposeRepay, 490e6)
	h.fall(50_000)
	_, err := c.Withdraw(h.ctx, s, id, client.Payout{Pool: "btc", Amount: "9500000", To: s.ID().Address})
	p, ok := errors.AsType[*client.Problem](err)
	if !ok || p.Code != "MIN_COLLATERAL" {
		t.Fatal(err)
	}
	for _, want := range []string{"repay address", "$500", "0.09 BTC"} {
		if !strings.Contains(p.Error(), want) {
			t.Errorf("%q lacks %q", p, want)
		}
	}
	if _, err := c.Withdraw(h.ctx, s, id, client.Payout{Pool: "btc", Amount: "max", To: s.ID().Address}); err != nil {
		t.Error(err)
	}
}

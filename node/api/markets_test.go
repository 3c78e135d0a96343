package api_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestPoolShowsItsRateModel(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	p, err := w.client.Pool(w.ctx, "usdt.eth")
	if err != nil {
		t.Fatal(err)
	}
	m, _ := w.View().Market("usdt.eth")
	par := m.Pool.Param
	want := client.RateModel{Base: par.Base, Optimal: par.Opt, Slope1: par.S1, Slope2: par.S2}
	if p.RateModel == nil || *p.RateModel != want || want.Optimal == 0 {
		t.Errorf("got %+v, want %+v", p.RateModel, want)
	}
}

func TestChainShowsItsFloatTargets(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	st, err := w.client.Status(w.ctx)
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(w.View().Chains, func(c ledger.ChainParam) bool { return c.Name == ledger.Ethereum })
	float := w.View().Chains[i].Float.String()
	want := map[string]string{"gas": float, "hot": float}
	if got := st.Chains[i].FloatTargets; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestLargestDepositStillFitsAfterInterest(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Pools[1].SupplyCap = fixed.New(150_000_000_000) }))
	id := w.borrower()
	if _, err := w.client.Borrow(w.ctx, w.wallet.SignerBTC(), id, client.Payout{Pool: "usdt.eth", Amount: "20000000000", To: payee}); err != nil {
		t.Fatal(err)
	}
	w.Settle()
	pool := func(id string) client.Pool {
		p, err := w.client.Pool(w.ctx, id)
		if err != nil {
			t.Fatal(err)
		}
		return p.Pool
	}
	quoted, err := fixed.Parse(pool("usdt.eth").MaxDeposit)
	if err != nil || quoted.Less(fixed.New(49_990_000_000)) || pool("btc").MaxDeposit != "" {
		t.Fatalf("the largest deposits are %s (%v) and %q", quoted, err, pool("btc").MaxDeposit)
	}
	w.Wait(12 * time.Hour)
	if room, _ := fixed.Parse(*pool("usdt.eth").SupplyRoom); room.Less(quoted) {
		t.Errorf("%s was quoted, but only %s fits after half a day", quoted, room)
	}
}

func TestLargestDepositRespectsTheCoverLimit(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Params.TheftCoverBps = 10_000 }))
	if p, err := w.client.Pool(w.ctx, "btc"); err != nil || p.MaxDeposit != "0" {
		t.Errorf("without bonds: %+v, %v", p, err)
	}
}

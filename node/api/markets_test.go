package api_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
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

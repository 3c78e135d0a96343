package api_test

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// An account on the Internet Computer has two forms. Exchanges ask for the 64 digits, but a token's ledger knows only
// the other form. Tokens are therefore sent to that form, and a token payout to the digits is rejected with an
// explanation.
func TestAccountsOnTheInternetComputer(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		g.Chains = append(g.Chains, ledger.ChainParam{Name: ledger.ICP, CAIP2: "icp:test", MinRate: 1, MaxRate: 1})
		g.Wallets = slices.DeleteFunc(slices.Clone(g.Wallets), func(id string) bool { return id == "icp:test" })
		for _, a := range []ledger.AssetParam{
			{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: ledger.ICP, Gas: 10_000},
			{ID: "usdc.icp", Symbol: "USDC", Decimals: 6, Chain: ledger.ICP, Token: "xevnm-gaaaa-aaaar-qafnq-cai", Gas: 10_000, Stable: true},
		} {
			p := g.Pools[0]
			p.Asset = a.ID
			g.Assets, g.Pools = append(g.Assets, a), append(g.Pools, p)
		}
		slices.SortFunc(g.Chains, func(a, b ledger.ChainParam) int { return cmp.Compare(a.Name, b.Name) })
		slices.SortFunc(g.Assets, func(a, b ledger.AssetParam) int { return cmp.Compare(a.ID, b.ID) })
		slices.SortFunc(g.Pools, func(a, b ledger.PoolParam) int { return cmp.Compare(a.Asset, b.Asset) })
	}))
	a, err := w.client.Open(w.ctx, w.wallet.SignerETH())
	if err != nil {
		t.Fatal(err)
	}
	at := map[string]client.Address{}
	for _, id := range []string{"icp", "usdc.icp"} {
		asset, err := w.client.AssetNamed(w.ctx, id)
		if err != nil {
			t.Fatal(err)
		}
		if at[id], err = w.client.DepositAddress(w.ctx, a.ID, asset, client.Supply); err != nil {
			t.Fatal(err)
		}
	}
	digits, text := at["icp"].Address, at["usdc.icp"].Address
	if b, err := hex.DecodeString(digits); err != nil || len(b) != 32 || at["icp"].ICRC1 != text || at["usdc.icp"].ICRC1 != "" {
		t.Errorf("%+v", at)
	}
	if same, err := address.ParseICPAccount(text); err != nil || same.Owner == nil || same.ID != digits {
		t.Errorf("%s is not %s: %v", text, digits, err)
	}
	for _, form := range []string{digits, text} {
		if f, err := w.client.Search(w.ctx, form); err != nil || len(f.Finds) != 1 || f.Finds[0].Account != a.ID {
			t.Errorf("search %s: %+v, %v", form, f, err)
		}
	}
	const exchange = "a7218db708c35689495871c3c6860504503ab2a545630809dd8609130331b0c2"
	status, h, p := w.get("/v1/pools/usdc.icp?to=" + exchange)
	if w.problem(status, h, p, 422, "DESTINATION_REFUSED"); !strings.Contains(fmt.Sprint(p), "does not accept 64-digit account identifiers") {
		t.Errorf("a token to 64 digits: %v", p)
	}
	if _, err := w.client.PayoutFee(w.ctx, "icp", exchange, ""); err != nil {
		t.Errorf("ICP to 64 digits: %v", err)
	}
}

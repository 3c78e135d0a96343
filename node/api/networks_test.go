package api_test

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// onBase serves a cluster with a rollup, and returns an account that supplies 1,000 USDC there.
func onBase(t *testing.T, change ...func(*ledger.Genesis)) (*world, string) {
	t.Helper()
	w := serve(t, apitest.NewWithBase(t, change...))
	a := check(w.client.Open(w.ctx, w.wallet.SignerETH()))(t)
	w.Deposit(a.ID, "usdc.base", ledger.PurposeSupply, 1_000_000_000)
	w.Wait(0)
	return w, a.ID
}

func (w *world) chain(name string) client.Chain {
	w.t.Helper()
	all := check(w.client.Cluster(w.ctx))(w.t).Chains
	return all[slices.IndexFunc(all, func(c client.Chain) bool { return c.Name == name })]
}

func TestNetworksShareAccountAddressesButNoVaults(t *testing.T) {
	w, account := onBase(t)
	base, eth := w.chain("base"), w.chain("eth")
	if base.Kind != "op" || base.Title != "Base" || !base.TokenReturns || eth.Kind != "" || eth.Title != "Ethereum" || w.chain("btc").TokenReturns {
		t.Errorf("chains %+v and %+v", base, eth)
	}
	if len(base.Vaults) != 2 || len(base.Floats) != 2 || len(base.FloatTargets) != 2 || base.Vaults[0].Address == eth.Vaults[0].Address {
		t.Errorf("the vaults of base: %+v", base)
	}
	assets := check(w.client.Assets(w.ctx))(t)
	for _, purpose := range []string{client.Supply, client.Repay} {
		here := check(w.client.DepositAddress(w.ctx, account, assets["usdc.base"], purpose))(t)
		there := check(w.client.DepositAddress(w.ctx, account, assets["usdt.eth"], purpose))(t)
		if here.Address != there.Address || here.CAIP2 != apitest.BaseCAIP2 {
			t.Errorf("%s addresses %+v and %+v", purpose, here, there)
		}
	}
	if err := w.client.CheckAddresses(w.ctx, check(w.client.Account(w.ctx, account))(t)); err != nil {
		t.Error(err)
	}
}

func TestAChainOfAnUnknownFamilyGetsNoEthereumAddress(t *testing.T) {
	w, account := onBase(t)
	pin := *w.client.Pin()
	pin.Chains = map[string]string{"ltc": "eip155:2", "near": "near:mainnet"}
	for chain := range pin.Chains {
		if a, err := pin.Derive(account, chain, client.Supply); err == nil {
			t.Errorf("derived %+v", a)
		}
	}
}

func TestAWalletWithoutAChainKeepsItsAccountWhenANetworkIsListed(t *testing.T) {
	w, account := onBase(t)
	bare := w.wallet.SignerETH().ID().Address
	_, _, text := w.post("/v1/requests/render", client.RenderRequest{Action: "Withdraw", Pool: "usdc.base", Amount: "5000000", To: payee, Signer: bare})
	for _, want := range []string{"Account: " + account, "Signer: " + apitest.EthereumCAIP2 + ":", "To: " + apitest.BaseCAIP2 + ":" + payee} {
		if !strings.Contains(fmt.Sprint(text["text"]), want) {
			t.Errorf("the message lacks %q: %v", want, text)
		}
	}
	if _, _, got := w.get("/v1/wallets/" + bare); fmt.Sprint(got["accounts"]) != "["+account+"]" {
		t.Errorf("the wallet's accounts: %v", got)
	}
}

func TestDepositsOnAFurtherNetworkAreFound(t *testing.T) {
	w, account := onBase(t)
	token := check(w.client.Inflows(w.ctx, account))(t).Inflows[0].ID
	tip, _ := w.View().Tips.Get("base")
	w.Deposit(account, "eth.base", ledger.PurposeSupply, 1e18)
	at, _ := w.View().AddressOf(account, "base", ledger.PurposeSupply)
	ether, paying := ledger.NativeIDOn("base", at.Address, tip.Height), "0x"+strings.Repeat("ab", 32)
	w.Pay(address.OnNetwork("base", paying), at.Address, tip.Height)
	txid := ledger.DepositTransaction(token)
	for q, want := range map[string]string{
		token: token, strings.ToUpper(token): token, txid: token, txid + ":0": token, "base:" + txid: token, "https://basescan.org/tx/" + txid: token,
		ether: ether, strings.ToLower(ether): ether, strings.TrimPrefix(ether, "base:"): ether, paying: ether,
	} {
		if f := w.found(q); f.Kind != "inflow" || f.ID != want || f.Chain != "base" || f.Account != account {
			t.Errorf("search for %s: %+v", q, f)
		}
		if _, _, got := w.get("/v1/inflows/" + url.PathEscape(q)); got["id"] != want && !strings.Contains(q, "/") {
			t.Errorf("deposit %s: %v", q, got)
		}
	}
	var finds client.Finds
	if err := w.client.Get(w.ctx, "/v1/search", url.Values{"q": {at.Address}}, &finds); err != nil || len(finds.Finds) != 2 {
		t.Errorf("the address is not found on both networks: %+v, %v", finds, err)
	}
}

func TestAnOutageIsShownForItsNetworkAlone(t *testing.T) {
	w, account := onBase(t, func(g *ledger.Genesis) { g.Chains[0].OutageSeconds = 120 })
	payout := client.Payout{Pool: "usdc.base", Amount: "5000000", To: payee}
	r := check(w.client.Withdraw(w.ctx, w.wallet.SignerETH(), account, payout))(t)
	w.Wait(2 * time.Minute)
	if !w.chain("base").Stalled || w.chain("eth").Stalled {
		t.Fatalf("chains %+v and %+v", w.chain("base"), w.chain("eth"))
	}
	for _, payout.MaxFee = range []string{"", "1000000"} {
		if _, err := w.client.Withdraw(w.ctx, w.wallet.SignerETH(), account, payout); err == nil || !strings.Contains(err.Error(), "Base has an outage") {
			t.Errorf("a withdrawal with the maximum fee %q: %v", payout.MaxFee, err)
		}
	}
	isOutage := func(x client.Waiting) bool { return x.What == "network outage" && strings.Contains(x.Have, "Base") }
	if why := check(w.client.Why(w.ctx, r.Outflow))(t); !slices.ContainsFunc(why.Waits, isOutage) {
		t.Errorf("the payout waits for %+v", why.Waits)
	}
	if w.Mine("base", 1); w.chain("base").Stalled {
		t.Error("a new block did not end the outage")
	}
}

func TestTheFloatsOfAFurtherNetworkAreItsOwn(t *testing.T) {
	w, account := onBase(t, func(g *ledger.Genesis) { g.Params.FloatDiscountBps, g.Params.SetSeconds = 200, 60 })
	w.Pass(ledger.Proposal{Kind: ledger.ProposeSet, Changes: []ledger.Change{{Pool: "base", Name: "float", Value: "10000000000000000000"}}})
	check(w.client.Withdraw(w.ctx, w.wallet.SignerETH(), account, client.Payout{Pool: "usdc.base", Amount: "5000000", To: payee}))(t)
	w.Settle()
	w.Wait(0)
	if offers := check(w.client.Treasuries(w.ctx))(t).FloatOffers; len(offers) != 1 || offers[0].Pool != "usdc.base" || offers[0].CoinPool != "eth.base" {
		t.Errorf("offers %+v", offers)
	}
	needs := check(w.client.Status(w.ctx))(t).Needs
	if !slices.ContainsFunc(needs, func(n client.Need) bool { return strings.Contains(n.What, "a float on Base is low") }) {
		t.Errorf("needs %+v", needs)
	}
}

func TestAnAmbiguousSymbolGetsItsChoices(t *testing.T) {
	w, _ := onBase(t, apitest.WithSolanaAndICP)
	status, h, p := w.get("/v1/pools/USDC")
	if w.problem(status, h, p, http.StatusNotFound, "UNKNOWN_POOL"); !strings.Contains(p["detail"].(string), "usdc.base or usdc.icp or usdc.sol") {
		t.Errorf("%v", p)
	}
}

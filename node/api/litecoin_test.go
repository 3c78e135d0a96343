package api_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

var (
	litecoinPayee  = base58.CheckEncode([]byte("the hash of a script"), 58)
	ambiguousPayee = base58.CheckEncode([]byte("the hash of a script"), 196)
)

// onLitecoin serves a cluster with Litecoin, and returns an account that supplies 10 LTC.
func onLitecoin(t *testing.T, change ...func(*ledger.Genesis)) (*world, string) {
	t.Helper()
	w := serve(t, apitest.NewWithKeys(t, append(change, apitest.WithLitecoin)...))
	a := check(w.client.Open(w.ctx, w.wallet.SignerETH()))(t)
	w.Deposit(a.ID, "ltc", ledger.PurposeSupply, 10e8)
	w.Wait(0)
	return w, a.ID
}

func TestLitecoinAddressesAreDerivedFromThePin(t *testing.T) {
	w, account := onLitecoin(t)
	ltc := check(w.client.AssetNamed(w.ctx, "LTC"))(t)
	for _, purpose := range []string{client.Supply, client.Repay} {
		a := check(w.client.DepositAddress(w.ctx, account, ltc, purpose))(t)
		if !strings.HasPrefix(a.Address, "rltc1q") || !strings.HasPrefix(a.Pay(), "rltc1p") {
			t.Errorf("%s address %+v", purpose, a)
		}
	}
	if err := w.client.CheckAddresses(w.ctx, check(w.client.Account(w.ctx, account))(t)); err != nil {
		t.Error(err)
	}
	pin := *w.client.Pin()
	pin.Taproot = true // It describes Bitcoin.
	if a := check(pin.Derive(account, "ltc", client.Supply))(t); a.Taproot != "" {
		t.Errorf("the pin alone gave a Taproot address that may be unwatched: %+v", a)
	}
	pin.Chains = map[string]string{"ltc": apitest.BitcoinCAIP2, "btc": apitest.LitecoinCAIP2}
	for chain := range pin.Chains {
		if a, err := pin.Derive(account, chain, client.Supply); err == nil {
			t.Errorf("derived an address on the other chain: %+v", a)
		}
	}
}

// Released clients verify every entry of addresses and networkAddresses, and take any chain's taproot for Bitcoin's.
func TestReleasedClientsSeeNothingOfLitecoinThatMisleadsThem(t *testing.T) {
	w, account := onLitecoin(t, apitest.WithBase)
	_, _, got := w.get("/v1/accounts/" + account)
	if known := fmt.Sprint(got["addresses"], got["networkAddresses"]); strings.Contains(known, "chain:ltc") || !strings.Contains(fmt.Sprint(got["chainAddresses"]), "chain:ltc") {
		t.Errorf("the account: %v", got)
	}
	if w.chain("btc").Taproot || w.client.Pin().Taproot {
		t.Errorf("Bitcoin has no Taproot addresses, but the pin is %+v", w.client.Pin())
	}
}

func TestLitecoinIsCollateralAndCanBeBorrowed(t *testing.T) {
	w, account := onLitecoin(t)
	lender := check(w.client.Open(w.ctx, w.wallet.SignerBTC()))(t).ID
	w.Deposit(lender, "usdt.eth", ledger.PurposeSupply, 10_000e6)
	w.Wait(0)
	check(w.client.Borrow(w.ctx, w.wallet.SignerETH(), account, client.Payout{Pool: "usdt.eth", Amount: "300000000", To: payee}))(t)
	link := "litecoin:" + litecoinPayee + "?amount=1"
	r := check(w.client.Borrow(w.ctx, w.wallet.SignerBTC(), lender, client.Payout{Pool: "ltc", Amount: "100000000", To: link}))(t)
	w.Settle()
	o := check(w.client.Outflow(w.ctx, r.Outflow))(t)
	if o.Chain != "ltc" || o.State != "PAID" || o.Net < "100000000" || len(o.Net) != len("100000000") {
		t.Errorf("the payout: %+v", o)
	}
	if f := w.found(o.TxID); f.Kind != "outflow" {
		t.Errorf("search for the payout's transaction: %+v", f)
	}
}

func TestWrongLitecoinPayeesAndSignersAreRejectedWithTheCause(t *testing.T) {
	w, account := onLitecoin(t)
	signer, before := w.wallet.SignerETH(), w.View().Height
	for _, c := range []struct{ pool, to, cause string }{
		{"ltc", w.wallet.SignerBTC().ID().Address, "is an address on Bitcoin"},
		{"btc", litecoinPayee, "is an address on Litecoin"},
		{"ltc", ambiguousPayee, "begins with Q"},
		{"ltc", "tmweb1" + strings.Repeat("q", 113), "MWEB"},
	} {
		status, _, p := w.post("/v1/requests/render", client.RenderRequest{Action: "Withdraw", Pool: c.pool, Amount: "1000000", To: c.to, Signer: signer.ID().String()})
		if status/100 != 4 || !strings.Contains(fmt.Sprint(p["detail"]), c.cause) {
			t.Errorf("render with %s: %d %v", c.to, status, p)
		}
		if _, err := w.client.Withdraw(w.ctx, signer, account, client.Payout{Pool: c.pool, Amount: "1000000", To: c.to}); err == nil || !strings.Contains(err.Error(), c.cause) {
			t.Errorf("withdraw to %s: %v", c.to, err)
		}
	}
	const cause = "Litecoin wallets cannot sign requests: open an unsigned loan"
	if _, _, p := w.post("/v1/requests/render", client.RenderRequest{Action: "Open account", Signer: litecoinPayee}); !strings.Contains(fmt.Sprint(p["detail"]), cause) {
		t.Errorf("render with a Litecoin signer: %v", p)
	}
	id := check(address.ParseCAIP10(apitest.LitecoinCAIP2 + ":" + litecoinPayee))(t)
	if _, err := w.client.Prepare(w.ctx, address.Command{Action: address.ActionOpenAccount, Signer: id}); err == nil || !strings.Contains(err.Error(), cause) {
		t.Errorf("prepare with a Litecoin signer: %v", err)
	}
	if w.View().Height != before {
		t.Error("a rejected request entered the log")
	}
}

func TestLitecoinDepositsAreFound(t *testing.T) {
	w, account := onLitecoin(t)
	in := check(w.client.Inflows(w.ctx, account))(t).Inflows[0]
	if in.Required != 24 || !strings.HasPrefix(in.ID, "ltc:") {
		t.Fatalf("the deposit: %+v", in)
	}
	_, outpoint := address.CutOutpoint(in.ID)
	txid, _, _ := strings.Cut(outpoint, ":")
	for _, q := range []string{in.ID, strings.ToUpper(in.ID), outpoint, txid, "ltc:" + txid, "https://explorer.example/tx/LTC/" + txid} {
		if f := w.found(q); f.Kind != "inflow" || f.ID != in.ID || f.Chain != "ltc" || f.Account != account {
			t.Errorf("search for %s: %+v", q, f)
		}
		if _, _, got := w.get("/v1/inflows/" + url.PathEscape(q)); got["id"] != in.ID && !strings.Contains(q, "/") {
			t.Errorf("deposit %s: %v", q, got)
		}
	}
	if f := w.found(strings.ToUpper(in.Address)); f.Kind != "address" || f.Chain != "ltc" {
		t.Errorf("search for the address: %+v", f)
	}
}

func TestAClaimLeavesItsPayeeTheChainsDustLimit(t *testing.T) {
	q := client.FeeQuote{Fee: "1500", Suggested: "6000"}
	to := check(address.ParseCAIP10(apitest.LitecoinCAIP2 + ":" + litecoinPayee))(t)
	if got := q.OfClaimTo(to, "8000"); got != "2540" || q.OfClaim("8000") != "6000" {
		t.Errorf("the maximum fee is %s", got)
	}
}

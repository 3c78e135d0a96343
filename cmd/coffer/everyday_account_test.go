package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
)

// The signer was unlinked from the account that it opened, so it could not withdraw the collateral.
func TestTopUpDoesNotAskForCoinsThatTheWalletCannotWithdraw(t *testing.T) {
	c := newCLIOnLitecoin(t)
	signer := selectedWallet(t).SignerBTC().ID().Address
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 1e8)
	c.Deposit(c.accountOf("account open --with sol"), "usdt.eth", ledger.PurposeSupply, 100_000e6)
	c.Wait(0)
	c.succeeds("borrow 15000 usdt.eth --to " + ethPayee)
	c.succeeds("account link eth --yes")
	c.FoldRoot()
	c.succeeds("account unlink " + signer + " --with eth --yes --account " + c.account)
	c.FoldRoot()
	c.fails("supply 0.1 btc --signer "+signer, "no longer controls")
	if stdout, stderr, err := c.run("top-up 1 ltc --signer " + signer); err == nil && !strings.Contains(stdout+stderr, "control") {
		t.Errorf("the signer no longer controls the account, but top-up says:\n%s%s", stdout, stderr)
	}
}

// The node reports the wallet's loan under the ID of a loan that the wallet has never opened. Nobody watches its addresses.
func TestRepayDoesNotSelectALoanThatDoesNotExist(t *testing.T) {
	c := newCLIOnLitecoin(t)
	id := c.accountOf("loan 1000 usdt.eth --collateral 0.1 --yes --to " + ethPayee + " --return-to " + btcPayee)
	c.Deposit(id, "btc", ledger.PurposeSupply, 1e7)
	c.Wait(30 * time.Second)
	c.Settle()
	c.prints("repay", id)

	wallet := selectedWallet(t)
	honest := api.New(c.Cluster, api.Config{History: c.History()})
	ask := func(path string) *httptest.ResponseRecorder {
		got := httptest.NewRecorder()
		honest.ServeHTTP(got, httptest.NewRequest(http.MethodGet, path, nil))
		return got
	}
	var cluster struct{ Cluster string }
	if err := json.Unmarshal(ask("/v1/cluster").Body.Bytes(), &cluster); err != nil {
		t.Fatal(err)
	}
	invented := fmt.Sprintf("%x", address.LoanID(cluster.Cluster, wallet.SignerBTC().ID(), 200))
	own, _ := wallet.Pin().Derive(id, address.ChainETH, "repay")
	unwatched, _ := wallet.Pin().Derive(invented, address.ChainETH, "repay")
	lie := strings.NewReplacer(id, invented, own.Address, unwatched.Address)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got := ask(strings.ReplaceAll(r.URL.RequestURI(), invented, id))
		w.Header().Set("Content-Type", got.Header().Get("Content-Type"))
		w.WriteHeader(got.Code)
		_, _ = lie.WriteString(w, got.Body.String())
	}))
	t.Cleanup(srv.Close)
	t.Setenv("COFFER_API", srv.URL)
	if stdout, stderr, _ := c.run("repay --timeout 3s"); strings.Contains(stdout, unwatched.Address) {
		t.Errorf("account %s does not exist, but repay says:\n%s%s", invented, stdout, stderr)
	}
}

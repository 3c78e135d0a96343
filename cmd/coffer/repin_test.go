package main

import (
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestAWalletAndTheAppLearnNewKeys(t *testing.T) {
	cluster := apitest.NewWithKeys(t)
	node := httptest.NewServer(api.New(cluster, api.Config{}))
	t.Cleanup(node.Close)
	file, pinFile := filepath.Join(t.TempDir(), "wallet.json"), filepath.Join(t.TempDir(), "pin.json")
	t.Setenv("COFFER_WALLET", file)
	t.Setenv("COFFER_API", node.URL)
	expect := func(want string, words ...string) {
		t.Helper()
		if out, err := combined(t.Context(), words...); err != nil || !strings.Contains(out, want) {
			t.Fatalf("coffer %v: %v; expected %q in:\n%s", words, err, want, out)
		}
	}
	expect("genesis", "wallet", "new")
	expect("controller", "account", "open")
	w, err := client.LoadWallet(file)
	if err != nil {
		t.Fatal(err)
	}
	account := w.Pin().AccountOf(w.SignerBTC().ID())
	newest := func() string {
		at, _ := cluster.View().AddressOf(account, "btc", ledger.PurposeSupply)
		return at.Address
	}
	cluster.Deposit(account, "btc", ledger.PurposeSupply, 100_000_000)

	cluster.Rekey()
	cluster.Tick(5 * time.Second)
	expect(newest(), "deposit-address", "btc")
	expect(cluster.View().KeyFingerprint(), "wallet", "show")
	if _, err := webRun(t, "--pin", pinFile); err != nil {
		t.Fatal(err)
	}
	if pin, err := client.LoadPin(pinFile); err != nil || pin.Generation() != 2 {
		t.Fatalf("coffer web stored %+v, %v", pin, err)
	}

	cluster.RekeyUnannounced()
	cluster.Tick(5 * time.Second)
	published := cluster.View().KeyFingerprint()
	if out, err := combined(t.Context(), "deposit-address", "btc"); err == nil || !strings.Contains(err.Error(), "coffer wallet repin FINGERPRINT") || strings.Contains(out, newest()) {
		t.Fatalf("with unconfirmed keys: %v\n%s", err, out)
	}
	expect("next nonce", "account")
	expect("payout", "withdraw", "0.1", "btc", "--to", w.SignerBTC().ID().Address, "--yes")
	expect(published, "status")
	expect(published, "wallet", "repin", published[:32], published[32:])
	expect(newest(), "deposit-address", "btc")
	expect(published, "wallet", "repin", published, "--pin", pinFile)
	if pin, err := client.LoadPin(pinFile); err != nil || pin.Fingerprint() != published {
		t.Errorf("the pin file holds %+v, %v", pin, err)
	}
}

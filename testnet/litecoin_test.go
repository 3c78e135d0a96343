package testnet

import (
	"os"
	"strings"
	"testing"
)

func TestLitecoinFaucetPaysAfterMWEBAndSurvivesACrash(t *testing.T) {
	program, err := FindLitecoind()
	if err != nil {
		t.Skip(err)
	}
	ctx, cfg := testContext(t), LitecoinConfig{Dir: t.TempDir(), Program: program, Port: freePort(t)}
	start := func() *Litecoin {
		l := must[*Litecoin](t)(StartLitecoin(ctx, cfg))
		t.Cleanup(l.Kill)
		return l
	}
	l := start()
	call := func(result any, method string, params ...any) {
		t.Helper()
		if err := l.RPC().Call(ctx, result, method, params...); err != nil {
			t.Fatal(err)
		}
	}
	var chain struct {
		Softforks map[string]struct{ Active bool }
	}
	var network struct{ NetworkActive bool }
	call(&chain, "getblockchaininfo")
	call(&network, "getnetworkinfo")
	if !chain.Softforks["mweb"].Active || network.NetworkActive {
		t.Errorf("want MWEB and no peers, got %+v and %+v", chain, network)
	}

	var payee, mweb string
	call(&payee, "getnewaddress")
	call(&mweb, "getnewaddress", "", "mweb")
	for _, to := range []string{receiver, mweb} {
		if _, err := l.Fund(ctx, to, 1e8); err == nil || !strings.Contains(err.Error(), "not a Litecoin regtest address") {
			t.Errorf("a payment to %s: %v", to, err)
		}
	}

	for round, end := range []func(){l.Kill, func() { _ = l.Stop(ctx) }} {
		must[string](t)(l.Fund(ctx, payee, 100_000_001))
		height := must[int64](t)(l.Mine(ctx, 1))
		if _, err := l.RPC().Block(ctx, height); err != nil {
			t.Errorf("the block is not in Bitcoin's format: %v", err)
		}
		end()
		gone(t, l.Proc)
		l = start()
		var received float64
		call(&received, "getreceivedbyaddress", payee, 2)
		if now := must[int64](t)(l.RPC().Height(ctx)); now != height+1 || received != []float64{1.00000001, 2.00000002}[round] {
			t.Errorf("round %d: resumed at height %d after %d, and the payee has %.8f LTC", round, now, height, received)
		}
	}
	if strings.Contains(string(must[[]byte](t)(os.ReadFile(l.LogPath()))), l.RPC().Password) {
		t.Error("the log contains the password")
	}
}

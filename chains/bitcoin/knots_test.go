package bitcoin

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/btcsuite/btcd/chaincfg"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/probe/probetest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// The two flags give regtest the proof of work and the block headers that Bitcoin Knots has on the main network.
func TestDiagnoseNamesForkedHeaders(t *testing.T) {
	help := exec.Command(os.Getenv("BITCOIND"), "-help", "-help-debug")
	help.Env = append(os.Environ(), "HOME="+t.TempDir())
	if out, _ := help.Output(); !bytes.Contains(out, []byte("blake2b_headline")) {
		t.Skip("$BITCOIND is not Bitcoin Knots 29.4.1 or later")
	}
	w := &regtest{
		backend: backends[slices.IndexFunc(backends, func(b backend) bool { return b.name == "bitcoind" })],
		network: address.Regtest,
		param:   ledger.ChainParam{Name: "btc", CAIP2: "bip122:0f9188f13cb7b2c71f2a335e3a4fc328", Final: 6, MinRate: 1500},
		key:     secp256k1.PrivKeyFromBytes([]byte("the faucet of the adapter tests.")),
	}
	w.url, _ = w.startIn(t, t.TempDir(), "", "-testactivationheight=blake2b@20", "-blake2b_headline=test")
	w.rpc = clientOf(t, w.url, "u", "p")
	diagnose := func() []chains.Finding { return w.chain(t).Diagnose(t.Context(), nil, time.Now()) }

	w.Mine(t, 19)
	probetest.Healthy(t, diagnose())
	w.Mine(t, 11)
	f := probetest.Expect(t, diagnose(), "network", chains.Failed, "fork of Bitcoin")
	if !strings.Contains(f.Advice, "Bitcoin Core") || !strings.Contains(f.Err.Error(), "Bitcoin Knots") {
		t.Errorf("the finding does not name the cause and the remedy: %+v", f)
	}
}

// A node that is still syncing, or that has stalled at the split, has only ordinary block headers.
func TestDiagnoseNamesKnotsOnMainNetwork(t *testing.T) {
	for _, tc := range []struct {
		agent, check string
		verdict      chains.Verdict
	}{
		{"/Satoshi:29.4.1/Knots:20260508/", "network", chains.Failed},
		{"/Satoshi:29.3.0(a comment)/Knots:20260508/", "network", chains.Failed},
		{"/Satoshi:30.1.0/Knots:20270101rc1/", "network", chains.Failed},
		{"/Satoshi:29.3.0/Knots:20260210+bip110-v0.3/", "network", chains.Failed},
		{"/Satoshi:29.3.0/Knots:20260210/", "version", chains.Warning},
		{"/Satoshi:29.1.0(not Knots)/", "", chains.Passed},
		{"", "", chains.Passed}, // The endpoint refuses getnetworkinfo.
	} {
		proxy := probetest.StartProxy(t, "http://"+freePort(t))
		proxy.Intercept(func(w http.ResponseWriter, body string) bool {
			switch {
			case strings.Contains(body, "getblockhash"):
				fmt.Fprintf(w, `{"result":%q}`, chaincfg.MainNetParams.GenesisHash)
			case strings.Contains(body, "getnetworkinfo") && tc.agent != "":
				fmt.Fprintf(w, `{"result":{"subversion":%q}}`, tc.agent)
			default:
				w.WriteHeader(http.StatusForbidden)
			}
			return true
		})
		c, err := New(Config{Chain: ledger.ChainParam{Name: "btc", CAIP2: "bip122:000000000019d6689c085ae165831e93", Final: 6}, URL: proxy.URL})
		if err != nil {
			t.Fatal(err)
		}
		all := c.Diagnose(t.Context(), nil, time.Now())
		var got chains.Finding
		if i := slices.IndexFunc(all, func(f chains.Finding) bool { return strings.Contains(f.Advice, "Bitcoin Core") }); i >= 0 {
			got = all[i]
		}
		if got.Check != tc.check || tc.check != "" && got.Verdict != tc.verdict || (all[0].Verdict == chains.Failed) != (tc.check == "network") {
			t.Errorf("%q: %+v", tc.agent, all)
		}
	}
}

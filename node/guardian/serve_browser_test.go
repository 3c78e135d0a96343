package guardian

import (
	"encoding/hex"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

// TestClaimPageInABrowser runs web/test/claims.ts against a guardian behind a reverse proxy.
func TestClaimPageInABrowser(t *testing.T) {
	if os.Getenv("COFFER_BROWSER") == "" {
		t.Skip("set COFFER_BROWSER=1, as web/check.sh does")
	}
	c := newClaimCluster(t, func(g *ledger.Genesis) { // The stand-in for Internet Identity signs with the testnet's root key.
		icp := slices.IndexFunc(g.Chains, func(c ledger.ChainParam) bool { return c.Name == ledger.ICP })
		g.Chains[icp].RootKey = hex.EncodeToString(sure(icpnode.New(icpnode.Config{Seed: []byte("coffer testnet")})).RootKey())
	})
	g, wallet := c.guardians[0], sure(client.NewWallet(c.pin))
	given := map[string]string{
		"node": c.nodes.URL, "payee": payee, "icpKey": hex.EncodeToString(signedIntent(wallet.SignerICP(), "").Extras.PublicKeyDER),
	}
	signers := map[string]client.Signer{}
	for _, name := range []string{"btc", "eth", "sol", "icp"} {
		s := sure(wallet.Signer(name))
		given[name], signers[s.ID().Address] = s.ID().Address, s
		c.account(10_000_000, s)
	}
	btc := wallet.SignerBTC()
	c.loan(20_000_000, btc.ID(), btc)
	c.loan(30_000_000, btc.ID())
	for range claimsPerPage {
		c.loan(100_000, btc.ID())
	}

	server := httptest.NewServer(g.handler())
	defer server.Close()
	mux := http.NewServeMux()
	mux.Handle("/guardian/", http.StripPrefix("/guardian", httputil.NewSingleHostReverseProxy(sure(url.Parse(server.URL)))))
	mux.HandleFunc("POST /sign", func(w http.ResponseWriter, r *http.Request) {
		text := string(sure(io.ReadAll(r.Body)))
		sure(io.WriteString(w, sure(signers[sure(c.View().Read(text)).Signer.Address].Sign(text))))
	})
	mux.HandleFunc("POST /theft", func(_ http.ResponseWriter, r *http.Request) {
		c.Deposit(r.FormValue("account"), "btc", ledger.PurposeSupply, 10_000_000)
		c.convene()
		g.publish()
		c.nodes.Close()
	})
	proxy := httptest.NewServer(mux)
	defer proxy.Close()

	browser := exec.CommandContext(t.Context(), "npm", "run", "-s", "browser")
	browser.Dir = "../../web"
	browser.Env = append(browser.Environ(), "ONLY=claims", "COFFER_APP="+proxy.URL+"/guardian/", "COFFER_CLAIMS="+string(sure(json.Marshal(given))))
	if out, err := browser.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if filed := sure(os.ReadDir(g.at(redeemDir))); len(filed) != 7 {
		t.Errorf("%d claims were filed, want those of 5 accounts and 2 loans", len(filed))
	}
}

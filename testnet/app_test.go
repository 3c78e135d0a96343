package testnet

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/web"
)

// A browser needs only the printed link to open the app. The app signs with the same wallet as the command line, and
// that wallet signs only requests to this network.
func TestTheAppAndItsWallet(t *testing.T) {
	dir := t.TempDir()
	node := httptest.NewServer(api.New(apitest.NewWithKeys(t), api.Config{}))
	defer node.Close()
	pin := must[*client.Pin](t)(client.Meet(t.Context(), must[*client.Client](t)(client.New(node.URL, nil))))
	control := must[*Control](t)(startControl(controlConfig{Dir: dir}))
	defer func() { _ = control.Stop(t.Context()) }()
	url, token, _ := strings.Cut(control.Link(), "#/?t=")
	authorize := func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }

	for _, path := range []string{"", "_/start.json"} {
		if status, text := get(t, "GET", url+path, "", nil); status != 503 || !strings.Contains(text, "not ready") {
			t.Errorf("%q before the network is ready: %d %s", path, status, text)
		}
	}
	control.desk.Store(must[*desk](t)(newDesk(dir, pin, web.Start{Nodes: []string{node.URL}})))
	if status, _ := get(t, "GET", url, "", nil); status != 200 {
		t.Errorf("the page: %d", status)
	}
	var start struct {
		Nodes []string
		Pin   client.Pin
	}
	if _, text := get(t, "GET", url+"_/start.json", "", nil); json.Unmarshal([]byte(text), &start) != nil || start.Nodes[0] != node.URL || start.Pin.Genesis != pin.Genesis {
		t.Errorf("the app reads %s", text)
	}

	for _, path := range []string{"wallet", "sign", "faucet", "price", "stop"} {
		if status, _ := get(t, "POST", url+path, "{}", nil); status != 401 {
			t.Errorf("/%s without the token: %d", path, status)
		}
		status, _ := get(t, "OPTIONS", url+path, "", func(r *http.Request) {
			r.Header.Set("Origin", "https://evil.example")
			r.Header.Set("Access-Control-Request-Method", "POST")
		})
		if status == 200 || status == 204 {
			t.Errorf("/%s: another site is let in: %d", path, status)
		}
	}
	if status, _ := get(t, "POST", url+"wallet", "{}", func(r *http.Request) { authorize(r); r.Host = "evil.example" }); status != 403 {
		t.Errorf("by a foreign name: %d", status)
	}

	var wallet walletAnswer
	if _, text := get(t, "POST", url+"wallet", "{}", authorize); json.Unmarshal([]byte(text), &wallet) != nil || len(wallet.Signers) != 3 {
		t.Fatalf("the wallet: %s", text)
	}
	own := must[*client.Wallet](t)(client.LoadWallet(filepath.Join(dir, "wallet.json")))
	by := own.SignerETH()
	if s := wallet.Signers[1]; s.Signer != by.ID().String() || s.Scheme != by.Scheme() || s.Account != pin.AccountOf(by.ID()) {
		t.Errorf("the wallet's second key is %+v, the file's %s", s, by.ID())
	}
	text := "a request\nSigner: " + by.ID().String() + "\nCluster: " + pin.Cluster + "\nNonce: 1"
	signBy := func(text, by string) (int, string) {
		return get(t, "POST", url+"sign", string(must[[]byte](t)(json.Marshal(signRequest{text, by}))), authorize)
	}
	sign := func(text string) (int, string) { return signBy(text, "") }
	var signed signAnswer
	if _, out := sign(text); json.Unmarshal([]byte(out), &signed) != nil || signed.Scheme != by.Scheme() || signed.Signature != must[string](t)(by.Sign(text)) {
		t.Errorf("signed: %s", out)
	}
	other, linked := own.SignerP2TR(), strings.Replace(text, "\nCluster", "\nNew wallet: "+own.SignerP2TR().ID().String()+"\nCluster", 1)
	if _, out := signBy(linked, other.ID().String()); json.Unmarshal([]byte(out), &signed) != nil || signed.Signature != must[string](t)(other.Sign(linked)) {
		t.Errorf("signed as the wallet that is linked: %s", out)
	}
	for _, other := range []string{
		"", "log in to another site", strings.Replace(text, pin.Cluster, "coffer-1/00000000000000000000000000000000", 1), strings.Replace(text, "Cluster: ", "Not cluster: ", 1),
		strings.Replace(text, by.ID().Address, "0x00000000000000000000000000000000000000AA", 1),
	} {
		if status, out := sign(other); status != 400 || strings.Contains(out, "signature") {
			t.Errorf("%q: %d %s", other, status, out)
		}
	}
}

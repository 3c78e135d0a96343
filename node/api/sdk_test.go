package api_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"flag"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

var writeSDK = flag.Bool("sdk", false, "write sdk/openapi.json and sdk/src/codes.json anew; then run npm run types in sdk/")

// The TypeScript SDK is generated from the document that nodes serve, and from their descriptions of the codes.
func TestSDKKnowsTheAPI(t *testing.T) {
	w := httptest.NewRecorder()
	api.New(apitest.New(t), api.Config{}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/openapi.json", nil))
	var document any
	if err := json.Unmarshal(w.Body.Bytes(), &document); err != nil {
		t.Fatal(err)
	}
	words := map[string]string{}
	for _, code := range api.AllCodes() {
		words[string(code)] = api.Advice(code)
	}
	for name, v := range map[string]any{
		"openapi.json": document, "src/codes.json": words, "testdata/addresses.json": derived(t), "testdata/rotation.json": rotationVectors(t),
	} {
		path := filepath.Join("..", "..", "sdk", filepath.FromSlash(name))
		var want bytes.Buffer
		e := json.NewEncoder(&want)
		e.SetEscapeHTML(false)
		e.SetIndent("", "\t")
		if err := e.Encode(v); err != nil {
			t.Fatal(err)
		}
		if *writeSDK {
			if err := os.WriteFile(path, want.Bytes(), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want.Bytes()) {
			t.Errorf("sdk/%s is not what a node says now (%v): go test ./node/api -run SDK -sdk, then npm run types in sdk/", name, err)
		}
	}
}

// derived returns an account's addresses on all chains, with the pin from which they are derived.
func derived(t *testing.T) any {
	t.Helper()
	const account = "5f0c9a1e7b3d2c445f0c9a1e7b3d2c44"
	v := apitest.NewWithKeys(t).View()
	pin := client.Pin{
		Taproot: true,
		Cluster: v.ClusterName(), Genesis: v.Cluster.String(),
		Chains: map[string]string{"btc": "bip122:0f9188f13cb7b2c71f2a335e3a4fc328", "eth": "eip155:1337", "icp": "icp:mainnet", "sol": "solana:mainnet"},
	}
	for id, k := range v.Keys.All() {
		scheme := map[string]string{"secp256k1": address.KeyECDSA, "ed25519": address.KeyEd25519}[k.Curve]
		pin.Keys = append(pin.Keys, client.PinnedKey{Key: id, Scheme: scheme, MasterPub: hex.EncodeToString(k.Pub)})
	}
	out := []client.Address{}
	for _, chain := range slices.Sorted(maps.Keys(pin.Chains)) {
		for _, purpose := range []string{client.Supply, client.Repay} {
			a, err := pin.Derive(account, chain, purpose)
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, a)
		}
	}
	return map[string]any{"pin": pin, "account": account, "addresses": out}
}

// rotationVectors are a node's answers after two key rotations, and the addresses that the Go
// client derives from the newest keys. The SDK's tests verify them.
func rotationVectors(t *testing.T) any {
	t.Helper()
	const account = "5f0c9a1e7b3d2c445f0c9a1e7b3d2c44"
	cluster := apitest.NewWithKeys(t)
	cluster.Rekey()
	cluster.Rekey()
	node := httptest.NewServer(api.New(cluster, api.Config{}))
	defer node.Close()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := client.New(node.URL, nil)
	check(err)
	pin, err := client.Meet(t.Context(), c)
	check(err)
	c, err = client.New(node.URL, pin)
	check(err)
	check(c.FollowKeys(t.Context()))
	notices, err := c.KeyNotices(t.Context())
	check(err)
	var genesis client.GenesisFile
	check(c.Get(t.Context(), "/v1/genesis", nil, &genesis))
	at, err := c.Pin().Derive(account, "btc", client.Supply)
	check(err)
	return map[string]any{
		"pin": pin, "rotated": c.Pin().Rotated, "genesis": genesis.Genesis, "notices": notices, "account": account, "address": at,
	}
}

package client_test

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// rotating is a cluster of four members with m = 3, and a client with an account.
type rotating struct {
	*apitest.Cluster
	t       *testing.T
	node    *node
	client  *client.Client
	wallet  *client.Wallet
	account string
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newRotating(t *testing.T) *rotating {
	t.Helper()
	r := &rotating{t: t, Cluster: apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Chains[0].Taproot = true })}
	r.node = serve(t, r.Cluster)
	pin, err := client.Meet(t.Context(), r.connect(nil))
	succeed(t, err)
	r.wallet, err = client.NewWallet(pin)
	succeed(t, err)
	r.client = r.connect(pin)
	a, err := r.client.Open(t.Context(), r.wallet.SignerBTC())
	succeed(t, err)
	r.account = a.ID
	return r
}

func (r *rotating) connect(pin *client.Pin) *client.Client {
	c, err := client.New(r.node.URL, pin)
	succeed(r.t, err)
	return c
}

func (r *rotating) address(others ...*client.Client) (client.Address, error) {
	return r.client.DepositAddress(r.t.Context(), r.account, client.Asset{Chain: "btc"}, client.Supply, others...)
}

func (r *rotating) registerAddresses() { r.Tick(5 * time.Second) }

// hideRotations returns a lie that repeats what the node says now about the account and the keys.
func (r *rotating) hideRotations() func(string, []byte) []byte {
	old := map[string]json.RawMessage{}
	for _, path := range []string{"/v1/keys", "/v1/accounts/" + r.account} {
		var body json.RawMessage
		succeed(r.t, r.client.Get(r.t.Context(), path, nil, &body))
		old[path] = body
	}
	return func(path string, body []byte) []byte {
		if before, ok := old[path]; ok {
			return before
		}
		return body
	}
}

func TestAClientFollowsKeyRotations(t *testing.T) {
	r := newRotating(t)
	first, err := r.address()
	succeed(t, err)
	for generation := uint64(2); generation <= 3; generation++ {
		r.Rekey()
		if at, err := r.address(); !errors.Is(err, client.ErrNoAddress) {
			t.Fatalf("before the new addresses are watched: %+v, %v", at, err)
		}
		r.registerAddresses()
		at, err := r.address()
		succeed(t, err)
		w, watched := r.View().WatchedAt("btc", at.Pay())
		if !watched || w.Account != r.account || ledger.KeyGenerationOf(w.Key) != generation {
			t.Errorf("generation %d: the address %+v is watched as %+v", generation, at, w)
		}
		if got := r.client.Pin().Fingerprint(); got != r.View().KeyFingerprint() {
			t.Errorf("generation %d: the pin has the fingerprint %s", generation, got)
		}
	}

	// Released clients know only the following.
	cl, err := r.connect(r.wallet.Pin()).Cluster(t.Context())
	succeed(t, err)
	if len(cl.Keys) != 2 || r.wallet.Pin().Rotated != nil {
		t.Errorf("the cluster lists %+v, and the original pin is %+v", cl.Keys, r.wallet.Pin())
	}
	if key := cl.Chains[0].Vaults[0].Key; key != "ecdsa-3" {
		t.Errorf("the listed vault is under %s", key)
	}
	var found struct{ Finds []client.Find }
	succeed(t, r.client.Get(t.Context(), "/v1/search", url.Values{"q": {first.Address}}, &found))
	if len(found.Finds) != 1 || found.Finds[0].Account != r.account || !found.Finds[0].Retired {
		t.Errorf("a search for the old address finds %+v", found.Finds)
	}
}

func TestAForgedOrReplayedNoticeLeavesThePinUnchanged(t *testing.T) {
	r := newRotating(t)
	r.Rekey()
	r.registerAddresses()
	foreign, _ := r.View().KeyNotice(2)
	foreign.Cluster[0]++
	for name, forge := range map[string]func(n *client.KeyNotice, first client.KeyNotice){
		"another ECDSA key":   func(n *client.KeyNotice, first client.KeyNotice) { n.ECDSA = first.ECDSA },
		"another Ed25519 key": func(n *client.KeyNotice, first client.KeyNotice) { n.Ed25519 = first.Ed25519 },
		"a key with a suffix": func(n *client.KeyNotice, _ client.KeyNotice) { n.Ed25519 += "00" },
		"a higher generation": func(n *client.KeyNotice, _ client.KeyNotice) { n.Generation++ },
		"only m signers":      func(n *client.KeyNotice, _ client.KeyNotice) { n.Signatures = n.Signatures[:3] },
		"one signer repeated": func(n *client.KeyNotice, _ client.KeyNotice) { n.Signatures = slices.Repeat(n.Signatures[:1], 4) },
		"a stranger's ID":     func(n *client.KeyNotice, first client.KeyNotice) { n.Signatures[0].Member = first.Ed25519 },
		"another cluster's notice": func(n *client.KeyNotice, _ client.KeyNotice) {
			for i := range n.Signatures {
				sig := foreign.Sign(r.IdentityKey(i))
				n.Signatures[i].Signature = hex.EncodeToString(sig[:])
			}
		},
	} {
		r.node.lie(func(path string, body []byte) []byte {
			var all client.KeyNotices
			if path != "/v1/keys" || json.Unmarshal(body, &all) != nil {
				return body
			}
			forge(&all.Notices[1], all.Notices[0])
			body, _ = json.Marshal(all)
			return body
		})
		if at, err := r.address(); !errors.Is(err, client.ErrKeysUnconfirmed) || at.Address != "" || r.client.Pin().Rotated != nil {
			t.Fatalf("%s: %+v, %v, pinned %+v", name, at, err, r.client.Pin().Rotated)
		}
	}

	lowered := r.View().Genesis
	lowered.Epoch.M = 0
	r.node.lie(func(path string, body []byte) []byte {
		if path == "/v1/genesis" {
			body, _ = json.Marshal(client.GenesisFile{Genesis: hex.EncodeToString(ledger.Marshal(lowered))})
		}
		return body
	})
	var other *client.PinError
	if _, err := r.address(); !errors.As(err, &other) || r.client.Pin().Rotated != nil {
		t.Errorf("a forged genesis: %v, pinned %+v", err, r.client.Pin().Rotated)
	}
}

func TestANodeCannotHideARotation(t *testing.T) {
	r := newRotating(t)
	hide := r.hideRotations()
	r.Rekey()
	r.registerAddresses()
	r.node.lie(hide)
	honest, err := client.New(serve(t, r.Cluster).URL, r.wallet.Pin())
	succeed(t, err)
	for _, others := range [][]*client.Client{{honest}, nil} {
		var mismatch *client.MismatchError
		if at, err := r.address(others...); !errors.As(err, &mismatch) || r.client.Pin().Generation() != 2 {
			t.Errorf("with %d other nodes: %+v, %v, pinned %+v", len(others), at, err, r.client.Pin().Rotated)
		}
	}
}

func TestRepinAcceptsOnlyThePublishedKeys(t *testing.T) {
	r := newRotating(t)
	older := []string{r.View().KeyFingerprint()}
	r.RekeyUnannounced()
	older = append(older, r.View().KeyFingerprint())
	r.RekeyUnannounced()
	r.registerAddresses()
	published := r.View().KeyFingerprint()
	if _, err := r.address(); !errors.Is(err, client.ErrKeysUnconfirmed) {
		t.Fatalf("without signatures: %v", err)
	}
	for _, wrong := range []string{"", published[:32], strings.Repeat("0", 64)} {
		if err := r.client.Repin(t.Context(), wrong); err == nil || r.client.Pin().Rotated != nil {
			t.Fatalf("the fingerprint %q: %v", wrong, err)
		}
	}
	succeed(t, r.client.Repin(t.Context(), "0x"+strings.ToUpper(published)))
	for _, old := range older {
		if err := r.client.Repin(t.Context(), old); err == nil {
			t.Error("an older generation was accepted")
		}
	}
	if at, err := r.address(); err != nil || at.Key != "ecdsa-3" {
		t.Errorf("after the repin: %+v, %v", at, err)
	}
}

func TestAStoredPinNeverGoesBack(t *testing.T) {
	r := newRotating(t)
	file := filepath.Join(t.TempDir(), "wallet.json")
	r.client.OnNewKeys(func(p *client.Pin) error { return client.UpdateWallet(file, p) })
	r.Rekey()
	if err := r.client.FollowKeys(t.Context()); err == nil || r.client.Pin().Rotated != nil {
		t.Fatalf("a pin that could not be stored: %v", err)
	}
	succeed(t, r.wallet.Save(file))
	succeed(t, r.client.FollowKeys(t.Context()))
	if err := client.UpdateWallet(file, r.wallet.Pin()); err == nil {
		t.Error("an older pin was stored")
	}
	w, err := client.LoadWallet(file)
	succeed(t, err)
	if w.Pin().Fingerprint() != r.View().KeyFingerprint() || w.SignerBTC().ID() != r.wallet.SignerBTC().ID() || w.SignerETH().ID() != r.wallet.SignerETH().ID() {
		t.Errorf("the file holds %v with %+v", w, w.Pin())
	}
}

package icpnode_test

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

// A subnet can certify only its own canisters, in either format in which the root lists them.
func TestCertificates(t *testing.T) {
	n, err := icpnode.New(icpnode.Config{Seed: []byte("certificates")})
	if err != nil {
		t.Fatal(err)
	}
	stranger, err := icpnode.New(icpnode.Config{Seed: []byte("others")})
	if err != nil {
		t.Fatal(err)
	}
	id := func(name string) []byte {
		b, err := address.ParsePrincipal(name)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for _, version := range []string{"v2", "v3"} {
		for _, name := range []string{icpnode.ICP, icpnode.Token} {
			body, err := cbor.Marshal(map[string]any{"content": map[string]any{"request_type": "read_state", "sender": []byte{4}, "paths": []any{}, "ingress_expiry": uint64(time.Now().Add(time.Minute).UnixNano())}})
			if err != nil {
				t.Fatal(err)
			}
			r := httptest.NewRecorder()
			n.ServeHTTP(r, httptest.NewRequest(http.MethodPost, "/api/"+version+"/canister/"+name+"/read_state", bytes.NewReader(body)))
			var a struct {
				Certificate []byte `cbor:"certificate"`
			}
			if err := wire.Decoder.Unmarshal(r.Body.Bytes(), &a); err != nil {
				t.Fatalf("%s: %s", err, r.Body)
			}
			c, err := wire.Verify(a.Certificate, n.RootKey(), id(name))
			if err != nil || time.Since(time.Unix(0, int64(c.Time))) > time.Minute || len(c.Data(id(name))) != 32 {
				t.Errorf("%s, %s: %v", version, name, err)
			}
			if _, err := wire.Verify(a.Certificate, stranger.RootKey(), id(name)); err == nil {
				t.Errorf("%s, %s: verified by another network's key", version, name)
			}
			if _, err := wire.Verify(a.Certificate, n.RootKey(), id(icpnode.ICP)); (err == nil) != (name == icpnode.ICP) {
				t.Errorf("%s: the subnet of %s speaks for ICP's ledger: %v", version, name, err)
			}
		}
	}
}

package icpnode_test

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

// A node that nobody has configured is as inconvenient as the real network.
func TestRealisticByDefault(t *testing.T) {
	now := time.Unix(1_798_000_000, 0)
	n, err := icpnode.New(icpnode.Config{Seed: []byte("replicas"), Now: func() time.Time { return now }})
	if err != nil {
		t.Fatal(err)
	}
	for range 2001 {
		now = now.Add(time.Millisecond)
		if _, err := n.Fund(icpnode.ICP, "2vxsx-fae", 1); err != nil {
			t.Fatal(err)
		}
	}
	post := func() *httptest.ResponseRecorder {
		body, err := cbor.Marshal(map[string]any{"content": map[string]any{
			"request_type": "query", "sender": []byte{4}, "ingress_expiry": uint64(now.Add(time.Minute).UnixNano()),
			"canister_id": []byte{0, 0, 0, 0, 0, 0, 0, 2, 1, 1}, "method_name": "query_encoded_blocks",
			"arg": wire.Encode(wire.Rec(map[string]any{"start": uint64(0), "length": uint64(1)})),
		}})
		if err != nil {
			t.Fatal(err)
		}
		r := httptest.NewRecorder()
		n.ServeHTTP(r, httptest.NewRequest(http.MethodPost, "/api/v3/canister/"+icpnode.ICP+"/query", bytes.NewReader(body)))
		return r
	}
	query := func() (length uint64, certificate string) {
		body := post().Body.Bytes()
		var r struct{ Reply struct{ Arg []byte } }
		if err := wire.Decoder.Unmarshal(body, &r); err != nil || body[3] != 0xbf {
			t.Fatalf("the reply is not a map of indefinite length: %.8x, %v", body, err)
		}
		v, err := wire.DecodeOne(r.Reply.Arg)
		if archived, _ := wire.Get(v, "archived_blocks").([]any); err != nil || len(archived) != 1 {
			t.Fatalf("the first block is not archived: %v", err)
		}
		return wire.Get(v, "chain_length").(uint64), string(wire.Get(v, "certificate").([]byte))
	}
	length, first := query()
	if lagging, _ := query(); length != 2001 || lagging != 2000 {
		t.Errorf("the replicas have %d and %d blocks", length, lagging)
	}
	now = now.Add(time.Minute)
	if _, certificate := query(); certificate != first {
		t.Error("the reply was not cached")
	}
	now = now.Add(time.Second)
	if _, certificate := query(); certificate == first {
		t.Error("the cached reply did not expire")
	}
	for range 100 {
		if post().Code == http.StatusTooManyRequests {
			return
		}
	}
	t.Error("no request was rate limited")
}

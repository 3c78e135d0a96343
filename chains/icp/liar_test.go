package icp_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

// rewrite makes the endpoint alter a node's reply to a query.
func (w *world) rewrite(t *testing.T, node http.Handler, method string, change func(answer any) any) {
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		var q struct {
			Content struct {
				Method string `cbor:"method_name"`
			} `cbor:"content"`
		}
		if err := wire.Decoder.Unmarshal(body, &q); err != nil {
			t.Error(err)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		if q.Content.Method != method {
			return false
		}
		var a struct {
			Status string `cbor:"status"`
			Reply  struct {
				Arg []byte `cbor:"arg"`
			} `cbor:"reply"`
		}
		if err := wire.Decoder.Unmarshal(recorded(node, r), &a); err != nil {
			t.Error(err)
		}
		v, err := wire.DecodeOne(a.Reply.Arg)
		if err != nil {
			t.Error(err)
		}
		a.Reply.Arg = wire.Encode(change(v))
		_, _ = out.Write(ledger.Marshal(a))
		return true
	})
}

// A payout that is reported as unpaid is paid again. A follower that read a payment's block before it knew
// the paying account must therefore still find the payment when it expires.
func TestPaymentReadTooEarly(t *testing.T) {
	w := newWorld(t)
	one := w.plan(3, 0, nil)
	e := w.eye(t, anchor(one))
	e.view = chains.View{}
	if err := e.Broadcast(context.Background(), finished(t, e.Chain, one)); err != nil {
		t.Fatal(err)
	}
	for range 5 {
		w.fund(t, icpnode.ICP, payee, 1)
	}
	e.look(t)
	e.view.Anchors = []chains.Anchor{anchor(one)}
	if s, ok := e.spend(t, anchor(one).Name); ok {
		t.Fatalf("this proves nothing: %+v", s)
	}
	w.pass(5 * time.Minute)
	if s, _ := e.spend(t, anchor(one).Name); s.Outcome != ledger.OutcomePaid || s.Height != 1 {
		t.Errorf("saw %+v", s)
	}
}

// A token whose tip the endpoint withholds must not look like an empty ledger. Neither its payments nor its
// balances are reported, and ICP continues to work.
func TestTipWithheld(t *testing.T) {
	w := newWorld(t)
	ctx := context.Background()
	w.fund(t, icpnode.Token, vault, 1_0000_0000)
	e := w.eye(t)
	e.look(t)
	if err := e.Broadcast(ctx, finished(t, e.Chain, w.plan(3, 0, func(p *ledger.NumberedTx) { p.Token, p.Amount = token, p.Fee }))); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		w.pass(time.Second)
		w.fund(t, icpnode.ICP, payee, 1)
	}
	o := e.look(t)
	w.rewrite(t, w.Node, "icrc3_get_tip_certificate", func(v any) any {
		r := v.(wire.Opt)[0].(wire.Record)
		c := must(wire.Verify(r[wire.Label("certificate")].([]byte), w.RootKey(), must(address.ParsePrincipal(token))))
		r[wire.Label("hash_tree")] = ledger.Marshal([]any{4, c.Data(must(address.ParsePrincipal(token)))}) // pruned to its hash
		return v
	})
	if h, err := e.Custody(ctx, e.view, e.cursor, chains.Ask{Asset: "ckx", Height: o.Head.Height - 1}); err == nil {
		t.Errorf("a balance %+v", h)
	}
	late := w.eye(t, anchor(w.plan(3, 0, func(p *ledger.NumberedTx) { p.Token = token })))
	w.pass(5 * time.Minute)
	w.fund(t, icpnode.ICP, payee, 1)
	if o := late.look(t); len(o.Spends) > 0 || len(o.Ignored) != 1 || o.Head.Height == 0 {
		t.Errorf("saw %+v", o)
	}
}

// A list has the same hash as a certain byte string. An endpoint must not be able to hide the payer by
// substituting one for the other.
func TestBlockOfOtherTypes(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, vault, 1_0000_0000)
	one := w.plan(3, 0, func(p *ledger.NumberedTx) { p.Token = token; p.Amount = p.Fee })
	e := w.eye(t, anchor(one))
	e.look(t)
	if err := e.Broadcast(context.Background(), finished(t, e.Chain, one)); err != nil {
		t.Fatal(err)
	}
	w.pass(5 * time.Minute)
	hidden := 0
	var hide func(v any) any
	hide = func(v any) any {
		switch x := v.(type) {
		case wire.Record:
			out := wire.Record{}
			for label, f := range x {
				out[label] = hide(f)
			}
			if name, _ := x[0].(string); name == "from" {
				plain := must(wire.Block(x[1]))
				var all []byte
				for _, e := range plain.([]any) {
					h := must(wire.Hash(e))
					all = append(all, h[:]...)
				}
				out[1] = wire.Value(all)
				hidden++
			}
			return out
		case wire.Variant:
			return wire.Variant{Tag: x.Tag, Value: hide(x.Value)}
		case []any:
			out := make([]any, len(x))
			for i := range x {
				out[i] = hide(x[i])
			}
			return out
		}
		return v
	}
	w.rewrite(t, w.Node, "icrc3_get_blocks", hide)
	o, _, err := e.Watch(context.Background(), e.view, e.cursor)
	if !errors.Is(err, chains.ErrEndpoint) || hidden == 0 {
		t.Errorf("%v, %+v; hidden %d", err, o.Spends, hidden)
	}
	w.setSpoil(nil)
	if s, _ := e.spend(t, anchor(one).Name); s.Outcome != ledger.OutcomePaid {
		t.Errorf("saw %+v", s)
	}
}

// Blocks that an endpoint fabricates for a follower that is far behind are never reported, and are replaced
// by the true ones.
func TestMadeUpBlocks(t *testing.T) {
	w := newWorld(t)
	forged, err := icpnode.New(icpnode.Config{Seed: []byte("forged"), Now: w.now})
	if err != nil {
		t.Fatal(err)
	}
	for range 2600 {
		if _, err := forged.Fund(icpnode.ICP, vault, 1_000_000); err != nil {
			t.Fatal(err)
		}
	}
	truth := wire.Label("certificate")
	certificate := func() any {
		r := httptest.NewRecorder()
		q := map[string]any{
			"request_type": "query", "canister_id": wire.Principal(nativeID), "method_name": "query_encoded_blocks", "sender": []byte{4},
			"ingress_expiry": uint64(w.now().Add(time.Minute).UnixNano()),
			"arg":            wire.Encode(wire.Rec(map[string]any{"start": uint64(0), "length": uint64(0)})),
		}
		body := ledger.Marshal(map[string]any{"content": q})
		w.Node.ServeHTTP(r, httptest.NewRequest(http.MethodPost, "/api/v3/canister/"+icpnode.ICP+"/query", bytes.NewReader(body)))
		var a struct {
			Reply struct {
				Arg []byte `cbor:"arg"`
			} `cbor:"reply"`
		}
		if err := wire.Decoder.Unmarshal(r.Body.Bytes(), &a); err != nil {
			t.Error(err)
		}
		return must(wire.DecodeOne(a.Reply.Arg)).(wire.Record)[truth]
	}
	w.rewrite(t, forged, "query_encoded_blocks", func(v any) any {
		r := v.(wire.Record)
		r[truth] = certificate()
		return r
	})
	e := w.eye(t)
	steps := 0
	for ; steps < 4; steps++ {
		o, next, err := e.Watch(context.Background(), e.view, e.cursor)
		if len(o.Inflows) > 0 || len(o.Spends) > 0 || o.Head.Hash != "" || err == nil && o.Behind == 0 {
			t.Fatalf("step %d: %+v, %v", steps, o, err)
		}
		e.cursor = next
	}
	w.setSpoil(nil)
	if o := e.look(t); len(o.Inflows) != 1 || o.Inflows[0].Fact.Height != 0 {
		t.Errorf("the truth afterwards: %+v", o.Inflows)
	}
}

var nativeID = []byte{0, 0, 0, 0, 0, 0, 0, 2, 1, 1}

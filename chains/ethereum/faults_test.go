package ethereum

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/core/types"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

// edit changes fields of a block in an answer; null stays.
func edit(change func(block map[string]any)) rpcproxy.Act {
	return rpcproxy.Change(func(result json.RawMessage) json.RawMessage {
		var block map[string]any
		if err := json.Unmarshal(result, &block); err != nil || block == nil {
			return result
		}
		change(block)
		out, err := json.Marshal(block)
		if err != nil {
			return result
		}
		return out
	})
}

// behind is an adapter whose node misbehaves as it is told.
func (w *world) behind(t *testing.T) (*Chain, *rpcproxy.Proxy) {
	t.Helper()
	cfg := w.cfg
	p := rpcproxy.Start(cfg.URL)
	t.Cleanup(p.Close)
	cfg.URL = p.URL
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return c, p
}

// "chain endpoint feeds a wrong block", and the wire breaks, at every call of a
// step: nothing is learnt, nothing is lost, nothing goes back unseen (spec:
// outflows §10, 47).
func TestFault47_WrongBlock(t *testing.T) {
	w := newWorld(t)
	b := w.Batch(t)
	in := w.Deposit(t)
	c, p := w.behind(t)
	addresses := map[string]uint64{in.Address: 0}
	for a := range b.Addresses {
		addresses[a] = 0
	}
	v := chains.View{Watched: chains.Watch(addresses), Anchors: []chains.Anchor{b.Anchor}}
	step := func(cur chains.Cursor) (chains.Observations, chains.Cursor) {
		t.Helper()
		for {
			o, next, err := c.Watch(t.Context(), v, cur)
			if err != nil {
				t.Fatal(err)
			}
			if cur = next; o.Behind == 0 {
				return o, cur
			}
		}
	}
	old := rpcproxy.Stale()
	p.Always("eth_blockNumber", old)
	_, cur := step(nil)
	p.Clear()

	_, raw := chaintest.Signed(t, c, b.Anchor.Attempts[0], b.Key)
	if err := c.Broadcast(t.Context(), raw.Bytes); err != nil {
		t.Fatal(err)
	}
	w.Mine(t, 1)

	refused := func(what string, want error) {
		t.Helper()
		o, next, err := c.Watch(t.Context(), v, cur)
		if err == nil || want != nil && !errors.Is(err, want) || !bytes.Equal(next, cur) || len(o.Inflows)+len(o.Spends) != 0 || o.Head != (ledger.HeightReport{}) {
			t.Errorf("%s: %v; saw %+v", what, err, o)
		}
		p.Clear()
	}
	for what, change := range map[string]func(map[string]any){
		"another hash":   func(b map[string]any) { b["hash"] = b["parentHash"] },
		"another root":   func(b map[string]any) { b["stateRoot"] = b["parentHash"] },
		"another height": func(b map[string]any) { b["number"] = "0x1" },
		"no transactions": func(b map[string]any) {
			if list, _ := b["transactions"].([]any); len(list) == 0 {
				t.Error("the block has no transactions to leave out")
			}
			b["transactions"] = []any{}
		},
	} {
		p.Next("eth_getBlockByNumber", edit(change))
		refused(what, chains.ErrEndpoint)
	}
	for _, method := range []string{"eth_blockNumber", "eth_getBlockByNumber", "eth_getLogs", "eth_getBlockReceipts"} {
		for what, act := range map[string]rpcproxy.Act{
			"refused": rpcproxy.Refuse(), "dropped after": rpcproxy.DropAfter(), "503": rpcproxy.Status(503),
			"garbage": rpcproxy.Garbage(), "truncated": rpcproxy.Truncate(),
		} {
			p.Always(method, act) // logs are asked for in another way then
			refused(method+" "+what, chains.ErrTransport)
		}
	}
	o, next := step(cur)
	deposit := func(s chains.Seen) bool { return s.Fact.ID == in.ID }
	if !slices.ContainsFunc(o.Inflows, deposit) || len(o.Spends) != 1 || o.Spends[0].Foreign {
		t.Errorf("afterwards: %+v and %+v", o.Inflows, o.Spends)
	}
	cur = next
	p.Always("eth_blockNumber", old)
	refused("an earlier tip", chains.ErrBehind)
}

// "ETH node returns a stale sequence after restart: the ledger's wins; no reset."
// Plants an endpoint that says 0 for every account, under an adapter without
// memory: what is built and sent has the plan's sequence, nobody asked for one,
// and a refusal that is classed by the stale answer is an error, not another
// transaction. Seen failing with a sequence in Build that is not the plan's.
func TestFault36_StaleSequence(t *testing.T) {
	w := newWorld(t)
	b := w.Batch(t)
	var anchors []chains.Anchor
	for n := range uint64(3) {
		tx := *b.Anchor.Attempts[0].Ethereum
		tx.Sequence = n
		anchors = append(anchors, w.finish(t, b, tx))
	}
	c, p := w.behind(t)
	p.Always("eth_getTransactionCount", rpcproxy.Result("0x0"))
	next := *b.Anchor.Attempts[0].Ethereum
	next.Sequence = 3
	for n, a := range append(anchors, chains.Anchor{Attempts: []ledger.Attempt{{Ethereum: &next}}}) {
		u, err := c.Build(a.Attempts[0])
		if err != nil {
			t.Fatal(err)
		}
		raw, err := c.Finish(u, []chains.Signature{chaintest.SignWith(b.Key, u.Inputs[0].Digest, 77)})
		if err != nil {
			t.Fatal(err)
		}
		tx := new(types.Transaction)
		if err := tx.UnmarshalBinary(raw.Bytes); err != nil || tx.Nonce() != uint64(n) {
			t.Fatalf("sequence %d, want %d; %v", tx.Nonce(), n, err)
		}
		if got := p.Calls("eth_getTransactionCount"); n == 0 && got != 0 {
			t.Errorf("asked for the sequence %d times", got)
		}
		if err := c.Broadcast(t.Context(), raw.Bytes); n < 3 && !errors.Is(err, chains.ErrRefused) || n == 3 && err != nil {
			t.Errorf("sequence %d: %v", n, err) // below 3: another signature of what is mined
		}
	}
	w.Mine(t, 1)
	v := chains.View{Watched: chains.Watch(b.Addresses), Anchors: anchors}
	var cur chains.Cursor
	for range 20 {
		o, after, err := c.Watch(t.Context(), v, cur)
		if err != nil {
			t.Fatal(err)
		}
		if cur = after; o.Behind == 0 {
			if len(o.Spends) != 3 {
				t.Errorf("spends %+v", o.Spends)
			}
			return
		}
	}
	t.Error("the head is never reached")
}

// Plants the loss of the answer to a broadcast in each way, before and after the
// node took it, and sends what the node has again, waiting and mined: the outcome is
// unknown, the same bytes again are a success, and the sequence is consumed once
// (spec: outflows §4.4; §10, 7 and 8). Seen failing with the hash not looked up.
func TestFault07_AnswerLost(t *testing.T) {
	w := newWorld(t)
	b := w.Batch(t)
	c, p := w.behind(t)
	v := chains.View{Watched: chains.Watch(b.Addresses)}
	for n, act := range []rpcproxy.Act{rpcproxy.Refuse(), rpcproxy.Status(503), rpcproxy.DropAfter(), rpcproxy.StatusAfter(504), rpcproxy.Truncate()} {
		tx := *b.Anchor.Attempts[0].Ethereum
		tx.Sequence = uint64(n)
		a := chains.Anchor{Name: ledger.EthereumAnchor(tx.From, tx.Sequence), Batch: 5, Attempts: []ledger.Attempt{{Ethereum: &tx}}}
		v.Anchors = append(v.Anchors, a)
		_, raw := chaintest.Signed(t, c, a.Attempts[0], b.Key)
		p.Next("eth_sendRawTransaction", act)
		if err := c.Broadcast(t.Context(), raw.Bytes); !errors.Is(err, chains.ErrTransport) {
			t.Errorf("act %d: %v", n, err)
		}
		again := func(when string) {
			t.Helper()
			if err := c.Broadcast(t.Context(), raw.Bytes); err != nil {
				t.Errorf("act %d, %s: %v", n, when, err)
			}
		}
		again("again")
		again("already known")
		w.Mine(t, 1)
		again("mined")
	}
	var cur chains.Cursor
	for range 20 {
		o, next, err := c.Watch(t.Context(), v, cur)
		if err != nil {
			t.Fatal(err)
		}
		if cur = next; o.Behind == 0 {
			if len(o.Spends) != len(v.Anchors) || slices.ContainsFunc(o.Spends, func(s chains.SeenSpend) bool { return s.Foreign }) {
				t.Errorf("spends %+v", o.Spends)
			}
			return
		}
	}
	t.Error("the head is never reached")
}

// through has an adapter for the world's node behind a handler, which forwards what it likes.
func (w *world) through(t *testing.T, handle func(rw http.ResponseWriter, r *http.Request, body []byte, forward http.Handler)) *Chain {
	t.Helper()
	to, err := url.Parse(w.cfg.URL)
	if err != nil {
		t.Fatal(err)
	}
	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to) }}
	srv := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		handle(rw, r, body, forward)
	}))
	t.Cleanup(srv.Close)
	cfg := w.cfg
	cfg.URL = srv.URL
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// sees watches until the head, and reports whether a deposit is shown.
func sees(t *testing.T, c *Chain, in ledger.InflowFact) bool {
	t.Helper()
	v := chains.View{Watched: chains.Watch(map[string]uint64{in.Address: 0})}
	var cur chains.Cursor
	for range 50 {
		o, next, err := c.Watch(t.Context(), v, cur)
		if err != nil {
			t.Fatal(err)
		}
		if cur = next; o.Behind == 0 {
			return slices.ContainsFunc(o.Inflows, func(s chains.Seen) bool { return s.Fact.ID == in.ID })
		}
	}
	t.Fatal("the head is never reached")
	return false
}

// What an endpoint refuses for its size, in whichever words, is asked for again in smaller parts:
// whoever fills blocks to the limit stops nobody.
func TestLimits(t *testing.T) {
	w := newWorld(t)
	in := w.Deposit(t)
	w.Mine(t, 40)
	refusal := func(id json.RawMessage, code int, text string) string {
		return fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,"error":{"code":%d,"message":%q}}`, id, code, text)
	}
	type call struct {
		ID     json.RawMessage
		Method string
		Params []json.RawMessage
	}
	each := func(code int, text string) func([]call) (int, string) {
		return func(calls []call) (int, string) {
			if len(calls) <= 8 {
				return 0, ""
			}
			var answers []string
			for _, c := range calls {
				answers = append(answers, refusal(c.ID, code, text))
			}
			return 200, "[" + strings.Join(answers, ",") + "]"
		}
	}
	for what, refuse := range map[string]func([]call) (int, string){
		"too large":      each(-32003, "response too large"),
		"limit exceeded": each(-32005, "limit exceeded"),
		"too many calls": each(429, "exceeded its compute units per second"),
		"no batches": func(calls []call) (int, string) {
			if len(calls) < 2 {
				return 0, ""
			}
			return 200, refusal(json.RawMessage("null"), -32600, "batch requests are not in your plan")
		},
		"status 413": func(calls []call) (int, string) {
			if len(calls) < 4 {
				return 0, ""
			}
			return 413, "too large"
		},
		"status 504": func(calls []call) (int, string) {
			if len(calls) < 4 {
				return 0, ""
			}
			return 504, "<html>"
		},
		// A stranger's token has told of so many transfers to us.
		"too many results": func(calls []call) (int, string) {
			for _, c := range calls {
				if c.Method == "eth_getLogs" && !bytes.Contains(c.Params[0], []byte("address")) {
					return 200, "[" + refusal(c.ID, -32005, "query returned more than 10000 results") + "]"
				}
			}
			return 0, ""
		},
	} {
		refused := 0
		c := w.through(t, func(rw http.ResponseWriter, r *http.Request, body []byte, forward http.Handler) {
			var calls []call
			one := body[0] != '['
			if one {
				body = append(append([]byte("["), body...), ']')
			}
			if err := json.Unmarshal(body, &calls); err != nil {
				t.Error(err)
			}
			status, text := refuse(calls)
			if status == 0 {
				forward.ServeHTTP(rw, r)
				return
			}
			if refused++; one {
				text = strings.Trim(text, "[]")
			}
			rw.Header().Set("Content-Type", "application/json")
			rw.WriteHeader(status)
			io.WriteString(rw, text)
		})
		if !sees(t, c, in) || refused == 0 {
			t.Errorf("%s: not seen, %d requests were refused", what, refused)
		}
	}
}

// Balances are the same, whether a node runs code without a contract or is asked one by one.
func TestBalances(t *testing.T) {
	w := newWorld(t)
	var owners []string
	want := []fixed.Int{}
	for n := range uint64(balancesAtOnce + 3) {
		_, a := w.party(t)
		if owners, want = append(owners, a), append(want, fixed.Int{}); n%50 == 1 {
			w.give(t, "", a, n*gwei)
			want[n] = fixed.New(n * gwei)
		}
	}
	w.Mine(t, 1)
	for _, code := range []bool{true, false} {
		requests := 0
		c := w.through(t, func(rw http.ResponseWriter, r *http.Request, body []byte, forward http.Handler) {
			if requests++; !code && bytes.Contains(body, []byte("eth_call")) {
				http.Error(rw, "no", http.StatusBadRequest)
				return
			}
			forward.ServeHTTP(rw, r)
		})
		head, err := c.HashAt(t.Context(), w.number(t, "latest"))
		if err != nil {
			t.Fatal(err)
		}
		requests = 0
		got, err := c.balances(t.Context(), owners, head)
		if err != nil || !slices.Equal(got, want) || code != (requests == 2) {
			t.Errorf("with code %t: %v after %d requests: %v", code, err, requests, got)
		}
	}
}

// A deposit is what the header's sum of receipts says, and no endpoint's word: whatever it
// changes in logs or receipts, nothing of it is shown.
func TestMadeUpDeposit(t *testing.T) {
	w := newWorld(t)
	in := w.Deposit(t)
	w.Mine(t, 1)
	more := func(body string) string { // of events alone: the transaction stays
		return strings.ReplaceAll(body, fmt.Sprintf(`"data":"0x%064x`, 7_000_000), fmt.Sprintf(`"data":"0x%064x`, 0xffffffff))
	}
	for what, lies := range map[string][]string{
		"a log": {"eth_getLogs"}, "a receipt": {"eth_getBlockReceipts"}, "both": {"eth_getLogs", "eth_getBlockReceipts"}, "nothing": nil,
	} {
		c := w.through(t, func(rw http.ResponseWriter, r *http.Request, body []byte, forward http.Handler) {
			r.Header.Del("Accept-Encoding")
			answer := httptest.NewRecorder()
			forward.ServeHTTP(answer, r)
			text := answer.Body.String()
			if slices.ContainsFunc(lies, func(method string) bool { return bytes.Contains(body, []byte(method)) }) {
				text = more(text)
			}
			rw.Header().Set("Content-Type", "application/json")
			io.WriteString(rw, text)
		})
		o, _, err := c.Watch(t.Context(), chains.View{Watched: chains.Watch(map[string]uint64{in.Address: 0})}, nil)
		if what == "nothing" && (err != nil || len(o.Inflows) != 1) || what != "nothing" && !errors.Is(err, chains.ErrEndpoint) {
			t.Errorf("%s is changed: %v, %+v", what, err, o.Inflows)
		}
	}
}

// Where nobody keeps the receipts of an old block any more, one deposit in it is told as not
// credited; the blocks after it are followed. A new block's receipts are waited for.
func TestReceiptsGone(t *testing.T) {
	w := newWorld(t)
	in := w.Deposit(t)
	w.Mine(t, 2)
	c, p := w.behind(t)
	p.Always("eth_getBlockReceipts", rpcproxy.Result(nil))
	v := chains.View{Watched: chains.Watch(map[string]uint64{in.Address: 0})}
	if _, _, err := c.Watch(t.Context(), v, nil); !errors.Is(err, errNoReceipt) {
		t.Errorf("a new block without receipts: %v", err)
	}
	w.Mine(t, follow.Window)
	var told int
	var cur chains.Cursor
	for range 10 {
		o, next, err := c.Watch(t.Context(), v, cur)
		if err != nil {
			t.Fatal(err)
		}
		if cur = next; len(o.Ignored) > 0 && strings.Contains(o.Ignored[0].Reason, "receipts") {
			told++
		}
		if o.Behind == 0 {
			break
		}
	}
	if told == 0 {
		t.Error("nothing is said of the deposit")
	}
}

// Behind one address there may be nodes that lag: an empty answer for a height counts only for
// the block that was meant.
func TestLaggingBackend(t *testing.T) {
	w := newWorld(t)
	in := w.Deposit(t)
	w.Mine(t, 2)
	c := w.through(t, func(rw http.ResponseWriter, r *http.Request, body []byte, forward http.Handler) {
		var call struct {
			ID     json.RawMessage
			Method string
			Params []map[string]any
		}
		if json.Unmarshal(body, &call) != nil || call.Method != "eth_getLogs" || call.Params[0]["blockHash"] != nil {
			forward.ServeHTTP(rw, r)
			return
		}
		rw.Header().Set("Content-Type", "application/json")
		io.WriteString(rw, `{"jsonrpc":"2.0","id":`+string(call.ID)+`,"result":[]}`)
	})
	if !sees(t, c, in) {
		t.Error("a deposit is missed")
	}
}

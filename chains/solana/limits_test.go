package solana

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
	"github.com/gagliardetto/solana-go"
	"github.com/gagliardetto/solana-go/programs/system"
)

// setNode changes settings of the shared node until the test ends.
func (w *world) setNode(settings map[string]int) {
	w.t.Helper()
	var previous map[string]int
	w.ask(&previous, "node_configure", settings)
	direct, err := New(Config{Chain: config.Chain, URL: url})
	if err != nil {
		w.t.Fatal(err)
	}
	ctx := context.WithoutCancel(w.t.Context())
	w.t.Cleanup(func() {
		if err := direct.node.call(ctx, new(map[string]int), "node_configure", previous); err != nil {
			w.t.Error(err)
		}
	})
}

// viaProxy puts a proxy between the node and the adapters that the test makes from now on.
func (w *world) viaProxy() *rpcproxy.Proxy {
	proxy := rpcproxy.Start(w.cfg.URL)
	w.t.Cleanup(proxy.Close)
	w.cfg.URL = proxy.URL
	return proxy
}

// giveWithMemo has a funded third party send lamports, with a memo unless it is empty.
func (w *world) giveWithMemo(sender, to string, lamports uint64, memo []byte) {
	w.t.Helper()
	key := solana.PrivateKey(keyOf(sender))
	does := []solana.Instruction{system.NewTransferInstruction(lamports, key.PublicKey(), solana.MustPublicKeyFromBase58(to)).Build()}
	if len(memo) > 0 {
		does = append(does, solana.NewInstruction(solana.MemoProgramID, nil, memo))
	}
	tx, err := solana.NewTransaction(does, solana.MustHashFromBase58(w.again(payout()).Block), solana.TransactionPayer(key.PublicKey()))
	if err != nil {
		w.t.Fatal(err)
	}
	if _, err := tx.Sign(func(solana.PublicKey) *solana.PrivateKey { return &key }); err != nil {
		w.t.Fatal(err)
	}
	raw, err := tx.MarshalBinary()
	if err != nil {
		w.t.Fatal(err)
	}
	w.send(chains.Raw{Bytes: raw})
}

// A history whose memos make a full page larger than maxAnswer is read in smaller pages.
func TestLongMemosDoNotHideAHistory(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"replica": 0}) // The call below names no least slot.
	const memos = 750
	ours, sender := addressOf(t.Name()), t.Name()+" sender"
	w.give(addressOf(sender), sol)
	deposit := w.give(ours, sol)
	w.mine(1)
	for i := range uint64(memos) {
		w.giveWithMemo(sender, ours, i, bytes.Repeat([]byte{1}, 950))
	}
	w.mine(1)
	node, key := &w.chain.node, solana.MustPublicKeyFromBase58(ours)
	if err := node.call(t.Context(), new([]mention), "getSignaturesForAddress", key); !errors.Is(err, errTooLarge) {
		t.Fatalf("a full page: %v", err)
	}
	got, err := node.history(t.Context(), key, "", 0, 0)
	if err != nil || len(got) != memos+1 || got[memos].ID != deposit {
		t.Errorf("%d entries, %v; want %d, the oldest being the deposit", len(got), err, memos+1)
	}
	if node.historyLimit.learned.Load() != nil {
		t.Error("the memos at one address lowered the page size for all")
	}
}

// The client finds a provider's lower limits, reads everything within them, and remembers them.
func TestLowerLimitsOfAProvider(t *testing.T) {
	w := open(t)
	keys := make([]solana.PublicKey, 12)
	var want []string
	for i := range keys {
		keys[i] = solana.MustPublicKeyFromBase58(addressOf(fmt.Sprint(t.Name(), i)))
		w.give(keys[i].String(), sol+uint64(i))
		want = append(want, w.give(addressOf(t.Name()), sol))
	}
	slices.Reverse(want)
	w.mine(1)
	w.setNode(map[string]int{"accounts": 5, "signatures": 5, "rate": 0, "replica": 0})
	proxy := w.viaProxy()
	node := &w.adapter().node
	proxy.Next("getMultipleAccounts", rpcproxy.Status(http.StatusRequestEntityTooLarge))
	for _, calls := range []int{3 + 4, 4} { // 12 is refused twice and 6 once, and 3 is accepted
		before := proxy.Calls("getMultipleAccounts")
		got, _, err := node.accounts(t.Context(), keys, 0, 0, 0)
		if n := proxy.Calls("getMultipleAccounts") - before; err != nil || len(got) != len(keys) || n != calls {
			t.Fatalf("%d accounts in %d calls, want %d calls: %v", len(got), n, calls, err)
		}
		for i, a := range got {
			if a.Lamports != sol+uint64(i) {
				t.Errorf("account %d has %d lamports", i, a.Lamports)
			}
		}
	}
	got, err := node.history(t.Context(), solana.MustPublicKeyFromBase58(addressOf(t.Name())), "", 0, 0)
	if err != nil || !slices.EqualFunc(got, want, func(m mention, id string) bool { return m.ID == id }) {
		t.Errorf("history %v, %v; want %v", got, err, want)
	}
}

// A rate limit or a failing gateway is no refusal of the call, whatever code its body has.
func TestStatusComesBeforeTheErrorCode(t *testing.T) {
	for _, x := range []struct{ status, code int }{{429, -32429}, {429, -32005}, {429, -32602}, {200, -32429}, {502, -32000}} {
		var calls atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
			calls.Add(1)
			out.Header().Set("Retry-After", "0")
			out.WriteHeader(x.status)
			_, _ = fmt.Fprintf(out, `{"jsonrpc":"2.0","error":{"code":%d,"message":"not now"},"id":1}`, x.code)
		}))
		c, err := New(Config{Chain: config.Chain, URL: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = c.node.accounts(t.Context(), make([]solana.PublicKey, accountsAtOnce), 0, 0, 0)
		if !errors.Is(err, chains.ErrTransport) || asRPC(err) || calls.Load() > 4 {
			t.Errorf("%+v: %v after %d calls", x, err, calls.Load())
		}
		server.Close()
	}
}

// The client waits out a rate limit and asks again after a lagging replica.
func TestRateLimitsAndReplicasAreRetried(t *testing.T) {
	w := open(t)
	id := w.give(addressOf(t.Name()), sol)
	w.mine(1)
	var slot uint64
	w.ask(&slot, "getSlot")
	w.setNode(map[string]int{"rate": 2, "replica": 2})
	node := &w.chain.node
	for range 4 {
		_, _, state := node.accounts(t.Context(), []solana.PublicKey{solana.SystemProgramID}, 0, 0, slot)
		_, block := node.block(t.Context(), slot)
		_, transaction := node.transaction(t.Context(), id)
		if err := errors.Join(state, block, transaction); err != nil {
			t.Fatal(err)
		}
	}
}

// shortenPages has the endpoint return at most so many signatures in a page, without an error.
func (w *world) shortenPages(most int) {
	w.viaProxy().Always("getSignaturesForAddress", rpcproxy.Change(func(result json.RawMessage) json.RawMessage {
		var page []json.RawMessage
		if json.Unmarshal(result, &page) == nil && len(page) > most {
			result, _ = json.Marshal(page[:most])
		}
		return result
	}))
}

func TestShortenedPagesHideNothing(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	hot := signerOf(w.hot).Address
	v, want := w.fund(1)
	ours, _ := v.Watched.Number(0)
	at := w.mine(1)
	p := w.attempt(addressOf(t.Name()), sol)
	w.broadcast(w.sign(p))
	for i := range uint64(3) {
		want[w.give(ours, 1+i)+"/"+ours] = 1 + i
		w.give(hot, 1+i)
		w.give(w.markerOf(p), 1+i)
		w.mine(1)
	}
	w.shortenPages(2)
	sameAmounts(t, "deposits", w.watch(v, nil), want)
	w.wantCustody("custody", hot, "sol", at, 100*sol)
	w.final()
	if got := w.outcome(p); got.Outcome != ledger.OutcomePaid {
		t.Errorf("the payout: %+v", got)
	}
}

// With small pages, one new transaction at a busy address must not cost a walk through the old ones.
func TestHistoryIsReadOnlyDownToWhatIsKnown(t *testing.T) {
	w := open(t)
	v, want := w.fund(1)
	ours, _ := v.Watched.Number(0)
	for range 40 {
		want[w.give(ours, sol)+"/"+ours] = sol
	}
	w.mine(1)
	w.setNode(map[string]int{"rate": 0, "replica": 0, "signatures": 3})
	var cursor chains.Cursor
	w.drain(v, &cursor)
	want[w.give(ours, sol)+"/"+ours] = sol
	w.mine(1)
	proxy := w.viaProxy()
	sameAmounts(t, "all", w.watch(v, &cursor), want)
	const refused = 9 // 1,000 twice, and then each half down to 7
	if calls := proxy.Calls("getSignaturesForAddress"); calls != refused+1 {
		t.Errorf("%d requests for one page, want %d", calls, refused+1)
	}
}

// A refusal of two accounts would otherwise leave the client with one account a call for ten minutes.
func TestPassingRefusalIsNoLimit(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	proxy := w.viaProxy()
	node := &w.adapter().node
	proxy.Next("getMultipleAccounts", rpcproxy.Error(-32000, "try again"))
	for _, count := range []int{2, accountsAtOnce} {
		if _, _, err := node.accounts(t.Context(), make([]solana.PublicKey, count), 0, 0, 0); err != nil {
			t.Fatal(err)
		}
	}
	if calls := proxy.Calls("getMultipleAccounts"); calls != 3 {
		t.Errorf("%d requests, want 3", calls)
	}
}

// A marker's address is predictable, and anyone can name it in many transactions of one block.
func TestCrowdedMarkerDoesNotStopTheFollower(t *testing.T) {
	for what, acts := range map[string][]rpcproxy.Act{"a reliable endpoint": nil, "a failing endpoint": failEvery(23)} {
		w := open(t)
		w.setNode(map[string]int{"rate": 0, "replica": 0})
		p := w.attempt(addressOf(t.Name()+what), sol)
		w.broadcast(w.sign(p))
		for range 3 * stepTransactions {
			w.give(w.markerOf(p), sol)
		}
		w.mine(1)
		fee := 99*sol - w.has(signerOf(w.hot).Address)
		w.final()
		proxy := w.viaProxy()
		proxy.Next("getTransaction", acts...)
		v := chains.View{Anchors: []chains.Anchor{anchorOf(7, p)}}
		var cursor chains.Cursor
		var got chains.SeenSpend
		for step := 0; step < 12 && !got.Final; step++ {
			before := proxy.Calls("getTransaction")
			o, next, _ := w.adapter().Watch(t.Context(), v, cursor)
			if calls := proxy.Calls("getTransaction") - before; calls > stepTransactions {
				t.Errorf("%s: one step read %d transactions", what, calls)
			}
			if cursor = next; len(o.Spends) > 0 {
				got = o.Spends[0]
			}
		}
		if got.Outcome != ledger.OutcomePaid || got.Fee != fixed.New(fee) {
			t.Errorf("%s: %+v, want a payment with a fee of %d", what, got, fee)
		}
	}
}

// Of a long history only the oldest part is kept, which must not pass for all of it.
func TestCrowdedBlockDoesNotEndAHistory(t *testing.T) {
	w := open(t)
	const crowd = 4 * historyAtOnce
	history := []mention{{ID: "payment", Slot: 8}}
	for i := range crowd {
		history = append(history, mention{ID: fmt.Sprint(i), Slot: 7})
	}
	proxy := w.viaProxy()
	for page := range slices.Chunk(history, historyAtOnce) {
		proxy.Next("getSignaturesForAddress", rpcproxy.Result(page))
	}
	proxy.Next("getSignaturesForAddress", rpcproxy.Result([]any{}))
	r := &reading{c: w.adapter(), head: spot{Slot: 9}}
	p, err := r.oldest(t.Context(), solana.PublicKey{}, 0, new(bookmarks), stepTransactions, func(mention) bool { return true })
	if err != nil || len(p.wanted) != crowd || p.all {
		t.Errorf("%d transactions, all: %t, %v; want the %d of the first block", len(p.wanted), p.all, err, crowd)
	}
}

// An endpoint that served release 0.2.0 may lack the method that detects pruning.
func TestPayoutConcludesWithoutTheFirstAvailableBlock(t *testing.T) {
	w := open(t)
	payout := w.attempt(addressOf(t.Name()+signerOf(w.hot).Address), sol)
	w.send(w.sign(payout))
	w.final()
	w.viaProxy().Always("getFirstAvailableBlock", rpcproxy.Error(codeNoMethod, "Method not found"))
	var cursor chains.Cursor
	if o := w.watch(chains.View{Anchors: []chains.Anchor{anchorOf(7, payout)}}, &cursor); len(o.Spends) != 1 || o.Spends[0].Outcome != ledger.OutcomePaid {
		t.Errorf("spends %+v, reported %+v", o.Spends, o.Ignored)
	}
}

// A stranger sends dust to ten addresses of their own. The step that reads it also brings every
// other deposit, the recent block that payouts need, and the estimates, so its work must be bounded.
func TestDustDoesNotLengthenAStep(t *testing.T) {
	w := open(t)
	list := chains.Watch(nil)
	const addresses = 10
	for i := range addresses {
		at := addressOf(fmt.Sprint(t.Name(), i))
		list.Add(at, 0)
		w.give(at, leastBalance)
		for j := range stepTransactions - 1 {
			w.give(at, uint64(1+j))
		}
		w.mine(1)
	}
	honest := addressOf(t.Name() + "honest")
	list.Add(honest, 0)
	w.give(honest, 10*sol)
	w.mine(1)
	proxy := rpcproxy.Start(w.cfg.URL)
	defer proxy.Close()
	w.cfg.URL = proxy.URL
	c, v := w.adapter(), chains.View{Watched: list}
	o, cursor, err := c.Watch(t.Context(), v, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := proxy.Calls("getTransaction"); got > stepBudget+stepTransactions/2 {
		t.Errorf("one step read %d transactions", got)
	}
	if !slices.ContainsFunc(o.Inflows, func(in chains.Seen) bool { return in.Fact.Address == honest }) {
		t.Error("the first step does not report the deposit of 10 SOL")
	}
	o, _ = w.drain(v, &cursor)
	if len(o.Inflows) != addresses*stepTransactions+1 {
		t.Errorf("in the end %d deposits are reported", len(o.Inflows))
	}
}

// Since 4.0, Agave answers -32020 if it does not know the signature in "before". That is a
// replica that lags or has pruned, and says nothing about the size of a page.
func TestUnknownBeforeIsNoPageLimit(t *testing.T) {
	lagging, limits := 4, []int(nil)
	s := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		var call struct{ Params []json.RawMessage }
		var page struct {
			Before string
			Limit  int
		}
		_ = json.NewDecoder(r.Body).Decode(&call)
		_ = json.Unmarshal(call.Params[1], &page)
		switch limits = append(limits, page.Limit); {
		case page.Before == "":
			fmt.Fprintf(out, `{"result":[{"signature":%q,"slot":101,"err":null}]}`, solana.Signature{1})
		case lagging > 0:
			lagging--
			fmt.Fprintf(out, `{"error":{"code":-32020,"message":"Transaction %s not found"}}`, page.Before)
		default:
			fmt.Fprint(out, `{"result":[]}`)
		}
	}))
	defer s.Close()
	cfg := config
	cfg.URL = s.URL
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = c.node.history(t.Context(), solana.PublicKey{1}, "", 0, 100)
	lagging, limits = 0, nil
	if _, err := c.node.history(t.Context(), solana.PublicKey{2}, "", 0, 100); err != nil || limits[0] != historyAtOnce {
		t.Errorf("another address is now read in pages of %d, want %d: %v", limits[0], historyAtOnce, err)
	}
}

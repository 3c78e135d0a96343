package solana

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

// bid locks an account at 60 lamports for each compute unit, in most of the blocks whose fees a node reports.
func (w *world) bid(account string) {
	for range 76 {
		w.ask(new(string), "node_mention", []string{account}, map[string]any{"price": 60_000_000})
		w.mine(1)
	}
}

func (w *world) reward(to string, lamports uint64) { w.ask(new(uint64), "node_reward", to, lamports) }

// mention names accounts in n transactions that move nothing, a hundred in each block.
func (w *world) mention(n int, accounts ...string) {
	for ; n > 0; n -= 100 {
		w.ask(new(string), "node_mention", accounts, map[string]any{"count": min(n, 100)})
		w.mine(1)
	}
}

// repeatFailure names accounts in a transaction that fails in two blocks.
func (w *world) repeatFailure(accounts ...string) {
	var id string
	w.ask(&id, "node_mention", accounts, map[string]any{"fail": true})
	w.mine(1)
	w.ask(new(uint64), "node_repeat", id)
}

// countCalls counts the calls of a method from now on.
func countCalls(proxy *rpcproxy.Proxy, method string) func() int {
	before := proxy.Calls(method)
	return func() int { return proxy.Calls(method) - before }
}

func TestABidOnTheVaultRaisesNoPrice(t *testing.T) {
	w := open(t)
	vault := signerOf(w.hot).Address
	w.bid(vault)
	var local []blockPrice
	w.ask(&local, "getRecentPrioritizationFees", []string{vault})
	if high := slices.DeleteFunc(local, func(b blockPrice) bool { return b.Price == 0 }); len(high) != 76 {
		t.Fatalf("the node reports a bid for the vault in %d blocks", len(high))
	}
	if o := w.watch(chains.View{Vaults: []string{vault}}, nil); o.Fee.Rate != leastPrice {
		t.Errorf("the member reports a price of %d", o.Fee.Rate)
	}
}

func TestEstimatesUseTheAgreedRate(t *testing.T) {
	w := open(t)
	w.viaProxy().Always("getRecentPrioritizationFees", rpcproxy.Result([]blockPrice{{60_000_000}}))
	ask := ledger.GasAsk{Chain: ledger.Solana, From: signerOf(w.hot).Address, To: addressOf(t.Name()), Value: fixed.New(1), Data: []byte(w.mint())}
	estimate := func(agreed uint64) uint64 {
		o := w.watch(chains.View{Rate: agreed, Gas: map[string]ledger.GasAsk{"payout": ask}}, nil)
		if o.Fee.Rate != mostPrice {
			t.Errorf("while all blocks are expensive, the member reports %d", o.Fee.Rate)
		}
		return o.Gas[0].Gas
	}
	if more := estimate(101_000) - estimate(1_000); more != askedUnits/10 {
		t.Errorf("a tenth of a lamport for each unit adds %d lamports", more)
	}
	if highest := estimate(0); highest > ask.Most() {
		t.Errorf("the most expensive payment is estimated at %d, above the ledger's limit", highest)
	}
}

// The prices are those of a batch's first four attempts at the usual rate.
func TestAHigherPriceGetsThroughCongestion(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"price": 500_000})
	p := w.attempt(addressOf(t.Name()), sol)
	for _, price := range []uint64{1_000, 10_000, 100_000, 1_000_000} {
		p = w.again(p)
		p.Price = price
		w.broadcast(w.sign(p))
		w.mine(1)
		if paid := w.has(p.To) == sol; paid != (price > 500_000) {
			t.Errorf("at a price of %d, paid is %t", price, paid)
		}
	}
}

func TestMembersAgreeOnARewardedVault(t *testing.T) {
	w := open(t)
	vault := signerOf(w.hot).Address
	for _, pruned := range []bool{false, true} {
		if pruned {
			w.pruneAndGoOn()
		}
		w.reward(vault, 1)
		at := w.mine(5)
		w.mine(5)
		if got, err := w.custodyAt(vault, "sol", at); err != nil || got.Amount != fixed.New(w.has(vault)) || got.Approximate {
			t.Errorf("with a pruned history %t: %+v, %v", pruned, got, err)
		}
	}
}

func TestARewardDoesNotMakeTheFollowerRereadItsVault(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	vault, proxy := signerOf(w.hot).Address, w.viaProxy()
	v, cursor := chains.View{Vaults: []string{vault}, Focus: &chains.Focus{}}, new(chains.Cursor)
	w.watch(v, cursor)
	w.reward(vault, 1)
	downloads := countCalls(proxy, "getTransaction")
	for range 20 {
		w.give(vault, 1)
		w.mine(1)
		w.watch(v, cursor)
	}
	if n := downloads(); n > 20 {
		t.Errorf("20 transactions took %d downloads", n)
	}
}

func TestARepeatedFailureHidesNoDeposit(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	vault, to := signerOf(w.hot).Address, addressOf(t.Name())
	var failed string
	w.ask(&failed, "node_mention", []string{vault, to}, map[string]any{"fail": true})
	w.mine(1)
	w.give(vault, sol)
	at := w.mine(1)
	w.ask(new(uint64), "node_repeat", failed)
	w.give(to, sol)
	w.mine(1)
	downloads := countCalls(w.viaProxy(), "getTransaction")
	if o := w.watch(chains.View{Watched: chains.Watch(map[string]uint64{to: 0})}, nil); len(o.Inflows) != 1 || downloads() != 1 {
		t.Errorf("after %d downloads, the deposits are %+v", downloads(), o.Inflows)
	}
	if got, err := w.custodyAt(vault, "sol", at); err != nil || got.Amount != fixed.New(101*sol) {
		t.Errorf("custody between the two failures: %+v, %v", got, err)
	}
}

func TestACrowdedTokenAccountHasAnApproximateBalance(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	vault, proxy := signerOf(w.hot).Address, w.viaProxy()
	v, cursor := chains.View{Vaults: []string{vault}}, new(chains.Cursor)
	ask := chains.Ask{Asset: "usdc.sol", Height: w.watch(v, cursor).Head.Height}
	w.mention(maxUnrecorded+1, w.tokenAccount(vault))
	w.giveToken(vault, 1)
	w.mine(1)
	if got, err := w.adapter().Custody(t.Context(), v, *cursor, ask); !errors.Is(err, chains.ErrNoBalance) {
		t.Errorf("an exact balance: %+v, %v", got, err)
	}
	ask.Approximate = true
	downloads := countCalls(proxy, "getTransaction")
	got, err := w.adapter().Custody(t.Context(), v, *cursor, ask)
	if err != nil || !got.Approximate || got.Amount != fixed.New(1_000_000_001) || downloads() > fewUnrecorded {
		t.Errorf("after %d downloads: %+v, %v", downloads(), got, err)
	}
}

func TestAFloodedMarkerCostsNoDownloads(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	proxy, vault := w.viaProxy(), signerOf(w.hot).Address
	c, cursor := w.adapter(), chains.Cursor(nil)
	first := w.attempt(addressOf(t.Name()), sol)
	second := w.again(first)
	step := func(k uint64, p *ledger.NumberedTx) []chains.SeenSpend {
		a := anchorOf(7, p)
		a.Attempts[0].K = k
		o, next, err := c.Watch(t.Context(), chains.View{Anchors: []chains.Anchor{a}}, cursor)
		if cursor = next; err != nil {
			t.Fatal(err)
		}
		return o.Spends
	}
	step(0, first)
	w.mention(200, w.markerOf(first))
	before, paid := w.has(vault), w.sign(first)
	w.send(paid)
	w.send(w.sign(second)) // It fails, and costs a fee.
	w.mine(1)
	w.mention(2*historyAtOnce, w.markerOf(first))
	for range 4 {
		step(0, first) // This member's ledger lacks the second attempt.
	}
	w.final()
	downloads := countCalls(proxy, "getTransaction")
	var got []chains.SeenSpend
	for steps := 0; steps < 5 && (len(got) == 0 || !got[0].Final); steps++ {
		got = step(1, second)
	}
	if len(got) != 1 || !got[0].Final || got[0].TxID != paid.TxID || got[0].Fee != fixed.New(before-w.has(vault)-sol) || downloads() != 2 {
		t.Errorf("after %d downloads: %+v", downloads(), got)
	}
}

// After a disaster recovery, the ledger may lack the attempt that was paid. The filter of signatures must not hide it.
func TestAPaymentByAnUnknownAttemptIsFound(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	lost := w.attempt(addressOf(t.Name()), sol)
	paid := w.sign(lost)
	w.send(paid)
	w.mine(1)
	known := anchorOf(7, w.again(lost))
	known.Attempts[0].K = 0
	w.final()
	got := w.watch(chains.View{Anchors: []chains.Anchor{known}}, nil).Spends
	if len(got) != 1 || got[0].TxID != paid.TxID {
		t.Errorf("the spends are %+v, want %s", got, paid.TxID)
	}
}

// The server stands for 150,000 failed transactions after a deposit, which the node would take minutes to execute.
func TestAStepListsOnlyAPartOfALongHistory(t *testing.T) {
	const flood, perSlot = 150_000, 1_500
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	to := addressOf(t.Name())
	id := w.give(to, sol)
	w.mine(1)
	var history []mention
	w.ask(&history, "getSignaturesForAddress", to)
	w.mine(2 * flood / perSlot)
	for i := range flood {
		history = append(history, mention{ID: fmt.Sprint(i + 1), Slot: history[0].Slot + 1 + uint64(i/perSlot), Err: json.RawMessage(`"failed"`)})
	}
	slices.Reverse(history)
	w.serveHistory(history)
	proxy := w.viaProxy()
	v, cursor := chains.View{Watched: chains.Watch(map[string]uint64{to: 0})}, new(chains.Cursor)
	for range 2 * flood / historyAtOnce {
		pages := countCalls(proxy, "getSignaturesForAddress")
		o := w.watch(v, cursor)
		if pages() > 2*stepPages || len(o.Ignored) > 0 {
			t.Fatalf("a step listed %d pages, and reported %+v", pages(), o.Ignored)
		}
		if len(o.Inflows) == 1 && o.Inflows[0].Fact.ID == id+"/"+to {
			return
		}
	}
	t.Error("the deposit below the flood is not found")
}

func TestExcessDustLeavesTheView(t *testing.T) {
	s := &state{}
	for i := range follow.MaxDust + 10 {
		s.Inflows = append(s.Inflows, ledger.InflowFact{ID: fmt.Sprint(i), Asset: "sol", Amount: fixed.New(uint64(i + 1))})
	}
	s.prune(chains.View{Dust: func(ledger.InflowFact) bool { return true }}, spot{})
	if len(s.Inflows) != follow.MaxDust || s.Inflows[0].Amount != fixed.New(11) {
		t.Errorf("%d arrivals stay, from %s on", len(s.Inflows), s.Inflows[0].Amount)
	}
}

// A payee who closes their token account after the estimate would otherwise get its rent from the float.
func TestAPayoutWithoutRentCreatesNoTokenAccount(t *testing.T) {
	w := open(t)
	vault, payee := signerOf(w.hot).Address, addressOf(t.Name())
	p := w.attempt(payee, 5_000_000)
	p.Token, p.Decimals, p.PayeeAccount = w.mint(), 6, true
	if _, pays, err := w.chain.Reads(build(t, w.chain, p)); err != nil || pays[0] != (ledger.Payment{Asset: "usdc.sol", To: payee, Amount: p.Amount}) {
		t.Fatalf("the signers read %+v, %v", pays, err)
	}
	if err := w.chain.Broadcast(t.Context(), w.sign(p).Bytes); !errors.Is(err, chains.ErrRefused) {
		t.Errorf("without the account: %v", err)
	}
	w.giveToken(payee, 0)
	w.mine(1)
	before := w.has(vault)
	w.broadcast(w.sign(p))
	w.mine(1)
	if got := w.outcome(p); got.TxID == "" || before-w.has(vault) > p.Tip+10_000 {
		t.Errorf("with the account: %+v, for %d lamports", got, before-w.has(vault))
	}
	w.wantCustody("the payee", payee, "usdc.sol", w.mine(1), 5_000_000)
}

func TestFailedTransactionsDoNotDelayADeposit(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	to := addressOf(t.Name())
	for range 10 {
		w.ask(new(string), "node_mention", []string{to}, map[string]any{"count": 64, "fail": true})
		w.mine(1)
	}
	w.give(to, sol)
	w.mine(1)
	v, cursor := chains.View{Watched: chains.Watch(map[string]uint64{to: 0})}, new(chains.Cursor)
	steps := 1
	for ; steps < 30 && len(w.watch(v, cursor).Inflows) == 0; steps++ {
		w.mine(1)
	}
	if steps > 2 {
		t.Errorf("640 failed transactions delay a deposit to step %d", steps)
	}
}

// serveHistory answers every query for a history with this one, which is newest first.
func (w *world) serveHistory(history []mention) {
	direct := w.viaProxy()
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var call struct {
			Method string
			Params []json.RawMessage
		}
		if _ = json.Unmarshal(body, &call); call.Method != "getSignaturesForAddress" {
			r.Body = io.NopCloser(bytes.NewReader(body))
			direct.ServeHTTP(out, r)
			return
		}
		var page struct {
			Before string
			Limit  int
		}
		_ = json.Unmarshal(call.Params[1], &page)
		rest := history[slices.IndexFunc(history, func(m mention) bool { return m.ID == page.Before })+1:]
		_ = json.NewEncoder(out).Encode(map[string]any{"jsonrpc": "2.0", "id": 1, "result": rest[:min(page.Limit, len(rest))]})
	}))
	w.t.Cleanup(server.Close)
	w.cfg.URL = server.URL
}

// The ledger plans attempts until the payment is attested, which can be faster than a flooded history is read.
func TestRetriesDoNotRestartTheReadingOfAFloodedMarker(t *testing.T) {
	const flood, perSlot, stepsPerAttempt = 8_000, 100, 5
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	w.mine(flood / perSlot)
	p := w.attempt(addressOf(t.Name()), sol)
	w.send(w.sign(p))
	w.mine(1)
	var history []mention
	w.ask(&history, "getSignaturesForAddress", w.markerOf(p))
	for i := range flood {
		history = append(history, mention{ID: fmt.Sprint(i + 1), Slot: history[0].Slot - 1 - uint64(i/perSlot)})
	}
	w.serveHistory(history)
	c, cursor := w.adapter(), chains.Cursor(nil)
	for k := range uint64(12) {
		a := anchorOf(7, p)
		a.Attempts[0].K = k
		for range stepsPerAttempt {
			o, next, err := c.Watch(t.Context(), chains.View{Anchors: []chains.Anchor{a}}, cursor)
			if cursor = next; err != nil {
				t.Fatal(err)
			}
			if len(o.Spends) == 1 && o.Spends[0].TxID != "" {
				return
			}
		}
		w.mine(10)
		p = w.again(p)
	}
	t.Error("the payment is not found")
}

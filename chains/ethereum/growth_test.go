package ethereum

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

// countedList counts how often addresses are listed. Those that begin with "other" are of another chain.
type countedList struct {
	*chains.WatchList
	listed int
}

func (l *countedList) Number(n uint64) (string, bool) {
	l.listed++
	a, ok := l.WatchList.Number(n)
	return a, ok && !strings.HasPrefix(a, "other")
}

func (l *countedList) signUp(from uint64) {
	l.Add(address.EthereumAddress(stranger(int(l.Registered()))), from)
}

func catchUp(t *testing.T, c *Chain, v chains.View, cur chains.Cursor) (chains.Observations, chains.Cursor) {
	t.Helper()
	for {
		o, next, err := c.Watch(t.Context(), v, cur)
		if err != nil {
			t.Fatal(err)
		}
		if cur = next; o.Behind == 0 && o.Again == 0 {
			return o, cur
		}
	}
}

func TestRequestsDoNotGrowWithAccounts(t *testing.T) {
	const blocks = 20
	costs := map[int][3]int{}
	for _, accounts := range []int{10, 10_000} {
		p, c, _ := newProvider(t, before, 0)
		list := &countedList{WatchList: chains.Watch(nil)}
		for range 2 * accounts {
			list.signUp(0)
		}
		v := chains.View{Watched: list}
		o, cur := catchUp(t, c, v, nil)
		downloads := 0
		p.throttle = func(body []byte) bool { downloads += bytes.Count(body, []byte(",true]")); return false }
		p.requests, p.calls, list.listed = 0, 0, 0
		for range blocks {
			p.now += slot
			list.signUp(o.Tip.Height)
			o, cur = catchUp(t, c, v, cur)
		}
		if costs[accounts] = [3]int{p.requests, p.calls, list.listed}; downloads != blocks {
			t.Errorf("%d accounts: %d downloads for %d blocks", accounts, downloads, blocks)
		}
	}
	if costs[10] != costs[10_000] {
		t.Errorf("requests, calls and listed addresses, by accounts: %v", costs)
	}
}

func TestDepositBeforeRegistration(t *testing.T) {
	w := newWorld(t)
	_, late := w.party(t)
	for _, token := range []string{w.usdt, w.fake} {
		w.give(t, token, late, 5)
		w.Mine(t, 5)
	}
	downloads := 0
	count := func(rw http.ResponseWriter, r *http.Request, body []byte, forward http.Handler) {
		if bytes.Contains(body, []byte("eth_getBlockByNumber")) {
			downloads += bytes.Count(body, []byte(",true]"))
		}
		forward.ServeHTTP(rw, r)
	}
	c := w.through(t, count)
	list := &countedList{WatchList: chains.Watch(nil)}
	list.signUp(0)
	v := chains.View{Watched: list}
	o, cur := catchUp(t, c, v, nil)
	list.Add(late, o.Head.Height)
	downloads = 0
	saved, err := c.BlockIndex().MarshalBinary()
	if err != nil {
		t.Fatal(err)
	}
	reopen := func(assets ...ledger.AssetParam) *Chain {
		again, err := New(Config{Chain: c.param, Assets: assets, URL: c.rpc.at.URL})
		if err != nil {
			t.Fatal(err)
		}
		return again
	}
	var listed []ledger.AssetParam
	for token, id := range c.tokens {
		listed = append(listed, ledger.AssetParam{ID: id, Chain: c.name, Token: token})
	}
	restarted := reopen(listed...)
	if err := restarted.BlockIndex().UnmarshalBinary(saved); err != nil {
		t.Fatal(err)
	}
	if reopen().BlockIndex().UnmarshalBinary(saved) == nil {
		t.Error("an adapter with other listed tokens accepted the index")
	}
	second := w.through(t, count)
	second.ShareIndex(c)
	if c.BlockIndex().UnmarshalBinary(saved) == nil {
		t.Error("adapters with other endpoints accepted the index")
	}
	for name, c := range map[string]*Chain{"running": c, "second endpoint": second, "restarted": restarted, "crashed": w.chain(t)} {
		if o, _ := catchUp(t, c, v, cur); len(o.Inflows) != 1 || len(o.Ignored) != 1 {
			t.Errorf("%s: deposits %+v, unlisted %+v", name, o.Inflows, o.Ignored)
		}
	}
	if downloads != 2*3 { // Two blocks pay the address, and three adapters count.
		t.Errorf("%d blocks were downloaded again", downloads)
	}
}

func TestLimitsOnLogsHideNoDeposit(t *testing.T) {
	w := newWorld(t)
	in := w.Deposit(t)
	w.Mine(t, 1)
	c := w.through(t, func(rw http.ResponseWriter, r *http.Request, body []byte, forward http.Handler) {
		if bytes.Contains(body, []byte("eth_getLogs")) {
			http.Error(rw, "too many results", http.StatusBadRequest)
			return
		}
		forward.ServeHTTP(rw, r)
	})
	if !sees(t, c, in) {
		t.Error("the deposit is missed when all queries for logs are refused")
	}
	c, p := w.behind(t)
	p.Always("eth_getLogs", rpcproxy.Change(func(result json.RawMessage) json.RawMessage {
		var logs []types.Log
		if err := json.Unmarshal(result, &logs); err != nil || len(logs) == 0 {
			return result
		}
		logs[0].Topics[2] = common.Hash{}
		return marshal(t, slices.Repeat(logs[:1], 1000))
	}))
	if !sees(t, c, in) {
		t.Error("the deposit is missed when the list is cut after a stranger's transfers")
	}
	c, p = w.behind(t)
	p.Always("eth_getLogs", rpcproxy.Status(http.StatusBadRequest))
	p.Always("eth_getBlockReceipts", rpcproxy.Result(nil))
	if o, _, err := c.Watch(t.Context(), chains.View{}, nil); err == nil && o.Head.Height >= w.number(t, "latest") {
		t.Error("a block without logs and receipts passes for one without deposits")
	}
}

func TestEtherRecipientDoesNotWaitForItsTurn(t *testing.T) {
	w := newWorld(t)
	_, payee := w.party(t)
	list := &countedList{WatchList: chains.Watch(nil)}
	for n := range 4 * nativeStep {
		list.signUp(0)
		list.Add(fmt.Sprint("other", n), 0)
	}
	list.Add(payee, 0)
	asked := 0
	v := chains.View{Watched: list, Native: func(_ string, _ uint64, wei fixed.Int) (fixed.Int, ledger.NativeWord) {
		if asked++; wei.IsZero() {
			return wei, ledger.NativeNothing
		}
		return wei, ledger.NativeMore
	}}
	c := w.chain(t)
	w.Finalize(t)
	w.give(t, "", payee, gwei)
	w.Mine(t, 1)
	o, cur := catchUp(t, c, v, nil)
	if len(o.Inflows) != 0 || asked != nativeStep {
		t.Errorf("before finality, %d balances show %+v", asked, o.Inflows)
	}
	w.Finalize(t)
	if o, _ = catchUp(t, c, v, cur); len(o.Inflows) != 1 || len(c.payments.waiting) != 0 {
		t.Errorf("after finality: %+v, and %d payments wait", o.Inflows, len(c.payments.waiting))
	}
	restarted := w.chain(t)
	for range 4 {
		o, cur = catchUp(t, restarted, v, cur)
	}
	if len(o.Inflows) != 1 {
		t.Errorf("after a restart, the round finds %+v", o.Inflows)
	}
}

// A late follower begins at least 289 blocks below the finalized one, and a full node keeps 128 states.
func TestFullNodeConfirmsTheFirstStepOfALateFollower(t *testing.T) {
	w := newWorld(t)
	w.Mine(t, 1)
	v := chains.View{First: w.number(t, "latest")}
	w.Mine(t, 200)
	o, _, err := w.chain(t).Watch(t.Context(), v, nil)
	if err != nil || o.Behind <= 128 {
		t.Fatalf("%d blocks behind, %v", o.Behind, err)
	}
	second := w.chain(t)
	atTip, _ := catchUp(t, w.chain(t), v, nil)
	if has, err := second.Confirms(t.Context(), v, atTip); !has {
		t.Fatalf("the newest block is not confirmed: %v", err)
	}
	if has, err := second.Confirms(t.Context(), v, o); !has {
		t.Errorf("the node does not confirm block %d of its own chain, %d below its tip: %v", o.Head.Height, o.Behind, err)
	}
}

package ethereum

import (
	"bytes"
	"errors"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

// Only a round through all addresses finds a stolen key of a deposit address.
func TestAnUndecodableSpendOfAnyAddressStopsTheFollower(t *testing.T) {
	f := newForked(t)
	b := f.Batch(t)
	sender := b.Anchor.Attempts[0].Ethereum.From
	list := chains.Watch(nil)
	for _, a := range append([]string{sender}, strangers(2*stepNonces+1)...) {
		list.Add(a, 0)
	}
	v := chains.View{Watched: list, Sequence: func(string) (uint64, bool) { return 0, true }}
	// steps restarts the adapter each time, so only the cursor remembers the round.
	steps := func(v chains.View, cur chains.Cursor) (o chains.Observations, _ chains.Cursor, calls int) {
		for range 4 {
			c, p := f.behind(t)
			o, cur = catchUp(t, c, v, cur)
			calls = p.Calls("eth_getTransactionCount")
		}
		return o, cur, calls
	}
	f.finish(t, b, *b.Anchor.Attempts[0].Ethereum)
	f.in(t, unknownType, func() { f.world.Deposit(t); f.Mine(t, 1) })
	o, cur, calls := steps(v, nil)
	if o.Stuck != nil || len(o.Spends) != 1 || calls > 0 {
		t.Fatalf("after a decodable spend and a stranger's transaction: %v, spends %+v, still %d calls", o.Stuck, o.Spends, calls)
	}

	f.in(t, unknownType, func() {
		token := common.HexToAddress(f.usdt)
		f.send(t, b.Key, 1, &token, new(big.Int), call(t, f.usdt, 1))
		f.Mine(t, 1)
	})
	f.Mine(t, 200) // The chain node no longer has the state of that block.
	if o, cur, _ = steps(v, cur); !errors.Is(o.Stuck, chains.ErrUndecodable) || !strings.Contains(o.Stuck.Error(), "nonce 1 of "+sender) || o.Fee != nil {
		t.Errorf("stuck: %v, fee: %v", o.Stuck, o.Fee)
	}
	v.Retired = func(a string) bool { return a == sender }
	if o, _, _ = steps(v, cur); o.Stuck != nil {
		t.Errorf("after the key was retired: %v", o.Stuck)
	}
}

// A member whose ledger lags reads a block before it knows the address that spends in it. The rescan must not skip that block.
func TestAnUndecodableSpendOfALateAddressIsNoticed(t *testing.T) {
	for name, shape := range map[string]form{"decodable": {bytes.Clone, bytes.Clone}, "undecodable": unknownType} {
		f := newForked(t)
		key, sender := f.party(t)
		f.give(t, "", sender, ether)
		f.Mine(t, 1)
		f.in(t, shape, func() {
			token := common.HexToAddress(f.usdt)
			f.send(t, key, 0, &token, new(big.Int), call(t, f.fake, 0))
			f.Mine(t, 1)
		})
		list := chains.Watch(nil)
		list.Add(strangers(1)[0], 0)
		v := chains.View{Watched: list, Sequence: func(string) (uint64, bool) { return 0, true }}
		c := f.world.chain(t)
		o, cur := catchUp(t, c, v, nil)
		list.Add(sender, 0)
		for range 4 {
			f.Mine(t, 1)
			o, cur = catchUp(t, c, v, cur)
		}
		if len(o.Spends) == 0 && o.Stuck == nil {
			t.Errorf("%s: nonce 0 of a watched address is consumed, but the follower shows no spend and is not stuck", name)
		}
	}
}

// Anybody can register addresses during a round.
func TestNewAddressesDoNotShortenARound(t *testing.T) {
	for _, signUps := range []int{0, 100} {
		f := newForked(t)
		key, sender := f.party(t)
		f.give(t, "", sender, ether)
		f.Mine(t, 1)
		others, list := strangers(159), chains.Watch(nil)
		for _, a := range slices.Insert(slices.Clone(others[:59]), 50, sender) {
			list.Add(a, 0)
		}
		v := chains.View{Watched: list, Sequence: func(string) (uint64, bool) { return 0, true }}
		c := f.world.chain(t)
		f.in(t, unknownType, func() { f.world.Deposit(t); f.Mine(t, 1) })
		_, cur := catchUp(t, c, v, nil) // It checks the sender.
		f.in(t, unknownType, func() {
			token := common.HexToAddress(f.usdt)
			f.send(t, key, 0, &token, new(big.Int), call(t, f.fake, 0))
			f.Mine(t, 1)
		})
		f.Mine(t, 150)
		o, cur := catchUp(t, c, v, cur)
		for _, a := range others[59 : 59+signUps] {
			list.Add(a, o.Head.Height)
		}
		for range 20 {
			o, cur = catchUp(t, c, v, cur)
		}
		if !errors.Is(o.Stuck, chains.ErrUndecodable) {
			t.Errorf("with %d new addresses: nonce 0 of a watched address is consumed, spends %d, stuck: %v", signUps, len(o.Spends), o.Stuck)
		}
	}
}

// The endpoint answers 15 calls for nonces in each step, and then reports its rate limit.
func TestARoundProgressesUnderARateLimit(t *testing.T) {
	for _, sweeps := range []int{0, 16} {
		f := newForked(t)
		c, p := f.behind(t)
		list := chains.Watch(nil)
		v := chains.View{Watched: list, Sequence: func(string) (uint64, bool) { return 1, true }}
		for i, a := range strangers(20) {
			if list.Add(a, 0); i < sweeps {
				v.Anchors = append(v.Anchors, chains.Anchor{Name: ledger.NonceAnchor(c.name, a, 0), Batch: uint64(i + 1)})
			}
		}
		f.in(t, unknownType, func() { f.world.Deposit(t); f.Mine(t, 1) })
		var o chains.Observations
		var cur chains.Cursor
		var err error
		complete := false
		for step := 0; step < 30 && !complete; step++ {
			p.Clear()
			p.Next("eth_getTransactionCount", slices.Repeat([]rpcproxy.Act{rpcproxy.Pass()}, 15)...)
			p.Always("eth_getTransactionCount", rpcproxy.Error(-32005, "rate limit exceeded"))
			o, cur, err = c.Watch(t.Context(), v, cur)
			complete = err == nil && o.Stuck == nil && o.Behind == 0
		}
		if !complete {
			t.Errorf("with %d open sweeps, no view is complete 30 steps after a stranger's transaction: %v, %v", sweeps, err, o.Stuck)
		}
	}
}

func TestARollupNamesAnUndecodableSpend(t *testing.T) {
	f := newForked(t)
	w := &networkWorld{f.world, address.KindNitro, f.cfg.URL}
	b, c := w.Batch(t), w.Adapter(t)
	v := chains.View{Watched: chains.Watch(b.Addresses), Anchors: []chains.Anchor{b.Anchor}}
	_, signed := chaintest.Signed(t, c, b.Anchor.Attempts[0], b.Key)
	f.in(t, unknownType, func() {
		if err := c.Broadcast(t.Context(), signed.Bytes); err != nil {
			t.Fatal(err)
		}
		f.Mine(t, 1)
	})
	f.Finalize(t)
	var o chains.Observations
	var cur chains.Cursor
	var err error
	for range 5 {
		o, cur, err = c.Watch(t.Context(), v, cur)
	}
	if err = errors.Join(err, o.Stuck); len(o.Spends) == 0 && !errors.Is(err, chains.ErrUndecodable) {
		t.Errorf("the follower shows no spend, and reports: %v", err)
	}
}

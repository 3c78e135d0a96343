package ethereum

import (
	"errors"
	"math/big"
	"slices"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/chains/internal/probe/probetest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	rollupproxy "github.com/coffer-network/coffer/testnet/rollup"
)

// viewOf steps a new follower until it has no work left.
func viewOf(t *testing.T, c *Chain, v chains.View) (o chains.Observations) {
	t.Helper()
	var cur chains.Cursor
	for range 20 {
		var err error
		if o, cur, err = c.Watch(t.Context(), v, cur); err != nil || o.Stuck != nil {
			t.Fatal(err, o.Stuck)
		}
		if o.Behind+o.Again == 0 {
			return o
		}
	}
	t.Fatal("the follower never catches up")
	return o
}

// Transactions that are planned from the reports are mined, and their fees equal the sender's change of balance.
func TestRollupCostsMatchTheBalance(t *testing.T) {
	for _, kind := range rollupKinds {
		w := newRollupWorld(t, kind)
		b, c := w.Batch(t), w.chain(t)
		base, to := *b.Anchor.Attempts[0].Ethereum, b.Pays[0].To
		v := chains.View{Watched: chains.Watch(b.Addresses), Floats: []string{base.From}, Gas: map[string]ledger.GasAsk{
			"ether": {From: base.From, To: to, Value: fixed.New(gwei)}, "token": {From: base.From, To: base.To, Data: base.Data},
		}}
		o := viewOf(t, c, v)
		if o.Fee == nil || o.Fee.Data == 0 || len(o.Gas) != 2 {
			t.Fatalf("%s: fees %+v, gas %+v", kind, o.Fee, o.Gas)
		}
		for _, r := range o.Gas { // Estimates cover only the execution, so they are those of the node behind the proxy.
			want, err := w.world.chain(t).Estimate(t.Context(), v.Gas[r.Of])
			if got, _ := c.Estimate(t.Context(), v.Gas[r.Of]); err != nil || r.Gas != want || got != want {
				t.Errorf("%s: the estimates for %s are %d and %d, want %d: %v", kind, r.Of, r.Gas, got, want, err)
			}
		}
		v.Gas = nil
		plans := []func(*ledger.EthereumTx){
			func(tx *ledger.EthereumTx) { tx.Gas = o.Gas[1].Gas },
			func(tx *ledger.EthereumTx) { tx.Data = call(t, to, 60_000_000) },
			func(tx *ledger.EthereumTx) { tx.To, tx.Data, tx.Gas = tx.From, nil, minGas },
			func(tx *ledger.EthereumTx) { tx.To, tx.Data, tx.Gas, tx.Value = to, nil, minGas, fixed.New(gwei) },
		}
		for nonce, plan := range plans {
			tx := base
			tx.Sequence = uint64(nonce)
			if plan(&tx); kind == address.KindNitro {
				tx.Gas += o.Fee.Data
			}
			a := chains.Anchor{Name: tx.Anchor(network), Batch: 1, Attempts: []ledger.Attempt{{Ethereum: &tx}}}
			_, raw := chaintest.Signed(t, c, a.Attempts[0], b.Key)
			if err := c.Broadcast(t.Context(), raw.Bytes); err != nil {
				t.Fatalf("%s: %v", kind, err)
			}
			w.Mine(t, 1)
			v.Anchors = append(v.Anchors, a)
		}
		data := o.Fee.Data
		w.Finalize(t)
		o = viewOf(t, c, v)
		var sum fixed.Calc
		var outcomes []ledger.Outcome
		total := sum.Add(o.Floats[0].Amount, fixed.New(gwei))
		for _, s := range o.Spends {
			total, outcomes = sum.Add(total, s.Fee), append(outcomes, s.Outcome)
		}
		if total != fixed.New(ether) || !slices.Equal(outcomes, []ledger.Outcome{ledger.OutcomePaid, ledger.OutcomeReverted, ledger.OutcomeSelf, ledger.OutcomePaid}) {
			t.Errorf("%s: the balance, payment and fees add up to %s, with the outcomes %v", kind, total, outcomes)
		}
		// The node behind the proxy charges only for execution.
		executed := viewOf(t, w.world.chain(t), chains.View{Floats: v.Floats})
		for executed.Tip.Height < o.Spends[3].Height {
			w.Mine(t, 8)
			executed = viewOf(t, w.world.chain(t), chains.View{Floats: v.Floats})
		}
		extra, _ := sum.Sub(executed.Floats[0].Amount, o.Floats[0].Amount).Uint64()
		if extra == 0 || kind == address.KindOP && extra > uint64(len(plans))*data {
			t.Errorf("%s: %d wei for data, but the report was %d for each transaction", kind, extra, data)
		}
	}
}

func TestOperatorFee(t *testing.T) {
	r := newModel(t, address.KindOP).adapter(t).rollup
	number := func(n int64) *hexutil.Big { return (*hexutil.Big)(big.NewInt(n)) }
	receipt := &receipt{gasUsed: 21_001, receiptFields: receiptFields{EffectiveGasPrice: number(10)}}
	isthmus, jovian := make([]byte, 9), append([]byte{1}, make([]byte, 16)...)
	if _, err := r.cost(header{full: &types.Header{Extra: jovian}}, receipt); !errors.Is(err, chains.ErrEndpoint) {
		t.Errorf("a receipt without an L1 fee: %v", err)
	}
	receipt.L1Fee, receipt.OperatorFeeScalar, receipt.OperatorFeeConstant = number(3), number(1_500), number(7)
	for operator, extra := range map[uint64][]byte{31 + 7: isthmus, 3_150_150_000 + 7: jovian} {
		if got, err := r.cost(header{full: &types.Header{Extra: extra}}, receipt); err != nil || got != fixed.New(210_010+3+operator) {
			t.Errorf("with the extra data %x: %s, %v", extra, got, err)
		}
	}
}

func TestRollupBroadcast(t *testing.T) {
	w := newRollupWorld(t, address.KindNitro)
	b, c := w.Batch(t), w.chain(t)
	send := func(change func(*ledger.EthereumTx)) error {
		tx := *b.Anchor.Attempts[0].Ethereum
		change(&tx)
		_, raw := chaintest.Signed(t, c, ledger.Attempt{Ethereum: &tx}, b.Key)
		return c.Broadcast(t.Context(), raw.Bytes)
	}
	second := func(tx *ledger.EthereumTx) { tx.Sequence = 1 }
	if err := send(second); !errors.Is(err, chains.ErrNonceGap) || !errors.Is(err, chains.ErrTransport) {
		t.Errorf("after a gap: %v", err)
	}
	if err := send(func(tx *ledger.EthereumTx) { tx.To, tx.Data, tx.Gas = tx.From, nil, minGas }); !errors.Is(err, chains.ErrTooCheap) {
		t.Errorf("without gas for its data: %v", err)
	}
	if err := errors.Join(send(func(*ledger.EthereumTx) {}), send(second)); err != nil {
		t.Errorf("in order: %v", err)
	}
	_, payee := w.party(t)
	txid := w.give(t, "", payee, 5)
	w.Mine(t, 1)
	if to, height, err := c.PaidTo(t.Context(), txid); err != nil || to != payee || height != w.number(t, "latest") {
		t.Errorf("the payment went to %q at %d: %v", to, height, err)
	}
}

// The program for many balances agrees with a call for each, and a token that fails has no balance of zero.
func TestHoldingsCode(t *testing.T) {
	w := newRollupWorld(t, address.KindOP)
	owners := strangers(holdingsAtOnce + 1)
	for i, n := range []int{0, 7, holdingsAtOnce - 1, holdingsAtOnce} {
		w.give(t, w.usdt, owners[n], uint64(i+1))
		w.give(t, "", owners[n], uint64(i+1)*ether)
	}
	w.Mine(t, 1)
	c := w.chain(t)
	block, err := c.HashAt(t.Context(), w.number(t, "latest"))
	if err != nil {
		t.Fatal(err)
	}
	for _, token := range []string{"", w.usdt} {
		want, err := c.readEach(t.Context(), token, owners, block)
		if w.proxy.TakeUsage(); err != nil {
			t.Fatal(err)
		}
		got, err := c.rollup.holdings(t.Context(), token, owners, block)
		if calls := w.proxy.TakeUsage().Calls; err != nil || !slices.Equal(got, want) || want[7].IsZero() || calls != 2 {
			t.Errorf("token %q: %v after %d calls", token, err, calls)
		}
	}
	if got, err := c.rollup.holdings(t.Context(), owners[1], owners, block); err == nil {
		t.Errorf("an address without code has the balances %v", got[:1])
	}
	proxy := probetest.StartProxy(t, w.url)
	proxy.Refuse(-32000, "a call needs a recipient", probetest.Containing("eth_call", `"data":"0x6040`))
	w.url = proxy.URL
	if got, err := w.chain(t).rollup.holdings(t.Context(), w.usdt, owners[:40], block); err != nil || got[7] != fixed.New(2) {
		t.Errorf("without the program: %v", err)
	}
}

func TestDiagnoseRollup(t *testing.T) {
	for _, kind := range rollupKinds {
		w := newRollupWorld(t, kind, func(c *rollupproxy.Config) { c.MaxLogRange = 0 })
		w.cfg.Assets = []ledger.AssetParam{{ID: "eth", Chain: "eth"}, {ID: "usdt.eth", Chain: "eth", Token: w.usdt}}
		w.Finalize(t)
		proxy := probetest.StartProxy(t, w.url)
		w.url = proxy.URL
		diagnose := func() []chains.Finding { return w.chain(t).Diagnose(t.Context(), nil, time.Now()) }
		probetest.Healthy(t, diagnose(), "transactions")
		if kind == address.KindOP {
			const byIndex, byHash = "eth_getRawTransactionByBlockHashAndIndex", "eth_getRawTransactionByHash"
			probetest.ReportsEachMissingMethod(t, proxy, diagnose, "eth_getBlockByHash", "debug_getRawReceipts", byIndex, byHash)
			proxy.Refuse(-32601, "Method not found", probetest.Containing(byIndex))
			probetest.Expect(t, diagnose(), "blocks", chains.Passed, "verified")
			proxy.Refuse(-32601, "Method not found", probetest.Containing("eth_getRawTransaction"))
			probetest.Expect(t, diagnose(), "blocks", chains.Failed, "method that Coffer needs is missing")
			proxy.Intercept(nil)
			w.kind = address.KindNitro
			probetest.Expect(t, diagnose(), "fees", chains.Failed, "data fee of the kind nitro")
		}
	}
	m := newModel(t, address.KindOP)
	diagnose := func() []chains.Finding { return m.adapter(t).Diagnose(t.Context(), nil, m.clock) }
	m.maxRange, m.stateBlocks = 500, 34*minute
	probetest.Expect(t, diagnose(), "logs", chains.Warning, "about 500 blocks")
	probetest.Expect(t, diagnose(), "finality", chains.Warning, "not that of an hour ago")
	m.stateBlocks = 128
	probetest.Expect(t, diagnose(), "finality", chains.Failed, "too little history")
}

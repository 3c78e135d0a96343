package solana

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

func base64Of(b []byte) string { return base64.StdEncoding.EncodeToString(b) }

const sol = 1_000_000_000

// final mines until every attempt that uses the current blockhash has expired.
func (w *world) final() { w.mine(life + 1) }

// paid checks that the recipient has the amount, and that the follower reports the payment with the vault's whole cost.
func (w *world) paid(p *ledger.NumberedTx, before uint64) chains.SeenSpend {
	w.t.Helper()
	if got := fixed.New(w.has(p.To)); got != p.Amount {
		w.t.Errorf("%s has %s lamports, want %s", p.To, got, p.Amount)
	}
	got := w.outcome(p)
	if lost := before - w.has(p.Payer.Address) - units(p.Amount); !got.Final || got.Outcome != ledger.OutcomePaid || got.Foreign || got.Attempt != 3 || got.Fee != fixed.New(lost) {
		w.t.Errorf("seen %+v, want it paid for %d", got, lost)
	}
	return got
}

// A payment that lands under another signature than this member knows is paid once, and is not a failure
// (spec: outflows §10, 38).
func TestFault38_SignedTwice(t *testing.T) {
	w := open(t)
	before := w.has(signerOf(w.hot).Address)
	p := w.attempt(addressOf(t.Name()), sol)
	one := w.sign(p)
	u := build(t, w.chain, p)
	two, err := w.chain.Finish(u, []chains.Signature{signWith(w.hot, u.Bytes, 9)})
	if err != nil || one.TxID == two.TxID {
		t.Fatalf("second signature: %v", err)
	}
	w.broadcast(two)
	w.broadcast(one)
	w.mine(1)
	w.broadcast(two)
	if err := w.chain.Broadcast(t.Context(), one.Bytes); !errors.Is(err, chains.ErrAnchorSpent) {
		t.Errorf("the other signature again: %v", err)
	}
	if got := w.outcome(p); got.TxID != two.TxID || got.Final || got.Outcome != 0 || got.Batch != 7 {
		t.Errorf("mined: %+v", got)
	}
	w.final()
	if got := w.paid(p, before); got.TxID != two.TxID {
		t.Errorf("paid by %s, want %s", got.TxID, two.TxID)
	}
}

// A transaction that executes and fails leaves the marker without data. Once every attempt has expired, the
// number is proven unpaid, and its fee is reported (spec: outflows §10, 39).
func TestFault39_ExecutedAndFailed(t *testing.T) {
	w := open(t)
	before := w.has(signerOf(w.hot).Address)
	p := w.attempt(addressOf(t.Name()), 1) // One lamport is below the rent-exempt minimum.
	raw := w.sign(p)
	if err := w.chain.Broadcast(t.Context(), raw.Bytes); !errors.Is(err, chains.ErrRefused) {
		t.Errorf("a node that tries it first: %v", err)
	}
	w.send(raw)
	w.mine(1)
	if got := w.outcome(p); got != (chains.SeenSpend{}) {
		t.Errorf("while an attempt may live: %+v", got)
	}
	w.mine(life - 1)
	if got := w.outcome(p); got != (chains.SeenSpend{}) {
		t.Errorf("at the last block: %+v", got)
	}
	w.mine(1)
	cost := before - w.has(signerOf(w.hot).Address)
	want := chains.SeenSpend{Anchor: anchorOf(7, p).Name, Batch: 7, Attempt: 3, Height: p.Height + life, Depth: 2, Final: true, Outcome: ledger.OutcomeExpired, Fee: fixed.New(cost)}
	if got := w.outcome(p); got != want || cost == 0 {
		t.Errorf("all attempts dead: %+v, want %+v", got, want)
	}
}

// If one recipient cannot be paid, the others are still paid once each, because each payout has its own
// number (spec: outflows §10, 40).
func TestFault40_OnePayeeCannotBePaid(t *testing.T) {
	w := open(t)
	var all []*ledger.NumberedTx
	for i, lamports := range []uint64{sol, 1_000, 2 * sol} {
		p := w.attempt(addressOf(fmt.Sprint(t.Name(), i)), lamports)
		all = append(all, p)
		w.send(w.sign(p))
	}
	w.final()
	for i, want := range []ledger.Outcome{ledger.OutcomePaid, ledger.OutcomeExpired, ledger.OutcomePaid} {
		p := all[i]
		if got := w.outcome(p); got.Outcome != want || want == ledger.OutcomePaid && w.has(p.To) != units(p.Amount) || want != ledger.OutcomePaid && w.has(p.To) != 0 {
			t.Errorf("payment %d: %+v, payee has %d", i, got, w.has(p.To))
		}
	}
}

// A lagging node shows no payment. The adapter requests state at least as new as what it has seen, and draws
// no conclusion from older state (spec: outflows §10, 41).
func TestFault41_NodeLags(t *testing.T) {
	w := open(t)
	p := w.attempt(addressOf(t.Name()), sol)
	v := chains.View{Anchors: []chains.Anchor{anchorOf(7, p)}}
	proxy := rpcproxy.Start(w.cfg.URL)
	defer proxy.Close()
	w.cfg.URL = proxy.URL
	var cursor chains.Cursor
	w.watch(v, &cursor)
	proxy.Always("getMultipleAccounts", rpcproxy.Stale())
	w.watch(v, &cursor)
	w.broadcast(w.sign(p))
	w.final()
	old := cursor
	w.chain = w.adapter()
	if o := w.watch(v, &cursor); len(o.Spends) != 0 {
		t.Errorf("from old state: %+v", o.Spends)
	}
	proxy.Clear()
	if o := w.watch(v, &cursor); len(o.Spends) != 1 || o.Spends[0].Outcome != ledger.OutcomePaid {
		t.Fatalf("from the newest state: %+v", o.Spends)
	}
	proxy.Always("getMultipleAccounts", rpcproxy.Result(map[string]any{"context": map[string]any{"slot": 1}, "value": []any{nil}}))
	if _, back, err := w.adapter().Watch(t.Context(), v, cursor); !errors.Is(err, chains.ErrBehind) || !slices.Equal(back, cursor) {
		t.Errorf("state of long ago: %v", err)
	}
	proxy.Clear()
	proxy.Always("getSignaturesForAddress", rpcproxy.Result([]any{}))
	if o := w.watch(v, &old); len(o.Spends) != 0 {
		t.Errorf("paid, and history does not say how: %+v", o.Spends)
	}
	proxy.Clear()
	if o := w.watch(v, &old); len(o.Spends) != 1 || o.Spends[0].Outcome != ledger.OutcomePaid {
		t.Errorf("history says it later: %+v", o.Spends)
	}
}

// An attempt's blockhash expires before the signature is ready. The next attempt uses another blockhash and
// the same marker (spec: outflows §10, 61).
func TestFault61_BlockhashExpires(t *testing.T) {
	w := open(t)
	before := w.has(signerOf(w.hot).Address)
	p := w.attempt(addressOf(t.Name()), sol)
	late := w.sign(p)
	w.mine(151)
	if err := w.chain.Broadcast(t.Context(), late.Bytes); !errors.Is(err, chains.ErrAnchorSpent) {
		t.Errorf("an attempt whose block is dead: %v", err)
	}
	p = w.again(p)
	w.broadcast(w.sign(p))
	w.mine(1)
	w.send(late)
	next := w.again(p) // planned by members who have not seen the payment
	w.send(w.sign(next))
	w.mine(1)
	w.final()
	w.paid(next, before)
}

// Lamports that a third party sends to the marker, before or after the payment, change nothing
// (spec: outflows §10, 62).
func TestFault62_StrangerFundsTheMarker(t *testing.T) {
	w := open(t)
	before := w.has(signerOf(w.hot).Address)
	p := w.attempt(addressOf(t.Name()), sol)
	w.give(w.markerOf(p), sol)
	w.mine(1)
	if gone, err := w.chain.Consumed(t.Context(), []string{anchorOf(7, p).Name}); err != nil || len(gone) != 0 {
		t.Errorf("funded and unpaid: %v, %v", gone, err)
	}
	w.broadcast(w.sign(p))
	w.mine(1)
	w.give(w.markerOf(p), sol)
	w.mine(1)
	w.send(w.sign(w.again(p)))
	w.final()
	w.paid(p, before)

	unpaid := w.attempt(p.To, sol)
	w.give(w.markerOf(unpaid), sol)
	w.final()
	if got := w.outcome(unpaid); got.Outcome != ledger.OutcomeExpired || !got.Fee.IsZero() {
		t.Errorf("funded and never paid: %+v", got)
	}
}

// Third parties name the marker in many transactions, and another of the cluster's payouts pays it. The
// follower still finds the payment's cost within a few steps, and does not report it as final before then.
func TestMarkerIsNamedOften(t *testing.T) {
	w := open(t)
	p := w.attempt(addressOf(t.Name()), sol)
	w.broadcast(w.sign(w.attempt(w.markerOf(p), sol)))
	w.mine(1)
	before := w.has(signerOf(w.hot).Address)
	w.broadcast(w.sign(p))
	w.mine(1)
	for range stepTransactions {
		w.give(w.markerOf(p), 1_000_000)
	}
	w.mine(1)
	w.send(w.sign(w.again(p)))
	w.final()
	lost := before - w.has(signerOf(w.hot).Address) - sol
	v := chains.View{Anchors: []chains.Anchor{anchorOf(7, p)}}
	var cursor chains.Cursor
	if o := w.watch(v, &cursor); len(o.Spends) != 1 || o.Spends[0].Final {
		t.Errorf("at once: %+v", o.Spends)
	}
	w.watch(v, &cursor) // reads the rest of the crowded block
	for range 2 {
		if o := w.watch(v, &cursor); len(o.Spends) != 1 || !o.Spends[0].Final || o.Spends[0].Fee != fixed.New(lost) {
			t.Errorf("then: %+v, want a fee of %d", o.Spends, lost)
		}
	}
}

// All members have forgotten the last payments. The next numbers are already consumed on the chain, which
// members check before they sign (spec: outflows §10, 63).
func TestFault63_RestoredFromOldData(t *testing.T) {
	w := open(t)
	before := w.next
	for i := range 3 {
		w.broadcast(w.sign(w.attempt(addressOf(fmt.Sprint(t.Name(), i)), sol)))
	}
	w.mine(1)
	var numbers, want []string
	for n := before + 1; n <= before+100; n++ {
		numbers = append(numbers, ledger.NumberedAnchor(signerOf(w.hot).Address, n))
	}
	want = numbers[:3]
	if gone, err := w.adapter().Consumed(t.Context(), numbers); err != nil || !slices.Equal(gone, want) {
		t.Errorf("used up %v, %v; want %v", gone, err, want)
	}
	forgot := w.again(&ledger.NumberedTx{
		Payer: signerOf(w.hot), Number: before + 1, Owner: signerOf(w.hot), To: addressOf(t.Name()), Amount: fixed.New(sol), Tip: 655_320, Units: 80_000, Price: 1_000,
	})
	w.send(w.sign(forgot))
	w.mine(1)
	if got := w.has(forgot.To); got != 0 {
		t.Errorf("a number that was used paid %d lamports again", got)
	}
}

// A late attempt fails in a block and costs its fee, which is reported with the payment (spec: outflows §10, 65).
func TestFault65_LateAttemptFails(t *testing.T) {
	w := open(t)
	before := w.has(signerOf(w.hot).Address)
	p := w.attempt(addressOf(t.Name()), sol)
	first := w.sign(p)
	p = w.again(p)
	second := w.sign(p)
	w.send(first)
	w.send(second)
	w.mine(1)
	after := w.has(signerOf(w.hot).Address)
	if err := w.chain.Broadcast(t.Context(), second.Bytes); !errors.Is(err, chains.ErrAnchorSpent) {
		t.Errorf("the one that failed: %v", err)
	}
	w.final()
	if got := w.paid(p, before); got.TxID != first.TxID || got.Fee != fixed.New(before-after-sol) {
		t.Errorf("%+v", got)
	}
}

// A sweep succeeds although a third party has just sent a lamport, and a payout succeeds although its
// recipient has just emptied their account (spec: outflows §10, 66).
func TestFault66_StrangersLamportBeforeASweep(t *testing.T) {
	w := open(t)
	deposit := keyOf(t.Name())
	from := signerOf(deposit)
	w.give(from.Address, 3*sol)
	w.mine(1)
	sweep := w.attempt(signerOf(w.hot).Address, 3*sol-leastBalance)
	sweep.Owner = from
	w.give(from.Address, 1)
	w.mine(1)
	before := w.has(signerOf(w.hot).Address)
	w.broadcast(w.sign(sweep, deposit))
	w.final()
	got := w.outcome(sweep)
	lost := before + units(sweep.Amount) - w.has(signerOf(w.hot).Address)
	if w.has(from.Address) != leastBalance+1 || got.Outcome != ledger.OutcomePaid || got.Fee != fixed.New(lost) {
		t.Errorf("swept: %+v, want a fee of %d; %d are left", got, lost, w.has(from.Address))
	}

	payee := keyOf(t.Name() + " payee")
	w.give(signerOf(payee).Address, sol)
	w.mine(1)
	p := w.attempt(signerOf(payee).Address, leastBalance)
	empty := *p
	empty.Owner, empty.To, empty.Amount, empty.Number = signerOf(payee), addressOf(t.Name()+" elsewhere"), fixed.New(sol), p.Number+1000
	w.broadcast(w.sign(&empty, payee))
	w.mine(1)
	if got := w.has(p.To); got != 0 {
		t.Fatalf("payee still has %d", got)
	}
	w.broadcast(w.sign(p))
	w.mine(1)
	if got := w.has(p.To); got != leastBalance {
		t.Errorf("payee has %d, want %d", got, leastBalance)
	}
}

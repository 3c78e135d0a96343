package solana

import (
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	node "github.com/coffer-network/coffer/testnet/solana"
)

// Anyone can name a marker in more transactions than a step reads. Those that come after the last
// attempt has expired cannot change the outcome.
func TestPayoutIsFinalWhileItsMarkerIsFlooded(t *testing.T) {
	for want, lamports := range map[ledger.Outcome]uint64{ledger.OutcomePaid: sol, ledger.OutcomeExpired: 1} {
		w := open(t)
		w.setNode(map[string]int{"rate": 0, "replica": 0})
		hot := signerOf(w.hot).Address
		p := w.attempt(addressOf(t.Name()+hot), lamports)
		w.send(w.sign(p))
		w.mine(1)
		fee := 100*sol - w.has(hot) - w.has(p.To)
		w.final()
		v := chains.View{Anchors: []chains.Anchor{anchorOf(7, p)}}
		var cursor chains.Cursor
		var o chains.Observations
		for range 3 {
			for range 2 {
				for range stepTransactions {
					w.give(w.markerOf(p), leastBalance)
				}
				w.mine(1)
			}
			o = w.watch(v, &cursor)
		}
		if len(o.Spends) != 1 || o.Spends[0].Outcome != want || o.Spends[0].Fee != fixed.New(fee) {
			t.Errorf("%+v, want outcome %d and a fee of %d", o.Spends, want, fee)
		}
	}
}

// The node has pruned a sweep, and a second deposit restores the balance that the follower knew.
func TestDepositAfterASweepWhoseHistoryIsPruned(t *testing.T) {
	w := open(t)
	key := keyOf(t.Name())
	from := signerOf(key)
	v := chains.View{Watched: chains.Watch(map[string]uint64{from.Address: 0})}
	account := w.tokenAccount(from.Address)
	want := map[string]uint64{w.giveToken(from.Address, 5) + "/" + account: 5}
	w.mine(3)
	var cursor chains.Cursor
	w.drain(v, &cursor)
	sweep := w.attempt(signerOf(w.hot).Address, 5)
	sweep.Owner, sweep.Token, sweep.Decimals = from, w.mint(), 6
	w.broadcast(w.sign(sweep, key))
	w.mine(1)
	w.pruneAndGoOn()
	want[w.giveToken(from.Address, 5)+"/"+account] = 5
	w.mine(3)
	v.Anchors = []chains.Anchor{anchorOf(7, sweep)}
	if o := w.watch(v, &cursor); len(o.Spends) != 0 || len(o.Ignored) != 1 {
		t.Fatalf("the marker's history is readable: %+v, reported %+v", o.Spends, o.Ignored)
	}
	v.Anchors = nil // The other members have concluded the sweep.
	w.mine(3)
	sameAmounts(t, "both", w.watch(v, &cursor), want)
}

// The ledger keeps only the newest attempt, but the fee includes earlier ones that failed.
func TestPrunedEarlierAttemptLeavesNoOutcome(t *testing.T) {
	for want, lamports := range map[ledger.Outcome]uint64{ledger.OutcomePaid: sol, ledger.OutcomeExpired: 1} {
		w := open(t)
		hot := signerOf(w.hot).Address
		first := w.attempt(addressOf(t.Name()+hot), 1) // too little for a new account
		first.Created = 1_000_000
		w.send(w.sign(first))
		w.mine(1)
		w.pruneAndGoOn()
		second := w.again(first)
		second.Amount = fixed.New(lamports)
		w.send(w.sign(second))
		w.final()
		fee := 100*sol - w.has(hot) - w.has(second.To)
		v := chains.View{Anchors: []chains.Anchor{anchorOf(7, second)}}
		v.Anchors[0].Attempts[0].Millis = first.Created + 200*(second.Height-first.Height)
		var cursor chains.Cursor
		if o := w.watch(v, &cursor); len(o.Spends) != 0 || len(o.Ignored) != 1 {
			t.Errorf("on a pruned node: %+v, reported %+v; the fee is %d", o.Spends, o.Ignored, fee)
		}
		w.cfg.URL = node.Archive(url)
		if o := w.watch(v, &cursor); len(o.Spends) != 1 || o.Spends[0].Outcome != want || o.Spends[0].Fee != fixed.New(fee) {
			t.Errorf("with the history: %+v, want outcome %d and a fee of %d", o.Spends, want, fee)
		}
	}
}

// Two sessions can sign the same message, with different signatures. The second copy must cost no fee.
func TestTheOnlyTransactionOfABatchIsFinalOnceItIsFinalized(t *testing.T) {
	w := open(t)
	hot := signerOf(w.hot).Address
	p := w.attempt(addressOf(t.Name()+hot), sol)
	v := chains.View{Anchors: []chains.Anchor{anchorOf(7, p)}}
	v.Anchors[0].Prompt = true
	var cursor chains.Cursor
	if o := w.watch(v, &cursor); len(o.Spends) != 0 {
		t.Fatalf("before it is sent: %+v", o.Spends)
	}
	w.send(w.sign(p))
	w.mine(3)
	prompt := w.watch(v, &cursor).Spends
	if len(prompt) != 1 || !prompt[0].Final || prompt[0].Outcome != ledger.OutcomePaid {
		t.Fatalf("%+v, want a final payment", prompt)
	}
	v.Anchors[0].Prompt = false
	if o := w.watch(v, &cursor); len(o.Spends) != 1 || o.Spends[0].Final {
		t.Errorf("if the batch has other transactions: %+v", o.Spends)
	}

	u := build(t, w.chain, p)
	again, err := w.chain.Finish(u, []chains.Signature{signWith(w.hot, u.Inputs[0].Message, 9)})
	if err != nil {
		t.Fatal(err)
	}
	w.send(again)
	w.final()
	if spent := 100*sol - w.has(hot) - sol; prompt[0].Fee != fixed.New(spent) {
		t.Errorf("the payment has cost %d, but %s was reported", spent, prompt[0].Fee)
	}
}

// The proof that a transfer was not made keeps its whole window.
func TestAFailedTransactionIsNotFinalBeforeItExpires(t *testing.T) {
	w := open(t)
	p := w.attempt(addressOf(t.Name()+signerOf(w.hot).Address), 1) // too little for a new account
	v := chains.View{Anchors: []chains.Anchor{anchorOf(7, p)}}
	v.Anchors[0].Prompt = true
	w.send(w.sign(p))
	var cursor chains.Cursor
	w.mine(life / 2)
	if o := w.watch(v, &cursor); len(o.Spends) != 0 {
		t.Errorf("before it has expired: %+v", o.Spends)
	}
	w.final()
	if o := w.watch(v, &cursor); len(o.Spends) != 1 || o.Spends[0].Outcome != ledger.OutcomeExpired {
		t.Errorf("after it has expired: %+v", o.Spends)
	}
}

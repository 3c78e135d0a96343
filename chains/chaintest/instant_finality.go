package chaintest

import (
	"context"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// RunAtOnce runs the contract tests for a chain with numbered transactions and instant finality. It differs
// from RunNumbered in that a payment's outcome must be reported as soon as the payment is seen.
func RunAtOnce(t *testing.T, w Numbered) {
	t.Run("Pure", func(t *testing.T) { pure(t, w) })
	t.Run("SignaturesRefused", func(t *testing.T) { signatures(t, w) })
	t.Run("OneOfANumber", func(t *testing.T) { oneOfANumber(t, w) })
	t.Run("Consumed", func(t *testing.T) { consumed(t, w) })
	t.Run("Inflow", func(t *testing.T) { inflows(t, w) })
	t.Run("Fault60_LateAddress", func(t *testing.T) { late(t, w) })
	t.Run("Spend", func(t *testing.T) { spendsAtOnce(t, w) })
	t.Run("Cursor", func(t *testing.T) { cursor(t, w) })
	isolation(t, w)
	t.Run("Together", func(t *testing.T) { Together(t, w) })
}

// spendsAtOnce checks that a payment is final as soon as it is seen, including after a restart.
func spendsAtOnce(t *testing.T, w Numbered) {
	b := w.Batch(t)
	e := &eye{chain: w.Adapter(t), view: chains.View{Anchors: []chains.Anchor{b.Anchor}}}
	e.watch(b.Addresses)
	if o := e.look(t, "the head", always); seesSpend(b.Anchor.Name)(o) {
		t.Fatal("spend before it is mined")
	}
	if err := e.chain.Broadcast(context.Background(), finish(t, e.chain, b, 1).Bytes); err != nil {
		t.Fatal(err)
	}
	w.Mine(t, 1)
	for range 2 {
		o := e.look(t, "the spend", seesSpend(b.Anchor.Name))
		got, _ := spend(o, b.Anchor.Name)
		if !got.Final || got.Outcome != ledger.OutcomePaid || got.Fee.IsZero() || got.Foreign || got.Batch != b.Anchor.Batch || got.Height != o.Head.Height || got.Block != o.Head.Hash {
			t.Errorf("saw %+v, head %+v", got, o.Head)
		}
		if o.Tip != o.Head || o.Fee == nil || o.Fee.Rate == 0 {
			t.Errorf("tip %+v, head %+v, fee %+v", o.Tip, o.Head, o.Fee)
		}
		e.chain = w.Adapter(t)
	}
}

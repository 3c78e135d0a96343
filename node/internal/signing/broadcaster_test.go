package signing

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// relay is a chain that accepts transactions, or returns err.
type relay struct {
	chains.Chain
	err  error
	sent int
}

func (r *relay) Broadcast(context.Context, []byte) error {
	r.sent++
	return r.err
}

// A transaction is broadcast once all its signatures are held. A rejection for a low fee is remembered until the
// chain node accepts the transaction or the batch is settled.
func TestBroadcast(t *testing.T) {
	c, b := plantest.Paying(t)
	sigs := signaturesOf(c, 0)
	chain := &relay{Chain: workertest.Of(sigs.Member).Chains[b.Chain]}
	workertest.Of(sigs.Member).Chains[b.Chain] = chain
	w := NewBroadcaster(sigs.Member, sigs)
	if w.send(t.Context(), b, b.Newest()) != unsent || chain.sent != 0 {
		t.Error("sent without its signature")
	}
	if err := sigs.add(made(c, b, 0, 0)); err != nil {
		t.Fatal(err)
	}
	cheap := ledger.FeeAbsurd{Batch: b.ID, Body: b.Newest().Body}
	for i, err := range []error{chains.ErrTooCheap, nil, chains.ErrTooCheap} {
		chain.err = err
		if w.send(t.Context(), b, b.Newest()) == unsent || chain.sent != i+1 {
			t.Fatalf("answer %v: sent %d times, want %d", err, chain.sent, i+1)
		}
		if got := w.TooCheap(); got[cheap] != (err != nil) {
			t.Errorf("answer %v: too cheap are %v", err, got)
		}
	}
	w.forget(c.State)
	if !w.TooCheap()[cheap] {
		t.Error("forgotten while the payment waits")
	}
	if took := w.Sent(b.ID); len(took) != 1 || took[0].TxID == "" || took[0].Time.IsZero() {
		t.Errorf("taken once, by the second answer: %+v", took)
	}
	c.Some(3, ledger.KindFinal, ledger.FinalFact{Batch: b.ID, Outcome: ledger.OutcomePaid, TxID: "t", Fee: fixed.New(b.Newest().Bitcoin.Fee), Height: 213, Block: "x"})
	if w.forget(c.State); len(w.TooCheap()) != 0 {
		t.Errorf("of a settled batch: %v", w.TooCheap())
	}
	if took := w.Sent(b.ID); len(took) != 0 {
		t.Errorf("of a settled batch: %+v", took)
	}
}

// silentRelay is a chain whose node never answers a broadcast.
type silentRelay struct{ chains.Chain }

func (silentRelay) Broadcast(ctx context.Context, _ []byte) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestSilentChainNodeDelaysNoOtherChainsBroadcasts(t *testing.T) {
	c, bitcoin := plantest.Paying(t)
	c.FundFloats()
	c.All(ledger.KindInflow, c.Inflow(c.Open(plantest.WalletOf(t, plantest.LenderSeed)), "usdt.eth", "100000000000", "block-1"))
	c.Mine()
	c.Tick(1000)
	m := workertest.New(c, 0)
	sigs := NewSignatures(m, workertest.Keystore(c, 0), nil)
	if err := sigs.add(made(c, bitcoin, 0, 0), made(c, c.Payment(), 0, 0)); err != nil {
		t.Fatal(err)
	}
	ethereum := &relay{Chain: m.Chains[ledger.Ethereum]}
	m.Chains[ledger.Bitcoin], m.Chains[ledger.Ethereum] = silentRelay{m.Chains[ledger.Bitcoin]}, ethereum
	for _, b := range c.Live() { // The keystore is read outside the bubble.
		for _, a := range b.Attempts {
			sigs.count(b.ID, a)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), rebroadcast+time.Second)
		defer stop()
		NewBroadcaster(m, sigs).Run(ctx, func() {})
	})
	if ethereum.sent != 2 {
		t.Errorf("the Ethereum transaction was sent %d times, want 2", ethereum.sent)
	}
}

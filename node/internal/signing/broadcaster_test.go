package signing

import (
	"context"
	"slices"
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

// recordingRelay is a chain that records the body numbers of the transactions that it receives.
type recordingRelay struct {
	chains.Chain
	bodies   map[string]uint64 // by raw transaction
	answers  [2]error          // by body
	received []uint64
}

func (r *recordingRelay) Broadcast(_ context.Context, raw []byte) error {
	body := r.bodies[string(raw)]
	r.received = append(r.received, body)
	return r.answers[body]
}

func TestAnOutbidTransactionIsBroadcastOnlyAsAFallback(t *testing.T) {
	for name, tc := range map[string]struct {
		rate    uint64 // the base fee in gwei after the first attempt, which was planned at 2
		signed  int
		answers [2]error
		want    []uint64
	}{
		"accepted bump":   {rate: 4, signed: 2, want: []uint64{1, 1}},
		"unsigned bump":   {rate: 4, signed: 1, want: []uint64{0, 0}},
		"refused bump":    {rate: 4, signed: 2, answers: [2]error{1: chains.ErrRefused}, want: []uint64{1, 0, 1, 0}},
		"cheaper reprice": {rate: 1, signed: 2, want: []uint64{0, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			c := plantest.Running(t, func(g *ledger.Genesis) {
				if tc.rate < 2 {
					g.Version = 4 // Later versions do not reprice.
				}
			})
			setBaseFee := func(gwei uint64) {
				c.Tick(61_000) // The agreed rate can double or halve once a minute.
				c.All(ledger.KindFee, []ledger.FeeReport{{Chain: ledger.Ethereum, Rate: gwei * plantest.Gwei, Tip: plantest.Gwei}})
			}
			c.FundFloats()
			setBaseFee(2)
			c.All(ledger.KindInflow, c.Inflow(c.Open(plantest.WalletOf(t, 1)), "usdt.eth", "100000000000", "block-1"))
			c.Mine()
			c.Tick(1000)
			first := c.Payment()
			setBaseFee(tc.rate)
			c.All(ledger.KindFeeAbsurd, ledger.FeeAbsurd{Batch: first.ID})
			c.Tick(1000)
			if c.State.NeedsMigration() {
				c.Migrate()
			}

			m := workertest.New(c, 0)
			sigs := NewSignatures(m, workertest.Keystore(c, 0), nil)
			chain := &recordingRelay{Chain: m.Chains[ledger.Ethereum], bodies: map[string]uint64{}, answers: tc.answers}
			m.Chains[ledger.Ethereum] = chain
			w, second := NewBroadcaster(m, sigs), c.Batch(first.ID)
			if second.Bodies() != 2 {
				t.Fatal("the transaction was not replaced")
			}
			for _, b := range []ledger.Batch{first, second}[:tc.signed] {
				if err := sigs.add(made(c, b, 0, 0)); err != nil {
					t.Fatal(err)
				}
				raw, err := w.assemble(chain, b.ID, b.Newest())
				if err != nil {
					t.Fatal(err)
				}
				chain.bodies[string(raw.Bytes)] = b.Newest().Body
			}
			sigs.count(second.ID, second.Newest()) // The keystore is read outside the bubble.
			synctest.Test(t, func(t *testing.T) {
				ctx, stop := context.WithTimeout(t.Context(), rebroadcast+time.Second)
				defer stop()
				w.Run(ctx, func() {})
			})
			if !slices.Equal(chain.received, tc.want) {
				t.Errorf("the chain node received the transactions %v, want %v", chain.received, tc.want)
			}
		})
	}
}

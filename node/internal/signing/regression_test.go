package signing

import (
	"context"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
)

// An input number of 2⁶³ is negative as an int. It must not pass the bounds check in Signatures.verify, or one
// member's message would crash a node.
func TestRegressionInputBeyondInt(t *testing.T) {
	c, b := plantest.Paying(t)
	w := signaturesOf(c, 0)
	s := made(c, b, 0, 0)
	s.Input = 1 << 63
	if _, err := w.take(context.Background(), p2p.ID(plantest.IDOf(c.Keys[1])), ledger.Marshal(s)); err == nil {
		t.Error("taken")
	}
}

// A test signature has only input 0. Otherwise one valid signature could fill memory and disk under any number of
// keys.
func TestRegressionTestSignatureUnderAnyInput(t *testing.T) {
	c := plantest.New(t)
	c.Tick(1000)
	c.Tick(1000)
	for _, k := range c.State.Next.Keys {
		c.All(ledger.KindShareReady, c.Ready(k))
	}
	w := signaturesOf(c, 0)
	b := c.Batch(c.State.Next.Keys[0].Tests[0])
	raw := c.Test(b.ID).Signature
	s := Signature{Batch: b.ID, Body: b.Newest().Body, Attempt: b.Newest().K, Parties: b.Newest().Committee(0)}
	s.Sig = tss.Signature{R: [32]byte(raw[:32]), S: [32]byte(raw[32:])}
	for _, input := range []uint64{1, 1 << 16, 1 << 40} {
		s.Input = input
		if _, err := w.take(context.Background(), p2p.ID(plantest.IDOf(c.Keys[1])), ledger.Marshal(s)); err == nil {
			t.Errorf("input %d: taken", input)
		}
	}
	if len(w.sigs) != 0 {
		t.Errorf("%d signatures kept", len(w.sigs))
	}
}

// A signature that names another attempt must not bypass the check of its parties. The first signature is kept, so
// a lying member could otherwise choose whom this node names as the signers.
func TestRegressionPartiesOfAnyAttempt(t *testing.T) {
	c, b := plantest.Paying(t)
	w := signaturesOf(c, 0)
	s := made(c, b, 0, 0)
	s.Attempt, s.Parties = 99, []ledger.MemberID{{1}, {2}}
	if _, err := w.take(context.Background(), p2p.ID(plantest.IDOf(c.Keys[1])), ledger.Marshal(s)); err == nil {
		got, _ := w.get(s.key())
		t.Errorf("taken with attempt %d and parties %v", got.Attempt, got.Parties)
	}
}

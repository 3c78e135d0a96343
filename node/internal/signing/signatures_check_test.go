package signing

import (
	"context"
	"crypto/ed25519"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
)

// payingEthereum returns a cluster with a planned Ethereum transaction.
func payingEthereum(t *testing.T) (*plantest.Cluster, ledger.Batch) {
	t.Helper()
	c := plantest.Running(t)
	id := c.Open(plantest.WalletOf(t, plantest.LenderSeed))
	c.FundFloats()
	c.All(ledger.KindInflow, c.Inflow(id, "usdt.eth", "100000000000", "block-1"))
	c.Mine()
	c.Tick(1000)
	b := c.Payment()
	if b.Chain != ledger.Ethereum {
		t.Fatalf("batch of %s", b.Chain)
	}
	return c, b
}

// A signature whose recovery id is wrong must be refused, and must not keep the right one out.
func TestWrongRecoveryIDIsRefused(t *testing.T) {
	c, b := payingEthereum(t)
	good := made(c, b, 0, 0)
	bad := good
	bad.Sig.RecID ^= 1
	notes := workertest.Notes{}
	w := NewSignatures(workertest.New(c, 0), notes, nil)
	if _, err := w.take(t.Context(), p2p.ID(plantest.IDOf(c.Keys[1])), ledger.Marshal(bad)); err == nil {
		t.Error("wrong recovery id: taken")
	}
	if _, err := w.take(t.Context(), p2p.ID(plantest.IDOf(c.Keys[2])), ledger.Marshal(good)); err != nil {
		t.Fatal(err)
	}
	w = NewSignatures(w.Member, notes, nil) // restart
	s, _ := w.get(good.key())
	chain, _ := w.Chain(b.Chain)
	u, _ := chain.Build(b.Newest())
	if _, err := chain.Finish(u, []chains.Signature{{R: s.Sig.R, S: s.Sig.S, RecID: s.Sig.RecID}}); err != nil {
		t.Errorf("after the right one came, and a restart: %v; the signer thinks it is done: %v", err,
			NewSigner(w.Member, Needs{Sigs: w}).hasAll(c.State, plan.Job{Batch: b, Attempt: b.Newest()}))
	}
}

// Each scheme has one valid recovery id, in payments and in test signatures.
func TestRecoveryIDOfEveryScheme(t *testing.T) {
	onlyOne := func(name string, sig tss.Signature, valid func(tss.Signature) bool) {
		right := sig.RecID
		for _, sig.RecID = range []byte{0, 1, 2, 3, 4, 27, 28, 255} {
			if got := valid(sig); got != (sig.RecID == right) {
				t.Errorf("%s with recovery id %d instead of %d: valid %v", name, sig.RecID, right, got)
			}
		}
	}
	halves := func(b []byte) tss.Signature { return tss.Signature{R: [32]byte(b[:32]), S: [32]byte(b[32:])} }
	key := ed25519.NewKeyFromSeed(plantest.SeedOf("payer", 0))
	in := chains.ToSign{Message: []byte("transaction"), Pub: key.Public().(ed25519.PublicKey)}
	onlyOne("Ed25519", halves(ed25519.Sign(key, in.Message)), func(s tss.Signature) bool { return verifies(in, s) })

	c, j := payingTaproot(t)
	ins, _, err := NewSigner(workertest.New(c, 0), Needs{}).inputs(c.State, j)
	if err != nil {
		t.Fatal(err)
	}
	onlyOne("Taproot", taprootSignatures(c, tasksOf(ins, 3)[0])[0], func(s tss.Signature) bool { return verifies(ins[0], s) })

	c = plantest.New(t)
	c.Tick(1000)
	c.Tick(1000)
	for _, k := range c.State.Next.Keys {
		c.All(ledger.KindShareReady, c.Ready(k))
	}
	m := workertest.New(c, 0)
	for _, k := range c.State.Next.Keys {
		b := c.Batch(k.Tests[0])
		s := Signature{Batch: b.ID, Parties: b.Newest().Committee(0), Sig: halves(c.Test(b.ID).Signature)}
		if k.Key == ledger.KeyECDSA1 {
			s.Sig.RecID = ecdsa.SignCompact(c.ECDSA, b.Digest[:], false)[0] - 27
		}
		onlyOne("test signature of "+k.Key, s.Sig, func(sig tss.Signature) bool {
			s.Sig = sig
			_, err := NewSignatures(m, workertest.Notes{}, nil).take(t.Context(), p2p.ID(plantest.IDOf(c.Keys[1])), ledger.Marshal(s))
			return err == nil
		})
	}
}

// A signature that an earlier release stored unchecked is corrected on disk, or replaced by a valid one.
func TestStoredBadSignatureIsReplaced(t *testing.T) {
	c, b := payingEthereum(t)
	m := workertest.New(c, 0)
	good := made(c, b, 0, 0)
	onDisk := func(notes workertest.Notes) (s Signature) {
		if err := ledger.Unmarshal(notes[good.key().name()], &s); err != nil {
			t.Fatal(err)
		}
		return s
	}
	bad := good
	bad.Sig.RecID, bad.Millis = good.Sig.RecID^1, math.MaxInt64
	notes := workertest.Notes{good.key().name(): ledger.Marshal(bad)}
	s, ok := NewSignatures(m, notes, nil).get(good.key())
	if !ok || s.Sig != good.Sig || onDisk(notes).Sig != good.Sig || s.Millis > uint64(time.Now().UnixMilli()) {
		t.Errorf("a wrong recovery id and time became %+v, %v", s, ok)
	}

	bad.Sig.R[0] ^= 1
	notes = workertest.Notes{good.key().name(): ledger.Marshal(bad)}
	w := NewSignatures(m, notes, nil)
	if NewSigner(m, Needs{Sigs: w}).hasAll(c.State, plan.Job{Batch: b, Attempt: b.Newest()}) {
		t.Error("a signature that does not verify counts")
	}
	if _, err := w.take(t.Context(), p2p.ID(plantest.IDOf(c.Keys[1])), ledger.Marshal(good)); err != nil {
		t.Fatal(err)
	}
	if s, ok := w.get(good.key()); !ok || s.Sig != good.Sig || onDisk(notes).Sig != good.Sig {
		t.Errorf("the valid signature did not replace it: %+v, %v", s, ok)
	}
}

// A faulty party tells one member a signature, and names a turn without that member. The member
// joins no more sessions for it, so it must pass the signature on.
func TestReceivedSignatureIsPassedOn(t *testing.T) {
	c, b := plantest.Paying(t)
	roster := b.Newest().Roster
	m := workertest.New(c, c.State.Epoch().Seat(roster[3]))
	body := ledger.Marshal(made(c, b, 0, 0))
	synctest.Test(t, func(t *testing.T) {
		others := &deaf{asked: map[ledger.MemberID]int{}}
		w := NewSignatures(m, workertest.Notes{}, others)
		if _, err := w.take(t.Context(), roster[0], body); err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithTimeout(t.Context(), 5*time.Second)
		defer stop()
		w.Share(ctx, func() {})
		if len(others.asked) != 3 {
			t.Errorf("told %d of 3 members", len(others.asked))
		}
	})
}

// A faulty party names the same session for two inputs, one before a retry and one after it. The
// member stores the parties of the first only, and must still pass both on in a form that is taken.
func TestSignaturesReceivedAcrossARetryArePassedOn(t *testing.T) {
	c, j := payingTaproot(t)
	w := NewSignatures(workertest.New(c, 0), workertest.Notes{}, nil)
	ins, _, err := NewSigner(w.Member, Needs{}).inputs(c.State, j)
	if err != nil {
		t.Fatal(err)
	}
	sigs := taprootSignatures(c, tasksOf(ins, j.Attempt.M)[0])
	tell := func(input uint64) {
		s := Signature{Batch: j.Batch.ID, Body: j.Attempt.Body, Attempt: j.Attempt.K, Input: input, Parties: j.Attempt.Committee(0), Sig: sigs[input]}
		if _, err := w.take(t.Context(), p2p.ID(plantest.IDOf(c.Keys[3])), ledger.Marshal(s)); err != nil {
			t.Fatal(err)
		}
		w.resume(c.State)
	}
	tell(0)
	c.Some(2, ledger.KindGaveUp, ledger.GaveUp{Batch: j.Batch.ID, Attempt: j.Attempt.K})
	if c.Batch(j.Batch.ID).Newest().K == j.Attempt.K {
		t.Fatal("no retry was planned")
	}
	workertest.Of(w.Member).Show(c.State.Frozen())
	tell(1)

	other := NewSignatures(workertest.New(c, 1), workertest.Notes{}, nil)
	for _, x := range w.unshared {
		_, body := x.message()
		if _, err := other.takeSeveral(t.Context(), p2p.ID(w.Self()), body); err != nil {
			t.Error(err)
		}
	}
	if _, ok := other.get(inputKey{j.Batch.ID, j.Attempt.Body, 1}); !ok {
		t.Error("the other member lacks the signature of an input for which this one joins no session")
	}
}

// Evidence against a key that is not a member's is rejected, because anyone can produce any amount of it.
func TestCaseAgainstStrangerIsRefused(t *testing.T) {
	c, b := plantest.Paying(t)
	for culprit, want := range map[ledger.MemberID]bool{plantest.IDOf(c.Keys[1]): true, {1}: false} {
		a := NewAccuser(workertest.New(c, 0), "", convicting(culprit), nil)
		if _, err := a.judge(c.State, tss.Case{Named: tss.Named{Batch: b.ID}}); (err == nil) != want {
			t.Errorf("case against %s: %v", culprit, err)
		}
	}
}

// convicting is a court that finds every case proven against one member.
type convicting ledger.MemberID

func (m convicting) Judge(tss.Case, tss.Known) (tss.Verdict, error) {
	return tss.Verdict{Culprit: tss.PartyID(m)}, nil
}

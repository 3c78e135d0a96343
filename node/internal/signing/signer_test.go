package signing

import (
	"context"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
)

// signaturesOf returns the signatures that member i holds.
func signaturesOf(c *plantest.Cluster, i int) *Signatures {
	return NewSignatures(workertest.New(c, i), workertest.Keystore(c, i), nil)
}

// made is a finished signature of a payment's input, as a party would send it.
func made(c *plantest.Cluster, b ledger.Batch, input int, turn uint64) Signature {
	c.T.Helper()
	a := b.Newest()
	u, err := workertest.Chains(c.T, c.State.Genesis)[b.Chain].Build(a)
	if err != nil {
		c.T.Fatal(err)
	}
	raw, rec := child(c, u.Inputs[input])
	s := Signature{Batch: b.ID, Body: a.Body, Input: uint64(input), Attempt: a.K, Turn: turn, Session: ledger.Hash{9}, Parties: a.Committee(turn), Millis: 1}
	s.Sig = tss.Signature{R: [32]byte(raw[:32]), S: [32]byte(raw[32:]), RecID: rec}
	return s
}

// Another member's signature is verified against what this node's ledger plans. An invalid one is rejected and not
// stored.
func TestTakeSignature(t *testing.T) {
	c, b := plantest.Paying(t)
	w := signaturesOf(c, 0)
	from := p2p.ID(plantest.IDOf(c.Keys[1]))
	good := made(c, b, 0, 0)
	take := func(s Signature) error {
		_, err := w.take(context.Background(), from, ledger.Marshal(s))
		return err
	}
	order, _ := new(big.Int).SetString("fffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141", 16)
	for name, change := range map[string]func(s *Signature){
		"an unknown batch":         func(s *Signature) { s.Batch = 999 },
		"an unknown transaction":   func(s *Signature) { s.Body = 3 },
		"an unknown input":         func(s *Signature) { s.Input = 1 },
		"parties of another turn":  func(s *Signature) { s.Parties = b.Newest().Committee(1) },
		"no parties":               func(s *Signature) { s.Parties = nil },
		"one party too many":       func(s *Signature) { s.Parties = b.Newest().Roster },
		"parties in another order": func(s *Signature) { s.Parties = slices.Clone(s.Parties); slices.Reverse(s.Parties) },
		"a flipped bit":            func(s *Signature) { s.Sig.R[5] ^= 1 },
		"zero r":                   func(s *Signature) { s.Sig.R = [32]byte{} },
		"zero s":                   func(s *Signature) { s.Sig.S = [32]byte{} },
		"r beyond the order":       func(s *Signature) { order.FillBytes(s.Sig.R[:]) },
		"high s":                   func(s *Signature) { v := new(big.Int).SetBytes(s.Sig.S[:]); v.Sub(order, v).FillBytes(s.Sig.S[:]) },
		"of the master key itself": func(s *Signature) { s.Sig = masterSig(c, b) },
		"of another's transaction": func(s *Signature) { s.Sig.R, s.Sig.S = s.Sig.S, s.Sig.R },
	} {
		s := good
		change(&s)
		if take(s) == nil {
			t.Errorf("%s: taken", name)
		}
		if _, ok := w.get(good.key()); ok {
			t.Fatalf("%s: kept", name)
		}
	}
	early := plantest.New(t)
	early.Tick(1000)
	early.Tick(1000)
	if _, err := signaturesOf(early, 0).take(context.Background(), from, ledger.Marshal(Signature{Batch: early.Live()[0].ID})); err == nil {
		t.Error("a signature for a keygen: taken")
	}
	for name, raw := range map[string][]byte{"nothing": nil, "noise": []byte("coffer"), "trailing": append(ledger.Marshal(good), 0)} {
		if _, err := w.take(context.Background(), from, raw); err == nil {
			t.Errorf("%s: taken", name)
		}
	}
	if err := take(good); err != nil {
		t.Fatal(err)
	}
	if s, ok := w.get(good.key()); !ok || s.Session != good.Session {
		t.Fatalf("stored %+v", s)
	}
	// The first signature is kept, and survives a restart.
	second := good
	second.Session = ledger.Hash{8}
	if err := take(second); err != nil {
		t.Error(err)
	}
	w.sigs = map[inputKey]Signature{}
	if s, ok := w.get(good.key()); !ok || !reflect.DeepEqual(s, good) {
		t.Errorf("after a restart %+v", s)
	}
	if !NewSigner(w.Member, Needs{Sigs: w}).hasAll(c.State, plan.Job{Batch: b, Attempt: b.Newest()}) {
		t.Error("the transaction is not complete")
	}
	// A signature of a settled batch is dropped without an error.
	c.Some(3, ledger.KindFinal, ledger.FinalFact{Batch: b.ID, Outcome: ledger.OutcomePaid, TxID: "t", Fee: fixed.New(b.Newest().Bitcoin.Fee), Height: 213, Block: "x"})
	w = signaturesOf(c, 0)
	if err := take(good); err != nil {
		t.Errorf("settled: %v", err)
	}
	if _, ok := w.get(good.key()); ok {
		t.Error("kept for a settled batch")
	}
}

func masterSig(c *plantest.Cluster, b ledger.Batch) tss.Signature {
	u, _ := workertest.Chains(c.T, c.State.Genesis)[b.Chain].Build(b.Newest())
	other := *c
	other.ECDSA = secp256k1.PrivKeyFromBytes(plantest.SeedOf("other", 0))
	raw, rec := child(&other, u.Inputs[0])
	return tss.Signature{R: [32]byte(raw[:32]), S: [32]byte(raw[32:]), RecID: rec}
}

// The node itself builds and decodes the transaction that it signs, and checks it with VerifySpend.
func TestInputsPassTheDoor(t *testing.T) {
	c, b := plantest.Paying(t)
	by := NewSigner(workertest.New(c, 0), Needs{})
	j := plan.Signing(c.State, by.Self())[0]
	ins, _, err := by.inputs(c.State, j)
	if err != nil || len(ins) != 1 {
		t.Fatalf("%d inputs, %v", len(ins), err)
	}
	k, _ := c.State.Keys.Get(ledger.KeyECDSA1)
	if _, err := derivedPub(k, ins[0]); err != nil {
		t.Error(err)
	}
	ins[0].Path.Subaccount[7]++
	if _, err := derivedPub(k, ins[0]); err == nil {
		t.Error("a path that is not the plan's key: accepted")
	}
	for name, change := range map[string]func(j *plan.Job){
		"another payee": func(j *plan.Job) {
			tx := *j.Attempt.Bitcoin
			tx.Outputs = slices.Clone(tx.Outputs)
			tx.Outputs[0].Address = plantest.WalletOf(t, 77).ID.Address
			j.Attempt.Bitcoin = &tx
		},
		"more than is owed": func(j *plan.Job) {
			tx := *j.Attempt.Bitcoin
			tx.Outputs = slices.Clone(tx.Outputs)
			tx.Outputs[0].Sats++
			j.Attempt.Bitcoin = &tx
		},
		"another attempt": func(j *plan.Job) { j.Attempt.K = 1 },
		"a foreign coin": func(j *plan.Job) {
			tx := *j.Attempt.Bitcoin
			tx.Inputs = slices.Clone(tx.Inputs)
			tx.Inputs[0].Outpoint = fmt.Sprintf("%064x:0", 4)
			j.Attempt.Bitcoin = &tx
		},
		"an unknown chain": func(j *plan.Job) { j.Batch.Chain = "doge" },
	} {
		w := j
		change(&w)
		if _, _, err := by.inputs(c.State, w); err == nil {
			t.Errorf("%s: built for a session", name)
		}
	}
	c.Some(3, ledger.KindSpent, ledger.SpentFact{Batch: b.ID, Foreign: true, Height: 213, Block: "x"})
	if _, _, err := by.inputs(c.State, j); err == nil {
		t.Error("halted: built for a session")
	}
}

// A Join is a call only if its turn is in range, and the turn's committee contains both the sender and this member.
func TestTakeJoin(t *testing.T) {
	c, b := plantest.Paying(t)
	a := b.Newest()
	w := NewSessions(workertest.New(c, 0))
	j := plan.Signing(c.State, w.Self())[0]
	mine := func(turn uint64) bool { return slices.Contains(a.Committee(turn), w.Self()) }
	with, without := uint64(0), uint64(0)
	for turn := range uint64(4) {
		if mine(turn) {
			with = turn
		} else {
			without = turn
		}
	}
	mate := func(turn uint64) ledger.MemberID {
		for _, m := range a.Committee(turn) {
			if m != w.Self() {
				return m
			}
		}
		return ledger.MemberID{}
	}
	outside := func(turn uint64) ledger.MemberID {
		for _, m := range a.Roster {
			if !slices.Contains(a.Committee(turn), m) {
				return m
			}
		}
		return ledger.MemberID{}
	}
	w.takeJoin(mate(with), b.ID, 0, 0, with) // nobody listens: nothing blocks
	ch := w.listenTurns(j, 0)
	for name, tell := range map[string]func(){
		"who is not of that turn":  func() { w.takeJoin(outside(with), b.ID, 0, 0, with) },
		"a turn without this node": func() { w.takeJoin(mate(without), b.ID, 0, 0, without) },
		"this node itself":         func() { w.takeJoin(w.Self(), b.ID, 0, 0, with) },
		"a stranger":               func() { w.takeJoin(ledger.MemberID{1}, b.ID, 0, 0, with) },
		"another attempt":          func() { w.takeJoin(mate(with), b.ID, 1, 0, with) },
		"another batch":            func() { w.takeJoin(mate(with), b.ID+1, 0, 0, with) },
		"another input":            func() { w.takeJoin(mate(with), b.ID, 0, 1, with) },
		"absurdly far ahead":       func() { far := with + 4*2*ledger.TurnLimit; w.takeJoin(mate(far), b.ID, 0, 0, far) },
	} {
		tell()
		if got := ch.take(); len(got) != 0 {
			t.Errorf("%s called this node: %v", name, got)
		}
	}
	w.takeJoin(mate(with), b.ID, 0, 0, with)
	if got := ch.take(); !slices.Equal(got, []signrules.Call{{From: mate(with), Turn: with}}) {
		t.Errorf("calls %v, want one to turn %d", got, with)
	}
	for i := range uint64(100) { // a flood blocks nobody, and displaces no other member's call
		w.takeJoin(mate(with), b.ID, 0, 0, with+4*(i%ledger.TurnLimit))
	}
	for _, m := range a.Committee(with) {
		w.takeJoin(m, b.ID, 0, 0, with)
	}
	if got := ch.take(); len(got) != maxPendingCalls+1 {
		t.Errorf("%d calls wait, want %d of the flood and one other", len(got), maxPendingCalls)
	}
	// The attempt is over, though its job still listens.
	c.Some(2, ledger.KindGaveUp, ledger.GaveUp{Batch: b.ID})
	workertest.Of(w.Member).Show(c.State.Frozen())
	for turn := range uint64(4) {
		next := c.Batch(b.ID).Newest().Committee(turn)
		if slices.Contains(next, w.Self()) {
			for _, m := range next {
				w.takeJoin(m, b.ID, 0, 0, turn)
			}
		}
	}
	if len(ch.take()) != 0 {
		t.Error("a Join for an attempt that is over moved this node")
	}
}

// child signs a digest with the key that a path derives.
func child(c *plantest.Cluster, in chains.ToSign) (sig [64]byte, recID byte) {
	c.T.Helper()
	delta, err := address.Delta(address.KeyECDSA, ledger.KeyECDSA1, c.ECDSA.PubKey().SerializeCompressed(), in.Path)
	if err != nil {
		c.T.Fatal(err)
	}
	var d secp256k1.ModNScalar
	d.SetBytes(&delta)
	key := secp256k1.NewPrivateKey(d.Add(&c.ECDSA.Key))
	compact := ecdsa.SignCompact(key, in.Digest[:], true)
	return [64]byte(compact[1:]), (compact[0] - 31) & 1
}

func TestNewEd25519SharesAreTestedWithFROST(t *testing.T) {
	c := plantest.Opened(t)
	c.Say(0, ledger.KindFlip, c.Flip())
	w, kinds := NewSigner(signaturesOf(c, 0).Member, Needs{}), map[tss.Curve]tss.Kind{}
	for _, b := range c.Live() {
		ins, _, _ := signrules.Inputs(c.State, nil, b, b.Newest())
		r, err := w.request(plan.Job{Batch: b, Attempt: b.Newest()}, tasksOf(ins, 3)[0], 0, b.Newest().Committee(0))
		if err != nil {
			t.Fatal(err)
		}
		kinds[r.Key.Curve] = r.Kind
	}
	if kinds[tss.Ed25519] != tss.Frost || kinds[tss.Secp256k1] != tss.Sign {
		t.Errorf("the shares are tested with %v", kinds)
	}
}

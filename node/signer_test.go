package node

import (
	"context"
	"fmt"
	"log/slog"
	"math/big"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/internal/metrics"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/keystore"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/prometheus/client_golang/prometheus"
)

// be makes m member i of the cluster, with nothing running: a view, and the pure half of
// the chains.
func (c *cluster) be(i int, m *member) *member {
	a := &app{state: c.s, changed: make(chan struct{})}
	a.publish()
	m.self, m.app, m.chains = idOf(c.keys[i]), a, testChains(c.t, c.s.Genesis)
	m.log, m.metrics = slog.New(slog.DiscardHandler), metrics.New(prometheus.NewRegistry())
	return m
}

// keystore is a new one of member i.
func (c *cluster) keystore(i int) *keystore.Keystore {
	c.t.Helper()
	ks, err := keystore.Init(filepath.Join(c.t.TempDir(), "keystore"), []byte("p"), keystore.Options{Node: idOf(c.keys[i]), Drawn: true})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		if err := ks.Close(); err != nil {
			c.t.Error(err)
		}
	})
	return ks
}

// signatures are those that member i holds.
func (c *cluster) signatures(i int) *signatures {
	return newSignatures(c.be(i, new(member)), c.keystore(i), nil)
}

// made is a finished signature of a payment's input, as a party would send it.
func (c *cluster) made(b ledger.Batch, input int, turn uint64) signature {
	c.t.Helper()
	a := b.Newest()
	u, err := testChains(c.t, c.s.Genesis)[b.Chain].Build(a)
	if err != nil {
		c.t.Fatal(err)
	}
	raw, rec := c.child(u.Inputs[input])
	s := signature{Batch: b.ID, Body: a.Body, Input: uint64(input), Attempt: a.K, Turn: turn, Session: ledger.Hash{9}, Parties: a.Committee(turn), Millis: 1}
	s.Sig = tss.Signature{R: [32]byte(raw[:32]), S: [32]byte(raw[32:]), RecID: rec}
	return s
}

// A signature of another member is verified against what this node's own ledger
// plans; whatever is wrong with it is refused and nothing is kept.
func TestTakeSignature(t *testing.T) {
	c, b := paying(t)
	w := c.signatures(0)
	from := p2p.ID(idOf(c.keys[1]))
	good := c.made(b, 0, 0)
	take := func(s signature) error {
		_, err := w.take(context.Background(), from, ledger.Marshal(s))
		return err
	}
	order, _ := new(big.Int).SetString("fffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141", 16)
	for name, change := range map[string]func(s *signature){
		"an unknown batch":         func(s *signature) { s.Batch = 999 },
		"an unknown transaction":   func(s *signature) { s.Body = 3 },
		"an unknown input":         func(s *signature) { s.Input = 1 },
		"parties of another turn":  func(s *signature) { s.Parties = b.Newest().Committee(1) },
		"no parties":               func(s *signature) { s.Parties = nil },
		"one party too many":       func(s *signature) { s.Parties = b.Newest().Roster },
		"parties in another order": func(s *signature) { s.Parties = slices.Clone(s.Parties); slices.Reverse(s.Parties) },
		"a flipped bit":            func(s *signature) { s.Sig.R[5] ^= 1 },
		"zero r":                   func(s *signature) { s.Sig.R = [32]byte{} },
		"zero s":                   func(s *signature) { s.Sig.S = [32]byte{} },
		"r beyond the order":       func(s *signature) { order.FillBytes(s.Sig.R[:]) },
		"high s":                   func(s *signature) { v := new(big.Int).SetBytes(s.Sig.S[:]); v.Sub(order, v).FillBytes(s.Sig.S[:]) },
		"of the master key itself": func(s *signature) { s.Sig = masterSig(c, b) },
		"of another's transaction": func(s *signature) { s.Sig.R, s.Sig.S = s.Sig.S, s.Sig.R },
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
	early := newCluster(t)
	early.Tick(1000)
	early.Tick(1000)
	if _, err := early.signatures(0).take(context.Background(), from, ledger.Marshal(signature{Batch: early.Live()[0].ID})); err == nil {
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
	// The first stays, and a restart finds it on disk.
	second := good
	second.Session = ledger.Hash{8}
	if err := take(second); err != nil {
		t.Error(err)
	}
	w.sigs = map[inputKey]signature{}
	if s, ok := w.get(good.key()); !ok || !reflect.DeepEqual(s, good) {
		t.Errorf("after a restart %+v", s)
	}
	if !newSigner(w.member, signerNeeds{sigs: w}).hasAll(c.s, plan.Job{Batch: b, Attempt: b.Newest()}) {
		t.Error("the transaction is not complete")
	}
	// Of a settled batch nothing is kept, and nobody is to blame.
	c.Some(3, ledger.KindFinal, ledger.FinalFact{Batch: b.ID, Outcome: ledger.OutcomePaid, TxID: "t", Fee: fixed.New(b.Newest().Bitcoin.Fee), Height: 213, Block: "x"})
	w = c.signatures(0)
	if err := take(good); err != nil {
		t.Errorf("settled: %v", err)
	}
	if _, ok := w.get(good.key()); ok {
		t.Error("kept for a settled batch")
	}
}

func masterSig(c *cluster, b ledger.Batch) tss.Signature {
	u, _ := testChains(c.t, c.s.Genesis)[b.Chain].Build(b.Newest())
	other := *c
	other.ECDSA = secp256k1.PrivKeyFromBytes(seedOf("other", 0))
	raw, rec := other.child(u.Inputs[0])
	return tss.Signature{R: [32]byte(raw[:32]), S: [32]byte(raw[32:]), RecID: rec}
}

// The input that is signed is built here, read back here and passes VerifySpend.
func TestInputsPassTheDoor(t *testing.T) {
	c, b := paying(t)
	by := newSigner(c.be(0, new(member)), signerNeeds{})
	j := plan.Signing(c.s, by.self)[0]
	ins, _, err := by.inputs(c.s, j)
	if err != nil || len(ins) != 1 {
		t.Fatalf("%d inputs, %v", len(ins), err)
	}
	k, _ := c.s.Keys.Get(ledger.KeyECDSA1)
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
			tx.Outputs[0].Address = walletOf(t, 77).ID.Address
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
		if _, _, err := by.inputs(c.s, w); err == nil {
			t.Errorf("%s: built for a session", name)
		}
	}
	c.Some(3, ledger.KindSpent, ledger.SpentFact{Batch: b.ID, Foreign: true, Height: 213, Block: "x"})
	if _, _, err := by.inputs(c.s, j); err == nil {
		t.Error("halted: built for a session")
	}
}

// A Join calls this member only to a turn that holds it, told by one of
// that turn's committee, and not absurdly far ahead.
func TestTakeJoin(t *testing.T) {
	c, b := paying(t)
	a := b.Newest()
	w := newSessions(c.be(0, new(member)))
	j := plan.Signing(c.s, w.self)[0]
	mine := func(turn uint64) bool { return slices.Contains(a.Committee(turn), w.self) }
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
			if m != w.self {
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
		"this node itself":         func() { w.takeJoin(w.self, b.ID, 0, 0, with) },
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
	w.app.publish()
	for turn := range uint64(4) {
		next := c.Batch(b.ID).Newest().Committee(turn)
		if slices.Contains(next, w.self) {
			for _, m := range next {
				w.takeJoin(m, b.ID, 0, 0, turn)
			}
		}
	}
	if len(ch.take()) != 0 {
		t.Error("a Join for an attempt that is over moved this node")
	}
}

package signing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

// payingTaproot returns a cluster with a planned withdrawal that spends three Taproot coins.
func payingTaproot(t *testing.T) (*plantest.Cluster, plan.Job) {
	t.Helper()
	c := plantest.Running(t, func(g *ledger.Genesis) { g.Version, g.Chains[0].Taproot = ledger.NewestRules, true })
	w := plantest.WalletOf(t, plantest.HolderSeed)
	id := c.Open(w)
	for i := range 3 {
		f := c.Inflow(id, "btc", fmt.Sprint(30_000_000+i), "block-1")
		f.Address = c.State.AddressesOf(id, ledger.Bitcoin, ledger.PurposeSupply)[1].Address
		c.All(ledger.KindInflow, f)
	}
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: 212, Hash: "b"}})
	g := c.State.Grammar()
	c.Ask(w, address.Command{
		Action: address.ActionWithdraw, Amount: g.Amount("btc", "80000000"), Pool: "btc", To: plantest.WalletOf(t, 99).ID, MaxFee: g.Amount("btc", "10000"),
	})
	c.Tick(1000)
	b := c.Payment()
	return c, plan.Job{Batch: b, Attempt: b.Newest()}
}

// taprootSignatures returns the result of a session for all inputs, signed with the whole key.
func taprootSignatures(c *plantest.Cluster, t task) (sigs []tss.Signature) {
	c.T.Helper()
	k, _ := c.State.Keys.Get(ledger.KeyECDSA1)
	for _, in := range t {
		child, err := derivedPub(k, in.ToSign)
		if err != nil {
			c.T.Fatal(err)
		}
		var d secp256k1.ModNScalar
		d.SetBytes(&child.Delta)
		sig, err := schnorr.Sign(secp256k1.NewPrivateKey(d.Add(&c.ECDSA.Key)), in.Digest[:])
		if err != nil {
			c.T.Fatal(err)
		}
		b := sig.Serialize()
		sigs = append(sigs, tss.Signature{R: [32]byte(b[:32]), S: [32]byte(b[32:])})
	}
	return sigs
}

// hearing is a peer that accepts every request.
type hearing struct {
	mu   sync.Mutex
	told map[ledger.MemberID][][]byte
}

func (h *hearing) Request(_ context.Context, to p2p.ID, kind byte, body []byte) ([]byte, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if kind != worker.RequestSignatures {
		return nil, errors.New("not what is told of several")
	}
	h.told[ledger.MemberID(to)] = append(h.told[ledger.MemberID(to)], body)
	return nil, nil
}

// All Taproot inputs are signed, sent, accepted and judged together.
func TestOneSessionForAllTaprootInputs(t *testing.T) {
	c, j := payingTaproot(t)
	self := workertest.New(c, 0)
	by := NewSigner(self, Needs{})
	ins, _, err := by.inputs(c.State, j)
	if err != nil || len(ins) != 3 {
		t.Fatalf("%d inputs, %v", len(ins), err)
	}
	all := tasksOf(ins, j.Attempt.M)
	if len(all) != 1 || len(all[0]) != 3 {
		t.Fatalf("sessions %+v", all)
	}
	committee := j.Attempt.Committee(0)
	r, err := by.request(j, all[0], 0, committee)
	if err != nil || r.Kind != tss.Frost || len(r.Each) != 3 || r.Session != tss.SessionName(r) || r.Digest != nil {
		t.Fatalf("request %+v, %v", r, err)
	}
	k, _ := c.State.Keys.Get(ledger.KeyECDSA1)
	sigs := taprootSignatures(c, all[0])
	for i, one := range r.Each {
		if err := tss.VerifyBIP340(k.Pub, one.Tweak, one.Digest[:], sigs[i]); err != nil {
			t.Errorf("input %d: the tweak does not lead to the key that the output shows: %v", one.Input, err)
		}
	}
	named, _ := (&tss.Blame{}).CaseOf(r)
	if _, each := NewAccuser(self, "", nil, nil).signs(c.State, j.Batch, named.Named); !slices.Equal(each, r.Each) {
		t.Errorf("a judge knows %+v, the parties sign %+v", each, r.Each)
	}

	// They are sent once, in one message, also after a restart.
	kept := workertest.Notes{}
	var told []byte
	for _, life := range []string{"that signed", "after a restart"} {
		synctest.Test(t, func(t *testing.T) {
			others := &hearing{told: map[ledger.MemberID][][]byte{}}
			w := NewSignatures(self, kept, others)
			if life == "that signed" {
				w.keep(j, all[0], []ledger.MemberID{self.ID}, r, sigs)
			}
			ctx, stop := context.WithCancel(t.Context())
			done := make(chan struct{})
			go func() { defer close(done); w.Share(ctx, func() {}) }()
			time.Sleep(5 * time.Second)
			stop()
			<-done
			for _, m := range c.State.Epoch().Members {
				if n := len(others.told[m.ID]); m.ID != self.ID && n != 1 {
					t.Errorf("the life %s: %s heard %d times", life, m.Name, n)
				} else if n == 1 {
					told = others.told[m.ID][0]
				}
			}
		})
	}
	var ss []Signature
	if err := ledger.Unmarshal(told, &ss); err != nil || len(ss) != 3 {
		t.Fatalf("told %d signatures, %v", len(ss), err)
	}
	for i := range ss {
		ss[i].Parties = committee
	}

	from := p2p.ID(plantest.IDOf(c.Keys[1]))
	for name, spoil := range map[string]func(ss []Signature) []Signature{
		"none":                       func([]Signature) []Signature { return nil },
		"one that does not verify":   func(ss []Signature) []Signature { ss[2].Sig.S[9] ^= 1; return ss },
		"those of two changed round": func(ss []Signature) []Signature { ss[0].Sig, ss[1].Sig = ss[1].Sig, ss[0].Sig; return ss },
		"one twice":                  func(ss []Signature) []Signature { ss[1] = ss[0]; return ss },
		"of two sessions":            func(ss []Signature) []Signature { ss[1].Session[0]++; return ss },
		"of two attempts":            func(ss []Signature) []Signature { ss[1].Attempt++; return ss },
		"an input that is not there": func(ss []Signature) []Signature { ss[2].Input = 3; return ss },
		"other parties": func(ss []Signature) []Signature {
			for i := range ss {
				ss[i].Parties = j.Attempt.Committee(1)
			}
			return ss
		},
	} {
		w := NewSignatures(self, workertest.Notes{}, nil)
		if _, err := w.takeSeveral(t.Context(), from, ledger.Marshal(spoil(slices.Clone(ss)))); err == nil || len(w.sigs) != 0 {
			t.Errorf("%s: %v, %d kept", name, err, len(w.sigs))
		}
	}
	w := NewSignatures(self, workertest.Notes{}, nil)
	if _, err := w.takeSeveral(t.Context(), from, ledger.Marshal(ss)); err != nil {
		t.Fatal(err)
	}
	if !NewSigner(self, Needs{Sigs: w}).hasAll(c.State, j) {
		t.Error("the transaction is not complete")
	}
}

// Members with real key shares sign all inputs in one session, and one corrupts its part of the second signature. A
// participant sends the evidence, and all others verify it against their own ledgers.
func TestWrongPartAmongMany(t *testing.T) {
	c, j := payingTaproot(t)
	x := signersOf(t, c, j.Batch, func(x *signerGroup, n *party) tss.Transport { return x.net.Node(tss.PartyID(n.Self())) })
	committee := j.Attempt.Committee(0)
	culprit := x.node(committee[0])
	x.net.Filter = func(from, _ tss.PartyID, frame []byte) []byte {
		if ledger.MemberID(from) != culprit.ID {
			return frame
		}
		return x.resigned(culprit.key, frame, func(w *wire) {
			if w.Type == "X2" {
				w.Payload = slices.Clone(w.Payload)
				w.Payload[32+31] ^= 1
			}
		})
	}
	var r tss.Request
	errs := make([]error, len(committee))
	var all sync.WaitGroup
	for i, m := range committee {
		n := x.node(m)
		ins, _, err := n.signer.inputs(c.State, j)
		if err != nil {
			t.Fatal(err)
		}
		if r, err = n.signer.request(j, tasksOf(ins, j.Attempt.M)[0], 0, committee); err != nil {
			t.Fatal(err)
		}
		r.Deadline = 5 * time.Minute // on a busy machine
		req := r
		all.Go(func() { _, errs[i] = n.tss.SignEach(t.Context(), req) })
	}
	all.Wait()
	var blame *tss.Blame
	if !errors.As(errs[1], &blame) || !blame.Proven || blame.Check != "F3" || ledger.MemberID(blame.Culprits[0]) != culprit.ID {
		t.Fatalf("who was there says %v", errs[1])
	}
	witness := x.node(committee[1])
	witness.accuser.NoteBlame(errs[1], r)
	judged := 0
	for _, h := range witness.accuser.cases {
		for m := range h.todo {
			if _, err := x.node(m).accuser.takeCase(t.Context(), p2p.ID(witness.ID), h.body); err != nil {
				t.Errorf("%s: %v", m, err)
			}
			judged++
		}
	}
	if judged != 2 {
		t.Errorf("judged by %d, want the 2 others", judged)
	}
}

// Each P2WPKH input has its own session, and Taproot inputs share as few sessions as possible.
func TestTasks(t *testing.T) {
	ins := make([]chains.ToSign, 100)
	for i := range ins {
		ins[i].Taproot = i%50 != 7
	}
	for m, want := range map[int][]int{3: {98, 1, 1}, 9: {80, 1, 1, 18}} {
		var got []int
		for _, x := range tasksOf(ins, m) {
			got = append(got, len(x))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d members sign in sessions of %v inputs, want %v", m, got, want)
		}
	}
}

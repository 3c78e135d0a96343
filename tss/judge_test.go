package tss_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"sync"
	"testing"
	"time"

	ecdsasigning "github.com/bnb-chain/tss-lib/v2/ecdsa/signing"
	eddsasigning "github.com/bnb-chain/tss-lib/v2/eddsa/signing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/tsstest"
)

// convicts has a member that was not in the session judge what a party of it
// blames another for, and see the same.
func convicts(t *testing.T, judge tsstest.Node, b *tss.Blame, r tss.Request) {
	t.Helper()
	c, ok := b.CaseOf(r)
	if !ok {
		t.Errorf("no case: %v", b)
		return
	}
	again, err := tss.ReadCase(c.Marshal())
	if err != nil {
		t.Error(err)
	}
	v, err := judge.Signer.Judge(again, tss.Known{Try: r.Try, Signs: r.Digest, Each: r.Each})
	if err != nil || v.Culprit != b.Culprits[0] || v.Check != b.Check || v.Round != b.Round || v.Session != r.Session {
		t.Errorf("%v: judged %+v, %v", b, v, err)
	}
}

// honest are all envelopes of sessions in which nobody lies, by sender.
func honest(t *testing.T, net *tss.Loopback, nodes []tsstest.Node, rs ...tss.Request) map[tss.PartyID][][]byte {
	t.Helper()
	said := map[tss.PartyID][][]byte{}
	var mu sync.Mutex
	net.Filter = func(from, _ tss.PartyID, frame []byte) []byte {
		mu.Lock()
		defer mu.Unlock()
		if !slices.ContainsFunc(said[from], func(f []byte) bool { return bytes.Equal(f, frame) }) {
			said[from] = append(said[from], bytes.Clone(frame))
		}
		return frame
	}
	for _, r := range rs {
		r.Deadline = 5 * time.Minute // on a busy machine
		if _, errs := signAll(nodes, r); errors.Join(errs...) != nil {
			t.Fatal(errors.Join(errs...))
		}
	}
	net.Filter = nil
	return said
}

// Plants every accusation that somebody may make of what an honest member
// signed: each envelope by itself and each two of them, under the name of their
// session, of another that the same parties are in and of one that the accuser
// makes up; changed, or signed by somebody else; with another generation of
// KeyShares; under another cluster. Nothing convicts. Seen failing ("convicts the
// innocent") without each of: the signature in openFrame, the comparison of
// signers, of the session's name, of the recipient, of the hashes of two
// envelopes, and the commitment that an opening needs beside it.
func TestNothingConvictsTheInnocent(t *testing.T) {
	series.LongTest(t, "runs a series of real sessions")
	tss.Long(t)
	net, nodes := tsstest.Cluster(t, cluster, 4, patient)
	ecdsa, _ := tsstest.Deal(t, cluster, ecdsaKey, 1, 2, 4, 3)
	eddsa, _ := tsstest.Deal(t, cluster, eddsaKey, 1, 2, 4, 3)
	tsstest.Activate(t, nodes, ecdsa)
	tsstest.Activate(t, nodes, eddsa)
	judge := nodes[3].Signer
	for _, r := range []tss.Request{
		signRequest(ecdsaKey, make([]byte, 32), members(0, 1, 2)...), signRequest(eddsaKey, make([]byte, 32), members(0, 1, 2)...),
		frostRequest(eddsaKey, make([]byte, 32), members(0, 1, 2)...),
	} {
		key, signs := r.Key, r.Digest
		other := r
		other.Turn = 1
		other.Session = tss.SessionName(other)
		said := honest(t, net, nodes[:3], r, other)
		names := map[string]tss.Named{"its own": caseOf(r).Named, "of another turn": caseOf(other).Named}
		made := names["its own"]
		made.Digest[0]++
		names["made up"] = made
		made = names["its own"]
		made.Kind, made.Batch = uint8(tss.Keygen), 99
		names["of a keygen"] = made
		n := 0
		try := func(what string, c tss.Case, generation uint64) {
			n++
			if v, err := judge.Judge(c, tss.Known{Try: generation, Signs: signs}); err == nil {
				t.Errorf("%s: %s convicts the innocent: %+v", key.ID, what, v)
			}
		}
		for from, frames := range said {
			for name, named := range names {
				for i, a := range frames {
					try(name+", alone "+tss.NameOf(a), tss.Case{Named: named, Envelopes: [][]byte{a}}, 2)
					for j, b := range frames {
						if i == j || key == eddsaKey || tss.NameOf(a) == tss.NameOf(b) || name == "its own" && (i+j)%7 == 0 || i%5 == 0 && j%5 == 0 {
							try(name+", "+tss.NameOf(a)+" and "+tss.NameOf(b), tss.Case{Named: named, Envelopes: [][]byte{a, b}}, 2)
						}
					}
				}
			}
			// What one party may do to another's words.
			own := names["its own"]
			for i, a := range frames {
				liar := tsstest.Identity(3)
				forged := tss.Forge(liar, cluster, a, func(e *tss.Forged) { e.Payload = append(e.Payload, 0xfa, 1, 0) })
				try("forged "+tss.NameOf(a), tss.Case{Named: own, Envelopes: [][]byte{forged}}, 2)
				try("forged beside the genuine "+tss.NameOf(a), tss.Case{Named: own, Envelopes: [][]byte{a, forged}}, 2)
				changed := bytes.Clone(a)
				changed[len(a)/2] ^= 1
				try("changed "+tss.NameOf(a), tss.Case{Named: own, Envelopes: [][]byte{changed}}, 2)
				try("changed beside the genuine "+tss.NameOf(a), tss.Case{Named: own, Envelopes: [][]byte{a, changed}}, 2)
				try("another generation "+tss.NameOf(a), tss.Case{Named: own, Envelopes: [][]byte{a}}, 1)
				for p, theirs := range said {
					if p != from {
						try("two signers "+tss.NameOf(a), tss.Case{Named: own, Envelopes: [][]byte{a, theirs[i%len(theirs)]}}, 2)
					}
				}
			}
			if r.Kind == tss.Frost {
				for what, c := range partCases(t, said, own, r, from) {
					try(what, c, 2)
				}
			}
			try("nothing", tss.Case{Named: own}, 2)
			try("three", tss.Case{Named: own, Envelopes: frames[:3]}, 2)
		}
		if n < 300 {
			t.Errorf("%d cases tried", n)
		}
	}
}

// partCases show an honest part of a signature with all commitments, as they were and as others of its session could
// change them. Seen failing ("convicts the innocent") without the comparison of what the sender answered.
func partCases(t *testing.T, said map[tss.PartyID][][]byte, named tss.Named, r tss.Request, from tss.PartyID) map[string]tss.Case {
	t.Helper()
	frame := func(p tss.PartyID, name string) []byte {
		i := slices.IndexFunc(said[p], func(f []byte) bool { return tss.NameOf(f) == name && tss.SessionOf(cluster, f) == r.Session })
		if i < 0 {
			t.Fatalf("%s sent no %s", p, name)
		}
		return said[p][i]
	}
	var all [][]byte
	for _, p := range named.Parties {
		all = append(all, frame(p, "F1"))
	}
	part := frame(from, "F2")
	cases := map[string]tss.Case{"its part, with what it answers": {Named: named, Envelopes: append(slices.Clone(all), part)}}
	for i, p := range named.Parties {
		liar := slices.IndexFunc([]int{0, 1, 2}, func(n int) bool { return members(n)[0] == p })
		second := slices.Clone(all)
		second[i] = tss.Forge(tsstest.Identity(liar), cluster, all[i], func(e *tss.Forged) { e.Payload = slices.Concat(e.Payload[32:], e.Payload[:32]) })
		cases[fmt.Sprint("its part, with another commitment of party ", i)] = tss.Case{Named: named, Envelopes: append(second, part)}
	}
	swapped := append(slices.Clone(all), part)
	swapped[0], swapped[1] = swapped[1], swapped[0]
	cases["its part, with commitments in another order"] = tss.Case{Named: named, Envelopes: swapped}
	return cases
}

func caseOf(r tss.Request) tss.Case {
	c, _ := (&tss.Blame{}).CaseOf(r)
	return c
}

// Plants a receiver whose modulus has bases of small order: what an honest prover
// computes mod it is 1 now and then. The receiver's own guard minds, so that the
// session ends; nobody who is shown the envelope convicts its sender. Seen
// failing with least at 2 in judgesGuard ("convicted").
func TestWhatTheReceiverChoseConvictsNobody(t *testing.T) {
	_, nodes := tsstest.Cluster(t, cluster, 3, patient)
	shares, _ := tsstest.Deal(t, cluster, ecdsaKey, 1, 2, 3, 2)
	tsstest.Activate(t, nodes, shares)
	r := signRequest(ecdsaKey, make([]byte, 32), members(0, 1)...)
	type r1p = *ecdsasigning.SignRound1Message1
	b := blameOf(t, nodes, r, lie{"Z is 1", "S2", "S1p", spoil(func(m r1p) { m.RangeProofAlice[0] = []byte{1} }), nil})
	c, ok := b.CaseOf(r)
	if v, err := nodes[2].Signer.Judge(c, tss.Known{Try: r.Try, Signs: r.Digest, Each: r.Each}); err == nil || !ok {
		t.Errorf("convicted: %+v", v)
	}
}

// What cannot be judged by who was not there is said so, and convicts nobody: a
// part of a signature that does not fit the others'. Two envelopes in one slot
// convict in every kind of session, numbers of another session and types of
// another protocol in a signing one.
func TestWhatOthersCanJudge(t *testing.T) {
	tss.Long(t)
	net, nodes := tsstest.Cluster(t, cluster, 4, patient)
	shares, _ := tsstest.Deal(t, cluster, eddsaKey, 1, 2, 4, 3)
	tsstest.Activate(t, nodes, shares)
	r := signRequest(eddsaKey, []byte("m"), members(0, 1, 2)...)
	said := honest(t, net, nodes[:3], r)
	judge := nodes[3].Signer
	frame := func(name string) []byte {
		for _, f := range said[nodes[1].ID] {
			if tss.NameOf(f) == name {
				return f
			}
		}
		t.Fatal("no ", name)
		return nil
	}
	try := func(what, check string, named tss.Named, frames ...[]byte) {
		t.Helper()
		v, err := judge.Judge(tss.Case{Named: named, Envelopes: frames}, tss.Known{Try: r.Try, Signs: r.Digest, Each: r.Each})
		if (err == nil) != (check != "") || v.Check != check {
			t.Errorf("%s: %+v, %v, want %q", what, v, err, check)
		}
	}
	own := caseOf(r).Named
	d1, d3 := frame("D1"), frame("D3")
	two := forge(1, d1, func(e *tss.Forged) { e.Payload = otherCommitment(e.Payload) })
	try("two commitments", "E6", own, d1, two)
	try("the same commitment twice", "", own, two, two)
	try("one commitment", "", own, two)
	try("another turn's number", "E3", own, forge(1, d1, func(e *tss.Forged) { e.Turn++ }))
	try("a type of another protocol", "E5", own, forge(1, d1, func(e *tss.Forged) { e.Name = "S1" }))
	wrong := forge(1, d3, func(e *tss.Forged) {
		e.Payload = spoil(func(m *eddsasigning.SignRound3Message) { m.S = increment(m.S) })(e.Payload)
	})
	try("a part that does not fit", "", own, wrong)
	bad := forge(1, frame("D2"), func(e *tss.Forged) {
		e.Payload = spoil(func(m *eddsasigning.SignRound2Message) { m.ProofT = new(big.Int).Lsh(big.NewInt(1), 253).Bytes() })(e.Payload)
	})
	try("an opening without its commitment", "", own, bad)
	try("an opening with it", "D4", own, d1, bad)
	try("with another message for its commitment", "", own, d3, bad)

	k := r
	k.Kind, k.Digest, k.M, k.Parties = tss.Keygen, nil, 2, members(0, 1)
	k.Session = tss.SessionName(k)
	as := func(s tss.SessionID, payload []byte) func(*tss.Forged) {
		return func(e *tss.Forged) { e.Name, e.Session, e.Payload = "E1", s, payload }
	}
	one, other := forge(1, d1, as(k.Session, []byte{1})), forge(1, d1, as(k.Session, []byte{2}))
	try("two messages in one slot of a keygen", "E6", caseOf(k).Named, one, other)
	try("a bad message in a keygen", "", caseOf(k).Named, one)
	if v, err := judge.Judge(tss.Case{Named: own, Envelopes: [][]byte{one, other}}, tss.Known{Try: 2}); err == nil {
		t.Errorf("a keygen's envelopes under a signature's name: %+v", v)
	}
}

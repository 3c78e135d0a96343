package tss_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/tsstest"
)

func frostRequest(key tss.KeyID, message []byte, parties ...tss.PartyID) tss.Request {
	r := signRequest(key, message, parties...)
	r.Kind = tss.Frost
	r.Session = tss.SessionName(r)
	return r
}

// Three of four members sign a message of any length under a derived key, with the key shares that the library's
// sessions use.
func TestFrost(t *testing.T) {
	_, nodes := tsstest.Cluster(t, cluster, 4, patient)
	shares, pub := tsstest.Deal(t, cluster, eddsaKey, 1, 2, 4, 3)
	tsstest.Activate(t, nodes, shares)
	committee := []tsstest.Node{nodes[3], nodes[0], nodes[2]}
	for i, tweak := range [][32]byte{{}, {31: 7}} {
		for j, length := range []int{1, 32, 1232} {
			message := bytes.Repeat([]byte{byte(length)}, length)
			message[0] = 0
			r := frostRequest(eddsaKey, message, nodes[3].ID, nodes[0].ID, nodes[2].ID)
			r.Tweak, r.Input = tweak, uint16(10*i+j)
			r.Session = tss.SessionName(r)
			sigs, errs := signAll(committee, r)
			if err := errors.Join(errs...); err != nil {
				t.Fatalf("%d bytes: %v", length, err)
			}
			if err := tss.Verify(tss.Ed25519, pub, tweak, message, sigs[0]); err != nil || sigs[1] != sigs[0] || sigs[2] != sigs[0] {
				t.Errorf("%d bytes: %v, %v", length, err, sigs)
			}
			if _, errs := signAll(committee[:1], r); !errors.Is(errs[0], tss.ErrJoined) {
				t.Errorf("second run of one session: %v", errs[0])
			}
		}
	}
}

// The key shares that sign for Ethereum also sign for Taproot.
func TestFrostOfAnECDSAKey(t *testing.T) {
	_, nodes := tsstest.Cluster(t, cluster, 4, patient)
	shares, pub := tsstest.Deal(t, cluster, ecdsaKey, 1, 2, 4, 3)
	tsstest.Activate(t, nodes, shares)
	for i := range 8 { // keys and nonces of either sign
		r := frostRequest(ecdsaKey, bytes.Repeat([]byte{byte(i)}, 32), members(1, 2, 3)...)
		r.Tweak, r.Input = [32]byte{31: byte(i)}, uint16(i)
		r.Session = tss.SessionName(r)
		sigs, errs := signAll(nodes[1:], r)
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
		if err := tss.VerifyBIP340(pub, r.Tweak, r.Digest, sigs[0]); err != nil || sigs[1] != sigs[0] {
			t.Errorf("tweak %d: %v", i, err)
		}
		if tss.VerifyBIP340(pub, [32]byte{1}, r.Digest, sigs[0]) == nil {
			t.Error("it verifies under another key")
		}
	}
}

// severalRequest returns a request for several inputs, each with its own digest and key.
func severalRequest(inputs int, parties ...tss.PartyID) tss.Request {
	r := frostRequest(ecdsaKey, nil, parties...)
	for i := range inputs {
		r.Each = append(r.Each, tss.One{Input: uint16(2*i + 1), Digest: sha256.Sum256([]byte{byte(i)}), Tweak: [32]byte{31: byte(i)}})
	}
	r.Input = r.Each[0].Input
	r.Session = tss.SessionName(r)
	return r
}

// One session signs all inputs, each with its own key and nonces, and stores all signatures.
func TestFrostOfSeveralInputs(t *testing.T) {
	_, nodes := tsstest.Cluster(t, cluster, 4, patient)
	shares, pub := tsstest.Deal(t, cluster, ecdsaKey, 1, 2, 4, 3)
	tsstest.Activate(t, nodes, shares)
	r := severalRequest(7, members(1, 2, 3)...)
	sent := map[string]bool{}
	var mu sync.Mutex
	for _, n := range nodes[1:] {
		n.Signer.Tamper(func(name string, _ int, b []byte) []byte {
			if name != "X1" {
				return b
			}
			mu.Lock()
			defer mu.Unlock()
			for nonce := range slices.Chunk(b, 33) {
				if sent[string(nonce)] {
					t.Error("a nonce serves twice")
				}
				sent[string(nonce)] = true
			}
			return b
		})
	}
	sigs := make([][]tss.Signature, len(nodes))
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes[1:] {
		all.Go(func() { sigs[i], errs[i] = n.Signer.SignEach(t.Context(), r) })
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	if len(sent) != 2*3*len(r.Each) || len(sigs[0]) != len(r.Each) || !slices.Equal(sigs[0], sigs[1]) {
		t.Fatalf("%d nonces, signatures %v and %v", len(sent), sigs[0], sigs[1])
	}
	for i, one := range r.Each {
		if err := tss.VerifyBIP340(pub, one.Tweak, one.Digest[:], sigs[0][i]); err != nil {
			t.Errorf("input %d: %v", one.Input, err)
		}
		if got, ok, err := nodes[2].Signer.Finished(r.Batch, r.Attempt, one.Input); err != nil || !ok || got != sigs[0][i] {
			t.Errorf("input %d: stored %v, %v, %v", one.Input, ok, got, err)
		}
	}
	if _, err := nodes[1].Signer.Sign(t.Context(), r); err == nil {
		t.Error("one signature of seven")
	}

	for what, spoil := range map[string]func(*tss.Request){
		"too many":              func(r *tss.Request) { *r = severalRequest(101, r.Parties...) },
		"out of order":          func(r *tss.Request) { slices.Reverse(r.Each); r.Input = r.Each[0].Input },
		"another first input":   func(r *tss.Request) { r.Input++ },
		"a digest beside them":  func(r *tss.Request) { r.Digest = make([]byte, 32) },
		"a tweak above the end": func(r *tss.Request) { r.Each[1].Tweak = [32]byte(bytes.Repeat([]byte{0xff}, 32)) },
		"the library's kind":    func(r *tss.Request) { r.Kind = tss.Sign },
	} {
		other := severalRequest(3, members(1, 2, 3)...)
		spoil(&other)
		other.Session = tss.SessionName(other)
		if _, err := nodes[1].Signer.SignEach(t.Context(), other); err == nil || errors.Is(err, tss.ErrJoined) || errors.As(err, new(*tss.Blame)) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// One invalid partial signature among many can be proven to a member outside the session, and an honest member's
// partial signatures convict nobody.
func TestFrostLiesAboutOne(t *testing.T) {
	series.LongTest(t, "runs a series of real sessions")
	tss.Long(t)
	_, nodes := tsstest.Cluster(t, cluster, 4, patient)
	shares, _ := tsstest.Deal(t, cluster, ecdsaKey, 1, 2, 4, 2)
	tsstest.Activate(t, nodes, shares)
	r := severalRequest(5, members(0, 1)...)
	nodes[1].Signer.Tamper(func(name string, _ int, b []byte) []byte {
		if name == "X2" {
			b = slices.Clone(b)
			b[3*32+31] ^= 1
		}
		return b
	})
	_, err := signEach(nodes[:2], r)
	var b *tss.Blame
	if !errors.As(err, &b) || !slices.Equal(b.Culprits, []tss.PartyID{nodes[1].ID}) || b.Check != "F3" || !b.Proven {
		t.Fatalf("a part that fits nothing: %v", err)
	}
	convicts(t, nodes[3], b, r)
	c, _ := b.CaseOf(r)
	known := tss.Known{Try: r.Try, Each: slices.Clone(r.Each)}
	known.Each[3].Digest[0]++
	if v, err := nodes[3].Signer.Judge(c, known); err == nil {
		t.Errorf("convicted by who knows another digest: %+v", v)
	}

	// The evidence of the largest session fits into a request between members (node/p2p.MaxRequest).
	const most, sent = 64 << 10, 2*66*5 + 32*5
	for m := 2; m <= 10; m++ {
		k := tss.MostSigned(m)
		if size := (m+1)*(len(c.Marshal())-sent)/3 + m*66*k + 32*k; size > most {
			t.Errorf("a wrong part among %d of %d members takes %d bytes to prove, more than %d", k, m, size, most)
		}
	}

	// A message with one value too few is only a suspicion, because outsiders do not know the number of signatures.
	nodes[1].Signer.Tamper(func(name string, _ int, b []byte) []byte {
		if name == "X1" {
			return b[66:]
		}
		return b
	})
	r.Batch++
	r.Session = tss.SessionName(r)
	if _, err := signEach(nodes[:2], r); !errors.As(err, &b) || !slices.Equal(b.Culprits, []tss.PartyID{nodes[1].ID}) || b.Proven {
		t.Errorf("four commitments for five signatures: %v", err)
	}
}

// signEach runs a session and returns the first node's signatures.
func signEach(nodes []tsstest.Node, r tss.Request) ([]tss.Signature, error) {
	sigs, errs := together(nodes, func(ctx context.Context, n tsstest.Node) ([]tss.Signature, error) { return n.Signer.SignEach(ctx, r) })
	return sigs[0], errs[0]
}

// A party is convicted for a malformed message, and for a partial signature that does not match.
func TestFrostLies(t *testing.T) {
	_, nodes := tsstest.Cluster(t, cluster, 4, patient)
	shares, _ := tsstest.Deal(t, cluster, eddsaKey, 1, 2, 4, 2)
	tsstest.Activate(t, nodes, shares)
	request := func(batch uint64, parties ...int) tss.Request {
		r := frostRequest(eddsaKey, []byte("a payment"), members(parties...)...)
		r.Batch = batch
		r.Session = tss.SessionName(r)
		return r
	}
	identity := append([]byte{1}, make([]byte, 31)...)
	for i, c := range []lie{
		{"half a commitment", "F1", "F1", func(b []byte) []byte { return b[:32] }, nil},
		{"a commitment to nothing", "F1", "F1", func(b []byte) []byte { return slices.Concat(identity, b[32:]) }, nil},
		{"a part above the order", "F2", "F2", func([]byte) []byte { return bytes.Repeat([]byte{0xff}, 32) }, nil},
		{"a part of 31 bytes", "F2", "F2", func(b []byte) []byte { return b[1:] }, nil},
	} {
		r := request(uint64(i), 0, 1)
		convicts(t, nodes[3], blameOf(t, nodes, r, c), r)
	}

	nodes[1].Signer.Tamper(func(name string, _ int, b []byte) []byte {
		if name == "F2" {
			b = slices.Concat(b[:31], []byte{b[31] ^ 1})
		}
		return b
	})
	r := request(9, 0, 1)
	_, errs := signAll(nodes[:2], r)
	var b *tss.Blame
	if !errors.As(errs[0], &b) || !slices.Equal(b.Culprits, []tss.PartyID{nodes[1].ID}) || b.Check != "F3" || !b.Proven {
		t.Fatalf("a part that fits nothing: %v", errs[0])
	}
	convicts(t, nodes[3], b, r)
	c, _ := b.CaseOf(r)
	if v, err := nodes[3].Signer.Judge(c, tss.Known{Try: r.Try, Signs: []byte("another payment")}); err == nil {
		t.Errorf("convicted by who does not know what was signed: %+v", v)
	}
	if errs[1] != nil {
		t.Errorf("the liar has a signature of its own: %v", errs[1])
	}
}

package tss

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"math/big"
	"os"
	"reflect"
	"slices"
	"testing"

	"github.com/bnb-chain/tss-lib/v2/crypto/mta"
	"github.com/bnb-chain/tss-lib/v2/ecdsa/keygen"
	"github.com/bnb-chain/tss-lib/v2/ecdsa/signing"
	lib "github.com/bnb-chain/tss-lib/v2/tss"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
)

func publicPreParams(t testing.TB) []*keygen.LocalPreParams {
	t.Helper()
	var f struct{ Sets []*keygen.LocalPreParams }
	if err := json.Unmarshal(must(os.ReadFile("tsstest/testdata/preparams-TEST-ONLY.json")), &f); err != nil {
		t.Fatal(err)
	}
	return f.Sets
}

func TestDecryptionAgreesWithTheLibrary(t *testing.T) {
	key := publicPreParams(t)[0].PaillierSK
	for _, m := range []*big.Int{new(big.Int), one, key.P, key.Q, below(key.N), must(rand.Int(rand.Reader, key.N))} {
		if got := decrypt(key, must(key.Encrypt(rand.Reader, m))); got.Cmp(m) != 0 {
			t.Errorf("a plaintext of %d bits decrypts to another, of %d", m.BitLen(), got.BitLen())
		}
	}
}

// The proofs of round 2 admit a negative mask, which gives a plaintext of 2048 bits where an honest
// one has at most 1281. Party 1 answers so, and party 0 must stop before round 3 and name it.
func TestPlaintextOutOfRangeIsRefused(t *testing.T) {
	r := Request{Kind: Sign, Key: KeyID{ID: "k", Curve: Secp256k1}, Epoch: 1, Try: 1, Parties: []PartyID{{1}, {2}}, M: 2, Digest: []byte{1}}
	shares := must(Deal(r, publicPreParams(t)))
	r = r.sorted()
	own, other := shares[r.Parties[0]], shares[r.Parties[1]]
	me, peer := must(decodeECDSA(&own, r.Cluster)), must(decodeECDSA(&other, r.Cluster))
	ec, q, pk := lib.S256(), curveOrder(Secp256k1), &me.PaillierSK.PublicKey
	w := must(lagrange(peer.Ks, 1, q))
	weighted := peer.BigXj[1].ScalarMult(w)
	w.Mul(w, peer.Xi).Mod(w, q)
	peersFirst := must(must((&job{Request: r, Self: 1, Share: &other}).engine()).start())

	// answer runs party 0 up to an answer with the given masks, and with a broken proof if asked to.
	answer := func(mask1, mask2 *big.Int, breakProof bool) ([]outgoing, error) {
		e := must((&job{Request: r, Share: &own}).engine())
		first := must(e.start())[0]
		mine := new(big.Int).SetBytes(must(parse(first.rule, first.payload, e.ids[0])).Content().(*signing.SignRound1Message1).GetC())
		for _, o := range peersFirst {
			must(e.feed(1, o.rule, o.payload))
		}
		// The proofs are bound to a public value, which the library does not export.
		ssid := reflect.ValueOf(e.sides[0].party).Elem().FieldByName("temp").FieldByName("ssid").Bytes()
		ssid = append(slices.Clone(ssid), 1)
		masked := func(mask *big.Int) (c, randomness *big.Int) {
			c, randomness, err := pk.EncryptAndReturnRandomness(rand.Reader, new(big.Int).Mod(mask, pk.N))
			if err != nil {
				t.Fatal(err)
			}
			return must(pk.HomoAdd(must(pk.HomoMult(w, mine)), c)), randomness
		}
		c1, r1 := masked(mask1)
		c2, r2 := masked(mask2)
		if breakProof {
			r1 = r2
		}
		p1 := must(mta.ProveBob(ssid, ec, pk, me.NTildei, me.H1i, me.H2i, mine, c1, w, mask1, r1, rand.Reader)).Bytes()
		p2 := must(mta.ProveBobWC(ssid, ec, pk, me.NTildei, me.H1i, me.H2i, mine, c2, w, mask2, r2, weighted, rand.Reader)).Bytes()
		m := &signing.SignRound2Message{C1: c1.Bytes(), C2: c2.Bytes(), ProofBob: p1[:], ProofBobWc: p2[:]}
		return e.feed(1, rulesByName["S2p"], must(proto.Marshal(must(anypb.New(m)))))
	}
	largest := below(new(big.Int).Exp(q, big.NewInt(5), nil))
	negative := new(big.Int).Neg(new(big.Int).Exp(q, big.NewInt(3), nil))

	if outs, err := answer(largest, largest, false); err != nil || len(outs) != 1 {
		t.Fatalf("the largest honest masks: %d messages, %v", len(outs), err)
	}
	for i, masks := range [][2]*big.Int{{negative, largest}, {largest, negative}} {
		outs, err := answer(masks[0], masks[1], false)
		var who *unclear
		if !errors.As(err, &who) || who.check != "S11" || !slices.Equal(who.among, []int{1}) || len(outs) > 0 {
			t.Errorf("a negative mask in ciphertext %d: %d messages, %v", i+1, len(outs), err)
		}
		// The verdict crosses the pipe from the child, and counts as a late failure.
		x := &session{round: 2}
		if x.noteRejection(failureOf(err).err(2)); !x.rejected {
			t.Errorf("ciphertext %d: the rejection is not a late failure", i+1)
		}
	}
	var gaveUp *libraryError
	if _, err := answer(negative, largest, true); !errors.As(err, &gaveUp) {
		t.Errorf("a ciphertext without a valid proof was decrypted: %v", err)
	}
}

package tss

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"maps"
	"math/big"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/bnb-chain/tss-lib/v2/crypto/commitments"
	"github.com/bnb-chain/tss-lib/v2/ecdsa/signing"
	eddsasigning "github.com/bnb-chain/tss-lib/v2/eddsa/signing"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/coffer-network/coffer/internal/fuzztest"
	"github.com/coffer-network/coffer/tss/keystore"
)

// opening returns a decommitment to copies of the curve's generator, and its commitment.
func opening(c Curve, points int) (parts [][]byte, commitment *big.Int) {
	g := ellipticCurve(c).Params()
	parts = append([][]byte{{1}}, slices.Repeat([][]byte{g.Gx.Bytes(), g.Gy.Bytes()}, points)...)
	return parts, commitments.NewHashCommitmentWithRandomness(one, commitments.NewHashDeCommitmentFromBytes(parts[1:])...).C
}

// signingPayloads returns payloads that pass the guard, by the name of their rule. Their proofs are not valid.
func signingPayloads() map[string][]byte {
	var wide [][]byte // in the range of every part of a proof
	for i := range int64(10) {
		wide = append(wide, new(big.Int).Add(curveOrder(Secp256k1), big.NewInt(i+1)).Bytes())
	}
	onePoint, _ := opening(Secp256k1, 1)
	twoPoints, _ := opening(Secp256k1, 2)
	edwards, commitment := opening(Ed25519, 1)
	s, x, y := []byte{7}, onePoint[1], onePoint[2]
	payloads := map[string][]byte{
		"F1": slices.Concat(ed25519.NewKeyFromSeed(x)[ed25519.SeedSize:], ed25519.NewKeyFromSeed(y)[ed25519.SeedSize:]),
		"F2": make([]byte, partSize),
		"X1": slices.Repeat(append([]byte{2}, x...), 4),
		"X2": slices.Concat(x, y),
	}
	for name, m := range map[string]proto.Message{
		"S1p": &signing.SignRound1Message1{C: s, RangeProofAlice: wide[:6]},
		"S1":  &signing.SignRound1Message2{Commitment: x},
		"S2p": &signing.SignRound2Message{C1: s, C2: x, ProofBob: wide, ProofBobWc: slices.Concat(wide, onePoint[1:])},
		"S3":  &signing.SignRound3Message{Theta: s},
		"S4":  &signing.SignRound4Message{DeCommitment: onePoint, ProofAlphaX: x, ProofAlphaY: y, ProofT: s},
		"S6":  &signing.SignRound6Message{DeCommitment: twoPoints, ProofAlphaX: x, ProofAlphaY: y, ProofT: s, VProofAlphaX: x, VProofAlphaY: y, VProofT: s, VProofU: s},
		"S8":  &signing.SignRound8Message{DeCommitment: twoPoints},
		"S9":  &signing.SignRound9Message{S: s},
		"D1":  &eddsasigning.SignRound1Message{Commitment: commitment.Bytes()},
		"D2":  &eddsasigning.SignRound2Message{DeCommitment: edwards, ProofAlphaX: edwards[1], ProofAlphaY: edwards[2], ProofT: s},
		"D3":  &eddsasigning.SignRound3Message{S: s},
	} {
		payloads[name] = must(proto.Marshal(must(anypb.New(m))))
	}
	return payloads
}

func protocolWith(r *rule) *protocol {
	if i := slices.IndexFunc(protocols, func(p *protocol) bool { return slices.Contains(p.rules, r) }); i >= 0 {
		return protocols[i]
	}
	return nil
}

// The input is the code of a signing message and its payload. Every rejection is a violation by the sender.
func FuzzPayload(f *testing.F) {
	sets, commits := publicPreParams(f), map[string][]*big.Int{}
	for name, points := range map[string]int{"S1": 1, "S5": 2, "S7": 2, "D1": 1} {
		_, c := opening(protocolWith(rulesByName[name]).curve, points)
		commits[name] = []*big.Int{nil, c}
	}
	look := func(r *rule, payload []byte) error {
		g := newGuard(protocolWith(r).curve, 2, 0, 2)
		g.paillier, g.nTilde = []*big.Int{sets[0].PaillierSK.N, sets[1].PaillierSK.N}, []*big.Int{sets[0].NTildei, sets[1].NTildei}
		g.commits[r.opens] = commits[r.opens]
		return g.look(&frame{rule: r, env: envelope{Payload: payload}}, 1)
	}
	var seeds [][]byte
	payloads := signingPayloads()
	for _, name := range slices.Sorted(maps.Keys(payloads)) {
		if err := look(rulesByName[name], payloads[name]); err != nil {
			f.Fatalf("the seed for %s is rejected: %v", name, err)
		}
		seeds = append(seeds, append([]byte{rulesByName[name].code}, payloads[name]...))
	}
	fuzztest.Add(f, 1000, seeds...)
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) == 0 {
			return
		}
		if r := rulesByCode[b[0]]; protocolWith(r) != nil && protocolWith(r).kind.signs() && len(b) <= r.limit {
			if err := look(r, b[1:]); !fuzztest.Accepted(t, err) && !errors.As(err, new(*violation)) {
				t.Errorf("%s is rejected without a violation: %v", r.name, err)
			}
		}
	})
}

// The envelopes of a case are signed again after each mutation, as their sender could. A verdict names only that sender.
func FuzzCase(f *testing.F) {
	key, cluster := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), [32]byte{}
	sender, payloads := PartyID(key[ed25519.SeedSize:]), signingPayloads()
	keys := must(keystore.Init(filepath.Join(f.TempDir(), "keystore"), bytes.Repeat([]byte("x"), 32), keystore.Options{Node: sender, Drawn: true}))
	f.Cleanup(func() { _ = keys.Close() })
	judge := &Signer{cfg: Config{Cluster: cluster, Keystore: keys}}
	var seeds [][]byte
	for _, names := range [][]string{{"D1", "D2"}, {"D3", "D3"}, {"S1p"}, {"S9"}, {"F1"}, {"X1", "X1", "X2"}} {
		p := protocolWith(rulesByName[names[0]])
		c := Case{Named: Named{Kind: uint8(p.kind), Curve: string(p.curve), Parties: []PartyID{{1}, sender}}}
		for _, name := range names {
			r := rulesByName[name]
			e := envelope{From: sender, Round: uint8(r.round), Payload: payloads[name]}
			if r.round > 1 {
				e.Seen = cluster[:]
			}
			if !r.broadcast {
				e.To = c.Named.Parties[0][:]
			}
			c.Envelopes = append(c.Envelopes, sealFrame(key, cluster, r, e))
		}
		seeds = append(seeds, c.Marshal())
	}
	fuzztest.Add(f, 600, seeds...)
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := ReadCase(b)
		if !fuzztest.Accepted(t, err) {
			return
		}
		if !bytes.Equal(c.Marshal(), b) {
			t.Error("the case has another encoding")
		}
		for i, raw := range c.Envelopes {
			var e envelope
			if end := len(raw) - ed25519.SignatureSize; end > 0 && rulesByCode[raw[0]] != nil && decode(raw[1:end], &e) == nil {
				e.Session = c.Named.session(cluster)
				c.Envelopes[i] = sealFrame(key, cluster, rulesByCode[raw[0]], e)
			}
		}
		if v, err := judge.Judge(c, Known{}); fuzztest.Accepted(t, err) {
			if v.Culprit != sender || v.Check == "" {
				t.Errorf("the verdict is %+v", v)
			}
		} else if strings.Contains(err.Error(), "a check panicked") {
			t.Error(err)
		}
	})
}

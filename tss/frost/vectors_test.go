package frost

import (
	"encoding/hex"
	"encoding/json"
	"flag"
	"math/big"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

var vectors = flag.String("vectors", "", "file with the vectors of BIP-445 (draft 0.8.0) and RFC 9591")

type hexed []byte

func (h *hexed) UnmarshalText(b []byte) (err error) {
	*h, err = hex.DecodeString(string(b))
	return err
}

type bip445 struct {
	Comment   string
	Key       hexed
	IDs       []uint32
	Me        uint32
	Pubshares []hexed
	Pubnonces []hexed
	Aggnonce  hexed
	Secshare  hexed
	Secnonce  hexed
	Tweaks    [][2]any // a scalar in hex, and whether it is x-only
	Parts     []hexed
	Message   hexed
	Want      hexed
}

// job folds the vector's tweaks into one. An x-only tweak first negates the key if its y is odd.
func (v bip445) job(t *testing.T) Job {
	t.Helper()
	order := secp256k1.Params().N
	sign, sum := big.NewInt(1), new(big.Int)
	key, err := parse(v.Key)
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range v.Tweaks {
		tweak, err := hex.DecodeString(w[0].(string))
		if err != nil {
			t.Fatal(err)
		}
		if w[1].(bool) && key.Y.IsOdd() {
			negate(&key)
			sign.Neg(sign)
			sum.Neg(sum)
		}
		sum.Mod(sum.Add(sum, new(big.Int).SetBytes(tweak)), order)
		var k scalar
		k.SetByteSlice(tweak)
		var shift point
		secp256k1.ScalarBaseMultNonConst(&k, &shift)
		secp256k1.AddNonConst(&key, &shift, &key)
		key.ToAffine()
	}
	j := Job{Pub: v.Key, Tweak: bytes32(sum.Mod(sum.Mul(sum, sign), order)), Message: v.Message}
	for i, id := range v.IDs {
		j.Signers = append(j.Signers, Signer{Position: id, X: bytes32(big.NewInt(int64(id) + 1)), Pub: v.Pubshares[i]})
	}
	return j
}

func read(t *testing.T, s Scheme, b []byte) Commitment {
	t.Helper()
	c, err := s.Commitment(b)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// TestVectors compares the results with the test vectors of the standards, which are not in this repository.
// TestSameBytes pins the results of the implementation that passed them.
func TestVectors(t *testing.T) {
	if *vectors == "" {
		t.Skip("give -vectors")
	}
	b, err := os.ReadFile(*vectors)
	if err != nil {
		t.Fatal(err)
	}
	var all struct {
		BIP445  struct{ Part, Signature []bip445 }
		RFC9591 struct {
			Inputs struct {
				Participants []uint32 `json:"participant_list"`
				Pub          hexed    `json:"group_public_key"`
				Message      hexed
				Shares       []struct {
					Identifier uint32
					Share      hexed `json:"participant_share"`
				} `json:"participant_shares"`
			}
			One struct {
				Outputs []struct {
					Identifier uint32
					Hiding     hexed `json:"hiding_nonce"`
					Binding    hexed `json:"binding_nonce"`
					D          hexed `json:"hiding_nonce_commitment"`
					E          hexed `json:"binding_nonce_commitment"`
				}
			} `json:"round_one_outputs"`
			Two struct {
				Outputs []struct {
					Share hexed `json:"sig_share"`
				}
			} `json:"round_two_outputs"`
			Final struct{ Sig hexed } `json:"final_output"`
		} `json:"rfc9591_ed25519"`
	}
	if err := json.Unmarshal(b, &all); err != nil {
		t.Fatal(err)
	}

	for i, v := range all.BIP445.Part {
		var commitments []Commitment
		for _, n := range v.Pubnonces {
			commitments = append(commitments, read(t, BIP340, n))
		}
		s, err := BIP340.Begin(v.job(t), commitments)
		if err != nil {
			t.Fatalf("part %d, %s: %v", i, v.Comment, err)
		}
		n := &Nonces{hiding: [32]byte(v.Secnonce[:32]), binding: [32]byte(v.Secnonce[32:])}
		part, err := s.Part(slices.Index(v.IDs, v.Me), [32]byte(v.Secshare), n)
		if err != nil || !slices.Equal(part[:], v.Want) {
			t.Errorf("part %d, %s: %x, %v, want %x", i, v.Comment, part, err, v.Want)
		}
	}
	for i, v := range all.BIP445.Signature {
		one, err := parse(v.Aggnonce[:bipPoint])
		two, err2 := parse(v.Aggnonce[bipPoint:])
		if err != nil || err2 != nil {
			t.Fatal(err, err2)
		}
		s := &bipSession{Job: v.job(t)}
		if s.key, s.tweak, err = s.bipKey(); err != nil {
			t.Fatal(err)
		}
		if err := s.open([2]point{one, two}); err != nil {
			t.Fatal(err)
		}
		var parts [][32]byte
		for _, p := range v.Parts {
			parts = append(parts, [32]byte(p))
		}
		sig, err := s.Sum(parts)
		if err != nil || !slices.Equal(sig[:], v.Want) {
			t.Errorf("signature %d, %s: %x, %v, want %x", i, v.Comment, sig, err, v.Want)
		}
	}

	rfc := all.RFC9591
	j := Job{Pub: rfc.Inputs.Pub, Message: rfc.Inputs.Message}
	var commitments []Commitment
	var parts, shares [][32]byte
	ed := curves()["Ed25519"]
	big32 := func(h hexed) [32]byte { return [32]byte(little([32]byte(h))) }
	for i, id := range rfc.Inputs.Participants {
		for _, s := range rfc.Inputs.Shares {
			if s.Identifier == id {
				shares = append(shares, big32(s.Share))
				j.Signers = append(j.Signers, Signer{Position: id, X: bytes32(big.NewInt(int64(id))), Pub: ed.base(big32(s.Share))})
			}
		}
		commitments = append(commitments, read(t, Ed25519, slices.Concat(rfc.One.Outputs[i].D, rfc.One.Outputs[i].E)))
	}
	s, err := Ed25519.Begin(j, commitments)
	if err != nil {
		t.Fatal(err)
	}
	for i, o := range rfc.One.Outputs {
		part, err := s.Part(i, shares[i], &Nonces{hiding: big32(o.Hiding), binding: big32(o.Binding)})
		if want := big32(rfc.Two.Outputs[i].Share); err != nil || part != want {
			t.Errorf("RFC 9591, part %d: %x, %v, want %x", i, part, err, want)
		}
		parts = append(parts, part)
	}
	if sig, err := s.Sum(parts); err != nil || !slices.Equal(sig[:], rfc.Final.Sig) {
		t.Errorf("RFC 9591: %x, %v, want %x", sig, err, rfc.Final.Sig)
	}
	if len(all.BIP445.Part) == 0 || len(all.BIP445.Signature) == 0 || !strings.HasPrefix(hex.EncodeToString(rfc.Final.Sig), "36") {
		t.Error("vectors are missing")
	}
}

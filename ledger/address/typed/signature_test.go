package typed

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
)

// Every good signature of the vectors stays good however it is written.
func TestSignaturesInEverySpelling(t *testing.T) {
	raw, err := os.ReadFile("../testdata/wallet-signatures.json")
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Vectors []struct {
			ID, Scheme, Network, Address, Signature string
			Message                                 *string
			Valid                                   bool
			ApplicationDomain, PublicKeyDER         string
		}
	}
	if err := json.Unmarshal(raw, &file); err != nil {
		t.Fatal(err)
	}
	tried := map[string]int{}
	for _, v := range file.Vectors {
		if !v.Valid || v.Message == nil || v.Scheme == address.SchemeEIP712 {
			continue
		}
		der, err := hex.DecodeString(v.PublicKeyDER)
		if err != nil {
			t.Fatal(err)
		}
		x := address.Extras{ApplicationDomain: v.ApplicationDomain, PublicKeyDER: der}
		if !address.Verify(v.Scheme, v.Network, v.Address, []byte(*v.Message), v.Signature, x) {
			continue // one that needs its format
		}
		for how, s := range spellings(t, v.Scheme, v.Signature) {
			tried[v.Scheme]++
			if got := Signature(v.Scheme, s); !address.Verify(v.Scheme, v.Network, v.Address, []byte(*v.Message), got, x) {
				t.Errorf("%s (%s), %s: %q is read as %q", v.ID, v.Scheme, how, s, got)
			}
		}
	}
	for _, scheme := range address.Schemes() {
		if tried[scheme] == 0 && scheme != address.SchemeEIP712 && scheme != address.SchemeICDelegation {
			t.Errorf("no good signature of %s was tried", scheme)
		}
	}
}

func spellings(t *testing.T, scheme, s string) map[string]string {
	t.Helper()
	wrapped := s
	if len(s) > 60 {
		wrapped = s[:40] + "\r\n" + s[40:60] + "\n " + s[60:]
	}
	out := map[string]string{"as it is": s, "a line end": s + "\r\n", "blanks": "\t " + s + " ", "quotes": "\"" + s + "\"", "wrapped": wrapped, "a byte-order mark": "\ufeff" + s}
	var b []byte
	prefix := ""
	switch {
	case strings.HasPrefix(scheme, "solana"):
		b = base58.Decode(s)
	case strings.HasPrefix(scheme, "bip"):
		if strings.HasPrefix(s, "smp") || strings.HasPrefix(s, "ful") {
			prefix, s = s[:3], s[3:]
		}
		b, _ = base64.StdEncoding.DecodeString(s)
	default:
		b, _ = hex.DecodeString(strings.TrimPrefix(s, "0x"))
	}
	if len(b) == 0 {
		t.Fatalf("%s: %q", scheme, s)
	}
	out["hex"] = prefix + hex.EncodeToString(b)
	out["hex with 0X"] = prefix + "0X" + strings.ToUpper(hex.EncodeToString(b))
	out["base64"] = prefix + base64.StdEncoding.EncodeToString(b)
	out["base64 without padding"] = prefix + base64.RawStdEncoding.EncodeToString(b)
	out["base64 for URLs"] = prefix + base64.URLEncoding.EncodeToString(b)
	out["base64 for URLs without padding"] = prefix + base64.RawURLEncoding.EncodeToString(b)
	if prefix == "ful" {
		out["full form of old wallets"] = base64.StdEncoding.EncodeToString(b)
	}
	if scheme == address.SchemeEIP191 && b[64] >= 27 {
		short := append([]byte{}, b[:64]...)
		short[32] |= (b[64] - 27) << 7
		out["EIP-2098"] = "0x" + hex.EncodeToString(short)
	}
	return out
}

const request = "Coffer asks you to authorise this request\n\nAction: Cancel\nNonce: 1"

func key(name string) *secp256k1.PrivateKey {
	h := sha256.Sum256([]byte(name))
	return secp256k1.PrivKeyFromBytes(h[:])
}

func at(t *testing.T, chain, addr string) address.CAIP10 {
	t.Helper()
	a, err := address.ParseCAIP10(chain + ":" + addr)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestCauseOfABadSignature(t *testing.T) {
	ann, bob := key("ann"), key("bob")
	form := func(f func(string, []byte) (string, error), k *secp256k1.PrivateKey) address.CAIP10 {
		a, err := f(address.Regtest, k.PubKey().SerializeCompressed())
		if err != nil {
			t.Fatal(err)
		}
		return at(t, btc, a)
	}
	evm := func(k *secp256k1.PrivateKey) address.CAIP10 {
		a, err := address.EthereumOf(k.PubKey().SerializeCompressed())
		if err != nil {
			t.Fatal(err)
		}
		return at(t, eth, address.EthereumAddress(a))
	}
	simple := func(k *secp256k1.PrivateKey, a address.CAIP10, text string) string {
		s, err := address.SignBIP322Simple(k, address.Regtest, a.Address, []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	old := func(k *secp256k1.PrivateKey, text string) string {
		d := address.BIP137Digest([]byte(text))
		return base64.StdEncoding.EncodeToString(ecdsa.SignCompact(k, d[:], true))
	}
	seed := sha256.Sum256([]byte("sol"))
	sol := ed25519.NewKeyFromSeed(seed[:])
	solana := at(t, "solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp", base58.Encode(sol.Public().(ed25519.PublicKey)))
	annBTC, annTR, bobBTC := form(address.P2WPKH, ann), form(address.P2TR, ann), form(address.P2WPKH, bob)
	good := address.SignEIP191(ann, []byte(request))
	for name, tc := range map[string]struct {
		scheme    string
		signer    address.CAIP10
		signature string
		x         address.Extras
		cause     []string
	}{
		"nothing":                {"eip191", evm(ann), " ", address.Extras{}, []string{"signature is missing"}},
		"no encoding at all":     {"eip191", evm(ann), "0xnonsense!", address.Extras{}, []string{"neither hex nor base64"}},
		"cut off":                {"eip191", evm(ann), good[:100], address.Extras{}, []string{"has 49 bytes", "65"}},
		"contract wallet":        {"eip191", evm(ann), good + strings.Repeat("00", 65), address.Extras{}, []string{"130 bytes", "contract wallet"}},
		"another v":              {"eip191", evm(ann), good[:130] + "26", address.Extras{}, []string{"last byte (the recovery id) is 38", "personal_sign"}},
		"another account":        {"eip191", evm(bob), good, address.Extras{}, []string{"made by " + evm(ann).Address, "signer is " + evm(bob).Address}},
		"a line end signed":      {"eip191", evm(ann), address.SignEIP191(ann, []byte(request+"\n")), address.Extras{}, []string{"trailing newline"}},
		"hex digits signed":      {"eip191", evm(ann), address.SignEIP191(ann, []byte("0x"+hex.EncodeToString([]byte(request)))), address.Extras{}, []string{"in its hex encoding"}},
		"Windows line endings":   {"bip322", annBTC, simple(ann, annBTC, strings.ReplaceAll(request, "\n", "\r\n")), address.Extras{}, []string{"Windows line endings"}},
		"BIP-137 as BIP-322":     {"bip322", annBTC, old(ann, request), address.Extras{}, []string{"scheme bip137"}},
		"BIP-322 as BIP-137":     {"bip137", annBTC, simple(ann, annBTC, request), address.Extras{}, []string{"scheme bip322"}},
		"BIP-137 for Taproot":    {"bip322", annTR, old(ann, request), address.Extras{}, []string{"Taproot", "bip322-simple"}},
		"Taproot as BIP-137":     {"bip137", annTR, old(ann, request), address.Extras{}, []string{"Taproot", "bip322-simple"}},
		"another Bitcoin key":    {"bip322", bobBTC, simple(ann, annBTC, request), address.Extras{}, []string{"by the key of " + annBTC.Address, "signer is " + bobBTC.Address}},
		"another key, BIP-137":   {"bip137", bobBTC, old(ann, request), address.Extras{}, []string{"by the key of " + annBTC.Address}},
		"of the Taproot address": {"bip322", annBTC, simple(ann, annTR, request), address.Extras{}, []string{"for a Taproot address"}},
		"for the Taproot one":    {"bip322", annTR, simple(ann, annBTC, request), address.Extras{}, []string{"different address type"}},
		"another text":           {"bip322", annBTC, simple(ann, annBTC, "hello"), address.Extras{}, []string{"does not match this signer and message"}},
		"no base64":              {"bip322", annBTC, "!!", address.Extras{}, []string{"neither base64 nor hex"}},
		"no domain":              {"solana-offchain-v0", solana, base58.Encode(ed25519.Sign(sol, []byte("x"))), address.Extras{}, []string{"applicationDomain is missing"}},
		"raw as an envelope":     {"solana-offchain-v1", solana, base58.Encode(ed25519.Sign(sol, []byte(request))), address.Extras{}, []string{"scheme solana"}},
		"short":                  {"solana", solana, "abc", address.Extras{}, []string{"64 bytes"}},
		"no public key":          {"ic-ed25519", at(t, "icp:mainnet", "2vxsx-fae"), strings.Repeat("ab", 64), address.Extras{}, []string{"publicKey is missing"}},
		"a delegation":           {"ic-ed25519", at(t, "icp:mainnet", "2vxsx-fae"), strings.Repeat("ab", 64), address.Extras{PublicKeyDER: make([]byte, 62)}, []string{"Internet Identity"}},
		"another identity":       {"ic-ed25519", at(t, "icp:mainnet", "2vxsx-fae"), strings.Repeat("ab", 64), address.Extras{PublicKeyDER: make([]byte, 44)}, []string{"publicKey belongs to"}},
	} {
		s := Signed{Scheme: tc.scheme, Signer: tc.signer, Text: request, Message: []byte(request), Signature: Signature(tc.scheme, tc.signature), Extras: tc.x}
		if s.holds(tc.scheme, s.Message) {
			t.Errorf("%s: the signature is good", name)
		}
		got := s.Cause()
		for _, want := range tc.cause {
			if !strings.Contains(got, want) {
				t.Errorf("%s: %q, want %q", name, got, want)
			}
		}
	}
}

// UniSat of 2023 and its forks write the first byte of the oldest kind of address.
func TestFirstByteOfBIP137FollowsTheAddress(t *testing.T) {
	k := key("ann")
	addr, err := address.P2WPKH(address.Regtest, k.PubKey().SerializeCompressed())
	if err != nil {
		t.Fatal(err)
	}
	d := address.BIP137Digest([]byte(request))
	for _, sealed := range []bool{false, true} {
		s := base64.StdEncoding.EncodeToString(ecdsa.SignCompact(k, d[:], sealed))
		if address.Verify("bip137", address.Regtest, addr, []byte(request), s, address.Extras{}) != sealed {
			t.Fatalf("compressed %v: the ledger judges otherwise than was thought", sealed)
		}
		if !address.Verify("bip137", address.Regtest, addr, []byte(request), SignatureFor("bip137", addr, s), address.Extras{}) {
			t.Errorf("compressed %v: refused", sealed)
		}
	}
	other, err := address.P2WPKH(address.Regtest, key("bob").PubKey().SerializeCompressed())
	if err != nil {
		t.Fatal(err)
	}
	s := SignatureFor("bip137", other, base64.StdEncoding.EncodeToString(ecdsa.SignCompact(k, d[:], false)))
	if address.Verify("bip137", address.Regtest, other, []byte(request), s, address.Extras{}) {
		t.Error("another's signature is taken")
	}
}

// A cause is found for whatever is sent, without a panic.
func FuzzCause(f *testing.F) {
	f.Add("0x00", "bip322", []byte{1})
	f.Add("smpAkcwRAIg", "bip137", []byte{})
	f.Add(strings.Repeat("ab", 65), "eip191", []byte{2})
	f.Fuzz(func(t *testing.T, signature, scheme string, der []byte) {
		for _, signer := range []string{eth + ":" + alice, btc + ":" + segw, "icp:mainnet:2vxsx-fae"} {
			a, err := address.ParseCAIP10(signer)
			if err != nil {
				t.Fatal(err)
			}
			s := Signed{Scheme: scheme, Signer: a, Text: request, Message: []byte(request), Signature: Signature(scheme, signature), Extras: address.Extras{PublicKeyDER: der}}
			if s.Cause() == "" {
				t.Errorf("%q %q: no cause", scheme, signature)
			}
		}
	})
}

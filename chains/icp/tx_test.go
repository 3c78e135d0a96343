package icp_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"math/big"
	"reflect"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp"
	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	token = "mxzaz-hqaaa-aaaar-qaada-cai"
	payee = "k2t6j-2nvnp-4zjm3-25dtz-6xhaa-c7boj-5gayf-oj3xs-i43lp-teztq-6ae"
	payID = "a7218db708c35689495871c3c6860504503ab2a545630809dd8609130331b0c2"
)

var (
	param  = ledger.ChainParam{Name: ledger.ICP, CAIP2: "icp:test"}
	assets = []ledger.AssetParam{{ID: "icp", Chain: ledger.ICP, Decimals: 8}, {ID: "ckx", Chain: ledger.ICP, Token: token, Decimals: 8}}
	key    = ed25519.NewKeyFromSeed([]byte("a key of the tests, 32 bytes long"[:32]))
	pub    = []byte(key.Public().(ed25519.PublicKey))
	owner  = must(address.ICPPrincipalOf(pub))
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func adapter() *icp.Chain {
	return must(icp.New(icp.Config{Chain: param, Assets: assets, URL: "http://127.0.0.1:1"}))
}

func attempt() ledger.Attempt {
	return ledger.Attempt{Numbered: &ledger.NumberedTx{
		Payer: ledger.Signer{Address: address.Principal(owner), Pub: pub, Path: address.Path{Chain: address.ChainICP, Role: address.RoleHot}},
		To:    payee, Amount: fixed.New(123_456_789), Fee: fixed.New(10_000), Number: 7, Created: 1_798_012_345_678, Expiry: 1_798_012_585_678,
	}}
}

func sign(u chains.Unsigned) []chains.Signature {
	var out []chains.Signature
	for _, in := range u.Inputs {
		s := ed25519.Sign(key, in.Message)
		out = append(out, chains.Signature{R: [32]byte(s[:32]), S: [32]byte(s[32:])})
	}
	return out
}

// The test fixes what each kind of payment signs. The IDs and arguments were checked with @icp-sdk/core.
func TestBuild(t *testing.T) {
	c := adapter()
	for _, v := range []struct {
		name   string
		change func(*ledger.NumberedTx)
		asset  string
		id     string
	}{
		{"ICP to a principal", func(*ledger.NumberedTx) {}, "icp", "1ec2eeb641cc33f7c7aebad7f5aa1f9f5226d0787be2a68ef15922cbcf2b97de"},
		{"ICP to an identifier", func(p *ledger.NumberedTx) { p.To = payID }, "icp", "0f84e0dcc3464718064407c5b5cf70d4f179574c0dbeb8d00ae7400f85a0ab6c"},
		{"a token from a deposit address", func(p *ledger.NumberedTx) {
			p.Token, p.Owner.Path.Subaccount = token, address.DepositSubaccount([16]byte{1, 2})
		}, "ckx", "51436d0b9f03a94398eba6dac270a5a64ed066617090f6242c0852cde08574cc"},
	} {
		a := attempt()
		v.change(a.Numbered)
		u, err := c.Build(a)
		if err != nil {
			t.Fatalf("%s: %v", v.name, err)
		}
		spends, pays, err := c.Reads(u)
		want := []ledger.Payment{{Asset: v.asset, To: a.Numbered.To, Amount: a.Numbered.Amount}}
		if err != nil || !slices.Equal(spends, []string{ledger.NumberedAnchor(a.Numbered.Payer.Address, 7)}) || !reflect.DeepEqual(pays, want) {
			t.Errorf("%s: reads %v, %v, %v", v.name, spends, pays, err)
		}
		raw, err := c.Finish(u, sign(u))
		if err != nil || raw.TxID != v.id {
			t.Errorf("%s: id %s, %v\n%x", v.name, raw.TxID, err, u.Bytes)
		}
		if !bytes.HasSuffix(u.Inputs[0].Message, must(hex.DecodeString(raw.TxID))) {
			t.Errorf("%s: another id is signed", v.name)
		}
	}
}

func TestBuildRefuses(t *testing.T) {
	for what, change := range map[string]func(*ledger.NumberedTx){
		"another's address":        func(p *ledger.NumberedTx) { p.Payer.Address = payee },
		"a short key":              func(p *ledger.NumberedTx) { p.Payer.Pub = p.Payer.Pub[1:] },
		"an unlisted ledger":       func(p *ledger.NumberedTx) { p.Token = "aaaaa-aa" },
		"no payee":                 func(p *ledger.NumberedTx) { p.To = "" },
		"a token to an identifier": func(p *ledger.NumberedTx) { p.Token, p.To = token, payID },
		"nothing":                  func(p *ledger.NumberedTx) { p.Amount = fixed.Int{} },
		"too much ICP":             func(p *ledger.NumberedTx) { p.Amount = fixed.Max },
		"too much ICP, old method": func(p *ledger.NumberedTx) { p.Amount, p.To = fixed.Max, payID },
		"no time":                  func(p *ledger.NumberedTx) { p.Created = 0 },
		"no end":                   func(p *ledger.NumberedTx) { p.Expiry = 0 },
		"a time beyond all":        func(p *ledger.NumberedTx) { p.Created = 1 << 63 },
	} {
		a := attempt()
		change(a.Numbered)
		if _, err := adapter().Build(a); !errors.Is(err, chains.ErrAttempt) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, err := adapter().Build(ledger.Attempt{}); !errors.Is(err, chains.ErrAttempt) {
		t.Errorf("no transfer: %v", err)
	}
}

// Reads and Finish reject any changed bit, and any message or key that does not match the bytes.
func TestReadsRefuses(t *testing.T) {
	c := adapter()
	u := must(c.Build(attempt()))
	refused := func(what string, change func(*chains.Unsigned)) {
		t.Helper()
		v := u
		v.Bytes, v.Inputs = slices.Clone(u.Bytes), slices.Clone(u.Inputs)
		change(&v)
		if _, _, err := c.Reads(v); !errors.Is(err, chains.ErrUnsigned) {
			t.Errorf("%s: Reads says %v", what, err)
		}
		if _, err := c.Finish(v, sign(v)); !errors.Is(err, chains.ErrUnsigned) {
			t.Errorf("%s: Finish says %v", what, err)
		}
	}
	for i := range u.Bytes {
		for bit := range 8 {
			refused("a changed bit", func(v *chains.Unsigned) { v.Bytes[i] ^= 1 << bit })
		}
	}
	refused("a byte behind", func(v *chains.Unsigned) { v.Bytes = append(v.Bytes, 0) })
	refused("another message", func(v *chains.Unsigned) { v.Inputs[0].Message = append(slices.Clone(v.Inputs[0].Message), 0) })
	refused("a digest", func(v *chains.Unsigned) { v.Inputs[0].Digest[0] = 1 })
	refused("another key", func(v *chains.Unsigned) { v.Inputs[0].Pub = make([]byte, 32) })
	refused("no message", func(v *chains.Unsigned) { v.Inputs = nil })
	refused("two messages", func(v *chains.Unsigned) { v.Inputs = append(v.Inputs, v.Inputs[0]) })
	refused("another chain", func(v *chains.Unsigned) { v.Chain = "eth" })
	refused("a sender beside the bytes", func(v *chains.Unsigned) { v.From = "x" })

	for what, spoil := range map[string]func([]chains.Signature) []chains.Signature{
		"none":     func([]chains.Signature) []chains.Signature { return nil },
		"two":      func(s []chains.Signature) []chains.Signature { return append(s, s[0]) },
		"R":        func(s []chains.Signature) []chains.Signature { s[0].R[3] ^= 1; return s },
		"S":        func(s []chains.Signature) []chains.Signature { s[0].S[3] ^= 1; return s },
		"a parity": func(s []chains.Signature) []chains.Signature { s[0].RecID = 1; return s },
	} {
		if _, err := c.Finish(u, spoil(sign(u))); !errors.Is(err, chains.ErrSignature) {
			t.Errorf("signature with %s: %v", what, err)
		}
	}
}

// A call that no plan can produce is rejected even if the signed message is its correct request ID.
func TestReadsRefusesOtherCalls(t *testing.T) {
	c := adapter()
	u := must(c.Build(attempt()))
	call := func() map[string]any {
		var m map[string]any
		if err := wire.Decoder.Unmarshal(u.Bytes, &m); err != nil {
			t.Fatal(err)
		}
		return m
	}
	read := func(m map[string]any) error {
		v := u
		id := must(wire.Hash(m))
		v.Bytes = ledger.Marshal(m)
		v.Inputs = []chains.ToSign{{Message: append([]byte("\x0aic-request"), id[:]...), Pub: pub}}
		_, _, err := c.Reads(v)
		return err
	}
	if err := read(call()); err != nil {
		t.Fatalf("what is planned: %v", err)
	}
	arg := func(change func(r wire.Record)) func(map[string]any) {
		return func(m map[string]any) {
			r := must(wire.DecodeOne(m["arg"].([]byte))).(wire.Record)
			change(r)
			m["arg"] = wire.Encode(r)
		}
	}
	for what, change := range map[string]func(map[string]any){
		"another sender":       func(m map[string]any) { m["sender"] = []byte{4} },
		"another canister":     func(m map[string]any) { m["canister_id"] = []byte{} },
		"another method":       func(m map[string]any) { m["method_name"] = "icrc2_approve" },
		"the other method":     func(m map[string]any) { m["method_name"] = "transfer" },
		"a question":           func(m map[string]any) { m["request_type"] = "query" },
		"a nonce":              func(m map[string]any) { m["nonce"] = []byte{1} },
		"a second argument":    func(m map[string]any) { m["arg"] = wire.Encode(must(wire.DecodeOne(m["arg"].([]byte))), "x") },
		"no time":              arg(func(r wire.Record) { r[wire.Label("created_at_time")] = wire.Opt{} }),
		"the first moment":     arg(func(r wire.Record) { r[wire.Label("created_at_time")] = wire.Some(uint64(0)) }),
		"no memo":              arg(func(r wire.Record) { r[wire.Label("memo")] = wire.Opt{} }),
		"a longer memo":        arg(func(r wire.Record) { r[wire.Label("memo")] = wire.Some(make([]byte, 9)) }),
		"no fee":               arg(func(r wire.Record) { r[wire.Label("fee")] = wire.Opt{} }),
		"nothing":              arg(func(r wire.Record) { r[wire.Label("amount")] = new(big.Int) }),
		"more than 128 bits":   arg(func(r wire.Record) { r[wire.Label("amount")] = new(big.Int).Lsh(big.NewInt(1), 128) }),
		"another field":        arg(func(r wire.Record) { r[wire.Label("spender")] = true }),
		"a payee without zero": arg(func(r wire.Record) { r[wire.Label("to")].(wire.Record)[wire.Label("subaccount")] = wire.Opt{} }),
	} {
		m := call()
		change(m)
		if err := read(m); !errors.Is(err, chains.ErrUnsigned) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

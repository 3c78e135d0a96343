package ledger_test

import (
	"encoding/hex"
	"math/rand/v2"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
	"golang.org/x/crypto/sha3"
)

// signed712 signs a request as MetaMask's eth_signTypedData_v4 does.
func signed712(w Wallet, c *Cluster, text string) *Intent {
	cmd := Must(c.State.Grammar().Parse(text))
	message, ok := c.State.Grammar().Message(address.SchemeEIP712, w.ID, cmd)
	if !ok {
		c.T.Fatal("no typed data")
	}
	h := sha3.NewLegacyKeccak256()
	h.Write(message)
	compact := ecdsa.SignCompact(w.Key, h.Sum(nil), false)
	return &Intent{Scheme: address.SchemeEIP712, Text: text, Signature: "0x" + hex.EncodeToString(append(compact[1:], compact[0]))}
}

// eip712 is refused by name until the parameters say otherwise, and then the
// signature over the fields is good for the text (spec: requests §2).
func TestEIP712IsOffUntilEnabled(t *testing.T) {
	c := Running(t)
	w := ETHWallet(5)
	c.Open(w)
	text := c.Text(w, address.Command{Action: address.ActionCancel})
	in := signed712(w, c, text)
	before := Frame(c.State)
	if code := c.Run(Command{Intent: in}); code != SchemeUnsupported || Frame(c.State) != before {
		t.Fatalf("off: %s, want %s and nothing changed", code, SchemeUnsupported)
	}
	if len(c.State.SignatureChecks(c.State.Decode(Marshal(Command{Intent: in})))) != 0 {
		t.Error("off: something to judge")
	}
	c.State.Params.EIP712 = true
	for name, bad := range map[string]*Intent{
		"personal_sign under its name": {Scheme: address.SchemeEIP712, Text: text, Signature: w.Sign(text).Signature},
		"its signature as eip191":      {Scheme: address.SchemeEIP191, Text: text, Signature: in.Signature},
		"of another nonce": {Scheme: address.SchemeEIP712, Text: text, Signature: signed712(w, c,
			c.Text(w, address.Command{Action: address.ActionCancel}, func(a *address.Command) { a.Nonce++ })).Signature},
		"of another action": {Scheme: address.SchemeEIP712, Text: text, Signature: signed712(w, c,
			c.Text(w, address.Command{Action: address.ActionCancelOutflow})).Signature},
		"of another wallet": {Scheme: address.SchemeEIP712, Text: text, Signature: signed712(ETHWallet(6), c, text).Signature},
	} {
		if code := c.Run(Command{Intent: bad}); code != BadSignature {
			t.Errorf("%s: %s, want %s", name, code, BadSignature)
		}
	}
	btc := BTCWallet(5)
	c.Open(btc)
	other := btc.Sign(c.Text(btc, address.Command{Action: address.ActionCancel}))
	other.Scheme = address.SchemeEIP712
	if code := c.Run(Command{Intent: other}); code != SchemeUnsupported {
		t.Errorf("a Bitcoin wallet: %s", code)
	}
	if code := c.Run(Command{Intent: in}); code != OK {
		t.Errorf("on: %s", code)
	}
	if code := c.Run(Command{Intent: w.Sign(text)}); code != OK || At(&c.State.Accounts, AccountOf(c, w)).Nonce != 2 {
		t.Errorf("the same text under another scheme is the same request: %s", code)
	}
}

// Verdict functions for replays. known remembers, and forgets when it is told.
type known struct {
	verdicts map[Hash]bool
	asked    []SignatureCheck
	forget   func() bool
}

func (k *known) Verdict(c SignatureCheck) bool {
	k.asked = append(k.asked, c)
	v, ok := k.verdicts[c.Key()]
	if !ok {
		v = c.Verify()
		k.verdicts[c.Key()] = v
	}
	if k.forget != nil && k.forget() {
		clear(k.verdicts)
	}
	return v
}

type always bool

func (a always) Verdict(SignatureCheck) bool { return bool(a) }

// An empty cache, a warm one and one that forgets give the same state byte by
// byte, and what Execute asks was listed beforehand (spec: requests §5).
func TestVerdictsChangeNothing(t *testing.T) {
	c, lender, borrower := Lent(t)
	eth := ETHWallet(9)
	c.Open(eth)
	random := rand.New(rand.NewPCG(3, 1))
	for i := range 40 {
		w := []Wallet{lender, borrower, eth}[random.IntN(3)]
		in := w.Sign(c.Text(w, address.Command{Action: address.ActionCancel}))
		switch random.IntN(4) {
		case 0:
			in.Signature = lender.Sign(in.Text + " ").Signature
		case 1:
			c.Seq++
			a := NewAttestation(c.Keys[i%4], c.State.Cluster, c.Seq, KindClock, Clock{Millis: c.State.Millis + 100})
			if i%3 == 0 {
				a.Sig[5]++
			}
			c.Run(Command{Attestation: a})
		case 2:
			c.Ask(borrower, c.BorrowUSDT("1000000"))
		}
		c.Run(Command{Intent: in})
		if random.IntN(3) == 0 {
			c.Run(Command{Intent: in}) // again: the stored result
		}
	}
	want := string(Marshal(c.State))
	replay := func(v Verdicts, each func(s *State, raw []byte)) *State {
		t.Helper()
		s, err := NewState(c.State.Genesis)
		if err != nil {
			t.Fatal(err)
		}
		for _, raw := range c.Log {
			if each != nil {
				each(s, raw)
			}
			s.ExecuteWith(raw, v)
		}
		return s
	}
	warm := &known{verdicts: map[Hash]bool{}}
	listed := map[Hash]bool{}
	replay(warm, func(s *State, raw []byte) {
		warm.asked = nil
		for _, check := range s.SignatureChecks(s.Decode(raw)) {
			listed[check.Key()] = true
		}
	})
	for name, v := range map[string]Verdicts{
		"computed": Computed{}, "empty": &known{verdicts: map[Hash]bool{}}, "warm": warm,
		"forgetting": &known{verdicts: map[Hash]bool{}, forget: func() bool { return random.IntN(2) == 0 }},
	} {
		if got := replay(v, nil); string(Marshal(got)) != want || got.Head != c.State.Head {
			t.Errorf("%s: another state", name)
		}
	}
	all := &known{verdicts: map[Hash]bool{}}
	replay(all, nil)
	good, bad := 0, 0
	for _, check := range all.asked {
		if !listed[check.Key()] {
			t.Errorf("asked for a signature of %q that nobody listed", check.Scheme)
		}
		if all.verdicts[check.Key()] {
			good++
		} else {
			bad++
		}
	}
	if good < 20 || bad < 5 {
		t.Errorf("%d good and %d bad signatures: too few to say anything", good, bad)
	}
	for _, lie := range []always{true, false} {
		if string(Marshal(replay(lie, nil))) == want {
			t.Errorf("always %v: the same state, so verdicts do not count", lie)
		}
	}
}

package ledger_test

import (
	"encoding/hex"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

var update = flag.Bool("update", false, "write the golden files anew: a change of encoding, and so of the ledger version")

// TestGoldenBytes locks the encoding of everything that is hashed, signed or
// stored. A difference is not a test to be updated but another ledger.
func TestGoldenBytes(t *testing.T) {
	c, _, borrower := Lent(t, func(g *Genesis) { g.Version = 1 })
	att := NewAttestation(c.Keys[0], c.State.Cluster, 7, KindClock, Clock{Millis: StartMillis + 500})
	intent := borrower.Sign(c.Text(borrower, c.BorrowUSDT("20000000000")))
	taproot := TaprootWallet(3)
	for _, g := range []struct {
		name  string
		value any
	}{
		{"attestation", att},
		{"command-attestation", &Command{Attestation: att}},
		{"command-intent", &Command{Intent: intent}},
		{"command-intent-p2tr", &Command{Intent: taproot.Sign(c.Text(taproot, address.Command{Action: address.ActionOpenAccount}))}},
		{"approval", &Approval{Cluster: c.State.Cluster, Epoch: 1, Height: 5000, Head: Hash{1}, RootHeight: 4096, Root: Hash{2}, Members: c.State.Epoch().MembersHash()}},
		{"certificate", &c.State.Flips[0]},
		{"header", &Header{Height: 4096, Prev: Hash{1}, Command: Hash{2}, Result: Hash{3}, Root: Hash{4}}},
		{"genesis", &c.State.Genesis},
		{"state", c.State},
	} {
		t.Run(g.name, func(t *testing.T) {
			got := Marshal(g.value)
			file := filepath.Join("testdata", "golden", g.name+".hex")
			if *update {
				if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(file, []byte(fold(hex.EncodeToString(got))), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			want, err := hex.DecodeString(strings.ReplaceAll(string(b), "\n", ""))
			if err != nil {
				t.Fatal(err)
			}
			if string(got) != string(want) {
				t.Fatalf("encodes to %d bytes, golden are %d, first difference at %d", len(got), len(want), differs(got, want))
			}
			back := reflect.New(reflect.TypeOf(g.value).Elem()).Interface()
			if err := Unmarshal(want, back); err != nil {
				t.Fatal(err)
			}
			if string(Marshal(back)) != string(want) {
				t.Error("decoding loses something")
			}
		})
	}
	again := NewAttestation(c.Keys[0], c.State.Cluster, 7, KindClock, Clock{Millis: StartMillis + 500})
	if string(Marshal(again)) != string(Marshal(att)) || !again.SignatureCheck().Verify() {
		t.Error("signing twice gives two attestations, or one that does not verify")
	}
}

func fold(s string) string {
	var b strings.Builder
	for len(s) > 100 {
		b.WriteString(s[:100] + "\n")
		s = s[100:]
	}
	return b.String() + s + "\n"
}

func differs(a, b []byte) int {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return i
		}
	}
	return min(len(a), len(b))
}

func unhex(t *testing.T, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(s)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Whatever is in the log was decoded by every replica: bytes that are no
// command are a refusal like any other.
func TestCommandsThatAreNone(t *testing.T) {
	c := NewCluster(t)
	att := NewAttestation(c.Keys[0], c.State.Cluster, 1, KindClock, Clock{Millis: StartMillis})
	// Well-formed to the last byte, so that only its length speaks against it.
	wordy := BTCWallet(1).Sign(c.Text(BTCWallet(1), address.Command{Action: address.ActionOpenAccount}))
	if code := c.Run(Command{Intent: wordy}); code != Halted {
		t.Fatal(code)
	}
	wordy.Signature += strings.Repeat("x", MaxCommand)
	long := Marshal(Command{Intent: wordy})
	for name, b := range map[string][]byte{
		"nothing": nil, "noise": []byte("coffer"), "neither": Marshal(Command{}),
		"both":     Marshal(Command{Attestation: att, Intent: &Intent{}}),
		"trailing": append(Marshal(Command{Attestation: att}), 0),
		"too long": long,
		"null":     {0xf6},
	} {
		before, height := Frame(c.State), c.State.Height
		if code := c.Raw(b); code != Malformed {
			t.Errorf("%s: %s", name, code)
		}
		if Frame(c.State) != before || c.State.Height != height+1 {
			t.Errorf("%s: changed more than the place in the chain", name)
		}
	}
	if code := c.Run(Command{Attestation: att}); code != OK {
		t.Errorf("the attestation itself: %s", code)
	}
}

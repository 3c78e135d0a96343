package keeping

import (
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss/keystore"
)

// A KeyShare stays while a payment is open under it, while its successors have not
// signed, while a vote may go back to it, and until a certificate covers the
// height at which all that is over, on this node's own history. Then it goes,
// also over a crash, the ledger hears of it, and the one in force stays. A
// staged one whose try was dropped goes under a certificate too.
//
// Seen failing with WhyKeep not asked ("another epoch is in force: ... is wiped"),
// with it blind to open attempts ("wiped while a payment is open"), with any certificate taken for one of the height
// ("wiped without a certificate"), with another history's head let pass ("wiped by
// another history"), with what was wiped kept in memory only ("after a crash: said
// []"), with the states read before the wiping ("to be wiped again"), and with the share in force retired ("in force ... is retired").
func TestKeySharesAreWipedWhenNothingNeedsThem(t *testing.T) {
	c, payment := plantest.Paying(t, func(g *ledger.Genesis) { g.Params.RollbackSeconds = 60 })
	dir := filepath.Join(t.TempDir(), "keystore")
	opts := keystore.Options{Node: plantest.IDOf(c.Keys[0]), Drawn: true}
	ks, err := keystore.Init(dir, []byte("p"), opts)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { ks.Close() }()
	stage := func(id keystore.ShareID, activate bool) {
		t.Helper()
		s := keystore.KeyShare{ID: id, Curve: "secp256k1", M: 3, Pub: []byte{2}, Secret: []byte("secret of " + id.String())}
		if err := ks.StageKeyShare(s); err != nil {
			t.Fatal(err)
		}
		if activate {
			if err := ks.Activate(id); err != nil {
				t.Fatal(err)
			}
		}
	}
	ecdsa := func(epoch, try uint64) keystore.ShareID {
		return keystore.ShareID{Key: ledger.KeyECDSA1, Epoch: epoch, Try: try}
	}
	stage(ecdsa(1, 1), true)
	stage(ecdsa(1, 9), false) // a try that led to nothing
	certified := uint64(1)
	heads := map[uint64]ledger.Hash{}
	open := func() *wiper {
		return &wiper{
			keys: ks, log: slog.New(slog.DiscardHandler),
			certificate: func(height uint64) (ledger.Certificate, bool) {
				return ledger.Certificate{Approval: ledger.Approval{Height: certified, Head: ledger.Hash{1}}}, certified >= height
			},
			head: func(height uint64) (ledger.Hash, error) { return heads[height], nil },
		}
	}
	w := open()
	look := func() []ledger.Generation {
		t.Helper()
		heads[c.State.Height] = c.State.Head
		wiped, err := w.look(c.State)
		if err != nil {
			t.Fatal(err)
		}
		return wiped
	}
	is := func(when string, id keystore.ShareID, want keystore.ShareState) {
		t.Helper()
		s, state, err := ks.KeyShare(id)
		s.Wipe()
		if state != want || want == keystore.Wiped != errors.Is(err, keystore.ErrWiped) {
			t.Fatalf("%s: %s is %s (%v), want %s", when, id, state, err, want)
		}
	}
	settle := func() { look(); certified = c.State.Height; look(); look() }

	look()
	look()
	is("wiped without a certificate", ecdsa(1, 9), keystore.Staged)
	certified = c.State.Height - 1
	look()
	is("wiped without a certificate", ecdsa(1, 9), keystore.Staged)
	settle()
	is("a dropped try", ecdsa(1, 9), keystore.Wiped)
	is("in force", ecdsa(1, 1), keystore.Active)

	c.Refresh()
	stage(ecdsa(2, 1), true)
	settle()
	is("another epoch is in force", ecdsa(1, 1), keystore.Retired)
	c.Tick(70_000)
	settle()
	is("wiped before its successors have signed", ecdsa(1, 1), keystore.Retired)
	c.ProveTests()
	settle()
	if b := c.Batch(payment.ID); b.Done || b.Newest().Epoch != 1 {
		t.Fatalf("the payment is not open under epoch 1: %+v", b.Newest())
	}
	is("wiped while a payment is open", ecdsa(1, 1), keystore.Retired)

	for range 40 { // its next attempt is of epoch 2
		if c.Batch(payment.ID).Newest().Epoch == 2 {
			break
		}
		c.Tick(10_000)
	}
	certified = 0
	look()
	heads[c.State.Height] = ledger.Hash{66}
	certified = c.State.Height
	if _, err := w.look(c.State); err != nil { // what was pending is of a history that this node no longer holds
		t.Fatal(err)
	}
	is("wiped by another history", ecdsa(1, 1), keystore.Retired)

	certified = 0
	w = open() // a crash: what was pending is forgotten
	look()
	is("wiped without a certificate", ecdsa(1, 1), keystore.Retired)
	certified = c.State.Height
	wiped := look()
	is("nothing needs it", ecdsa(1, 1), keystore.Wiped)
	is("in force", ecdsa(2, 1), keystore.Active)
	if w.pending != nil {
		t.Error("what is wiped is to be wiped again")
	}

	// A crash before the ledger heard of it.
	if err := ks.Close(); err != nil {
		t.Fatal(err)
	}
	if ks, err = keystore.Open(dir, []byte("p"), opts); err != nil {
		t.Fatal(err)
	}
	w = open()
	if again := look(); !slices.Equal(again, wiped) || !slices.Contains(again, generation(ecdsa(1, 1))) {
		t.Fatalf("after a crash: said %v, before %v", again, wiped)
	}
	said := 0
	for _, s := range plan.Attestations(c.State, plan.World{Self: plantest.IDOf(c.Keys[0]), Wiped: wiped}) {
		if s.Kind == ledger.KindWiped {
			said++
			c.Say(0, s.Kind, s.Body)
		}
	}
	if g := generation(ecdsa(1, 1)); said != 1 || !c.State.HasWiped(plantest.IDOf(c.Keys[0]), g) {
		t.Errorf("said %d times that %s is wiped; the ledger heard it: %v", said, g, c.State.HasWiped(plantest.IDOf(c.Keys[0]), g))
	}
}

package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func TestMembersSignOnlyTheNoticeOfActivatedKeys(t *testing.T) {
	c, _, _ := Lent(t)
	first, _ := c.State.KeyNotice(1)
	if code := c.Say(0, KindKeyNotice, SignKeyNotice(first, c.Keys[0])); code != NotAllowed {
		t.Errorf("the notice of the first keys: %s", code)
	}
	member := c.State.Epoch().Members[0].ID
	c.VoteRekey()
	c.Tick(1000)
	c.Keygen()
	if _, ok := c.State.AwaitsKeyNotice(member); ok || c.State.KeyFingerprint() != Hash(first.Fingerprint()).String() {
		t.Fatal("keys are announced before their activation")
	}
	if code := c.Say(0, KindFlip, c.FlipCertificate(c.Keys[:c.State.Epoch().Q()]...)); code != OK {
		t.Fatalf("activation: %s", code)
	}
	n, ok := c.State.AwaitsKeyNotice(member)
	if !ok || n.Generation != 2 || n.Fingerprint() == first.Fingerprint() {
		t.Fatalf("the ledger awaits %+v, %v", n, ok)
	}
	forged := n
	forged.ECDSA = first.ECDSA
	for _, step := range []struct {
		name string
		sig  KeyNoticeSig
		want Code
	}{
		{"other keys", SignKeyNotice(forged, c.Keys[0]), BadSignature},
		{"another member's signature", SignKeyNotice(n, c.Keys[1]), BadSignature},
		{"an older generation", SignKeyNotice(first, c.Keys[0]), NotAllowed},
		{"the notice", SignKeyNotice(n, c.Keys[0]), OK},
		{"the notice again", SignKeyNotice(n, c.Keys[0]), NotAllowed},
	} {
		if code := c.Say(0, KindKeyNotice, step.sig); code != step.want {
			t.Errorf("%s: %s, want %s", step.name, code, step.want)
		}
	}
	c.ProveKeys()
	if sigs := c.State.KeyNoticeSignatures(2); len(sigs) != 1 || !n.SignedBy(member, sigs[0].Sig) {
		t.Errorf("the ledger holds the signatures %v", sigs)
	}
	c.State.Version = 3
	if code := c.Say(1, KindKeyNotice, SignKeyNotice(n, c.Keys[1])); code != Malformed {
		t.Errorf("under protocol version 3: %s", code)
	}
}

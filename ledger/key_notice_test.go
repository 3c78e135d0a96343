package ledger

import "testing"

func TestMembersSignOnlyTheNoticeOfActivatedKeys(t *testing.T) {
	c, _, _ := lent(t)
	first, _ := c.s.KeyNotice(1)
	if code := c.say(0, KindKeyNotice, SignKeyNotice(first, c.keys[0])); code != NotAllowed {
		t.Errorf("the notice of the first keys: %s", code)
	}
	member := c.s.Epoch().Members[0].ID
	c.voteRekey()
	c.tick(1000)
	c.keygen()
	if _, ok := c.s.AwaitsKeyNotice(member); ok || c.s.KeyFingerprint() != Hash(first.Fingerprint()).String() {
		t.Fatal("keys are announced before their activation")
	}
	if code := c.say(0, KindFlip, c.flipCertificate(c.keys[:c.s.Epoch().Q()]...)); code != OK {
		t.Fatalf("activation: %s", code)
	}
	n, ok := c.s.AwaitsKeyNotice(member)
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
		{"other keys", SignKeyNotice(forged, c.keys[0]), BadSignature},
		{"another member's signature", SignKeyNotice(n, c.keys[1]), BadSignature},
		{"an older generation", SignKeyNotice(first, c.keys[0]), NotAllowed},
		{"the notice", SignKeyNotice(n, c.keys[0]), OK},
		{"the notice again", SignKeyNotice(n, c.keys[0]), NotAllowed},
	} {
		if code := c.say(0, KindKeyNotice, step.sig); code != step.want {
			t.Errorf("%s: %s, want %s", step.name, code, step.want)
		}
	}
	c.proveKeys()
	if sigs := c.s.KeyNoticeSignatures(2); len(sigs) != 1 || !n.SignedBy(member, sigs[0].Sig) {
		t.Errorf("the ledger holds the signatures %v", sigs)
	}
	c.s.Version = 3
	if code := c.say(1, KindKeyNotice, SignKeyNotice(n, c.keys[1])); code != Malformed {
		t.Errorf("under protocol version 3: %s", code)
	}
}

package ledger_test

import (
	"math"
	"testing"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// guardianKey returns the private key of an escrow guardian, or of a small multiple of the base point such as bondKeys.
func guardianKey(public string) *secp256k1.PrivateKey {
	for i := range byte(23) {
		if k := secp256k1.PrivKeyFromBytes([]byte{i + 1}); XOnly(k) == public {
			return k
		}
	}
	return EscrowGuardianKeys[public]
}

// heartbeatOf returns a guardian's heartbeat with a snapshot of this moment. The changes precede the watcher's signature.
func heartbeatOf(s *State, guardian string, change ...func(*Heartbeat)) Heartbeat {
	watcher := BTCWallet(90).Key
	h := Heartbeat{Guardian: guardian, Watcher: XOnly(watcher), Millis: s.Millis, Root: s.Root, SnapshotMillis: s.Millis}
	h.Delegation = SignEach(guardianKey(guardian), WatcherDigest(h.Watcher))[0][:]
	for _, f := range change {
		f(&h)
	}
	h.Signature = SignEach(watcher, h.Digest(s.Cluster))[0][:]
	return h
}

func withoutSnapshot(h *Heartbeat) { h.SnapshotMillis = 0 }

func sendHeartbeats(c *Cluster, guardians []string, change ...func(*Heartbeat)) {
	c.T.Helper()
	for _, g := range guardians {
		c.Some(1, KindHeartbeat, heartbeatOf(c.State, g, change...))
	}
}

func TestInsuranceNeedsWatchingGuardians(t *testing.T) {
	c, _ := bondedCluster(t, NewestRules, WithEscrows)
	want := func(when string, insured, escrows bool) {
		t.Helper()
		if s := c.State; s.Insured() != insured || s.GuardiansWatching() != insured || s.EscrowGuardiansWatching() != escrows {
			t.Errorf("%s: insured %v, watching %v, escrow guardians watching %v", when, s.Insured(), s.GuardiansWatching(), s.EscrowGuardiansWatching())
		}
		wantDepositCredited(c.Cluster)
	}
	want("before any heartbeat", false, false)
	sendHeartbeats(c.Cluster, []string{bondKeys[0], bondKeys[1], EscrowGuardians[0]}, withoutSnapshot)
	want("without snapshots", false, false)
	c.Tick(1000)
	sendHeartbeats(c.Cluster, bondKeys[:1])
	sendHeartbeats(c.Cluster, EscrowGuardians[1:2], withoutSnapshot)
	want("with one snapshot", false, true)
	sendHeartbeats(c.Cluster, bondKeys[1:2])
	frozen := c.State.Millis
	c.Restart()
	want("with two snapshots", true, true)

	c.Later(WatchingMillis)
	sendHeartbeats(c.Cluster, bondKeys[:3], func(h *Heartbeat) { h.SnapshotMillis = frozen })
	if seen, snapshot := c.State.GuardianSeen(bondKeys[0]); seen != c.State.Millis || snapshot != frozen {
		t.Errorf("seen at %d with a snapshot of %d, want %d and %d", seen, snapshot, c.State.Millis, frozen)
	}
	want("with frozen snapshots", false, false)
}

func TestWatchingGuardiansMustBeAbleToSlash(t *testing.T) {
	c, bonds := bondedCluster(t, NewestRules)
	sendHeartbeats(c.Cluster, bondKeys[2:3])
	c.Voted(appointGuardians(bondKeys[0], bondKeys[1], spareKey(0)))
	sendHeartbeats(c.Cluster, []string{bondKeys[0], spareKey(0)})
	if c.State.GuardiansWatching() || len(c.State.Heartbeats) != 2 {
		t.Errorf("only one of the bonds' guardians watches: %+v", c.State.Heartbeats)
	}
	for _, b := range bonds[:3] { // The cover is full without the last bond.
		spend, coin := renewalOf(c.State, b.ID)
		c.All(KindInflow, coin)
		c.All(KindForeign, spend)
	}
	if !c.State.Insured() {
		t.Error("not insured after the bonds have moved to the present guardians")
	}
}

func TestRejectedHeartbeats(t *testing.T) {
	c, _ := bondedCluster(t, NewestRules)
	s := c.State
	first := heartbeatOf(s, bondKeys[0])
	c.Some(1, KindHeartbeat, first)
	sendHeartbeats(c.Cluster, bondKeys[2:3], func(h *Heartbeat) { h.SnapshotMillis -= WatchingMillis - 1 })
	c.Tick(1000)
	changed := func(f func(*Heartbeat)) Heartbeat { return heartbeatOf(s, bondKeys[1], f) }
	forged, elsewhere := changed(withoutSnapshot), s.View()
	forged.SnapshotMillis, elsewhere.Cluster = s.Millis, Hash{1}
	for _, tc := range []struct {
		name string
		h    Heartbeat
		want Code
	}{
		{"a replay", first, BadNonce},
		{"too soon", heartbeatOf(s, bondKeys[0]), Limit},
		{"another expiring snapshot", heartbeatOf(s, bondKeys[2], func(h *Heartbeat) { h.SnapshotMillis -= WatchingMillis - 1 }), Limit},
		{"a stranger", heartbeatOf(s, spareKey(0)), NotAllowed},
		{"withheld", changed(func(h *Heartbeat) { h.Millis -= core.HourMillis }), Expired},
		{"postdated", changed(func(h *Heartbeat) { h.Millis = math.MaxUint64 }), ExpiryTooFar},
		{"a future snapshot", changed(func(h *Heartbeat) { h.SnapshotMillis++ }), ExpiryTooFar},
		{"no delegation", changed(func(h *Heartbeat) { h.Delegation = nil }), BadSignature},
		{"another guardian's delegation", changed(func(h *Heartbeat) { h.Delegation = first.Delegation }), BadSignature},
		{"a forged snapshot", forged, BadSignature},
		{"another cluster", heartbeatOf(elsewhere, bondKeys[1]), BadSignature},
	} {
		if code := c.Apart().Say(1, KindHeartbeat, tc.h); code != tc.want {
			t.Errorf("%s: %s, want %s", tc.name, code, tc.want)
		}
	}
}

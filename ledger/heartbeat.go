package ledger

import (
	"crypto/sha256"
	"slices"

	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

const (
	// KindHeartbeat is the attestation with which any one member relays a Heartbeat.
	KindHeartbeat = core.KindHeartbeat
	// GuardianHeartbeats is the feature that records heartbeats.
	GuardianHeartbeats = core.GuardianHeartbeats

	// WatchingMillis is the age from which a guardian's heartbeat or snapshot does not count as watching.
	WatchingMillis = core.DayMillis

	// heartbeatGapMillis is the least time between a guardian's heartbeats, which are sent about hourly.
	heartbeatGapMillis = 600_000
	// heartbeatSkewMillis is how far a heartbeat's time can be from ledger time.
	heartbeatSkewMillis = 600_000
)

// Heartbeat is a guardian's signed report that they follow the ledger. A separate watcher key signs it,
// because a bond guardian's own key may be offline.
type Heartbeat struct {
	Guardian       string `cbor:"1,keyasint"` // x-only key in hex
	Watcher        string `cbor:"2,keyasint"` // x-only key in hex
	Delegation     []byte `cbor:"3,keyasint"` // BIP-340, by Guardian, of WatcherDigest(Watcher)
	Millis         uint64 `cbor:"4,keyasint"` // the sender's clock
	Root           Hash   `cbor:"5,keyasint"` // of the guardian's state; the ledger keeps no past roots to compare it with
	SnapshotMillis uint64 `cbor:"6,keyasint"` // ledger time of the guardian's snapshot, or 0 if they have none
	Signature      []byte `cbor:"7,keyasint"` // BIP-340, by Watcher, of Digest
}

// LastHeartbeat is what the ledger keeps of a guardian's newest Heartbeat.
type LastHeartbeat struct {
	Guardian       string `cbor:"1,keyasint"`
	Millis         uint64 `cbor:"2,keyasint"`
	SnapshotMillis uint64 `cbor:"3,keyasint"`
}

// WatcherDigest returns what a guardian signs to let a watcher key send their heartbeats.
func WatcherDigest(watcher string) [32]byte {
	return sha256.Sum256(Marshal([]any{"coffer/watcher/1", watcher}))
}

// Digest returns what the watcher key signs.
func (h Heartbeat) Digest(cluster Hash) [32]byte {
	return sha256.Sum256(Marshal([]any{"coffer/heartbeat/1", cluster, h.Guardian, h.Watcher, h.Millis, h.Root, h.SnapshotMillis}))
}

// CheckHeartbeat returns OK if the ledger would record a heartbeat now. BadNonce and Limit mean that
// it has a recent heartbeat of that guardian. The signatures are verified last, because they cost the most.
func (s *State) CheckHeartbeat(h Heartbeat) Code {
	last := s.lastHeartbeat(h.Guardian)
	// The last condition keeps a series of snapshots that are about to expire from evading the rate limit.
	resumes := !s.recent(last.SnapshotMillis) && s.recent(h.SnapshotMillis) && h.SnapshotMillis >= last.SnapshotMillis+heartbeatGapMillis
	switch {
	case !s.Has(core.GuardianHeartbeats):
		return Malformed // Earlier releases do not know this kind.
	case !s.isGuardian(h.Guardian):
		return NotAllowed
	case h.Millis > s.Millis+heartbeatSkewMillis || h.SnapshotMillis > s.Millis:
		return ExpiryTooFar
	case h.Millis+heartbeatSkewMillis < s.Millis:
		return Expired
	case h.Millis <= last.Millis:
		return BadNonce
	case h.Millis < last.Millis+heartbeatGapMillis && !resumes:
		return Limit
	case !signedBy(h.Guardian, WatcherDigest(h.Watcher), h.Delegation) || !signedBy(h.Watcher, h.Digest(s.Cluster), h.Signature):
		return BadSignature
	}
	return OK
}

func signedBy(key string, digest [32]byte, signature []byte) bool {
	return len(signature) == len(escrow.Signature{}) && escrow.Signature(signature).Verify(key, digest)
}

// heartbeat records a guardian's heartbeat, and drops those of former guardians.
func (x *execution) heartbeat(_ MemberID, h Heartbeat) Code {
	s := x.s
	if code := s.CheckHeartbeat(h); code != OK {
		return code
	}
	s.Heartbeats = slices.DeleteFunc(slices.Clone(s.Heartbeats), func(l LastHeartbeat) bool {
		return l.Guardian == h.Guardian || !s.isGuardian(l.Guardian)
	})
	s.Heartbeats = append(s.Heartbeats, LastHeartbeat{h.Guardian, h.Millis, h.SnapshotMillis})
	return OK
}

func (s *State) isGuardian(key string) bool {
	return slices.Contains(s.Params.Guardians, key) || slices.Contains(s.Params.EscrowGuardians, key)
}

func (s *State) lastHeartbeat(key string) LastHeartbeat {
	for _, l := range s.Heartbeats {
		if l.Guardian == key {
			return l
		}
	}
	return LastHeartbeat{}
}

func (s *State) recent(millis uint64) bool { return millis != 0 && millis+WatchingMillis > s.Millis }

// GuardianSeen returns the times of a guardian's last heartbeat and of the snapshot that it named.
// Each is 0 if there is none, and neither is after ledger time.
func (s *State) GuardianSeen(key string) (seenMillis, snapshotMillis uint64) {
	last := s.lastHeartbeat(key)
	return min(last.Millis, s.Millis), last.SnapshotMillis
}

// GuardiansWatching reports whether a quorum of the bonds' guardians has snapshots that are less than a day old.
// Where full cover depends on bonds of an earlier set of guardians, they must form the quorum of those bonds too.
// It is false before protocol version 5.
func (s *State) GuardiansWatching() bool {
	watching := s.coverBasis()
	watching.guardians = slices.DeleteFunc(slices.Clone(watching.guardians), func(key string) bool {
		return !s.recent(s.lastHeartbeat(key).SnapshotMillis)
	})
	return uint64(len(watching.guardians)) >= max(s.Params.GuardianQuorum, 1) &&
		s.theftCoverWith(watching, "", fixed.Int{}) >= min(s.TheftCoverBps(), FullCoverBps)
}

// EscrowGuardiansWatching reports whether a quorum of the present escrow guardians has sent a heartbeat
// within a day. It is false before protocol version 5.
func (s *State) EscrowGuardiansWatching() bool {
	var watching uint64
	for _, key := range s.Params.EscrowGuardians {
		if s.recent(s.lastHeartbeat(key).Millis) {
			watching++
		}
	}
	return watching >= max(s.Params.EscrowQuorum, 1)
}

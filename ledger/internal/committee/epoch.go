package committee

import (
	"bytes"
	"crypto/ed25519"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
)

// Key is one master key of the cluster.
type Key struct {
	ID    string `cbor:"1,keyasint"`
	Curve string `cbor:"2,keyasint"` // "secp256k1" or "ed25519"
	Pub   []byte `cbor:"3,keyasint"` // compressed; empty until generated
	Epoch uint64 `cbor:"4,keyasint"` // the epoch that made the key shares in use
	Try   uint64 `cbor:"5,keyasint"` // attempt of the keygen or resharing that made them
}

// Opening is an epoch that is ready, but whose activation certificate is not in the log yet.
// Nothing is planned meanwhile (spec: consensus R7).
type Opening struct {
	Height uint64     `cbor:"1,keyasint"`
	Head   core.Hash  `cbor:"2,keyasint"` // filled when the head of Height is known
	Root   core.Hash  `cbor:"3,keyasint"`
	Epoch  core.Epoch `cbor:"4,keyasint"`
}

// NextEpoch is the epoch that is being prepared, with the progress of its key shares.
type NextEpoch struct {
	Epoch    core.Epoch  `cbor:"1,keyasint"`
	Keys     []NextKey   `cbor:"2,keyasint"` // sorted by key id
	Kind     NextKind    `cbor:"3,keyasint"`
	Began    uint64      `cbor:"4,keyasint"`           // ledger time, ms
	Deadline uint64      `cbor:"5,keyasint"`           // resharing: ledger time when it is dropped, ms
	Change   *SeatChange `cbor:"6,keyasint,omitempty"` // the change that it implements; nil for the first keys

	Companions []SeatChange `cbor:"7,keyasint,omitempty"` // the other parts of a joint change (joint_change.go)
}

// NextKey is the progress of one key's new shares.
type NextKey struct {
	Key        string          `cbor:"1,keyasint"`
	Batch      uint64          `cbor:"2,keyasint"` // the batch of its sessions, with one attempt per try
	Try        uint64          `cbor:"3,keyasint"`
	Pub        []byte          `cbor:"4,keyasint"`
	Transcript core.Hash       `cbor:"5,keyasint"`
	Ready      []core.MemberID `cbor:"6,keyasint"` // members that attested ShareReady, sorted
	Tests      []uint64        `cbor:"7,keyasint"` // batches of its test signatures
	Tested     []TestSeen      `cbor:"8,keyasint"`
	Epoch      uint64          `cbor:"9,keyasint"`  // this epoch's number, or for a rollback that of the older shares
	Blamed     []core.MemberID `cbor:"10,keyasint"` // named by members that gave up a try, sorted
}

// TestSeen records who attested one test signature.
type TestSeen struct {
	Batch   uint64          `cbor:"1,keyasint"`
	Members []core.MemberID `cbor:"2,keyasint"`
}

// Epoch is the epoch in force.
func (s *State) Epoch() core.Epoch { return s.Epochs[len(s.Epochs)-1] }

// EpochNumber returns the epoch e, in force or past.
func (s *State) EpochNumber(e uint64) (core.Epoch, bool) {
	for i := len(s.Epochs) - 1; i >= 0; i-- {
		if s.Epochs[i].Number == e {
			return s.Epochs[i], true
		}
	}
	return core.Epoch{}, false
}

// ShareReady attests that a member has stored its new key share, read it back and decrypted it.
type ShareReady struct {
	Key        string    `cbor:"1,keyasint"`
	Epoch      uint64    `cbor:"2,keyasint"`
	Try        uint64    `cbor:"3,keyasint"`
	Pub        []byte    `cbor:"4,keyasint"`
	Transcript core.Hash `cbor:"5,keyasint"`
}

// TestSig is a test signature that a member has verified.
type TestSig struct {
	Batch     uint64 `cbor:"1,keyasint"`
	Signature []byte `cbor:"2,keyasint"` // r‖s, or Ed25519's 64 bytes
}

// ShareReady counts the members that hold a new key share. Different transcripts or public keys for
// one try mean that a member has equivocated, so the try is dropped and a new one is planned.
func (x *Execution) ShareReady(m core.MemberID, r ShareReady) core.Code {
	s := x.State
	if *s.Next == nil || *s.Opening != nil || (*s.Next).Kind == NextRollback || !(*s.Next).Epoch.Has(m) || r.Epoch != (*s.Next).Epoch.Number {
		return core.NotAllowed
	}
	i := slices.IndexFunc((*s.Next).Keys, func(k NextKey) bool { return k.Key == r.Key })
	if i < 0 {
		return core.NotAllowed
	}
	k := (*s.Next).Keys[i]
	if r.Try != k.Try {
		return core.NotAllowed
	}
	if err := checkMasterKey(r.Key, r.Pub); err != nil {
		return core.Malformed
	}
	if (*s.Next).Kind == NextReshare && !bytes.Equal(s.Keys.At(r.Key).Pub, r.Pub) {
		return core.Malformed // resharing never changes a key, so no address ever moves
	}
	if (*s.Next).Kind == NextRekey && s.hasKey(r.Pub) {
		return core.Malformed // a retired key must never come back under a new name
	}
	if len(k.Ready) > 0 && (!bytes.Equal(k.Pub, r.Pub) || k.Transcript != r.Transcript) {
		x.Emit(core.Event{Name: "keygen-disagreement", Batch: k.Batch, Note: r.Key})
		x.nextTry(i)
		return core.OK
	}
	k.Pub, k.Transcript = r.Pub, r.Transcript
	k.Ready = core.WithMember(k.Ready, m)
	s.setNextKey(i, k)
	if len(k.Ready) == (*s.Next).Epoch.N() && len(k.Tests) == 0 {
		s.CloseBatch(k.Batch)
		x.planTests(i)
	}
	return core.OK
}

// TestSig counts the members that have verified a test signature. The ledger verifies it too, so
// attestations alone cannot open an epoch.
func (x *Execution) TestSig(m core.MemberID, t TestSig) core.Code {
	s := x.State
	b, ok := s.Batches.Get(t.Batch)
	if !ok || b.Kind != batches.BatchTest || b.Done {
		return core.OK
	}
	if slices.Contains(s.Infos.At(s.Epoch().Number).Tests, t.Batch) { // Once active, one valid signature suffices.
		k, ok := s.Keys.Get(b.Key)
		if !ok || !VerifyKey(k.Curve, k.Pub, b.Digest, t.Signature) {
			return core.BadSignature
		}
		s.CloseBatch(t.Batch)
		x.tested(t.Batch)
		return core.OK
	}
	if *s.Next == nil {
		return core.NotAllowed
	}
	i := slices.IndexFunc((*s.Next).Keys, func(k NextKey) bool { return slices.Contains(k.Tests, t.Batch) })
	if i < 0 || !(*s.Next).Epoch.Has(m) {
		return core.NotAllowed
	}
	k := (*s.Next).Keys[i]
	if !VerifyKey(CurveOf(k.Key), k.Pub, b.Digest, t.Signature) {
		return core.BadSignature
	}
	k.Tested = slices.Clone(k.Tested)
	j := slices.IndexFunc(k.Tested, func(t2 TestSeen) bool { return t2.Batch == t.Batch })
	if j < 0 {
		return core.NotAllowed
	}
	k.Tested[j].Members = core.WithMember(k.Tested[j].Members, m)
	if len(k.Tested[j].Members) == (*s.Next).Epoch.N() {
		s.CloseBatch(t.Batch)
	}
	s.setNextKey(i, k)
	if s.nextReady() {
		*s.Opening = &Opening{Epoch: (*s.Next).Epoch} // Height, Head and Root are set at the end of this log entry.
		x.Emit(core.Event{Name: "epoch-opened"})
	}
	return core.OK
}

// Curves and the two master keys of a new cluster.
const (
	CurveSecp256k1 = "secp256k1"
	CurveEd25519   = "ed25519"

	KeyECDSA1   = "ecdsa-1"
	KeyEd255191 = "ed25519-1"
)

func CurveOf(key string) string {
	if strings.HasPrefix(key, ed25519Prefix) {
		return CurveEd25519
	}
	return CurveSecp256k1
}

func checkMasterKey(key string, pub []byte) error {
	if CurveOf(key) == CurveEd25519 {
		if len(pub) != ed25519.PublicKeySize {
			return storage.ErrNotCanonical
		}
		return nil
	}
	if len(pub) != secp256k1.PubKeyBytesLenCompressed {
		return storage.ErrNotCanonical
	}
	_, err := secp256k1.ParsePubKey(pub)
	return err
}

// VerifyMessage reports whether sig is an Ed25519 key's signature over a message.
func VerifyMessage(pub, message, sig []byte) bool {
	return len(pub) == ed25519.PublicKeySize && ed25519.Verify(pub, message, sig)
}

// VerifyKey reports whether sig (r‖s, low s; or Ed25519's 64 bytes) is pub's
// signature over a digest.
func VerifyKey(curve string, pub []byte, digest core.Hash, sig []byte) bool {
	if curve == CurveEd25519 {
		return VerifyMessage(pub, digest[:], sig)
	}
	if len(sig) != 64 {
		return false
	}
	p, err := secp256k1.ParsePubKey(pub)
	if err != nil {
		return false
	}
	var r, s secp256k1.ModNScalar
	if r.SetByteSlice(sig[:32]) || s.SetByteSlice(sig[32:]) || r.IsZero() || s.IsZero() || s.IsOverHalfOrder() {
		return false
	}
	return ecdsa.NewSignature(&r, &s).Verify(digest[:], p)
}

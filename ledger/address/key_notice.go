package address

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// KeyNotice announces the master public keys of one key generation to clients, which pin only
// the genesis and cannot replay the log. Members sign it with their identity keys.
type KeyNotice struct {
	Cluster    [32]byte // the genesis hash
	Generation uint64
	ECDSA      [33]byte
	Ed25519    [32]byte
}

// message has fields of fixed length, so a client needs no encoder for it.
func (n KeyNotice) message() []byte {
	return slices.Concat([]byte("coffer/key-notice/1"), n.Cluster[:], binary.BigEndian.AppendUint64(nil, n.Generation), n.ECDSA[:], n.Ed25519[:])
}

// Fingerprint is the hash of the notice. Operators and guardians publish it.
func (n KeyNotice) Fingerprint() [32]byte { return sha256.Sum256(n.message()) }

// Sign signs the notice with a member's identity key.
func (n KeyNotice) Sign(identity ed25519.PrivateKey) [64]byte {
	return [64]byte(ed25519.Sign(identity, n.message()))
}

// SignedBy reports whether sig is a member's signature of the notice.
func (n KeyNotice) SignedBy(member [32]byte, sig [64]byte) bool {
	return ed25519.Verify(member[:], n.message(), sig[:])
}

package core

import (
	"crypto/ed25519"
	"fmt"

	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Header is the content whose hash is the head at one height (spec: consensus R2).
type Header struct {
	Height  uint64 `cbor:"1,keyasint"`
	Prev    Hash   `cbor:"2,keyasint"` // head of Height-1; the genesis hash at height 1
	Command Hash   `cbor:"3,keyasint"` // SHA-256 of the log entry's bytes
	Result  Hash   `cbor:"4,keyasint"` // SHA-256 of code and effects
	Root    Hash   `cbor:"5,keyasint"` // the state root if one is computed at this height, else zero
}

// Approval is the statement that a member signs about one head (spec: consensus R3).
type Approval struct {
	Cluster    Hash   `cbor:"1,keyasint"`
	Epoch      uint64 `cbor:"2,keyasint"` // the epoch whose members count
	Height     uint64 `cbor:"3,keyasint"`
	Head       Hash   `cbor:"4,keyasint"`
	RootHeight uint64 `cbor:"5,keyasint"` // last height ≤ Height with a state root; 0 before the first
	Root       Hash   `cbor:"6,keyasint"`
	Members    Hash   `cbor:"7,keyasint"` // MembersHash of the epoch in force after Height
}

// MemberSig is one member's detached signature.
type MemberSig struct {
	Member MemberID `cbor:"1,keyasint"`
	Sig    [64]byte `cbor:"2,keyasint"`
}

// SignApproval signs a with a node's identity key.
func SignApproval(key ed25519.PrivateKey, a Approval) MemberSig {
	return MemberSig{
		Member: MemberID(key.Public().(ed25519.PublicKey)),
		Sig:    Sign(key, approvalDomain, storage.Marshal(a)),
	}
}

// VerifyApproval reports whether s is a signature over a.
func VerifyApproval(a Approval, s MemberSig) bool {
	return s.Member.Verify(approvalDomain, storage.Marshal(a), s.Sig)
}

// Certificate is Q equal approvals of one head (spec: consensus R4).
type Certificate struct {
	Approval   Approval    `cbor:"1,keyasint"`
	Signatures []MemberSig `cbor:"2,keyasint"` // sorted by member, each once
}

// Strong reports whether a certificate is signed by more members than the signing threshold, or by all.
func (c Certificate) Strong(e Epoch) bool { return len(c.Signatures) > min(e.M, e.N()-1) }

// LastEpoch verifies the chain of epochs from the genesis by their activation certificates, and
// returns the last. Numbers may be skipped, because an aborted epoch uses its number up.
func LastEpoch(genesis Hash, epochs []Epoch, flips []Certificate) (e Epoch, err error) {
	if len(epochs) != len(flips)+1 {
		return e, fmt.Errorf("%d epochs do not match %d activation certificates", len(epochs), len(flips))
	}
	e = epochs[0]
	for i, next := range epochs[1:] {
		if err := flips[i].Verify(genesis, e); err != nil {
			return e, fmt.Errorf("members of epoch %d: %w", next.Number, err)
		}
		if next.Number <= e.Number || flips[i].Approval.Members != next.MembersHash() {
			return e, fmt.Errorf("the members of epoch %d differ from those that epoch %d certified", next.Number, e.Number)
		}
		e = next
	}
	return e, nil
}

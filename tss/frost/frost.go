// Package frost implements the arithmetic of FROST threshold Schnorr signatures. It generates
// nonces, and it computes, verifies and combines partial signatures.
//
// BIP340 follows draft 0.8.0 of BIP-445, and Ed25519 follows RFC 9591. Both work with Shamir shares
// from any key generation, and support an additive tweak of the key. The package guarantees that
// each pair of nonces is used only once.
//
// The caller decides what is signed and by whom, and transports the messages.
package frost

import (
	"errors"
	"fmt"
)

// Signer is one of those who sign.
type Signer struct {
	Position uint32   // among all holders of the key, from 0
	X        [32]byte // of his share on the polynomial, big-endian
	Pub      []byte   // his share's public key, compressed
}

// Job is one signature to be made. Its public keys are of shares that were accepted.
type Job struct {
	Pub     []byte   // the key's, compressed
	Tweak   [32]byte // big-endian; the signature is of Pub + Tweak·G
	Message []byte
	Signers []Signer // in the order in which commitments and parts are given; as many as the key asks for
}

// Scheme is a curve with its standard. Scalars are big-endian.
type Scheme interface {
	// Nonces makes a pair for signer me, and its commitment for the others. The seed is 32
	// fresh random bytes; what it is mixed with helps where they are not.
	Nonces(j Job, me int, share, seed [32]byte, session []byte) (*Nonces, Commitment, error)
	// Commitment reads a signer's, of CommitmentSize bytes, and refuses what no honest one sends.
	Commitment(b []byte) (Commitment, error)
	CommitmentSize() int
	// Scalar refuses a part that is none, whatever it fits.
	Scalar(part [32]byte) error
	// Begin takes everybody's commitments, for one signature.
	Begin(j Job, commitments []Commitment) (Session, error)
}

// Commitment is what a signer's two nonces are told by.
type Commitment struct {
	bytes  []byte
	points any // of the scheme
}

// Bytes is what the others are told.
func (c Commitment) Bytes() []byte { return c.bytes }

// Session is a signature whose commitments are known.
type Session interface {
	// Part is what signer me adds. It uses up the nonces, whatever comes of it.
	Part(me int, share [32]byte, n *Nonces) ([32]byte, error)
	// Check says whether signer i's part fits his commitment and his share.
	Check(i int, part [32]byte) error
	// Sum makes the signature and verifies it with the code of others. ErrPart: one of the parts is
	// wrong, Check says which.
	Sum(parts [][32]byte) ([64]byte, error)
}

var (
	// ErrPart says that a signer's part is wrong.
	ErrPart = errors.New("a signer's partial signature is invalid")
	// ErrUsed says that a pair of nonces would have served twice, which gives the share away.
	ErrUsed = errors.New("these nonces were already used")

	errScalar = fmt.Errorf("%w: it is not a scalar", ErrPart)
)

// Nonces are one signer's secrets of one signature.
type Nonces struct {
	hiding, binding [32]byte
	used            bool
}

// take returns the pair, once.
func (n *Nonces) take() (hiding, binding [32]byte, err error) {
	if n == nil || n.used {
		return hiding, binding, ErrUsed
	}
	hiding, binding = n.hiding, n.binding
	*n = Nonces{used: true}
	return hiding, binding, nil
}

// Forget destroys nonces that nobody needs any more.
func (n *Nonces) Forget() { *n = Nonces{used: true} }

// String keeps nonces out of logs.
func (*Nonces) String() string { return "[nonces]" }

// GoString is for %#v.
func (n *Nonces) GoString() string { return n.String() }

func (j Job) check(commitments int) error {
	if len(j.Signers) == 0 || len(j.Signers) != commitments {
		return fmt.Errorf("%d commitments of %d signers", commitments, len(j.Signers))
	}
	for i, a := range j.Signers {
		if a.X == [32]byte{} {
			return fmt.Errorf("signer %d has the evaluation point zero, which is that of the key itself", i)
		}
		for _, b := range j.Signers[:i] {
			if a.X == b.X || a.Position == b.Position {
				return fmt.Errorf("signer %d is named twice", i)
			}
		}
	}
	return nil
}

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

// Signer is a participant in a signature.
type Signer struct {
	Position uint32   // among all holders of the key, from 0
	X        [32]byte // the share's x coordinate on the polynomial, big-endian
	Pub      []byte   // the share's public key, compressed
}

// Job describes one signature. The caller must have validated its public keys.
type Job struct {
	Pub     []byte   // the public key, compressed
	Tweak   [32]byte // big-endian; the signature is of Pub + Tweak·G
	Message []byte
	Signers []Signer // as many as the threshold, in the order of the commitments and parts
}

// Scheme is a curve with its standard. Scalars are big-endian.
type Scheme interface {
	// Nonces generates a pair of nonces for signer me, and its commitment. The seed must be 32 fresh random bytes. The
	// other inputs are mixed in, in case the random source is weak.
	Nonces(j Job, me int, share, seed [32]byte, session []byte) (*Nonces, Commitment, error)
	// Commitment decodes CommitmentSize bytes, and rejects anything that no honest signer sends.
	Commitment(b []byte) (Commitment, error)
	CommitmentSize() int
	// Scalar rejects a partial signature that is not a valid scalar.
	Scalar(part [32]byte) error
	// Begin starts one signature from the commitments of all signers.
	Begin(j Job, commitments []Commitment) (Session, error)
}

// Commitment is the public commitment to a signer's two nonces.
type Commitment struct {
	bytes  []byte
	points any // of the scheme
}

// Bytes returns the encoding that is sent to the other signers.
func (c Commitment) Bytes() []byte { return c.bytes }

// Session is a signature whose commitments are known.
type Session interface {
	// Part returns the partial signature of signer me. It consumes the nonces, even if it fails.
	Part(me int, share [32]byte, n *Nonces) ([32]byte, error)
	// Check verifies signer i's partial signature against that signer's commitment and share.
	Check(i int, part [32]byte) error
	// Sum combines the partial signatures, and verifies the result with an independent implementation. It returns
	// ErrPart if one of them is invalid, and Check then identifies it.
	Sum(parts [][32]byte) ([64]byte, error)
}

var (
	// ErrPart means that a partial signature is invalid.
	ErrPart = errors.New("a signer's partial signature is invalid")
	// ErrUsed means that a pair of nonces would have been used twice, which would reveal the share.
	ErrUsed = errors.New("these nonces were already used")

	errScalar = fmt.Errorf("%w: it is not a scalar", ErrPart)
)

// Nonces are one signer's secret nonces for one signature.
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

// Forget erases nonces that are no longer needed.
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

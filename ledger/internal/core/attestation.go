package core

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Kind names what an attestation says (spec: consensus §7).
type Kind uint8

const (
	KindClock       Kind = 1  // Clock: a rank of all seats
	KindPrice       Kind = 2  // []PriceReport: median
	KindFee         Kind = 3  // []FeeReport: median
	KindHeight      Kind = 4  // HeightReport: fact, FactQuorum
	KindInflow      Kind = 5  // InflowFact: fact, Q
	KindSpent       Kind = 6  // SpentFact: fact, Q
	KindUnmined     Kind = 7  // UnminedFact: fact, Q
	KindFinal       Kind = 8  // FinalFact: fact, Q
	KindFloat       Kind = 9  // FloatFact: fact, Q
	KindGaveUp      Kind = 10 // GaveUp: f+1
	KindFeeAbsurd   Kind = 11 // FeeAbsurd: f+1
	KindShareReady  Kind = 12 // ShareReady: every member of the new epoch
	KindTestSig     Kind = 13 // TestSig: every member of the new epoch
	KindFlip        Kind = 14 // Certificate: itself
	KindRepaySeen   Kind = 15 // RepaySeenFact: fact, FactQuorum
	KindReversed    Kind = 18 // ReversedFact: fact, Q
	KindDeepFork    Kind = 19 // DeepForkFact: fact, Q
	KindForeign     Kind = 24 // ForeignFact: fact, Q
	KindDescendants Kind = 22 // Descendants: median
	KindRefusal     Kind = 21 // Refusal: one member
	KindBalance     Kind = 20 // BalanceFact: fact, Q
	KindVote        Kind = 16 // Vote: as committee §9 says of its proposal
	KindPause       Kind = 17 // Pause: one member
	KindLeave       Kind = 23 // Leave: the member itself
	KindWiped       Kind = 27 // Wiped: every holder of an old generation
	KindBlame       Kind = 26 // Blame: f+1
	KindDrill       Kind = 25 // Drill: itself
	KindGas         Kind = 28 // []GasReport: median
)

// Attestation is a member's signed word.
type Attestation struct {
	Cluster Hash     `cbor:"1,keyasint"`
	Member  MemberID `cbor:"2,keyasint"`
	Seq     uint64   `cbor:"3,keyasint"` // from 1, strictly growing per seat
	Kind    Kind     `cbor:"4,keyasint"`
	Body    []byte   `cbor:"5,keyasint"` // canonical CBOR of the kind's type
	Sig     [64]byte `cbor:"6,keyasint"`
}

const AttestationDomain = "coffer/attestation/1"

func (a Attestation) signed() []byte {
	return storage.Marshal([]any{a.Cluster, a.Member, a.Seq, a.Kind, a.Body})
}

// NewAttestation signs body as key's member.
func NewAttestation(key ed25519.PrivateKey, cluster Hash, seq uint64, kind Kind, body any) *Attestation {
	a := &Attestation{
		Cluster: cluster, Member: MemberID(key.Public().(ed25519.PublicKey)),
		Seq: seq, Kind: kind, Body: storage.Marshal(body),
	}
	a.Sig = Sign(key, AttestationDomain, a.signed())
	return a
}

// SignatureCheck is the member's signature, to be judged.
func (a Attestation) SignatureCheck() SignatureCheck {
	return SignatureCheck{
		Scheme: schemeMember, Address: string(a.Member[:]), Message: append([]byte(AttestationDomain), a.signed()...), Signature: string(a.Sig[:]),
	}
}

// An external bond is Bitcoin that an operator locked outside the pool, where no KeyShares
// reach it: he alone can take it back, after 90 days, and guardians can at any time
// (address.BondTerms). Members watch it on the chain; the ledger counts it and never
// spends it (spec: committee §6).

// KindBondKey is an operator's key for his external bond: the member itself.
const KindBondKey Kind = 30

// The one fault of a member that costs money, since it proves itself: it approved two
// histories that exclude each other. A promise is on disk before an approval leaves, so no
// crash, clock or network makes an honest member do that (spec: committee §7).

// KindEvidence is a Contradiction: itself.
const KindEvidence Kind = 31

// KindRecent is a block that the next transactions of a chain may name: fact, Q.
const KindRecent Kind = 29

// KindKeyNotice is a member's signature of the newest keys, from protocol version 4 on.
const KindKeyNotice Kind = 38

// SignatureCheck is one signature to judge, with everything its verdict depends
// on: equal checks have equal verdicts, on every node and at any time, whatever
// state the ledger is in (spec: requests §5).
type SignatureCheck struct {
	Scheme    string // of address.Schemes, or schemeMember
	Network   string
	Address   string // of a member: its id's 32 bytes
	Message   []byte
	Signature string // as on the wire of the scheme; of a member: 64 bytes
	Extras    address.Extras

	// The ledger sets these two for ic-delegation.
	RootKey string // of the signer's network, in DER and hex
	Expires int64  // of the request, in seconds
}

// schemeMember is a member's own signature, under a domain.
const schemeMember = "member"

// Verify judges the signature: tens to hundreds of microseconds, and a few
// milliseconds for ic-delegation.
func (c SignatureCheck) Verify() bool {
	if c.Scheme == schemeMember {
		return len(c.Address) == len(MemberID{}) && len(c.Signature) == 64 &&
			MemberID([]byte(c.Address)).Verify("", c.Message, [64]byte([]byte(c.Signature)))
	}
	if c.Scheme == address.SchemeICDelegation {
		d := address.Delegated{Principal: c.Address, PublicKeyDER: c.Extras.PublicKeyDER, Message: c.Message, Expires: c.Expires, Signature: c.Signature}
		return d.Verify(c.RootKey) == nil
	}
	return address.Verify(c.Scheme, c.Network, c.Address, c.Message, c.Signature, c.Extras)
}

// Key is what a verdict is kept under: a hash over all of c, each part with its
// length, so that no two checks share one.
func (c SignatureCheck) Key() Hash {
	format := ""
	if c.Extras.Format != nil {
		format = string([]byte{*c.Extras.Format})
	}
	b := make([]byte, 0, 1024) // mostly enough
	for _, part := range [...]string{c.Scheme, c.Network, c.Address, c.Signature, c.Extras.ApplicationDomain, format, c.RootKey} {
		b = append(binary.BigEndian.AppendUint64(b, uint64(len(part))), part...)
	}
	for _, part := range [...][]byte{c.Message, c.Extras.PublicKeyDER} {
		b = append(binary.BigEndian.AppendUint64(b, uint64(len(part))), part...)
	}
	return sha256.Sum256(binary.BigEndian.AppendUint64(b, uint64(c.Expires)))
}

// KindConflict is a ConflictFact, from protocol version 4 on: fact, Q.
const KindConflict Kind = 39

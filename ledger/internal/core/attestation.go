package core

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Kind is the type of an attestation (spec: consensus §7). The comment on each kind names its body,
// and then the quorum or the aggregation by which it takes effect.
type Kind uint8

const (
	KindClock       Kind = 1  // Clock: an order statistic of all members' clocks
	KindPrice       Kind = 2  // []PriceReport: median
	KindFee         Kind = 3  // []FeeReport: median
	KindHeight      Kind = 4  // []HeightReport: the FactQuorum-th largest
	KindInflow      Kind = 5  // InflowFact: fact, Q
	KindSpent       Kind = 6  // SpentFact: fact, Q
	KindUnmined     Kind = 7  // UnminedFact: fact, Q
	KindFinal       Kind = 8  // FinalFact: fact, Q
	KindFloat       Kind = 9  // FloatFact: fact, Q
	KindGaveUp      Kind = 10 // GaveUp: f+1
	KindFeeAbsurd   Kind = 11 // FeeAbsurd: f+1
	KindShareReady  Kind = 12 // ShareReady: every member of the new epoch
	KindTestSig     Kind = 13 // TestSig: every member of the new epoch
	KindFlip        Kind = 14 // Certificate: self-verifying
	KindRepaySeen   Kind = 15 // RepaySeenFact: fact, FactQuorum
	KindReversed    Kind = 18 // ReversedFact: fact, Q
	KindDeepFork    Kind = 19 // DeepForkFact: fact, Q
	KindForeign     Kind = 24 // ForeignFact: fact, Q
	KindDescendants Kind = 22 // Descendants: median
	KindRefusal     Kind = 21 // Refusal: one member
	KindBalance     Kind = 20 // BalanceFact: fact, Q
	KindVote        Kind = 16 // Vote: the proposal's quorum (spec: committee §9)
	KindPause       Kind = 17 // Pause: one member
	KindLeave       Kind = 23 // Leave: the leaving member
	KindWiped       Kind = 27 // Wiped: every holder of an old generation
	KindBlame       Kind = 26 // Blame: f+1
	KindDrill       Kind = 25 // Drill: self-verifying
	KindGas         Kind = 28 // []GasReport: median
)

// Attestation is a member's signed report of something outside the ledger.
type Attestation struct {
	Cluster Hash     `cbor:"1,keyasint"`
	Member  MemberID `cbor:"2,keyasint"`
	Seq     uint64   `cbor:"3,keyasint"` // starts at 1 and strictly increases for each member
	Kind    Kind     `cbor:"4,keyasint"`
	Body    []byte   `cbor:"5,keyasint"` // canonical CBOR of the kind's type
	Sig     [64]byte `cbor:"6,keyasint"`
}

const AttestationDomain = "coffer/attestation/1"

func (a Attestation) signed() []byte {
	return storage.Marshal([]any{a.Cluster, a.Member, a.Seq, a.Kind, a.Body})
}

// NewAttestation signs body with a member's identity key.
func NewAttestation(key ed25519.PrivateKey, cluster Hash, seq uint64, kind Kind, body any) *Attestation {
	a := &Attestation{
		Cluster: cluster, Member: MemberID(key.Public().(ed25519.PublicKey)),
		Seq: seq, Kind: kind, Body: storage.Marshal(body),
	}
	a.Sig = Sign(key, AttestationDomain, a.signed())
	return a
}

// SignatureCheck returns the check of the member's signature.
func (a Attestation) SignatureCheck() SignatureCheck {
	return SignatureCheck{
		Scheme: schemeMember, Address: string(a.Member[:]), Message: append([]byte(AttestationDomain), a.signed()...), Signature: string(a.Sig[:]),
	}
}

// An external bond is bitcoin that an operator has locked where the cluster's keys cannot spend it. The
// operator can take it back after 90 days, and the guardians can spend it at any time (address.BondTerms).
// Members watch it on the chain, and the ledger only counts it (spec: committee §6).

// KindBondKey announces the key of a member's external bond. It needs only that member.
const KindBondKey Kind = 30

// Equivocation, the approval of two conflicting histories, is the only fault for which a member is
// fined, because it is provable. An approval is persisted before it is sent, so no crash, clock or
// network failure makes an honest member equivocate (spec: committee §7).

// KindEvidence carries a Contradiction, which is self-verifying.
const KindEvidence Kind = 31

// KindRecent carries a block that a chain's next transactions may refer to. It needs Q members.
const KindRecent Kind = 29

// KindKeyNotice is a member's signature of the newest keys, from protocol version 4 on.
const KindKeyNotice Kind = 38

// SignatureCheck is a signature with everything that its verification depends on. Equal checks have
// equal results on every node, at any time and in any state of the ledger (spec: requests §5).
type SignatureCheck struct {
	Scheme    string // one of address.Schemes, or schemeMember
	Network   string
	Address   string // for a member, the 32 bytes of its ID
	Message   []byte
	Signature string // in the scheme's wire format; for a member, 64 bytes
	Extras    address.Extras

	// The ledger sets these two for ic-delegation.
	RootKey string // of the signer's network, in DER and hex
	Expires int64  // of the request, in seconds
}

// schemeMember is the scheme of a member's domain-separated signature.
const schemeMember = "member"

// Verify reports whether the signature is valid. It takes tens to hundreds of microseconds, and a
// few milliseconds for ic-delegation.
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

// Key returns the cache key of the result. It hashes all fields of c with their lengths, so no two checks share a key.
func (c SignatureCheck) Key() Hash {
	format := ""
	if c.Extras.Format != nil {
		format = string([]byte{*c.Extras.Format})
	}
	b := make([]byte, 0, 1024) // usually enough
	for _, part := range [...]string{c.Scheme, c.Network, c.Address, c.Signature, c.Extras.ApplicationDomain, format, c.RootKey} {
		b = append(binary.BigEndian.AppendUint64(b, uint64(len(part))), part...)
	}
	for _, part := range [...][]byte{c.Message, c.Extras.PublicKeyDER} {
		b = append(binary.BigEndian.AppendUint64(b, uint64(len(part))), part...)
	}
	return sha256.Sum256(binary.BigEndian.AppendUint64(b, uint64(c.Expires)))
}

// KindConflict carries a ConflictFact, from protocol version 4 on. It needs Q members.
const KindConflict Kind = 39

// KindBundle carries several periodic attestations, from protocol version 4 on.
const KindBundle Kind = 40

// KindScanned carries the heights up to which a member has read its chains, from protocol version 4 on.
const KindScanned Kind = 41

// KindHeartbeat carries a guardian's Heartbeat, from protocol version 5 on. It is self-verifying.
const KindHeartbeat Kind = 42

package core

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Hash is a SHA-256 value.
type Hash [32]byte

func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// MemberID names a seat: the Ed25519 public key of its node, which is also its
// libp2p identity and its raft ServerID.
type MemberID [32]byte

func (m MemberID) String() string { return hex.EncodeToString(m[:]) }

// MarshalText and UnmarshalText: hex, for files that people edit. The canonical
// encoding is that of storage/codec.go.
func (h Hash) MarshalText() ([]byte, error)      { return hexText(h[:]), nil }
func (h *Hash) UnmarshalText(b []byte) error     { return fromHexText(h[:], b) }
func (m MemberID) MarshalText() ([]byte, error)  { return hexText(m[:]), nil }
func (m *MemberID) UnmarshalText(b []byte) error { return fromHexText(m[:], b) }

func hexText(b []byte) []byte { return []byte(hex.EncodeToString(b)) }

func fromHexText(to, text []byte) error {
	b, err := hex.DecodeString(string(text))
	if err != nil || len(b) != len(to) {
		return fmt.Errorf("%q must be %d hex digits", text, 2*len(to))
	}
	copy(to, b)
	return nil
}

// Sign signs body under a domain. Every signature of a node carries a domain of
// its own, so none can be shown for another purpose.
func Sign(key ed25519.PrivateKey, domain string, body []byte) [64]byte {
	return [64]byte(ed25519.Sign(key, append([]byte(domain), body...)))
}

// Verify reports whether sig is m's signature over body under domain.
func (m MemberID) Verify(domain string, body []byte, sig [64]byte) bool {
	return ed25519.Verify(m[:], append([]byte(domain), body...), sig[:])
}

// MaxMembers of an epoch: what a signature costs grows with the pairs of signers
// (spec: committee §1).
const MaxMembers = 10

// N is the number of seats.
func (e Epoch) N() int { return len(e.Members) }

// C is the number of members that may be silent while outflows go on.
func (e Epoch) C() int { return (e.N() - e.F - 1) / 2 }

// Q is the approval quorum: two sets of Q among n share f+1 members, so an
// honest one.
func (e Epoch) Q() int { return (e.N()+e.F)/2 + 1 }

// Has reports whether id holds a seat.
func (e Epoch) Has(id MemberID) bool { return e.Seat(id) >= 0 }

// Seat is the position of id in Members, or -1.
func (e Epoch) Seat(id MemberID) int {
	return slices.IndexFunc(e.Members, func(m Member) bool { return m.ID == id })
}

// Validate checks the relations of spec consensus §6.4.
func (e Epoch) Validate(allowNoFaultTolerance bool) error {
	n, f, c, m := e.N(), e.F, e.C(), e.M
	switch {
	case n < 3 || n > MaxMembers:
		return fmt.Errorf(badN1, n, MaxMembers)
	case f < 0 || n < 2*c+f+1 || c < 0:
		return fmt.Errorf(badF1, f, n)
	case m == n && !allowNoFaultTolerance: // where c = 0 the bound below would let it pass
		return fmt.Errorf(allSign1, n)
	case m < max(2, f+1) || m > n-c && m != n:
		return fmt.Errorf(badM1, m, max(2, f+1), n-c, n, f)
	case e.FactQuorum < f+1 || e.FactQuorum > n-c:
		return fmt.Errorf(badFactQuorum1, e.FactQuorum, f+1, n-c)
	}
	names, operators := map[string]bool{}, map[string]bool{}
	for i, s := range e.Members {
		if i > 0 && slices.Compare(e.Members[i-1].ID[:], s.ID[:]) >= 0 {
			return errors.New(unsorted1)
		}
		if names[s.Name] || operators[s.Operator] {
			return fmt.Errorf(heldTwice1, s.Name, s.Operator)
		}
		names[s.Name], operators[s.Operator] = true, true
	}
	return nil
}

// MembersHash is M_i of spec consensus R3: what an approval says about the
// member set that the next certificates are counted with.
func (e Epoch) MembersHash() Hash {
	body := storage.Marshal([]any{e.Number, e.Members, e.N(), e.F, e.C(), e.M, e.Q(), e.FactQuorum})
	return sha256.Sum256(append([]byte("coffer/members/1"), body...))
}

// Head is H_i of spec consensus R2.
func (h Header) Head() Hash {
	b := append([]byte("coffer/head/1"), h.Prev[:]...)
	b = binary.BigEndian.AppendUint64(b, h.Height)
	b = append(b, h.Command[:]...)
	b = append(b, h.Result[:]...)
	return sha256.Sum256(append(b, h.Root[:]...))
}

// RootInterval: every such height folds a state root, and so does every height
// that opens an epoch, that puts new rules in force, or at which ledger time passes
// a multiple of rootSeconds.
const (
	RootInterval = 4096
	RootSeconds  = 60
)

const approvalDomain = "coffer/approval/1"

// Verify checks c against the members it claims to speak for. The caller says
// which epoch that is; a certificate never brings its own member set.
func (c Certificate) Verify(cluster Hash, e Epoch) error {
	if c.Approval.Cluster != cluster {
		return errors.New("the certificate belongs to another cluster")
	}
	if c.Approval.Epoch != e.Number {
		return fmt.Errorf("the certificate is for epoch %d, expected epoch %d", c.Approval.Epoch, e.Number)
	}
	if len(c.Signatures) < e.Q() || len(c.Signatures) > e.N() {
		return fmt.Errorf("the certificate has %d signatures, expected %d", len(c.Signatures), e.Q())
	}
	for i, s := range c.Signatures {
		if i > 0 && slices.Compare(c.Signatures[i-1].Member[:], s.Member[:]) >= 0 {
			return errors.New("the certificate's signers are unsorted or have duplicates")
		}
		if !e.Has(s.Member) {
			return fmt.Errorf("the certificate is signed by %s, which is not a member of epoch %d", s.Member, e.Number)
		}
		if !VerifyApproval(c.Approval, s) {
			return fmt.Errorf("the certificate has an invalid signature from %s", s.Member)
		}
	}
	return nil
}

func HexBytes16(id AccountID) ([16]byte, error) {
	b, err := hex.DecodeString(id)
	if err != nil || len(b) != 16 {
		return [16]byte{}, errors.New("not an account id")
	}
	return [16]byte(b), nil
}

// Small helpers over sorted slices; all return new slices, because what is in a
// table is never written to.

func WithMember(ms []MemberID, m MemberID) []MemberID {
	i, found := slices.BinarySearchFunc(ms, m, func(a, b MemberID) int { return slices.Compare(a[:], b[:]) })
	if found {
		return ms
	}
	return slices.Insert(slices.Clone(ms), i, m)
}

func Hex16(id [16]byte) AccountID { return hex.EncodeToString(id[:]) }

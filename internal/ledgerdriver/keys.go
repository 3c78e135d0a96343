// Package ledgerdriver builds the log entries that drive a ledger without consensus, threshold signing or
// chains. Packages ledgertest, apitest, plantest and stress share it. Each of them owns its state and applies
// the entries with its own checks.
//
// Every key comes from a public seed, and must never hold funds. Functions that sign panic on an invalid key.
// The stress command is part of the coffer binary, so this package must not import a test library.
package ledgerdriver

import (
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"

	"github.com/coffer-network/coffer/ledger"
)

// Seeds is the prefix from which a simulated cluster derives its keys and identifiers.
type Seeds string

// Seed returns the i-th seed for a purpose. It has 32 bytes.
func (s Seeds) Seed(purpose string, i int) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%s/%d", s, purpose, i))
	return sum[:]
}

// Secp256k1 returns the i-th secp256k1 key for a purpose.
func (s Seeds) Secp256k1(purpose string, i int) *secp256k1.PrivateKey {
	return secp256k1.PrivKeyFromBytes(s.Seed(purpose, i))
}

// Ed25519 returns the i-th Ed25519 key for a purpose.
func (s Seeds) Ed25519(purpose string, i int) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(s.Seed(purpose, i))
}

// Members returns n members without network addresses and their identity keys, both sorted by member ID.
// An operator's name is operatorPrefix followed by the member's number.
func (s Seeds) Members(n int, operatorPrefix string) (keys []ed25519.PrivateKey, members []ledger.Member) {
	for i := range n {
		keys = append(keys, s.Ed25519("member", i))
	}
	slices.SortFunc(keys, func(a, b ed25519.PrivateKey) int { return cmp.Compare(MemberID(a).String(), MemberID(b).String()) })
	for i, k := range keys {
		members = append(members, ledger.Member{ID: MemberID(k), Name: fmt.Sprint("node-", i+1), Operator: fmt.Sprint(operatorPrefix, i+1)})
	}
	return keys, members
}

// MemberID returns the ID of the member with an identity key.
func MemberID(k ed25519.PrivateKey) ledger.MemberID {
	return ledger.MemberID(k.Public().(ed25519.PublicKey))
}

// MasterKeys holds the private keys of which real members hold only shares.
type MasterKeys struct {
	ECDSA      *secp256k1.PrivateKey // of the first generation
	Ed25519    ed25519.PrivateKey    // of the first generation
	Seeds      Seeds                 // of later generations; if empty, a key's seed is the hash of its ID
	Transcript ledger.Hash           // of every key ceremony; if zero, it is the hash of the key's ID
}

// Private returns the private key with an ID, on both curves.
func (m MasterKeys) Private(key string) (*secp256k1.PrivateKey, ed25519.PrivateKey) {
	if ledger.KeyGenerationOf(key) <= 1 {
		return m.ECDSA, m.Ed25519
	}
	if m.Seeds != "" {
		return m.Seeds.Secp256k1(key, 0), m.Seeds.Ed25519(key, 0)
	}
	seed := sha256.Sum256([]byte(key))
	return secp256k1.PrivKeyFromBytes(seed[:]), ed25519.NewKeyFromSeed(seed[:])
}

// Sign returns a key's signature of a digest.
func (m MasterKeys) Sign(key string, digest ledger.Hash) []byte {
	secp, edwards := m.Private(key)
	if ledger.CurveOf(key) == ledger.CurveEd25519 {
		return ed25519.Sign(edwards, digest[:])
	}
	return ecdsa.SignCompact(secp, digest[:], true)[1:]
}

// ChildKey returns the sum of a master key and a tweak.
func ChildKey(master *secp256k1.PrivateKey, tweak [32]byte) *secp256k1.PrivateKey {
	var scalar secp256k1.ModNScalar
	scalar.SetBytes(&tweak)
	return secp256k1.NewPrivateKey(scalar.Add(&master.Key))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

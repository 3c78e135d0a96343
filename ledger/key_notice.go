package ledger

import (
	"crypto/ed25519"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// KindKeyNotice is the attestation that carries a KeyNoticeSig.
const KindKeyNotice = core.KindKeyNotice

// KeyNoticeSig is a member's signature of the notice of the newest keys.
type KeyNoticeSig = committee.KeyNoticeSig

// SignKeyNotice returns the body of a member's attestation of a notice.
func SignKeyNotice(n address.KeyNotice, identity ed25519.PrivateKey) KeyNoticeSig {
	return KeyNoticeSig{Generation: n.Generation, Sig: n.Sign(identity)}
}

// KeyNotice returns the notice of a key generation, or false if no such keys have been activated.
func (s *State) KeyNotice(generation uint64) (address.KeyNotice, bool) {
	return committeeOf(s).KeyNotice(generation)
}

// KeyNoticeSignatures returns the members' signatures of a generation's notice.
func (s *State) KeyNoticeSignatures(generation uint64) []MemberSig {
	return committeeOf(s).KeyNoticeSignatures(generation)
}

// AwaitsKeyNotice returns the notice of the newest keys if a current member has yet to sign it.
func (s *State) AwaitsKeyNotice(m MemberID) (address.KeyNotice, bool) {
	return committeeOf(s).AwaitsKeyNotice(m)
}

// KeyFingerprint returns the fingerprint of the newest keys, or "" if there are no keys.
func (s *State) KeyFingerprint() string {
	n, ok := s.KeyNotice(s.KeyGeneration())
	if !ok {
		return ""
	}
	return Hash(n.Fingerprint()).String()
}

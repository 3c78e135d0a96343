package committee

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// KeyNoticeSig is a member's signature of the notice of the newest keys. The signatures are
// collected in the ledger, so every node can serve them, even after their signers have left.
type KeyNoticeSig struct {
	Generation uint64   `cbor:"1,keyasint"`
	Sig        [64]byte `cbor:"2,keyasint"`
}

// KeyNotice returns the notice of a key generation, or false if no such keys have been activated.
// Keys enter State.Keys only with the certificate that activates their epoch.
func (s *State) KeyNotice(generation uint64) (address.KeyNotice, bool) {
	n := address.KeyNotice{Cluster: *s.Cluster, Generation: generation}
	secp, edwards := s.Keys.At(KeyID(CurveSecp256k1, generation)).Pub, s.Keys.At(KeyID(CurveEd25519, generation)).Pub
	if len(secp) != len(n.ECDSA) || len(edwards) != len(n.Ed25519) {
		return address.KeyNotice{}, false
	}
	n.ECDSA, n.Ed25519 = [33]byte(secp), [32]byte(edwards)
	return n, true
}

// KeyNoticeSignatures returns the signatures of a generation's notice, in the order of their
// arrival. The first generation has none, because clients pin it at first use.
func (s *State) KeyNoticeSignatures(generation uint64) []core.MemberSig {
	introduced := uint64(1)
	for _, e := range s.Epochs {
		if info := s.Infos.At(e.Number); info.Kind == NextRekey {
			if introduced++; introduced == generation {
				return info.Notice
			}
		}
	}
	return nil
}

// AwaitsKeyNotice returns the notice of the newest keys if a current member has yet to sign it.
func (s *State) AwaitsKeyNotice(m core.MemberID) (address.KeyNotice, bool) {
	generation := NewestGeneration(s.Keys)
	if generation < 2 || !s.Epoch().Has(m) ||
		slices.ContainsFunc(s.KeyNoticeSignatures(generation), func(o core.MemberSig) bool { return o.Member == m }) {
		return address.KeyNotice{}, false
	}
	return s.KeyNotice(generation)
}

// SignKeyNotice records a member's signature. It is rejected with NOT_ALLOWED unless the ledger
// awaits it, and with BAD_SIGNATURE if it is not one of the ledger's own keys.
func (x *Execution) SignKeyNotice(m core.MemberID, signed KeyNoticeSig) core.Code {
	s := x.State
	if !s.Has(core.Rekey) {
		return core.Malformed // Older releases do not know this kind.
	}
	n, awaited := s.AwaitsKeyNotice(m)
	if !awaited || signed.Generation != n.Generation {
		return core.NotAllowed
	}
	if !n.SignedBy(m, signed.Sig) {
		return core.BadSignature
	}
	r, _ := s.Rotation()
	info := s.Infos.At(r.Epoch)
	info.Notice = append(slices.Clip(info.Notice), core.MemberSig{Member: m, Sig: signed.Sig})
	s.Infos.Put(r.Epoch, info)
	return core.OK
}

package ledgerdriver

import (
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"

	"github.com/coffer-network/coffer/ledger"
)

// Attest has members attest a body. It chooses the members, applies their entries and handles a rejection.
type Attest func(kind ledger.Kind, body any)

// SkipSignatures implements ledger.Verdicts for long runs, which would spend most of their time on signatures.
type SkipSignatures struct{}

// Verdict accepts every signature.
func (SkipSignatures) Verdict(ledger.SignatureCheck) bool { return true }

// ShareReady returns the result of the ceremony for a key of the next epoch.
func (m MasterKeys) ShareReady(s *ledger.State, k ledger.NextKey) ledger.ShareReady {
	r := ledger.ShareReady{Key: k.Key, Epoch: s.Next.Epoch.Number, Try: k.Try, Transcript: cmp.Or(m.Transcript, sha256.Sum256([]byte(k.Key)))}
	secp, edwards := m.Private(k.Key)
	if r.Pub = secp.PubKey().SerializeCompressed(); ledger.CurveOf(k.Key) == ledger.CurveEd25519 {
		r.Pub = edwards.Public().(ed25519.PublicKey)
	}
	return r
}

// TestSig returns the test signature that a batch requires.
func (m MasterKeys) TestSig(b ledger.Batch) ledger.TestSig {
	return ledger.TestSig{Batch: b.ID, Signature: m.Sign(b.Key, b.Digest)}
}

// OpenEpoch attests the key shares of the next epoch, and then their test signatures. The ledger must be
// preparing an epoch, and state must return its current state.
func (m MasterKeys) OpenEpoch(state func() *ledger.State, attest Attest) {
	for _, k := range state().Next.Keys {
		attest(ledger.KindShareReady, m.ShareReady(state(), k))
	}
	for _, k := range state().Next.Keys {
		m.signTests(state(), k.Tests, attest)
	}
}

// ProveEpoch attests the test signatures that follow the activation of an epoch.
func (m MasterKeys) ProveEpoch(s *ledger.State, attest Attest) {
	info, _ := s.Infos.Get(s.Epoch().Number)
	m.signTests(s, info.Tests, attest)
}

func (m MasterKeys) signTests(s *ledger.State, batches []uint64, attest Attest) {
	for _, id := range batches {
		b, _ := s.Batches.Get(id)
		attest(ledger.KindTestSig, m.TestSig(b))
	}
}

// Certify returns an approval with the signatures of the given members.
func Certify(a ledger.Approval, signers []ed25519.PrivateKey) ledger.Certificate {
	cert := ledger.Certificate{Approval: a}
	for _, k := range signers {
		cert.Signatures = append(cert.Signatures, ledger.SignApproval(k, a))
	}
	return cert
}

// CertifyOpening returns the certificate that activates the opened epoch. s.Opening must not be nil.
func CertifyOpening(s *ledger.State, signers []ed25519.PrivateKey) ledger.Certificate {
	o := s.Opening
	return Certify(ledger.Approval{
		Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: o.Height, Head: o.Head, RootHeight: o.Height, Root: o.Root, Members: o.Epoch.MembersHash(),
	}, signers)
}

// CertifyHead returns a certificate for the current head.
func CertifyHead(s *ledger.State, signers []ed25519.PrivateKey) ledger.Certificate {
	return Certify(ledger.Approval{
		Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: s.Height, Head: s.Head, RootHeight: s.RootHeight, Root: s.Root, Members: s.Epoch().MembersHash(),
	}, signers)
}

// VoteFor returns a yes vote that includes its proposal.
func VoteFor(p ledger.Proposal) ledger.Vote {
	return ledger.Vote{Hash: p.Hash(), Yes: true, Proposal: &p}
}

// RekeyProposal returns the proposal of a key rotation among the current members.
func RekeyProposal(s *ledger.State) ledger.Proposal {
	return ledger.Proposal{Kind: ledger.ProposeRekey, Text: "a backup has leaked", Seats: &ledger.Seats{Row: s.Epoch().Row()}}
}

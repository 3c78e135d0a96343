package api

import (
	"context"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

func (s *server) keyNotices(_ context.Context, v view, _ *ReadInput) (*client.KeyNotices, error) {
	out := &client.KeyNotices{Notices: []client.KeyNotice{}}
	for generation := uint64(1); generation <= v.KeyGeneration(); generation++ {
		n, ok := v.KeyNotice(generation)
		if !ok {
			break
		}
		shown := client.KeyNotice{
			Generation: generation, ECDSA: hexOf(n.ECDSA[:]), Ed25519: hexOf(n.Ed25519[:]),
			Fingerprint: ledger.Hash(n.Fingerprint()).String(), Signatures: []client.KeySignature{},
		}
		for _, signed := range v.KeyNoticeSignatures(generation) {
			shown.Signatures = append(shown.Signatures, client.KeySignature{Member: signed.Member.String(), Signature: hexOf(signed.Sig[:])})
		}
		out.Notices = append(out.Notices, shown)
	}
	return out, nil
}

package signing

import (
	"context"
	"log/slog"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/tss"
)

// Transport carries the messages of signing sessions over libp2p.
type Transport struct{ Host *p2p.Host }

// Send implements tss.Transport.
func (t Transport) Send(ctx context.Context, to tss.PartyID, frame []byte) error {
	return t.Host.Send(ctx, p2p.ID(to), frame)
}

// HearSessions passes the session messages and disconnections of peers to package tss.
func HearSessions(m worker.Member, peers *p2p.Host, to *tss.Signer) {
	peers.Handle(func(from p2p.ID, frame []byte) {
		if err := to.Receive(tss.PartyID(from), frame); err != nil {
			m.Log().Debug("rejected a peer's session message", slog.String("peer", worker.Name(m.View(), ledger.MemberID(from))), slog.Any("err", err))
		}
	})
	peers.OnDisconnect(func(from p2p.ID) { to.Disconnected(tss.PartyID(from)) })
}

// AnswerPeers registers the handlers for the signatures and the evidence that other members send.
func AnswerPeers(peers *p2p.Host, sigs *Signatures, a *Accuser) {
	peers.HandleRequest(worker.RequestSignature, sigs.take)
	peers.HandleRequest(worker.RequestSignatures, sigs.takeSeveral)
	peers.HandleRequest(worker.RequestCase, a.takeCase)
}

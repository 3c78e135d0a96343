package node

import (
	"context"
	"crypto/ed25519"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/consensus/malice"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/tss"
)

// Saboteur is a Traitor that also tampers with Raft and signing. A node accepts it under the same conditions as any
// Traitor. Its node neither broadcasts transactions nor stores signatures on disk. Otherwise it would complete the
// payouts that it is meant to disrupt, at the latest after a restart.
type Saboteur interface {
	config.Traitor

	// Infiltrate is called once, before consensus starts with cfg, which it may change.
	Infiltrate(in Insider, cfg *consensus.Config)

	// Withholds reports whether a frame of a signing session is dropped instead of sent.
	Withholds(frame []byte) bool

	// Spoil returns what the node sends to others in place of a signature that it has made.
	Spoil(sig tss.Signature) tss.Signature
}

// Insider gives a Saboteur access to its node. The functions work once Babble runs.
type Insider struct {
	Key           ed25519.PrivateKey
	View          func() *ledger.State
	ForgeSnapshot func(index uint64) (malice.Snapshot, []byte, error)
}

// infiltrated returns cfg with the changes of the node's Saboteur, if it has one.
func infiltrated(n *Node, cfg consensus.Config) consensus.Config {
	if s, ok := n.liar.(Saboteur); ok {
		s.Infiltrate(Insider{
			Key: n.key, View: n.View,
			ForgeSnapshot: func(index uint64) (malice.Snapshot, []byte, error) { return n.cons.ForgeSnapshot(index) },
		}, &cfg)
	}
	return cfg
}

// sessionTransport returns the transport of signing sessions, in which a Saboteur may drop frames.
func sessionTransport(liar config.Traitor, peers *p2p.Host) tss.Transport {
	if s, ok := liar.(Saboteur); ok {
		return withholding{signing.Transport{Host: peers}, s}
	}
	return signing.Transport{Host: peers}
}

type withholding struct {
	tss.Transport
	by Saboteur
}

func (w withholding) Send(ctx context.Context, to tss.PartyID, frame []byte) error {
	if w.by.Withholds(frame) {
		return nil
	}
	return w.Transport.Send(ctx, to, frame)
}

// signatureStore returns the store of finished signatures, which discards them for a Saboteur.
func signatureStore(liar config.Traitor, keys signing.Store) signing.Store {
	if _, ok := liar.(Saboteur); ok {
		return discarding{keys}
	}
	return keys
}

type discarding struct{ signing.Store }

func (discarding) PutAll(map[string][]byte) error { return nil }

// signaturePeers returns the sender of finished signatures, which a Saboteur may corrupt.
func signaturePeers(liar config.Traitor, peers worker.Asker) worker.Asker {
	if s, ok := liar.(Saboteur); ok {
		return spoiling{peers, s}
	}
	return peers
}

type spoiling struct {
	worker.Asker
	by Saboteur
}

func (s spoiling) Request(ctx context.Context, to p2p.ID, kind byte, body []byte) ([]byte, error) {
	var one signing.Signature
	var several []signing.Signature
	switch {
	case kind == worker.RequestSignature && ledger.Unmarshal(body, &one) == nil:
		one.Sig = s.by.Spoil(one.Sig)
		body = ledger.Marshal(one)
	case kind == worker.RequestSignatures && ledger.Unmarshal(body, &several) == nil:
		for i := range several {
			several[i].Sig = s.by.Spoil(several[i].Sig)
		}
		body = ledger.Marshal(several)
	}
	return s.Asker.Request(ctx, to, kind, body)
}

// babble returns the extra worker of a Byzantine node.
func babble(n *Node) func(context.Context) {
	return func(ctx context.Context) {
		n.liar.Babble(ctx, n.peers, func() (others []p2p.ID) {
			v, _ := n.app.now()
			for _, m := range v.Epoch().Members {
				if m.ID != n.self {
					others = append(others, p2p.ID(m.ID))
				}
			}
			return others
		})
	}
}

package node

import (
	"bytes"
	"context"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/tss"
)

type flipsRecoveryID struct{ Saboteur }

func (flipsRecoveryID) Spoil(sig tss.Signature) tss.Signature {
	sig.RecID ^= 1
	return sig
}

// echoPeer answers each request with its body.
type echoPeer struct{}

func (echoPeer) Request(_ context.Context, _ p2p.ID, _ byte, body []byte) ([]byte, error) {
	return body, nil
}

func TestOnlyASaboteurSpoilsTheSignaturesThatItSends(t *testing.T) {
	made := signing.Signature{Batch: 7, Sig: tss.Signature{R: [32]byte{1}}}
	spoilt := made
	spoilt.Sig.RecID = 1
	for kind, x := range map[byte]struct{ made, spoilt any }{
		worker.RequestSignature:  {made, spoilt},
		worker.RequestSignatures: {[]signing.Signature{made, made}, []signing.Signature{spoilt, spoilt}},
	} {
		for liar, want := range map[config.Traitor]any{nil: x.made, struct{ config.Traitor }{}: x.made, flipsRecoveryID{}: x.spoilt} {
			sent, err := signaturePeers(liar, echoPeer{}).Request(t.Context(), p2p.ID{}, kind, ledger.Marshal(x.made))
			if err != nil || !bytes.Equal(sent, ledger.Marshal(want)) {
				t.Errorf("kind %d from %T: %x, %v", kind, liar, sent, err)
			}
		}
	}
}

package tss_test

import (
	"bytes"
	"context"
	"errors"
	"math/big"
	"slices"
	"testing"
	"time"

	eddsakeygen "github.com/bnb-chain/tss-lib/v2/eddsa/keygen"

	"github.com/coffer-network/coffer/internal/background"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/tsstest"
)

// A liar repeats an honest member's commitment and then its opening. A witness that reads
// the liar's first cannot tell whose they are: it suspects both and convicts nobody.
func TestCopiedPolynomialConvictsNoHonestMember(t *testing.T) {
	net, nodes := tsstest.Cluster(t, cluster, 3, patient)
	r := keygenRequest(eddsaKey, 3, 2)
	key := func(n tsstest.Node) *big.Int {
		alone := r
		alone.Parties = []tss.PartyID{n.ID}
		return tss.PartyKeys(alone)[0]
	}
	slices.SortFunc(nodes, func(a, b tsstest.Node) int { return key(a).Cmp(key(b)) })
	liar, honest, witness := nodes[0], nodes[1], nodes[2]

	heard := map[string]chan []byte{"E1": make(chan []byte, 9), "E2": make(chan []byte, 9)}
	net.Filter = func(from, to tss.PartyID, frame []byte) []byte { // the liar listens to what it is sent
		if c := heard[tss.NameOf(frame)]; c != nil && from == honest.ID && to == liar.ID {
			forge(0, frame, func(e *tss.Forged) { c <- bytes.Clone(e.Payload) })
		}
		return frame
	}
	liar.Signer.Tamper(func(name string, _ int, own []byte) []byte {
		switch name {
		case "E1":
			return <-heard[name]
		case "E2":
			var copied [][]byte
			spoil(func(m *eddsakeygen.KGRound2Message2) { copied = m.DeCommitment })(<-heard[name])
			return spoil(func(m *eddsakeygen.KGRound2Message2) { m.DeCommitment = copied })(own)
		}
		return own
	})
	witness.Signer.Tamper(func(name string, _ int, own []byte) []byte {
		if name == "E2" {
			time.Sleep(500 * time.Millisecond) // a busy machine
		}
		return own
	})
	for _, n := range []tsstest.Node{liar, honest} {
		background.Go(t, func(ctx context.Context) { _, _ = n.Signer.Keygen(ctx, r) })
	}
	_, err := witness.Signer.Keygen(t.Context(), r)
	var b *tss.Blame
	if !errors.As(err, &b) {
		t.Fatal(err)
	}
	if b.Proven || len(b.Culprits) != 2 || !slices.Contains(b.Culprits, liar.ID) || !slices.Contains(b.Culprits, honest.ID) {
		t.Errorf("liar %s, honest %s: %v", liar.ID, honest.ID, err)
	}
}

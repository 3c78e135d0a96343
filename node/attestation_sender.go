package node

import (
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/tss/keystore"
)

// seqBlock is how many attestation numbers are reserved with one fsync: after a
// crash the next ones begin above all that may be under way.
const seqBlock = 1024

// voice signs what this member says, and has it ordered.
type voice struct {
	*member
	key  ed25519.PrivateKey
	keys *keystore.Keystore
	cons interface {
		Submit(ctx context.Context, command []byte) (consensus.Receipt, error)
	}

	saying           sync.Mutex                    // held while a statement is numbered and ordered
	seq, seqReserved uint64                        // under saying
	said             map[string]ledger.PriceReport // the attestor's alone: own newest signed report, by asset
}

// load reads what an earlier life left in the keystore.
func (n *voice) load() error {
	b, err := n.keys.Get("attestation-seq")
	if err != nil {
		return fmt.Errorf("read the attestation sequence number: %w", err)
	}
	if len(b) == 8 {
		n.seq = binary.BigEndian.Uint64(b)
	}
	if err := n.loadSaid(); err != nil {
		return fmt.Errorf("read attested prices: %w", err)
	}
	return nil
}

// say has one statement ordered. One at a time: a number that is ordered after a
// higher one is refused.
func (n *voice) say(ctx context.Context, s plan.Statement) (consensus.Receipt, error) {
	n.saying.Lock()
	defer n.saying.Unlock()
	v, _ := n.app.now()
	seat, _ := v.Seats.Get(n.self.String())
	n.seq = max(n.seq, seat.Seq) + 1
	if n.seq >= n.seqReserved {
		n.seqReserved = n.seq + seqBlock
		if err := n.keys.Put("attestation-seq", binary.BigEndian.AppendUint64(nil, n.seqReserved)); err != nil {
			return consensus.Receipt{}, err
		}
	}
	if rs, ok := s.Body.([]ledger.PriceReport); ok {
		if err := n.keepSaid(rs); err != nil {
			return consensus.Receipt{}, err
		}
	}
	a := ledger.NewAttestation(n.key, v.Cluster, n.seq, s.Kind, s.Body)
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	r, err := n.cons.Submit(ctx, ledger.Marshal(ledger.Command{Attestation: a}))
	if err != nil {
		return r, err
	}
	if r.Code != ledger.OK {
		n.metrics.AttestationRejected(string(r.Code))
		n.log.Debug("the ledger rejected this node's attestation", slog.Int("kind", int(s.Kind)), slog.String("code", string(r.Code)))
	}
	return r, nil
}

// saidName is where the newest signed price reports are kept.
const saidName = "attested-prices"

// keepSaid has reports on disk before they are signed: one write a round.
func (n *voice) keepSaid(rs []ledger.PriceReport) error {
	for _, r := range rs {
		n.said[r.Asset] = r
	}
	all := make([]ledger.PriceReport, 0, len(n.said))
	for _, asset := range slices.Sorted(maps.Keys(n.said)) {
		all = append(all, n.said[asset])
	}
	return n.keys.Put(saidName, ledger.Marshal(all))
}

// loadSaid reads what an earlier life signed.
func (n *voice) loadSaid() error {
	n.said = map[string]ledger.PriceReport{}
	b, err := n.keys.Get(saidName)
	if err != nil || b == nil {
		return err
	}
	var all []ledger.PriceReport
	if err := ledger.Unmarshal(b, &all); err != nil {
		return err
	}
	for _, r := range all {
		n.said[r.Asset] = r
	}
	return nil
}

package observing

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
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/tss/keystore"
)

// seqBlock is how many sequence numbers are reserved with one fsync. After a crash, numbering resumes above every
// number that may be in flight.
const seqBlock = 1024

// Sender signs this member's attestations and submits them to the log.
type Sender struct {
	worker.Member
	key  ed25519.PrivateKey
	keys *keystore.Keystore
	cons submitter

	saying           sync.Mutex                    // held while an attestation is numbered and submitted
	seq, seqReserved uint64                        // guarded by saying
	said             map[string]ledger.PriceReport // by asset: the newest signed report; used only by the attestor
}

// submitter adds a command to the log.
type submitter interface {
	Submit(ctx context.Context, command []byte) (consensus.Receipt, error)
}

// NewSender returns a Sender that signs with key. It reads the sequence number and the last signed prices from the
// keystore.
func NewSender(m worker.Member, key ed25519.PrivateKey, keys *keystore.Keystore, cons submitter) (*Sender, error) {
	n := &Sender{Member: m, key: key, keys: keys, cons: cons}
	return n, n.load()
}

func (n *Sender) load() error {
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

// Send signs one statement, submits it and returns the ledger's receipt. Calls are serialized, because the ledger
// rejects a sequence number that arrives after a higher one.
func (n *Sender) Send(ctx context.Context, s plan.Statement) (consensus.Receipt, error) {
	n.saying.Lock()
	defer n.saying.Unlock()
	v := n.View()
	seat, _ := v.Seats.Get(n.Self().String())
	n.seq = max(n.seq, seat.Seq) + 1
	if n.seq >= n.seqReserved {
		n.seqReserved = n.seq + seqBlock
		if err := n.keys.Put("attestation-seq", binary.BigEndian.AppendUint64(nil, n.seqReserved)); err != nil {
			return consensus.Receipt{}, err
		}
	}
	prices, err := pricesIn(s)
	if err == nil && len(prices) > 0 {
		err = n.keepSaid(prices)
	}
	if err != nil {
		return consensus.Receipt{}, err
	}
	a := ledger.NewAttestation(n.key, v.Cluster, n.seq, s.Kind, s.Body)
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	r, err := n.cons.Submit(ctx, ledger.Marshal(ledger.Command{Attestation: a}))
	if err != nil {
		return r, err
	}
	if r.Code != ledger.OK {
		n.Metrics().AttestationRejected(string(r.Code))
		n.Log().Debug("the ledger rejected this node's attestation", slog.Int("kind", int(s.Kind)), slog.String("code", string(r.Code)))
	}
	return r, nil
}

// pricesIn returns the price reports that a signature of the statement covers.
func pricesIn(s plan.Statement) (all []ledger.PriceReport, _ error) {
	switch body := s.Body.(type) {
	case []ledger.PriceReport:
		return body, nil
	case []ledger.BundlePart:
		for _, part := range body {
			if part.Kind != ledger.KindPrice {
				continue
			}
			var rs []ledger.PriceReport
			if err := ledger.Unmarshal(part.Body, &rs); err != nil {
				return nil, fmt.Errorf("decode the price reports of a bundle: %w", err)
			}
			all = append(all, rs...)
		}
	}
	return all, nil
}

// saidName is the keystore name of the newest signed price reports.
const saidName = "attested-prices"

// keepSaid persists price reports before they are signed, in one write per round.
func (n *Sender) keepSaid(rs []ledger.PriceReport) error {
	for _, r := range rs {
		n.said[r.Asset] = r
	}
	all := make([]ledger.PriceReport, 0, len(n.said))
	for _, asset := range slices.Sorted(maps.Keys(n.said)) {
		all = append(all, n.said[asset])
	}
	return n.keys.Put(saidName, ledger.Marshal(all))
}

// loadSaid reads the price reports that were signed before the restart.
func (n *Sender) loadSaid() error {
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

package signing

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
)

// rebroadcast is the interval at which a signed transaction is sent again until its anchor is attested as spent.
// Sending twice is harmless, and the response to a broadcast changes no state (spec: outflows R-4).
const rebroadcast = 5 * time.Second

// Broadcaster sends signed transactions to the chains.
type Broadcaster struct {
	worker.Member
	sigs *Signatures

	mu       sync.Mutex
	tooCheap map[inputKey]bool                   // newest transactions that this node's chain node rejected as too cheap
	taken    map[uint64][]client.SentTransaction // by batch: the transactions that it accepted
}

// NewBroadcaster returns a Broadcaster that takes its signatures from sigs.
func NewBroadcaster(m worker.Member, sigs *Signatures) *Broadcaster {
	return &Broadcaster{Member: m, sigs: sigs, tooCheap: map[inputKey]bool{}, taken: map[uint64][]client.SentTransaction{}}
}

// Run broadcasts every transaction for which this node holds all signatures, until ctx ends. All transactions of a
// batch may be sent, because they consume the same anchor. Run calls advanced as worker.Supervise requires.
func (w *Broadcaster) Run(ctx context.Context, advanced func()) {
	sent := map[inputKey]time.Time{}
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		advanced()
		v := w.View()
		live := map[inputKey]bool{}
		for _, b := range plan.Broadcasts(v) {
			for _, a := range b.Attempts {
				k := inputKey{batch: b.ID, body: a.Body}
				live[k] = true
				advanced()
				if time.Since(sent[k]) < rebroadcast {
					continue
				}
				if w.send(ctx, b, a) {
					sent[k] = time.Now()
				}
			}
		}
		for k := range sent {
			if !live[k] {
				delete(sent, k)
			}
		}
		w.forget(v)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// send assembles and broadcasts one transaction. It returns false if a signature or the chain's adapter is missing.
func (w *Broadcaster) send(ctx context.Context, b ledger.Batch, a ledger.Attempt) bool {
	chain, ok := w.Chain(b.Chain)
	if !ok {
		return false
	}
	u, err := chain.Build(a)
	if err != nil {
		w.Log().Error("cannot build the transaction of a planned attempt", slog.Uint64("batch", b.ID), slog.Any("err", err))
		return true
	}
	sigs := make([]chains.Signature, 0, len(u.Inputs))
	for i := range u.Inputs {
		if s, ok := w.sigs.get(inputKey{b.ID, a.Body, i}); ok {
			sigs = append(sigs, chains.Signature{R: s.Sig.R, S: s.Sig.S, RecID: s.Sig.RecID})
		}
	}
	if len(sigs) < len(u.Inputs) {
		return false
	}
	raw, err := chain.Finish(u, sigs)
	if err != nil {
		w.Log().Error("cannot complete the transaction with its signatures", slog.Uint64("batch", b.ID), slog.Any("err", err))
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	err = chain.Broadcast(ctx, raw.Bytes)
	w.Metrics().Broadcast(b.Chain, err)
	if a.Body == b.Newest().Body { // an older one is rejected because it was replaced
		w.noteTooCheap(inputKey{batch: b.ID, body: a.Body}, errors.Is(err, chains.ErrTooCheap))
	}
	if err == nil {
		w.noteTaken(b.ID, a.K, raw.TxID)
	}
	switch {
	case err == nil, errors.Is(err, chains.ErrAnchorSpent):
		// If the anchor is spent, another broadcast was faster, or the observer will report the spender.
		w.Log().Debug("transaction broadcast", slog.Uint64("batch", b.ID), slog.String("tx", raw.TxID))
	default:
		w.Log().Warn("transaction broadcast failed and will be retried", slog.Uint64("batch", b.ID), slog.Any("err", err))
	}
	return true
}

// noteTaken records the first time that the chain node accepted a transaction.
func (w *Broadcaster) noteTaken(batch, attempt uint64, txid string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.ContainsFunc(w.taken[batch], func(x client.SentTransaction) bool { return x.TxID == txid }) {
		w.taken[batch] = append(w.taken[batch], client.SentTransaction{Attempt: attempt, TxID: txid, Time: time.Now()})
	}
}

// Sent returns the transactions of an open batch that this node's chain node has accepted.
func (w *Broadcaster) Sent(batch uint64) []client.SentTransaction {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.taken[batch])
}

func (w *Broadcaster) noteTooCheap(k inputKey, cheap bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if cheap {
		w.tooCheap[k] = true
	} else {
		delete(w.tooCheap, k)
	}
}

// TooCheap returns the transactions that this node's chain node rejected for their low fee while they were the
// newest of their batch.
func (w *Broadcaster) TooCheap() map[ledger.FeeAbsurd]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := map[ledger.FeeAbsurd]bool{}
	for k := range w.tooCheap {
		out[ledger.FeeAbsurd{Batch: k.batch, Body: k.body}] = true
	}
	return out
}

// forget drops the records of settled batches.
func (w *Broadcaster) forget(v *ledger.State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for k := range w.tooCheap {
		if b, ok := v.Batches.Get(k.batch); ok && b.Done {
			delete(w.tooCheap, k)
		}
	}
	for id := range w.taken {
		if b, ok := v.Batches.Get(id); !ok || b.Done {
			delete(w.taken, id)
		}
	}
}

package signing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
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

// broadcastLook is how often the Broadcaster looks for transactions to send.
const broadcastLook = 200 * time.Millisecond

// Broadcaster sends signed transactions to the chains.
type Broadcaster struct {
	worker.Member
	sigs *Signatures

	mu        sync.Mutex
	tooCheap  map[inputKey]bool                   // newest transactions that this node's chain node rejected as too cheap
	taken     map[uint64][]client.SentTransaction // by batch: the transactions that it accepted
	assembled map[inputKey]chains.Raw
}

// NewBroadcaster returns a Broadcaster that takes its signatures from sigs.
func NewBroadcaster(m worker.Member, sigs *Signatures) *Broadcaster {
	return &Broadcaster{
		Member: m, sigs: sigs, tooCheap: map[inputKey]bool{}, taken: map[uint64][]client.SentTransaction{}, assembled: map[inputKey]chains.Raw{},
	}
}

// Run broadcasts the transactions for which this node holds all signatures, until ctx ends. All transactions of a
// batch may be sent, because they consume the same anchor. Each lane has its own goroutine, so that a slow chain
// node delays no other chain. Run calls advanced as worker.Supervise requires.
func (w *Broadcaster) Run(ctx context.Context, advanced func()) {
	var sending sync.WaitGroup
	defer sending.Wait()
	progress := map[lane]*atomic.Bool{} // whether the lane's goroutine has advanced
	for {
		if !slices.ContainsFunc(slices.Collect(maps.Values(progress)), func(p *atomic.Bool) bool { return !p.Load() }) {
			advanced()
			for _, p := range progress {
				p.Store(false)
			}
		}
		v := w.View()
		for _, b := range plan.Broadcasts(v) {
			if l := laneOf(b); progress[l] == nil {
				p := new(atomic.Bool)
				progress[l] = p
				sending.Go(func() { w.runLane(ctx, l, func() { p.Store(true) }) })
			}
		}
		w.forget(v)
		if !rest(ctx, w.Member, broadcastLook) {
			return
		}
	}
}

// runLane broadcasts the transactions of one lane, oldest first, until ctx ends.
func (w *Broadcaster) runLane(ctx context.Context, l lane, advanced func()) {
	sent := map[inputKey]sending{}
	param, _ := w.View().Chain(l.chain)
	rollup := param.IsRollup()
	for {
		advanced()
		live, gaps := map[inputKey]bool{}, nonceGaps{}
		for _, b := range plan.Broadcasts(w.View()) {
			if laneOf(b) != l {
				continue
			}
			tx, filled := b.Newest().Ethereum, false
			held := rollup && gaps.precedes(tx)
			for _, a := range sendOrder(b) {
				k := inputKey{batch: b.ID, body: a.Body}
				live[k] = true
				advanced()
				outbid := tx != nil && filled // The mempool would reject it as an underpriced replacement.
				if ctx.Err() == nil && !held && !outbid && sent[k].due(time.Now()) {
					if result := w.send(ctx, b, a); result != unsent {
						sent[k] = sent[k].after(time.Now(), result, rollup)
					}
				}
				filled = filled || sent[k].result == accepted
			}
			if rollup && !held && !filled {
				gaps[tx.From] = tx.Sequence
			}
		}
		maps.DeleteFunc(sent, func(k inputKey, _ sending) bool { return !live[k] })
		if !rest(ctx, w.Member, broadcastLook) {
			return
		}
	}
}

// assemble returns a transaction whose signatures this node holds. It builds and verifies each transaction once.
func (w *Broadcaster) assemble(chain chains.Chain, batch uint64, a ledger.Attempt) (chains.Raw, error) {
	k := inputKey{batch: batch, body: a.Body}
	w.mu.Lock()
	raw, ok := w.assembled[k]
	w.mu.Unlock()
	if ok {
		return raw, nil
	}
	u, err := chain.Build(a)
	if err != nil {
		return raw, fmt.Errorf("build the transaction: %w", err)
	}
	sigs := make([]chains.Signature, len(u.Inputs))
	for i := range sigs {
		s, _ := w.sigs.get(inputKey{batch, a.Body, i}) // Finish rejects a missing one.
		sigs[i] = chains.Signature{R: s.Sig.R, S: s.Sig.S, RecID: s.Sig.RecID}
	}
	if raw, err = chain.Finish(u, sigs); err != nil {
		return raw, fmt.Errorf("add the signatures: %w", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.assembled[k] = raw
	return raw, nil
}

// send broadcasts one transaction.
func (w *Broadcaster) send(ctx context.Context, b ledger.Batch, a ledger.Attempt) sendResult {
	chain, ok := w.Chain(b.Chain)
	if !ok || w.sigs.count(b.ID, a) < a.Signatures() {
		return unsent
	}
	raw, err := w.assemble(chain, b.ID, a)
	if err != nil {
		w.Log().Error("cannot assemble a signed transaction", slog.Uint64("batch", b.ID), slog.Any("err", err))
		return rejected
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
		return accepted
	case errors.Is(err, chains.ErrNonceGap):
		w.Log().Debug("transaction waits for an earlier nonce", slog.Uint64("batch", b.ID))
		return rejected
	default:
		w.Log().Warn("transaction broadcast failed and will be retried", slog.Uint64("batch", b.ID), slog.Any("err", err))
		return rejected
	}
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
	maps.DeleteFunc(w.tooCheap, func(k inputKey, _ bool) bool { return v.BatchDone(k.batch) })
	maps.DeleteFunc(w.assembled, func(k inputKey, _ chains.Raw) bool { return v.BatchDone(k.batch) })
	for id := range w.taken {
		if b, ok := v.Batches.Get(id); !ok || b.Done {
			delete(w.taken, id)
		}
	}
}

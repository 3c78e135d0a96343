package signing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
)

// checkEscrowCoins fails unless this node has a current view of Bitcoin in which the collection's coins are unspent.
// The other checks of a payout do not apply. A collection takes nothing out of custody, the guardians have checked
// its prices, and lenders lose while it waits.
func (w *Signer) checkEscrowCoins(ctx context.Context, coins []string) error {
	if why := w.Observer.Blind(ledger.Bitcoin); why != "" {
		return &refusal{checkChain, fmt.Errorf("refusing to sign: this node's view of chain %s is not current: %s", ledger.Bitcoin, why)}
	}
	chain, ok := w.Chain(ledger.Bitcoin)
	if !ok {
		return &refusal{checkChain, fmt.Errorf("this node does not follow chain %q", ledger.Bitcoin)}
	}
	if err := checkUnspent(ctx, ledger.Bitcoin, chain, coins); err != nil {
		// This is not checkFence, whose alert means an outdated ledger. An exit or a fork can take a coin too.
		return &refusal{checkCollection, err}
	}
	return nil
}

// Escrows returns the signatures of every open BatchEscrow for which this node holds all of them.
func (w *Signatures) Escrows(v *ledger.State) (all []ledger.EscrowSigned) {
	for id := range v.Live.All() {
		b, _ := v.Batches.Get(id)
		if b.Kind != ledger.BatchEscrow {
			continue
		}
		a, signed := b.Newest(), ledger.EscrowSigned{Batch: id}
		for i := range a.Signatures() {
			if s, ok := w.get(inputKey{id, a.Body, i}); ok {
				signed.Signatures = append(signed.Signatures, escrow.Signature(s.Sig.Bytes()))
			}
		}
		if len(signed.Signatures) == a.Signatures() {
			all = append(all, signed)
		}
	}
	return all
}

// Collections broadcasts the signed collections of escrows. It takes them from the ledger, so a member that took no
// part in signing one, or has lost its signatures, sends it too.
type Collections struct {
	worker.Member
	observer Observer
}

// NewCollections returns a Collections that does nothing until it runs.
func NewCollections(m worker.Member, o Observer) *Collections { return &Collections{m, o} }

// Run broadcasts each collection until a block spends one of its coins, and again if that block leaves the chain. It
// returns when ctx ends, and calls advanced as worker.Supervise requires.
func (w *Collections) Run(ctx context.Context, advanced func()) {
	var sent map[string]sending // by transaction ID
	for {
		advanced()
		open := map[string]sending{}
		for _, e := range plan.Collections(w.View(), w.observer.Picture(ledger.Bitcoin)) {
			last := sent[e.Collection.TxID]
			if ctx.Err() == nil && last.due(time.Now()) {
				result := w.send(ctx, e, last.result)
				last = last.after(time.Now(), result, false)
				advanced()
			}
			open[e.Collection.TxID] = last
		}
		if sent = open; !rest(ctx, w.Member, broadcastLook) {
			return
		}
	}
}

// send broadcasts one collection. It logs only changes of the result, because the fee is fixed and a full memory
// pool can reject it for days.
func (w *Collections) send(ctx context.Context, e ledger.Escrow, previous sendResult) sendResult {
	chain, ok := w.Chain(ledger.Bitcoin)
	if !ok {
		return unsent
	}
	raw, err := e.SignedCollection()
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		err = chain.Broadcast(ctx, raw)
		w.Metrics().Broadcast(ledger.Bitcoin, err)
	}
	log := w.Log().With(slog.String("account", e.ID()), slog.String("tx", e.Collection.TxID))
	if err == nil || errors.Is(err, chains.ErrAnchorSpent) { // The observer reports who has spent the coin.
		log.Debug("collection broadcast")
		return accepted
	}
	if previous != rejected && ctx.Err() == nil {
		log.Warn("the broadcast of an escrow's collection failed and will be retried", slog.Any("err", err))
	}
	return rejected
}

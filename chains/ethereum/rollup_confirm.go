package ethereum

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// confirmations remembers what the endpoint has confirmed, because the same view is presented after every step.
type confirmations struct {
	mu        sync.Mutex
	head, tip string
	at        time.Time
	facts     map[confirmedFact]bool
}

// confirmedFact is a spend, or only the block of a deposit.
type confirmedFact struct {
	txid, block string
	final       bool
	fee         fixed.Int
}

// confirmsBlocks reports whether the endpoint has the blocks of another one's view, and shows the same fees. Unlike on
// Ethereum, these do not follow from the head: the view has no chain of headers, and no root covers the fees.
func (r *rollup) confirmsBlocks(ctx context.Context, o chains.Observations) (bool, error) {
	known := &r.confirmed
	known.mu.Lock()
	defer known.mu.Unlock()
	ok, err := r.compareBlocks(ctx, known, o)
	if errors.Is(err, chains.ErrBehind) { // It lacks a block, which may be a false one.
		return false, r.checkSynced(ctx)
	}
	if err != nil {
		known.head = ""
		r.failed.Store(true)
	}
	return ok && err == nil, err
}

func (r *rollup) compareBlocks(ctx context.Context, known *confirmations, o chains.Observations) (bool, error) {
	if known.head != o.Head.Hash || known.tip != o.Tip.Hash || r.failed.Load() || r.due(known.at, vaultsEvery) {
		known.head = ""
		found, err := r.headers(ctx, "finalized", "safe")
		if err != nil {
			return false, err
		}
		final, safe := found[0].Height, max(found[0].Height, found[1].Height)
		// One endpoint alone must not make a block safe or final. A stalled one's head falls below finality.
		if o.Head.Height > safe || o.Tip.Height > final || final > o.Head.Height+o.Behind+maxLead {
			return false, r.checkSynced(ctx)
		}
		for height, hash := range map[uint64]string{o.Head.Height: o.Head.Hash, o.Tip.Height: o.Tip.Hash} {
			if hash == "" || hash == found[0].Hash || hash == found[1].Hash {
				continue
			}
			if stays, err := r.has(ctx, height, hash); !stays || err != nil {
				return false, err
			}
		}
		known.head, known.tip, known.at = o.Head.Hash, o.Tip.Hash, r.now()
	}
	facts := map[confirmedFact]uint64{} // with their heights
	for _, s := range o.Spends {
		facts[confirmedFact{s.TxID, s.Block, s.Final, s.Fee}] = s.Height
	}
	for _, in := range o.Inflows {
		if f := in.Fact; f.Asset != r.native {
			facts[confirmedFact{block: f.Block}] = f.Height
		}
	}
	if known.facts == nil {
		known.facts = map[confirmedFact]bool{}
	}
	maps.DeleteFunc(known.facts, func(s confirmedFact, _ bool) bool { _, shown := facts[s]; return !shown })
	for s, height := range facts {
		if known.facts[s] {
			continue
		}
		if ok, err := r.confirmsFact(ctx, s, height); !ok || err != nil {
			return false, err
		}
		known.facts[s] = true
	}
	return true, nil
}

func (r *rollup) confirmsFact(ctx context.Context, s confirmedFact, height uint64) (bool, error) {
	if s.fee.IsZero() {
		return r.has(ctx, height, s.block)
	}
	b, err := r.block(ctx, height, s.block)
	if err != nil || b.Hash != s.block {
		return false, err
	}
	i := slices.IndexFunc(b.txs, func(tx rollupTx) bool { return tx.id.Hex() == s.txid })
	if i < 0 {
		return false, nil
	}
	fee, err := r.cost(b.header, b.txs[i].receipt)
	return fee == s.fee, err
}

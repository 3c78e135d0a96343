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

// confirmedFact is a block, or a spend of which the block's hash does not prove everything.
type confirmedFact struct {
	height      uint64
	block, txid string
	final       bool // A spend is confirmed again when it becomes final.
	fee         fixed.Int
	foreign     string // the resource of a foreign spend
}

// confirmsBlocks reports whether the endpoint has the blocks of another one's view, and shows the same fees and
// foreign spends. Unlike on Ethereum, these do not follow from the head: the view has no chain of headers, no root covers
// the fees, and a foreign spend may rest on a nonce.
func (r *rollup) confirmsBlocks(ctx context.Context, o chains.Observations) (bool, error) {
	known := &r.confirmed
	known.mu.Lock()
	defer known.mu.Unlock()
	ok, err := r.compareBlocks(ctx, known, o)
	if errors.Is(err, chains.ErrBehind) { // It lacks a block, which may be a false one.
		return false, r.CheckSynced(ctx)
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
			return false, r.CheckSynced(ctx)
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
	return r.compareFacts(ctx, known, o)
}

// compareFacts checks what the endpoint has not confirmed yet. It keeps its progress if it runs out of time.
func (r *rollup) compareFacts(ctx context.Context, known *confirmations, o chains.Observations) (bool, error) {
	facts := map[confirmedFact]bool{}
	for _, s := range o.Spends {
		f := confirmedFact{height: s.Height, block: s.Block, txid: s.TxID, final: s.Final, fee: s.Fee}
		if s.Foreign {
			f.foreign = s.Anchor
		}
		facts[f] = true
	}
	for _, in := range o.Inflows {
		if f := in.Fact; f.Asset != r.native {
			facts[confirmedFact{height: f.Height, block: f.Block}] = true
		}
	}
	for height, hash := range o.Blocks { // They can make the ledger forget a spend.
		spent := slices.ContainsFunc(o.Spends, func(s chains.SeenSpend) bool { return s.Height == height && s.Block == hash })
		if !spent && hash != o.Head.Hash && hash != o.Tip.Hash {
			facts[confirmedFact{height: height, block: hash}] = true
		}
	}
	if known.facts == nil {
		known.facts = map[confirmedFact]bool{}
	}
	maps.DeleteFunc(known.facts, func(f confirmedFact, _ bool) bool { return !facts[f] })
	maps.DeleteFunc(facts, func(f confirmedFact, _ bool) bool { return known.facts[f] })
	for chunk := range slices.Chunk(slices.Collect(maps.Keys(facts)), chunkBlocks) {
		heights := make([]uint64, len(chunk))
		for i, f := range chunk {
			heights[i] = f.height
		}
		found, err := r.headersAt(ctx, heights)
		if err != nil {
			return false, err
		}
		for i, f := range chunk {
			ok := found[i].Hash == f.block
			if ok && f.foreign != "" {
				ok, err = r.confirmsNonce(ctx, f)
			} else if ok && !f.fee.IsZero() {
				ok, err = r.confirmsFee(ctx, f)
			}
			if !ok || err != nil {
				return false, err
			}
			known.facts[f] = true
		}
	}
	return true, nil
}

// confirmsNonce reports whether the nonce of a foreign spend is consumed after its block. Without the state of that
// block, it asks the latest one.
func (r *rollup) confirmsNonce(ctx context.Context, f confirmedFact) (bool, error) {
	_, sender, nonce, _ := parseResource(f.foreign)
	search := nonceSearch{rollup: r, sender: sender, counts: map[uint64]uint64{}}
	count, err := search.count(ctx, f.height)
	if asRPC(err) {
		gone, err := r.Consumed(ctx, []string{f.foreign})
		return len(gone) > 0, err
	}
	return count > nonce, err
}

// confirmsFee reports whether the endpoint shows the same fee. If not, it is asked again the next time, so one false
// answer does not last.
func (r *rollup) confirmsFee(ctx context.Context, f confirmedFact) (bool, error) {
	tx := minedTx{f.height, f.block, f.txid}
	fee, err := r.feePaid(ctx, tx)
	if err == nil && fee != f.fee {
		r.paid.drop(tx)
		r.verified.drop(tx.block)
	}
	return fee == f.fee, err
}

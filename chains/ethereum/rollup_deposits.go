package ethereum

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/core/types"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

const (
	// scanPausePerAddress limits the upload. Every query names all addresses in 69 bytes each, which makes
	// 66 MB a day for any number of addresses until the pause reaches maxScanPause, at 2,000 addresses.
	scanPausePerAddress = 90 * time.Millisecond
	// maxScanPause is 900 blocks on Base, so a longer pause would save no query.
	maxScanPause = 3 * surveyEvery
)

// planScan decides after a survey whether the logs up to the safe block are read now.
func (r *rollup) planScan(s *rollupState, v chains.View) {
	head, _ := s.Head()
	if head.Hash != r.head && r.head != "" {
		r.head, r.headSince = head.Hash, r.now() // Another endpoint has read them.
	}
	safe := r.survey.safe
	pause := min(time.Duration(len(follow.Numbers(v.Watched, 0, s.Known)))*scanPausePerAddress, maxScanPause)
	unread := safe.made().Sub(header{Time: s.HeadTime}.made())
	if s.behind() > 0 || r.due(r.headSince, pause) || unread >= pause || r.survey.final.Height > head.Height {
		s.Target = safe.end()
	}
}

// scan reads the logs of new safe blocks, range by range.
func (r *rollup) scan(ctx context.Context, s *rollupState, v chains.View, more func() bool) error {
	s.Target = min(s.Target, r.survey.safe.end()) // The target may be that of an endpoint that is ahead.
	if s.behind() == 0 {
		return nil
	}
	addresses := follow.Numbers(v.Watched, 0, s.Known)
	for first := true; s.behind() > 0 && (first || more()); first = false {
		if err := r.scanRange(ctx, s, addresses, s.Want(v), more); err != nil {
			return fmt.Errorf("read from block %d: %w", s.Next, err)
		}
	}
	return nil
}

// scanRange reads one range, or as much of it as the budget allows. Its last block is in the best chain before and
// after each chunk of hits, and so is the old head in between, so everything that it enters belongs to one branch.
func (r *rollup) scanRange(ctx context.Context, s *rollupState, addresses []string, w follow.Want, more func() bool) (err error) {
	from, end := s.Next, r.survey.safe
	if last := min(s.Target, from+r.logLimits().blocks) - 1; last != end.Height {
		if end, err = r.headerAt(ctx, last); err != nil {
			return err
		}
	}
	if err := r.checkHead(ctx, s); err != nil || s.Next != from {
		return err
	}
	hits, err := r.searchRange(ctx, from, end.Height, addresses, w)
	if err != nil {
		return err
	}
	for first := true; s.Next <= end.Height && (first || more()); first = false {
		chunk := hits.heights[:min(len(hits.heights), int(r.whole.size()))]
		blocks, err := r.readHits(ctx, chunk, hits.hashes, w)
		if err != nil {
			return err
		}
		if stays, err := r.has(ctx, end.Height, end.Hash); err != nil {
			return err
		} else if !stays {
			return errReorganized
		}
		head := end
		if hits.heights = hits.heights[len(chunk):]; len(hits.heights) > 0 {
			head = blocks[len(blocks)-1].header
		}
		for _, b := range blocks {
			s.enter(r.deposits(b, w))
		}
		hits.enterIgnored(s, s.Next, head.Height)
		s.Advance(follow.Block{Height: head.Height, Hash: head.Hash})
		s.HeadTime, r.head, r.headSince = head.Time, head.Hash, r.now()
	}
	return nil
}

var errReorganized = fmt.Errorf("%w: the best chain changed while it was being read", chains.ErrBehind)

// readBackward is a follow.RangeReader. For an audit, it leaves out the blocks that were entered already, and the
// transfers from before their token's listing.
func (r *rollup) readBackward(ctx context.Context, s *rollupState, first, last uint64, addresses []string, w follow.Want, a *audit, more func() bool) (uint64, error) {
	first = max(first, last-min(last, r.logLimits().blocks-1))
	hits, err := r.searchRange(ctx, first, last, addresses, w)
	if err != nil {
		return 0, err
	}
	hits.heights = slices.DeleteFunc(hits.heights, func(height uint64) bool {
		_, entered := slices.BinarySearch(s.Entered, height)
		return a != nil && entered
	})
	upto := last + 1
	for upto > first && (upto > last || more()) {
		rest := max(len(hits.heights)-int(r.whole.size()), 0)
		blocks, err := r.readHits(ctx, hits.heights[rest:], hits.hashes, w)
		if err == nil && len(blocks) > 0 && upto-1 > s.Final {
			head, _ := s.Head()
			var stays bool
			if stays, err = r.has(ctx, head.Height, head.Hash); err == nil && !stays {
				err = errReorganized
			}
		}
		if err != nil && upto <= last {
			break // The progress is kept, and the next call meets the error again if it lasts.
		} else if err != nil {
			return 0, err
		}
		for _, b := range blocks {
			f := r.deposits(b, w)
			f.Inflows = slices.DeleteFunc(f.Inflows, func(in ledger.InflowFact) bool { return a != nil && in.Height < a.Tokens[in.Asset] })
			s.enter(f)
		}
		lowest := first
		if hits.heights = hits.heights[:rest]; rest > 0 {
			lowest = blocks[0].Height
		}
		hits.enterIgnored(s, lowest, upto-1)
		upto = lowest
	}
	return upto, nil
}

func (s *rollupState) enter(f follow.Found) {
	s.Add(f)
	if i, known := slices.BinarySearch(s.Entered, f.Height); len(f.Inflows) > 0 && !known {
		s.Entered = slices.Insert(s.Entered, i, f.Height)
	}
}

// rangeHits is what the logs say about a range.
type rangeHits struct {
	heights []uint64          // of the blocks that may have deposits, sorted
	hashes  map[uint64]string // of those blocks; empty if the logs could not tell
	ignored []follow.Found    // Transfers of unlisted tokens are never credited, so they are not verified.
}

// enterIgnored enters the transfers of unlisted tokens in the blocks from … to.
func (h rangeHits) enterIgnored(s *rollupState, from, to uint64) {
	for _, f := range h.ignored {
		if from <= f.Height && f.Height <= to {
			s.Add(f)
		}
	}
}

// searchRange finds the transfers to some addresses in a range.
func (r *rollup) searchRange(ctx context.Context, from, to uint64, addresses []string, w follow.Want) (hits rangeHits, err error) {
	hits.hashes = map[uint64]string{}
	q := &logSearch{rollup: r, crowded: func(height uint64) { hits.hashes[height] = "" }}
	q.found = func(l types.Log) error {
		t, ok := parseTransfer(&l)
		switch _, listed := r.tokens[t.token]; {
		case l.Removed || l.BlockNumber < from || l.BlockNumber > to:
			return fmt.Errorf("%w: a log belongs to another range", chains.ErrEndpoint)
		case !ok || t.fits && t.amount.IsZero() || !w.Address(t.to, l.BlockNumber):
		case listed && t.fits:
			hits.hashes[l.BlockNumber] = l.BlockHash.Hex()
		default:
			f := follow.Found{Block: follow.Block{Height: l.BlockNumber, Hash: l.BlockHash.Hex()}}
			err := r.enter(ctx, []types.Log{l}, &f, w)
			hits.ignored = append(hits.ignored[max(len(hits.ignored)+1-follow.MaxIgnored, 0):], f)
			return err
		}
		return nil
	}
	if err := q.run(ctx, from, to, addresses); err != nil {
		return hits, fmt.Errorf("logs: %w", err)
	}
	hits.heights = slices.Sorted(maps.Keys(hits.hashes))
	return hits, nil
}

// readHits returns the blocks that the logs name. Deposits are taken only from their verified receipts.
func (r *rollup) readHits(ctx context.Context, heights []uint64, hashes map[uint64]string, w follow.Want) ([]*block, error) {
	if err := w.MakeRoom(); err != nil {
		return nil, err
	}
	blocks, err := r.blocksAt(ctx, heights, hashes)
	if slices.ContainsFunc(blocks, func(b *block) bool { return hashes[b.Height] != "" && hashes[b.Height] != b.Hash }) {
		return nil, errReorganized
	}
	return blocks, err
}

// deposits returns a block's transfers of listed tokens to watched addresses, with the IDs that they have on Ethereum.
func (r *rollup) deposits(b *block, w follow.Want) follow.Found {
	f := follow.Found{Block: follow.Block{Height: b.Height, Hash: b.Hash}}
	for _, tx := range b.txs {
		for _, l := range tx.receipt.transfers {
			t, ok := parseTransfer(&l)
			if asset, listed := r.tokens[t.token]; ok && listed && t.fits && !t.amount.IsZero() && w.Address(t.to, b.Height) {
				f.Inflows = append(f.Inflows, ledger.InflowFact{
					Chain: r.name, ID: address.OnNetwork(r.name, fmt.Sprintf("%s:%d", tx.id.Hex(), l.Index)), Address: t.to, Asset: asset,
					Amount: t.amount, Height: b.Height, Block: b.Hash,
				})
			}
		}
	}
	return f
}

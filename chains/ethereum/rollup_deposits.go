package ethereum

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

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
	// rangeHitBlocks ends a range early. A range is lost as a whole, and anybody can send dust in every block.
	rangeHitBlocks = 16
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
		if err := r.scanRange(ctx, s, addresses, s.Want(v)); err != nil {
			return fmt.Errorf("read from block %d: %w", s.Next, err)
		}
	}
	return nil
}

// scanRange reads one range. Its last block is in the best chain before and after, and so is the old head in
// between, so everything that it enters belongs to one branch.
func (r *rollup) scanRange(ctx context.Context, s *rollupState, addresses []string, w follow.Want) (err error) {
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
	head := end
	if len(hits.heights) > rangeHitBlocks {
		if head, err = r.headerAt(ctx, hits.heights[rangeHitBlocks-1]); err != nil {
			return err
		}
	}
	found, err := r.readHits(ctx, hits, from, head.Height, w)
	if err != nil {
		return err
	}
	if stays, err := r.has(ctx, end.Height, end.Hash); err != nil {
		return err
	} else if !stays {
		return errReorganized
	}
	s.enter(found)
	s.Advance(follow.Block{Height: head.Height, Hash: head.Hash})
	s.HeadTime, r.head, r.headSince = head.Time, head.Hash, r.now()
	return nil
}

var errReorganized = fmt.Errorf("%w: the best chain changed while it was being read", chains.ErrBehind)

// readBackward is a follow.RangeReader that leaves out the blocks at some heights.
func (r *rollup) readBackward(ctx context.Context, s *rollupState, first, last uint64, addresses []string, w follow.Want, skip []uint64) (uint64, error) {
	first = max(first, last-min(last, r.logLimits().blocks-1))
	hits, err := r.searchRange(ctx, first, last, addresses, w)
	if err != nil {
		return 0, err
	}
	hits.heights = slices.DeleteFunc(hits.heights, func(height uint64) bool {
		_, skipped := slices.BinarySearch(skip, height)
		return skipped
	})
	if n := len(hits.heights); n > rangeHitBlocks {
		first = hits.heights[n-rangeHitBlocks]
	}
	found, err := r.readHits(ctx, hits, first, last, w)
	if err != nil {
		return 0, err
	}
	if head, _ := s.Head(); len(found) > 0 && last > s.Final {
		if stays, err := r.has(ctx, head.Height, head.Hash); err != nil {
			return 0, err
		} else if !stays {
			return 0, errReorganized
		}
	}
	s.enter(found)
	return first, nil
}

func (s *rollupState) enter(found []follow.Found) {
	for _, f := range found {
		s.Add(f)
		if i, known := slices.BinarySearch(s.Entered, f.Height); len(f.Inflows) > 0 && !known {
			s.Entered = slices.Insert(s.Entered, i, f.Height)
		}
	}
}

// rangeHits is what the logs say about a range.
type rangeHits struct {
	heights []uint64          // of the blocks that may have deposits, sorted
	hashes  map[uint64]string // of those blocks; empty if the logs could not tell
	ignored []follow.Found    // Transfers of unlisted tokens are never credited, so they are not verified.
}

// searchRange finds the transfers to some addresses in a range.
func (r *rollup) searchRange(ctx context.Context, from, to uint64, addresses []string, w follow.Want) (hits rangeHits, err error) {
	q, err := r.transfers(ctx, from, to, addresses)
	if err != nil {
		return hits, fmt.Errorf("logs: %w", err)
	}
	hits.hashes = q.crowded
	for i := range q.logs {
		l := &q.logs[i]
		t, ok := parseTransfer(l)
		switch _, listed := r.tokens[t.token]; {
		case l.Removed || l.BlockNumber < from || l.BlockNumber > to:
			return hits, fmt.Errorf("%w: a log belongs to another range", chains.ErrEndpoint)
		case !ok || t.fits && t.amount.IsZero() || !w.Address(t.to, l.BlockNumber):
		case listed && t.fits:
			hits.hashes[l.BlockNumber] = l.BlockHash.Hex()
		default:
			f := follow.Found{Block: follow.Block{Height: l.BlockNumber, Hash: l.BlockHash.Hex()}}
			if err := r.enter(ctx, q.logs[i:i+1], &f, w); err != nil {
				return hits, err
			}
			hits.ignored = append(hits.ignored, f)
		}
	}
	hits.heights = slices.Sorted(maps.Keys(hits.hashes))
	return hits, nil
}

// readHits returns what the blocks from … to hold. The logs only say which of them to read: deposits are taken from
// verified receipts.
func (r *rollup) readHits(ctx context.Context, hits rangeHits, from, to uint64, w follow.Want) ([]follow.Found, error) {
	found := slices.DeleteFunc(hits.ignored, func(f follow.Found) bool { return f.Height < from || f.Height > to })
	for _, height := range hits.heights {
		if height < from || height > to {
			continue
		}
		b, err := r.block(ctx, height, hits.hashes[height])
		if err != nil {
			return nil, err
		}
		if hash := hits.hashes[height]; hash != "" && hash != b.Hash {
			return nil, errReorganized
		}
		found = append(found, r.deposits(b, w))
	}
	return found, nil
}

// deposits returns a block's transfers of listed tokens to watched addresses, with the IDs that they have on Ethereum.
func (r *rollup) deposits(b *rollupBlock, w follow.Want) follow.Found {
	f := follow.Found{Block: follow.Block{Height: b.Height, Hash: b.Hash}}
	for _, tx := range b.txs {
		for place, l := range tx.receipt.Logs {
			t, ok := parseTransfer(l)
			if asset, listed := r.tokens[t.token]; ok && listed && t.fits && !t.amount.IsZero() && w.Address(t.to, b.Height) {
				f.Inflows = append(f.Inflows, ledger.InflowFact{
					Chain: r.name, ID: address.OnNetwork(r.name, fmt.Sprintf("%s:%d", tx.id.Hex(), place)), Address: t.to, Asset: asset,
					Amount: t.amount, Height: b.Height, Block: b.Hash,
				})
			}
		}
	}
	return f
}

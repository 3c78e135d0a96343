package ethereum

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
)

// A sequencer can drop blocks that it has not published, and a reorganization of Ethereum can replace safe
// blocks. Both are rare, so the follower checks only its highest blocks, and starts over from the finalized one.

// has reports whether a block is in the endpoint's best chain.
func (r *rollup) has(ctx context.Context, height uint64, hash string) (bool, error) {
	h, err := r.headerAt(ctx, height)
	return h.Hash == hash, err
}

// checkBranch drops what has left the best chain since the last survey.
func (r *rollup) checkBranch(ctx context.Context, s *rollupState, v chains.View) error {
	latest := r.survey.latest.Height
	head, ok := s.Head()
	if !ok && latest < s.First {
		return fmt.Errorf("%w: its best block is %d, but this node begins at block %d", chains.ErrBehind, latest, s.First)
	}
	var top follow.Spend
	for _, p := range s.Spends {
		if p.Height > max(top.Height, s.Final) && p.Height <= latest { // A lagging endpoint cannot judge the others.
			top = p
		}
	}
	if ok && head.Hash != r.survey.safe.Hash {
		if err := r.checkHead(ctx, s); err != nil {
			return err
		}
	}
	if err := r.checkTop(ctx, s, top); err != nil {
		return err
	}
	for _, a := range v.Anchors {
		if _, doubted := s.Doubted[a.Height]; !doubted && a.Height > 0 && s.Spends[a.Name].Height != a.Height {
			s.Doubted[a.Height] = ""
		}
	}
	for _, p := range s.Spends {
		delete(s.Doubted, p.Height) // The spend shows the block there.
	}
	for _, height := range slices.Sorted(maps.Keys(s.Doubted)) {
		if height <= latest && (height > s.Final || s.Doubted[height] == "") {
			h, err := r.headerAt(ctx, height)
			if err != nil {
				return err
			}
			s.Doubted[height] = h.Hash
		}
	}
	return nil
}

// checkTop checks the spends that are not final. The highest one stands for the others once all were found in the best
// chain together. Until then, it may have been found after a reorganization that dropped a lower one.
func (r *rollup) checkTop(ctx context.Context, s *rollupState, top follow.Spend) error {
	if top.Block == "" {
		return nil
	}
	if top.Block == r.checked {
		if stays, err := r.has(ctx, top.Height, top.Block); stays || err != nil {
			return err
		}
	}
	known := len(s.Spends)
	err := r.checkSpends(ctx, s, top.Height)
	if r.checked = ""; err == nil && len(s.Spends) == known { // The caller may discard the cursor that drops a spend.
		r.checked = top.Block
	}
	return err
}

// checkSpends drops the spends between the finalized block and a height whose blocks have left the best chain.
func (r *rollup) checkSpends(ctx context.Context, s *rollupState, upto uint64) error {
	current := map[uint64]string{}
	for name, p := range s.Spends {
		if p.Height <= s.Final || p.Height > upto {
			continue
		}
		if current[p.Height] == "" {
			h, err := r.headerAt(ctx, p.Height)
			if err != nil {
				return err
			}
			current[p.Height] = h.Hash
		}
		if current[p.Height] != p.Block {
			_, sender, nonce, _ := parseResource(name)
			delete(s.Spends, name)
			s.Doubted[p.Height], s.Unsearched[sender] = current[p.Height], 1
			if s.Kept[sender] > nonce {
				s.Kept[sender] = nonce
			}
		}
	}
	return nil
}

// checkHead returns to the finalized block if the head has left the best chain.
func (r *rollup) checkHead(ctx context.Context, s *rollupState) error {
	head, ok := s.Head()
	if !ok {
		return nil
	}
	if stays, err := r.has(ctx, head.Height, head.Hash); stays || err != nil {
		return err
	}
	if s.Final == 0 {
		s.Blocks, s.Next = nil, s.floor()
	} else if stays, err := r.has(ctx, s.Final, s.FinalHash); err != nil {
		return err
	} else if !stays {
		return fmt.Errorf("%w: the finalized block %d is not in the best chain", chains.ErrDeepFork, s.Final)
	} else {
		s.Advance(follow.Block{Height: s.Final, Hash: s.FinalHash})
	}
	s.HeadTime, s.Target = s.FinalTime, r.survey.safe.end()
	kept, _ := slices.BinarySearch(s.Entered, s.Next)
	s.Entered = s.Entered[:kept]
	for id, f := range s.Inflows {
		if f.Height >= s.Next {
			delete(s.Inflows, id)
		}
	}
	s.Ignored = slices.DeleteFunc(s.Ignored, func(i follow.Ignored) bool { return i.Height >= s.Next })
	return nil
}

// finalize moves the finalized block up, but not above the head. The head was in the best chain after the survey.
func (r *rollup) finalize(ctx context.Context, s *rollupState) error {
	head, ok := s.Head()
	final := r.survey.final
	if final.Height > head.Height {
		final = header{Height: head.Height, Hash: head.Hash, Time: s.HeadTime}
	}
	if !ok || final.Height <= s.Final {
		return nil
	}
	// Most surveys check only the highest spend, so each one is checked before it settles anything.
	if err := r.checkSpends(ctx, s, final.Height); err != nil {
		return err
	}
	s.Final, s.FinalHash, s.FinalTime = final.Height, final.Hash, final.Time
	return nil
}

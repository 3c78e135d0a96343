package follow

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// pruning is a source that lacks the blocks below a height.
type pruning struct {
	*source
	below uint64
}

func (p pruning) Read(ctx context.Context, from, to uint64, w Want) ([]Found, error) {
	if from < p.below {
		return nil, errors.New("pruned")
	}
	return p.source.Read(ctx, from, to, w)
}

func TestStuckRescanMakesWayAndKeepsItsPlace(t *testing.T) {
	src, v := newSource(600), watch("old", 500)
	src.pays[100], src.pays[590] = "old", "new"
	s, _ := Load(nil, "c", 0)
	s = follow(t, s, v, src)
	s.Look(60, true)
	for i := range 20 {
		if i == 10 {
			v.Watched.(*chains.WatchList).Add("new", 600)
		}
		s = step(t, s, v, pruning{src, 300})
	}
	if o := s.Observe("c", 0); !slices.Equal(ids(s), []string{"new@590"}) || o.Again != 300-60 || o.Scanned.Height != 59 {
		t.Fatalf("found %v, with %d blocks pending and scanned %+v", ids(s), o.Again, o.Scanned)
	}
	var released State // decoded without unpackScopes
	if err := ledger.Unmarshal(s.Cursor(), &released); err != nil || released.Rescan == nil || released.low() != 60 || !released.Waiting.Early {
		t.Errorf("an earlier release reads %+v, %v", released, err)
	}
	src.reads = 0
	for range 5 {
		s = step(t, s, v, src)
	}
	if len(ids(s)) != 2 || s.low() != none || src.reads != 300-60 {
		t.Errorf("found %v in %d further blocks", ids(s), src.reads)
	}
}

func TestStuckRescanSurvivesAFork(t *testing.T) {
	src, v := newSource(300), watch("a", 0)
	s, _ := Load(nil, "c", 0)
	s = follow(t, s, v, src)
	s.Look(280, true)
	s = step(t, s, v, pruning{src, 300})
	src.fork(5, "b")
	src.grow(2*Window, "b")
	src.most = 20 // New blocks use up the limit, so the rescan gets no turn until the fork has left the window.
	for range 14 {
		src.reads = 0
		s = step(t, s, v, src)
	}
	src.most = 0
	if s = step(t, s, v, src); s.low() != none {
		t.Errorf("the rescan stays at %+v", s.Parked)
	}
}

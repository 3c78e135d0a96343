package follow

import (
	"context"
	"errors"
	"maps"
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

func TestStuckRescanKeepsItsPlace(t *testing.T) {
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
	if o := s.Observe("c", 0); len(ids(s)) > 0 || s.Rescan.Upto != 300 || s.Waiting == nil || o.Scanned.Height != 59 {
		t.Fatalf("found %v, with %d blocks pending and scanned %+v", ids(s), o.Again, o.Scanned)
	}
	var released State // decoded without unpackScopes
	if err := ledger.Unmarshal(s.Cursor(), &released); err != nil || released.Rescan == nil || released.low() != 60 || !released.Rescan.Early {
		t.Errorf("an earlier release reads %+v, %v", released, err)
	}
	src.reads = 0
	for range 8 {
		s = step(t, s, v, src)
	}
	if len(ids(s)) != 2 || s.low() != none || src.reads > 300-60+Window+1 {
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
		t.Errorf("the rescan stays at %+v", s.Rescan)
	}
}

// rescanning returns a follower that has begun to rescan 2,000 blocks.
func rescanning(t *testing.T) (*State, chains.View, *source) {
	src, v := newSource(2000), watch("old", 0)
	s, _ := Load(nil, "c", 0)
	s = follow(t, s, v, src)
	s.Look(0, true)
	return step(t, s, v, src), v, src
}

// rateLimited runs a step in which the endpoint refuses to send blocks.
func rateLimited(t *testing.T, s *State, v chains.View, src *source) *State {
	src.most = src.reads
	defer func() { src.most = 0 }()
	return step(t, s, v, src)
}

func TestARefusedRequestOfARescanStopsNoBalance(t *testing.T) {
	s, v, src := rescanning(t)
	if _, err := s.Asked(1999); err != nil {
		t.Fatalf("a running rescan prevents balances: %v", err)
	}
	s = rateLimited(t, s, v, src)
	for range 10 {
		if _, err := s.Step(t.Context(), v, src, limits); err != nil {
			t.Fatal(err)
		}
	}
	o := s.Observe("c", 0)
	if _, err := s.Asked(1999); err != nil {
		t.Errorf("ten steps after one refused request, with %d blocks left and Stuck = %v: %v", o.Again, o.Stuck, err)
	}
}

func TestABriefOutageKeepsTheProgressOfARescan(t *testing.T) {
	s, v, src := rescanning(t)
	s = rateLimited(t, s, v, src)
	for range 35 {
		s = step(t, s, v, src)
	}
	before := s.again()
	for _, account := range []string{"first", "second"} {
		v.Watched.(*chains.WatchList).Add(account, 2000)
		s = rateLimited(t, s, v, src)
	}
	if after := s.again(); after > before+2*Window {
		t.Errorf("two new accounts during two refused requests raised the blocks left from %d to %d", before, after)
	}
}

func TestAnEndedRescanKeepsTheSearchForNewAddresses(t *testing.T) {
	for name, merged := range map[string]bool{"behind it": false, "merged into it": true} {
		src, v := newSource(600), watch("old", 500)
		src.pays[100], src.pays[310], src.pays[590] = "old", "old", "new"
		s, _ := Load(nil, "c", 0)
		s = follow(t, s, v, src)
		if merged {
			s.Look(599, false) // The operator's rescan waits for this one, and so does the search.
		}
		s.Look(60, true)
		v.Watched.(*chains.WatchList).Add("new", 600)
		if merged {
			s.admit(v, Limits{})
			s.Rescan, s.Waiting = s.Waiting, nil
			s.Rescan.Upto = s.Next
			v.EndRescans = []string{""} // before it has reached the new address's deposit
		} else {
			for range 20 {
				if _, err := s.Step(t.Context(), v, pruning{src, 300}, Limits{Steps: 50, Chunk: 1}); err != nil {
					t.Fatal(err)
				}
			}
			if got := s.Observe("c", 0).StuckRescans; len(got) != 1 || got[0] != (chains.StuckRescan{First: 60, Lowest: 300}) {
				t.Errorf("%s: reported %+v", name, got)
			}
			v.EndRescans = []string{""}
		}
		for range 20 {
			s = step(t, s, v, pruning{src, 300})
		}
		found := slices.Collect(maps.Values(s.Inflows))
		has := func(height uint64) bool {
			return slices.ContainsFunc(found, func(f ledger.InflowFact) bool { return f.Height == height })
		}
		if s.low() != none || !has(590) || has(310) == merged {
			t.Errorf("%s: found %v, and blocks from %d on are pending", name, ids(s), s.low())
		}
	}
}

func TestOnlyAnOperatorsRescanEnds(t *testing.T) {
	src, v := newSource(600), watch("old", 500)
	s, _ := Load(nil, "c", 0)
	s = follow(t, s, v, src)
	s.Look(60, false)
	v.EndRescans = []string{""}
	for range 20 {
		if _, err := s.Step(t.Context(), v, pruning{src, 300}, Limits{Steps: 50, Chunk: 1}); err != nil {
			t.Fatal(err)
		}
	}
	if o := s.Observe("c", 0); o.Stuck == nil || len(o.StuckRescans) > 0 || s.low() != 60 {
		t.Errorf("stuck: %v, reported %+v, pending from %d", o.Stuck, o.StuckRescans, s.low())
	}
}

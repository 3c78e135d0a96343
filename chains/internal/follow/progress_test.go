package follow

import (
	"testing"

	"github.com/coffer-network/coffer/chains"
)

func TestRescanKeepsProgress(t *testing.T) {
	src := newSource(45)
	src.pays[3] = "a"
	s, _ := Load(nil, "c", 0)
	s = follow(t, s, watch(), src)
	src.most = 10
	for range 5 {
		src.reads = 0
		s = step(t, s, watch("a", 0), src)
	}
	if len(ids(s)) != 1 || s.again() != 0 {
		t.Errorf("found %v, and %d blocks remain", ids(s), s.again())
	}
}

// A step whose budget is used up still reads one chunk of new blocks and one of a rescan.
func TestBudget(t *testing.T) {
	src := newSource(45)
	s, _ := Load(nil, "c", 0)
	s = follow(t, s, watch(), src)
	src.grow(45, "a")
	lim := limits
	lim.Exhausted = func() bool { return true }
	behind, err := s.Step(t.Context(), watch("a", 0), src, lim)
	if err != nil || behind != 45-lim.Chunk || s.again() != 45-lim.Chunk {
		t.Errorf("%d blocks behind, %d to rescan, %v", behind, s.again(), err)
	}
}

func TestProgressAppliesOnceToItsOwnCursor(t *testing.T) {
	var p Progress
	for _, c := range []struct{ asked, first, second string }{{"old", "reached", "old"}, {"other", "other", "other"}} {
		p.Keep(chains.Cursor("old"), chains.Cursor("reached"))
		first, second := p.Resume(chains.Cursor(c.asked)), p.Resume(chains.Cursor(c.asked))
		if string(first) != c.first || string(second) != c.second {
			t.Errorf("from %s: %s, then %s", c.asked, first, second)
		}
	}
}

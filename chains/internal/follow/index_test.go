package follow

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

func named(addr string) (p Party) {
	copy(p[:], addr)
	return p
}

// indexedChain is a follower with an index. Each payment is a coin whose spend does not name its address.
type indexedChain struct {
	*source
	t      *testing.T
	spends map[uint64]uint64 // the height of the coin that each block spends
	list   *chains.WatchList
	index  *Index
	cursor chains.Cursor
}

func newIndexedChain(t *testing.T, blocks int) *indexedChain {
	c := &indexedChain{source: newSource(blocks), t: t, spends: map[uint64]uint64{}, list: chains.Watch(nil), index: NewIndex("c", named)}
	c.list.Add("vault", 0)
	return c
}

func (c *indexedChain) step() *State {
	c.t.Helper()
	s, err := Load(c.cursor, "c", 0)
	if err != nil {
		c.t.Fatal(err)
	}
	v := chains.View{Watched: c.list}
	if _, err := s.Step(c.t.Context(), v, c, Limits{Steps: 50, Chunk: 10, Index: c.index}); err != nil {
		c.t.Fatal(err)
	}
	s.Prune(v, s.Next, func(Spend) bool { return false })
	c.cursor = s.Cursor()
	return s
}

// expect steps until nothing is left to do, and checks the number of downloads and the deposits.
func (c *indexedChain) expect(reads int, deposits ...string) *State {
	c.t.Helper()
	s := c.step()
	for s.Next < uint64(len(c.hashes)) || s.Rescan != nil {
		s = c.step()
	}
	if c.reads != reads || !slices.Equal(ids(s), deposits) {
		c.t.Errorf("%d downloads found %v, want %d and %v", c.reads, ids(s), reads, deposits)
	}
	c.reads = 0
	return s
}

func (c *indexedChain) Read(ctx context.Context, from, to uint64, w Want) ([]Found, error) {
	found, err := c.source.Read(ctx, from, to, w)
	for i := range found {
		f := &found[i]
		f.Parties = []Party{named(c.pays[f.Height])}
		if len(f.Inflows) > 0 {
			f.Coins, f.Hidden = []Coin{{Output: uint32(f.Height), Height: f.Height, Program: f.Parties[0]}}, true
		}
		if coin, ok := c.spends[f.Height]; ok {
			f.Parties = append(f.Parties, Spent([32]byte{}, uint32(coin)))
			if w.Coin([32]byte{}, uint32(coin)) {
				f.Gone = []Gone{{Output: uint32(coin)}}
			}
		}
	}
	return found, err
}

func unspentHeights(s *State) (heights []uint64) {
	s.Coins.Unspent(s.Next, func(k Coin) { heights = append(heights, k.Height) })
	return heights
}

func TestNewAddressDownloadsOnlyItsBlocks(t *testing.T) {
	c := newIndexedChain(t, 400)
	c.pays[200], c.pays[390], c.pays[395] = "late", "late", "vault"
	c.spends[397] = 390
	c.expect(400, "vault@395")
	c.list.Add("unpaid", 330)
	c.expect(0, "vault@395")
	// Both payments are read twice, because the search for their spends is a second walk.
	c.list.Add("late", 330)
	if s := c.expect(5, "late@200", "late@390", "vault@395"); !slices.Equal(unspentHeights(s), []uint64{395, 200}) {
		t.Errorf("unspent coins at %v", unspentHeights(s))
	}
}

func TestSavedIndexSparesTheDownloads(t *testing.T) {
	c := newIndexedChain(t, 400)
	c.pays[300] = "late"
	c.expect(400)
	saved, err := c.index.MarshalBinary()
	if err != nil {
		t.Fatal(err)
	}
	restart := func() {
		c.index = NewIndex("c", named)
		if err := c.index.UnmarshalBinary(saved); err != nil {
			t.Fatal(err)
		}
	}
	restart()
	c.list.Add("unpaid", 400)
	c.expect(0)
	c.list.Add("late", 400)
	c.expect(2, "late@300")

	// After a crash, the saved index is older than the cursor.
	c.pays[402] = "later"
	c.grow(5, "a")
	c.expect(5, "late@300")
	restart()
	c.list.Add("later", 405)
	c.expect(5+1, "late@300", "later@402")
}

func TestDamagedIndexIsRejected(t *testing.T) {
	c := newIndexedChain(t, 3)
	c.expect(3)
	saved, err := c.index.MarshalBinary()
	if err != nil {
		t.Fatal(err)
	}
	x := NewIndex("c", named)
	for i := range saved {
		damaged := slices.Clone(saved)
		damaged[i] ^= 1
		if x.UnmarshalBinary(damaged) == nil || x.UnmarshalBinary(saved[:i]) == nil || len(x.blocks) > 0 {
			t.Fatalf("an index that is damaged or cut at byte %d was accepted", i)
		}
	}
}

func TestCrashCostsOneWindowAndNoDeposit(t *testing.T) {
	c := newIndexedChain(t, 400)
	c.pays[300] = "late"
	c.expect(400)
	c.index = NewIndex("c", named)
	for i := range 10 {
		c.list.Add(fmt.Sprint(i), 400)
		c.step()
	}
	c.expect(Window)

	// This restart interrupts a rescan, and the address is registered behind that rescan's position.
	c.index = NewIndex("c", named)
	c.list.Add("unpaid", 400)
	c.step()
	c.step()
	c.list.Add("late", 400)
	c.index, c.reads = NewIndex("c", named), 0
	c.expect(Window+1, "late@300")
}

// Another endpoint's adapter follows the fork, so this one's index still has the old branch.
func TestIndexOfAnotherBranchIsNotBelieved(t *testing.T) {
	c := newIndexedChain(t, 400)
	c.expect(400)
	stale := c.index
	c.index = NewIndex("c", named)
	c.fork(3, "b")
	c.pays[398] = "late"
	c.expect(5)
	c.index = stale
	c.list.Add("late", 400)
	c.expect(5, "late@398")
}

func TestDiscardedStepLosesNoDeposit(t *testing.T) {
	c := newIndexedChain(t, 400)
	c.pays[390] = "late"
	c.expect(400)
	saved := c.cursor
	c.list.Add("late", 400)
	c.expect(2, "late@390")
	c.cursor = saved
	c.expect(2, "late@390")
}

func TestEndpointCannotRemoveAPartyFromTheIndex(t *testing.T) {
	c := newIndexedChain(t, 400)
	c.pays[390] = "late"
	c.expect(400)
	b, _ := c.index.at(390)
	c.index.add(Found{Block: Block{Height: 390, Hash: b.Hash}, Parent: b.Parent})
	c.list.Add("late", 400)
	c.expect(2, "late@390")
}

func TestOperatorsRescanIgnoresTheIndex(t *testing.T) {
	c := newIndexedChain(t, 400)
	c.expect(400)
	c.pays[390] = "vault" // The endpoint had withheld it.
	c.list.Add("unpaid", 400)
	var err error
	if c.cursor, err = Again(c.cursor, "c", 0, 380); err != nil {
		t.Fatal(err)
	}
	c.expect(20+Window, "vault@390")
}

func TestRescanLeavesOlderAddressesAlone(t *testing.T) {
	c := newIndexedChain(t, 400)
	c.pays[200], c.spends[210] = "vault", 200
	s := c.expect(400, "vault@200")
	c.index.trim(201, maxParties) // The spend is skipped, and the coin's block is read.
	c.list.Add("unpaid", 200+Window)
	if again := c.expect(1, "vault@200"); len(unspentHeights(s))+len(unspentHeights(again)) > 0 {
		t.Errorf("a spent coin is back: %v", unspentHeights(again))
	}
}

func TestIndexIsBounded(t *testing.T) {
	c := newIndexedChain(t, 2000)
	c.expect(2000)
	if c.step(); len(c.index.blocks) != 2*Window+1 {
		t.Errorf("%d blocks are indexed", len(c.index.blocks))
	}
	c.index.trim(0, 10)
	if _, newest := c.index.at(1999); len(c.index.blocks) != 10 || !newest {
		t.Errorf("%d blocks remain, the newest: %t", len(c.index.blocks), newest)
	}
}

func TestScopesNeedNoNewCursorField(t *testing.T) {
	for _, waiting := range []*Rescan{nil, {First: 3, Since: 9}, {First: 3, Early: true}} {
		s := &State{Chain: "c", Rescan: &Rescan{First: 1, Upto: 2, Hash: "h", Since: 7}, Waiting: waiting}
		got, err := Load(s.Cursor(), "c", 0)
		if err != nil || !reflect.DeepEqual([]*Rescan{got.Rescan, got.Waiting}, []*Rescan{s.Rescan, waiting}) {
			t.Errorf("%+v became %+v, %v", s, got, err)
		}
		var released State // decoded without unpackScopes
		if err := ledger.Unmarshal(s.Cursor(), &released); err != nil || released.again() != s.again() || released.low() != s.low() {
			t.Errorf("an earlier release reads %+v, %v", released, err)
		}
	}
}

func TestCursorDoesNotGrowWithFinishedSweeps(t *testing.T) {
	src, v := newSource(0), watch("vault", 0)
	v.Obsolete = func(ledger.InflowFact) bool { return true }
	src.lie = func(found []Found) {
		for i, f := range found {
			found[i].Spends = []Spend{{Resource: f.Hash, Height: f.Height, Block: f.Hash}}
		}
	}
	s, _ := Load(nil, "c", 0)
	var sizes []int
	for range 3 {
		for range 2000 {
			src.pays[uint64(len(src.hashes))] = "vault"
			src.grow(1, "a")
		}
		s = follow(t, s, v, src)
		sizes = append(sizes, len(s.Cursor()))
	}
	if sizes[2] != sizes[0] || len(s.Inflows) != Window+1 {
		t.Errorf("cursors of %v bytes, with %d arrivals", sizes, len(s.Inflows))
	}
}

package ledger_test

import (
	"math"
	"slices"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// This file has the operations and checks of the whole-ledger test that concern the age of a cluster.

const (
	reachedArchive   = "a log entry after records were archived"
	reachedRescanned = "an archived deposit is attested again"
)

// age lets everything that has finished become old enough for the archive.
func (w *wholeWorld) age() {
	w.mineUTXOChains(core.ReversalWindow)
	w.progress(15_000)
	w.progress(core.DayMillis + core.HourMillis)
}

// rescan has members attest an archived deposit again, as they do after reading its chain from the start.
func (w *wholeWorld) rescan() {
	w.prepare(func() bool { return len(w.archive.Inflows) > 0 }, w.age)
	in := pickOne(w, w.archive.Inflows...)
	if in.ID == "" {
		return
	}
	w.reached[reachedRescanned] = true
	f := InflowFact{Chain: in.Chain, ID: in.ID, Address: in.Address, Asset: in.Asset, Amount: in.Amount.Max(Num("1")), Height: in.Height, Block: "again"}
	if code := w.agree(KindInflow, f); code != DuplicateInflow {
		w.fail("an archived deposit counts again", "%s: %+v", code, in)
	}
}

// sendBundle has a member send its periodic attestations together, sometimes with one that is not allowed there.
func (w *wholeWorld) sendBundle() {
	c := pickOne(w, w.s.Chains...)
	parts := []BundlePart{
		{Kind: KindHeight, Body: Marshal([]HeightReport{{Chain: c.Name, Height: w.heights[c.Name], Hash: w.block(c.Name)}})},
		{Kind: pickOne(w, KindFee, KindRecent, KindPause, KindBundle), Body: Marshal("nothing")},
		{Kind: KindClock, Body: Marshal(Clock{Millis: w.s.Millis + w.rng.Uint64N(2_000)})},
	}
	if !w.oneIn(4) {
		parts = slices.Delete(parts, 1, 2)
	}
	w.agree(KindBundle, parts)
}

func (w *wholeWorld) reportScanned() {
	c := pickOne(w, w.s.Chains...)
	w.agree(KindScanned, []HeightReport{{Chain: c.Name, Height: w.rng.Uint64N(w.heights[c.Name] + 1)}})
}

// unarchived returns a copy of the state that has all archived records, and archives none. It returns nil
// while nothing is archived, and for the runs with a greedy user, which would take twice as long.
func (w *wholeWorld) unarchived() *State {
	if w.s.Archive.Segments == 0 || w.greedy != nil {
		return nil
	}
	s := w.s.View()
	s.ArchiveDue = math.MaxUint64
	p := PayoutsOf(s)
	*p.Custody.Tombstones = storage.Tombstones{}
	for _, key := range w.escrowTombstones() {
		p.Custody.Tombstones.Add(key)
	}
	for _, in := range w.archive.Inflows {
		p.Inflows.Put(in.ID, in)
	}
	for _, o := range w.archive.Outflows {
		p.Outflows.Put(o.ID, o)
	}
	for _, b := range w.archive.Batches {
		p.Batches.Put(b.ID, b)
	}
	return s
}

// checkArchiving verifies that a log entry has the same effects on a ledger that archives nothing, and
// collects what the entry has archived.
func (w *wholeWorld) checkArchiving(complete *State, raw []byte, r Result) {
	if complete != nil {
		w.reached[reachedArchive] = true
		want := complete.ExecuteWith(raw, wholeVerdicts{})
		// The ledger no longer knows whose an archived payout was, so a rejection may give another reason.
		if (want.Code == OK) != (r.Code == OK) || len(want.Events) != len(r.Events) || r.Code == OK && !slices.Equal(want.Events, r.Events) {
			w.fail("archiving changes a result", "%s with %+v, want %s with %+v", r.Code, r.Events, want.Code, want.Events)
		}
		for id := range w.s.Loans.All() {
			if got, want := w.s.Returns(id), complete.Returns(id); !slices.Equal(got, want) {
				w.fail("archiving changes a loan's return", "%+v, want %+v", got, want)
			}
		}
	}
	if g := r.Archived; g != nil {
		if w.archiveHead = w.archiveHead.Next(g.Digest()); w.archiveHead != w.s.Archive || g.Number != w.s.Archive.Segments || g.Height != w.s.Height {
			w.fail("a segment is not under the head", "segment %d at height %d, head %+v", g.Number, g.Height, w.s.Archive)
		}
		w.archive.Inflows = append(w.archive.Inflows, g.Inflows...)
		w.archive.Outflows = append(w.archive.Outflows, g.Outflows...)
		w.archive.Batches = append(w.archive.Batches, g.Batches...)
		if kept := uint64(w.s.Batches.Len() + len(w.archive.Batches)); kept != w.s.NextBatch-1 {
			w.fail("a batch is lost or archived twice", "%d of %d", kept, w.s.NextBatch-1)
		}
		w.checkState()
	}
}

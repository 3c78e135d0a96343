package guardian

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"os"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
)

// An adapter drops the old transactions of batches that it is not told about. A guardian can therefore lack the
// outcome of a payout after it has downloaded a segment or accepted an older root. It then searches for the outcome
// with an adapter and a cursor of their own. The follower that watches for thefts never goes back, so a search that
// is slow or stuck cannot blind it.

const (
	// searchWithin limits what the search of one chain adds to a look.
	searchWithin = time.Minute
	// searchAgainAfter is how long after its last progress a search starts over if it is finished or stuck. It then
	// covers the batches that have become known since, long before withholdFor ends.
	searchAgainAfter = 24 * time.Hour
	// searchMargin is in blocks. Members may attest a height before the outcome of a payout just below it, and
	// Ethereum's final height advances by 32 blocks at a time.
	searchMargin = 64
)

// outcomeSearch is the position of one chain's search, apart from its cursor.
type outcomeSearch struct {
	Left       uint64    `json:"left"`            // blocks
	Stuck      bool      `json:"stuck,omitempty"` // the last try made no progress
	Progressed time.Time `json:"progressed"`
}

// searchOutcomes continues the search of each chain that has a batch whose transaction is unknown, and returns
// the spends that it has found and the new positions. A failure of a chain node is not an error.
func (g *Guardian) searchOutcomes(ctx context.Context, latest *ledger.State, r payoutRecord) (found []chains.SeenSpend, searches map[string]outcomeSearch, err error) {
	searches = map[string]outcomeSearch{}
	for chain := range g.chainsToSearch(latest, r) {
		search := r.Searches[chain]
		spends, err := g.continueSearch(ctx, latest, chain, &search)
		if err != nil {
			return nil, nil, err
		}
		found, searches[chain] = append(found, spends...), search
	}
	return found, searches, nil
}

func (g *Guardian) chainsToSearch(latest *ledger.State, r payoutRecord) map[string]bool {
	if !g.snapshotHasStopped() { // The guardian's chain nodes may merely be behind, and nothing is deducted yet.
		return nil
	}
	shown, unknown := map[uint64]bool{}, map[string]bool{}
	for _, o := range g.observed {
		for _, s := range o.Spends {
			shown[s.Batch] = true
		}
	}
	for b := range payBatchesSince(g.books, latest) {
		if _, recorded := r.Paid[batchKey(b)]; !recorded && !shown[b.ID] {
			unknown[b.Chain] = true
		}
	}
	return unknown
}

// continueSearch reads a chain downward to the heights in the guardian's snapshot. The heights in the log would
// shorten the search, but thieves attest them.
func (g *Guardian) continueSearch(ctx context.Context, latest *ledger.State, chain string, search *outcomeSearch) ([]chains.SeenSpend, error) {
	seen, read := g.observed[chain]
	adapter, err := g.connect(latest, chain, chain+" search")
	// The survey has reported a failure. An adapter that polls looks each batch up, and needs no search.
	if !read || err != nil || seen.Polling != nil {
		return nil, nil
	}
	file := g.at(cursorFileOf(chain) + ".search")
	cursor, err := os.ReadFile(file)
	switch {
	case errors.Is(err, fs.ErrNotExist) || (search.Left == 0 || search.Stuck) && g.now().Sub(search.Progressed) >= searchAgainAfter:
		if cursor, err = os.ReadFile(g.at(cursorFileOf(chain))); err != nil {
			return nil, err
		}
		tip, _ := g.books.Tips.Get(chain)
		if cursor, err = adapter.Rescan(cursor, less(plan.BelowOpenBatches(g.books, chain, tip.Height), searchMargin)); err != nil {
			return nil, err
		}
		*search = outcomeSearch{Left: math.MaxUint64, Progressed: g.now()}
	case err != nil || search.Left == 0:
		return nil, err
	}
	s := survey{chain: chain, adapter: adapter, books: g.books, state: latest, seen: chains.Observations{Again: search.Left}}
	view := s.view()
	view.Native = nil // Deposits do not matter here.
	ctx, cancel := context.WithTimeout(ctx, searchWithin)
	defer cancel()
	cursor, _ = s.follow(ctx, view, cursor) // The guardian warns for as long as an outcome is unknown, whatever the cause.
	left := s.seen.Again
	if search.Left, search.Stuck = left, left >= search.Left; !search.Stuck {
		search.Progressed = g.now()
	}
	return s.seen.Spends, atomicfile.Write(file, cursor)
}

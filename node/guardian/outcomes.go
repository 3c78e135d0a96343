package guardian

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
)

const (
	outcomesDir = "outcomes"
	// batchesPerPage makes the cost of a look independent of the number of stored outcomes.
	batchesPerPage = 1024
)

// outcomeStore holds what the guardian's own chain nodes have shown of each batch. The log cannot be trusted with
// the outcomes, because thieves attest them.
//
// An outcome is never deleted. It matters again when the guardian accepts an older root, and its chain node may
// have pruned the block by then. For the same reason, the followers keep all spends since the snapshot until their
// batches are known.
type outcomeStore struct {
	dir   string
	pages map[uint64]outcomePage // those that have been read, by number
}

// outcomePage records, by batchKey, whether the final spend of an anchor has paid its batch.
type outcomePage map[string]bool

func batchKey(id uint64, anchor string) string { return fmt.Sprintf("%d/%s", id, anchor) }

// outcomes returns a store for one task. It does not see later changes by another process.
func (g *Guardian) outcomes() outcomeStore {
	return outcomeStore{dir: g.at(outcomesDir), pages: map[uint64]outcomePage{}}
}

func (s outcomeStore) file(page uint64) string {
	return filepath.Join(s.dir, fmt.Sprintf("%08d.json", page))
}

func (s outcomeStore) page(number uint64) (outcomePage, error) {
	page, ok := s.pages[number]
	if ok {
		return page, nil
	}
	if err := readJSON(s.file(number), &page); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if page == nil {
		page = outcomePage{}
	}
	s.pages[number] = page
	return page, nil
}

// status returns payoutWithheld for a batch whose outcome is unknown.
func (s outcomeStore) status(b ledger.Batch) (payoutStatus, error) {
	page, err := s.page(b.ID / batchesPerPage)
	switch paid, final := page[batchKey(b.ID, b.Anchor)]; {
	case paid:
		return payoutPaid, nil
	case final:
		return payoutUnpaid, nil
	}
	return payoutWithheld, err
}

// add stores the outcomes of the final spends that belong to a batch. A payment is never revoked: it looks foreign
// to a state that lacks its attempt, and on the Internet Computer another transfer can repeat its number.
func (s outcomeStore) add(spends []chains.SeenSpend) error {
	changed := map[uint64]outcomePage{}
	for _, spend := range spends {
		if spend.Batch == 0 || !spend.Final || spend.Outcome == ledger.OutcomeUnclear {
			continue
		}
		number, key, paid := spend.Batch/batchesPerPage, batchKey(spend.Batch, spend.Anchor), spend.Outcome == ledger.OutcomePaid
		page, err := s.page(number)
		if err != nil {
			return err
		}
		if before, ok := page[key]; !ok || paid && !before {
			page[key], changed[number] = paid, page
		}
	}
	for number, page := range changed {
		if err := errors.Join(os.MkdirAll(s.dir, 0o700), atomicfile.SyncDir(filepath.Dir(s.dir))); err != nil {
			return err
		}
		if err := writeJSON(s.file(number), page); err != nil {
			return err
		}
	}
	return nil
}

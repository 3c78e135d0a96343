package guardian

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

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
// have pruned the block by then. For the same reason, the followers keep all spends since the snapshot.
type outcomeStore struct {
	dir   string
	state *ledger.State
	pages map[uint64]outcomePage // those that have been read, by number
}

// outcomePage records, by batchKey, whether the final spend of an anchor has paid its batch.
type outcomePage map[string]bool

// batchKey includes the batch's first payout, because a disaster recovery can give its number and anchor to others.
func (s outcomeStore) batchKey(b ledger.Batch) string {
	key := fmt.Sprintf("%d/%s", b.ID, b.Anchor)
	if len(b.Outflows) == 0 { // A snapshot that members have forged can hold such a batch.
		return key
	}
	if o, _ := s.state.Outflows.Get(b.Outflows[0]); o.Account != "" {
		key += fmt.Sprintf("/%s/%d/%s", o.Account, o.Created, o.Gross)
	}
	return key
}

// outcomes returns the store for the batches of a state. It does not see later changes by another process.
func (g *Guardian) outcomes(state *ledger.State) outcomeStore {
	return outcomeStore{dir: g.at(outcomesDir), state: state, pages: map[uint64]outcomePage{}}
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
	switch paid, final := page[s.batchKey(b)]; {
	case paid:
		return payoutPaid, nil
	case final:
		return payoutUnpaid, nil
	}
	return payoutWithheld, err
}

// paidLater reports whether one of the batches that follow the state has been seen paid.
func (s outcomeStore) paidLater() (bool, error) {
	for ahead := range uint64(2) {
		page, err := s.page(s.state.NextBatch/batchesPerPage + ahead)
		if err != nil {
			return false, err
		}
		for key, paid := range page {
			number, _, _ := strings.Cut(key, "/")
			if id, err := strconv.ParseUint(number, 10, 64); paid && err == nil && id >= s.state.NextBatch {
				return true, nil
			}
		}
	}
	return false, nil
}

// add stores the outcomes of the final spends that belong to a batch. A payment is never revoked: it looks foreign
// to a state that lacks its attempt, and on the Internet Computer another transfer can repeat its number.
func (s outcomeStore) add(spends []chains.SeenSpend) error {
	changed := map[uint64]outcomePage{}
	for _, spend := range spends {
		b, _ := s.state.Batches.Get(spend.Batch)
		if len(b.Outflows) == 0 || !spend.Final || spend.Outcome == ledger.OutcomeUnclear {
			continue
		}
		number, key, paid := b.ID/batchesPerPage, s.batchKey(b), spend.Outcome == ledger.OutcomePaid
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

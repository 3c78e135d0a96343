package guardian

import (
	"crypto/sha256"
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

// outcomeStore holds what the guardian's own chain nodes have shown of each payout. The log cannot be trusted with
// the outcomes, because thieves attest them.
//
// An outcome is never deleted. It matters again when the guardian accepts an older root, and its chain node may
// have pruned the block by then. For the same reason, the followers keep all spends since the snapshot.
type outcomeStore struct {
	dir   string
	state *ledger.State
	pages map[uint64]outcomePage // those that have been read, by number
}

// outcomePage records, by key, whether the final spend of a batch's anchor has paid one of its payouts.
type outcomePage map[string]bool

// key describes the payout, because a disaster recovery can give its batch's number and anchor to other payouts.
func (s outcomeStore) key(b ledger.Batch, payout uint64) string {
	o, _ := s.state.Outflows.Get(payout)
	sum := sha256.Sum256(ledger.Marshal([]any{b.Anchor, payout, o.Account, o.Created, o.Asset, o.Gross, o.To}))
	return fmt.Sprintf("%d/%d/%x", b.ID, payout, sum[:16])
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

// status returns what a batch did for one of its payouts, or payoutWithheld if that is unknown.
func (s outcomeStore) status(b ledger.Batch, payout uint64) (payoutStatus, error) {
	page, err := s.page(b.ID / batchesPerPage)
	switch paid, final := page[s.key(b, payout)]; {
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
		b, _ := s.state.Batches.Get(spend.Batch)
		if len(b.Outflows) == 0 || !spend.Final || !settles(s.state, b, spend.Outcome) {
			continue
		}
		number, paid := b.ID/batchesPerPage, spend.Outcome == ledger.OutcomePaid
		page, err := s.page(number)
		if err != nil {
			return err
		}
		for _, payout := range b.Outflows {
			key := s.key(b, payout)
			if before, ok := page[key]; !ok || paid && !before {
				page[key], changed[number] = paid, page
			}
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

package guardian

import (
	"errors"
	"io/fs"
	"maps"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const collectionsFile = "collections.json"

// seenCollection is the liquidation of an escrow loan. To its liquidator it is like a withdrawal: supply that is
// part of the claim leaves the ledger, and bitcoin arrives outside it.
//
// The record is never deleted. The ledger forgets a collection that it undoes, but thieves may still complete it.
type seenCollection struct {
	Escrow     ledger.AccountID `json:"escrow"`
	Liquidator ledger.AccountID `json:"liquidator"`
	Asset      string           `json:"asset"`
	Repaid     fixed.Int        `json:"repaid"`
	Deadline   uint64           `json:"deadline"`            // ledger time, ms, for the escrow guardians' signatures
	Since      time.Time        `json:"since"`               // when this guardian first saw it
	Confirmed  bool             `json:"confirmed,omitempty"` // the guardian's own node has shown it as final
}

// seenCollections holds collections by transaction ID.
type seenCollections map[string]seenCollection

func (g *Guardian) knownCollections() (seenCollections, error) {
	all := seenCollections{}
	if err := readJSON(g.at(collectionsFile), &all); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return all, nil
}

// add enters the open and the final collections of some states.
func (all seenCollections) add(states ...*ledger.State) {
	for _, s := range states {
		for id, e := range s.Escrows.All() {
			// A liquidation that is repeated after an undo can have the same transaction.
			if c := e.Collection; c != nil && c.Deadline > all[c.TxID].Deadline {
				all[c.TxID] = seenCollection{id, c.Liquidator, e.Contract.Terms.Asset, c.Repaid, c.Deadline, time.Now().UTC(), all[c.TxID].Confirmed}
			}
		}
	}
}

// recordCollections stores the collections and what the last look saw of them, for offline signing. It reports
// whether there are any.
func (g *Guardian) recordCollections(latest *ledger.State) (some bool, err error) {
	old, err := g.knownCollections()
	if err != nil {
		return false, err
	}
	all := maps.Clone(old)
	all.add(g.books, latest)
	for _, spend := range g.observed[ledger.Bitcoin].Spends {
		if c, ok := all[spend.TxID]; ok && spend.Final {
			c.Confirmed = true
			all[spend.TxID] = c
		}
	}
	if maps.Equal(all, old) {
		return len(all) > 0, nil
	}
	return true, writeJSON(g.at(collectionsFile), all)
}

// in reports whether a state has a collection, and whether it has it as final.
func (c seenCollection) in(s *ledger.State, txid string) (listed, final bool) {
	e, _ := s.Escrows.Get(c.Escrow)
	listed = e.Collection != nil && e.Collection.TxID == txid
	return listed, listed && !e.Liquidating()
}

// deductCollections adds to the deductions what liquidators have paid for collections that the closing snapshot
// has not finished. Like a payout, an undecided collection is withheld for a limited time.
func (g *Guardian) deductCollections(deductions map[ledger.AccountID]deduction, closing, latest *ledger.State) error {
	all, err := g.knownCollections()
	if err != nil {
		return err
	}
	all.add(closing, g.books, latest)
	for txid, c := range all {
		_, settled := c.in(closing, txid)
		_, checked := c.in(g.books, txid)
		listed, _ := c.in(latest, txid)
		status := payoutUnpaid
		switch {
		case settled:
			continue
		case c.Confirmed || checked:
			status = payoutPaid
		case listed && time.Since(c.Since) < withholdFor:
			status = payoutWithheld
		case !listed && c.Deadline < closing.Millis: // It was undone before the snapshot.
			continue
		}
		var suspended uint64 // It has left the suspended balance, so offsets credits it whatever the status.
		if e, _ := latest.Escrows.Get(c.Escrow); listed {
			suspended = closing.ClaimSats(c.Asset, e.Collection.Suspended.Amount)
		}
		supplied := less(closing.ClaimSats(c.Asset, c.Repaid), suspended)
		deductions[c.Liquidator] = deductions[c.Liquidator].with(suspended, payoutPaid).with(supplied, status)
	}
	return nil
}

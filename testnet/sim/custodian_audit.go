package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
)

// Custodians counts what the auditor has verified in runs with custodians.
type Custodians struct {
	CoinsKept, CoinsReturned, CustodianFees, CustodianGifts int
	SpentRecalls, UtilizationRecalls                        int
	SpentUnconfirmed                                        int // recalls of coins that were spent in their payout's block
	Defaults, Reimbursements                                int
}

func (c *Custodians) sum(more Custodians) {
	*c = Custodians{
		c.CoinsKept + more.CoinsKept, c.CoinsReturned + more.CoinsReturned, c.CustodianFees + more.CustodianFees, c.CustodianGifts + more.CustodianGifts,
		c.SpentRecalls + more.SpentRecalls, c.UtilizationRecalls + more.UtilizationRecalls, c.SpentUnconfirmed + more.SpentUnconfirmed,
		c.Defaults + more.Defaults, c.Reimbursements + more.Reimbursements,
	}
}

// placementRecord is what the auditor knows of a custodian's newest placement.
type placementRecord struct {
	phase    ledger.PlacementPhase
	coin     string
	feeAt    uint64 // the lowest Bitcoin height at which the next fee can be due
	deadline uint64 // the earliest ledger time of a default, ms
}

// placedCoin is an output to a custodian that some best chain has had.
type placedCoin struct {
	to           string
	height       uint64 // at which it was first seen
	spent, early bool   // in some best chain; and already when it was first seen
}

// custodian returns the custodian of an account, or nil.
func (a *auditor) custodian(id ledger.AccountID) *custodian {
	if i := slices.IndexFunc(a.s.custodians, func(c *custodian) bool { return c.account == id }); i >= 0 {
		return a.s.custodians[i]
	}
	return nil
}

// readPlacedCoins records the payouts to custodians in the best chain, and whether they are spent.
func (a *auditor) readPlacedCoins() {
	for id, t := range a.txs[ledger.Bitcoin] {
		for i, p := range t.pays {
			if slices.ContainsFunc(a.s.custodians, func(c *custodian) bool { return c.signer.Address == p.To }) {
				coin := fmt.Sprintf("%s:%d", id, i)
				if a.placed[coin] == nil {
					a.placed[coin] = &placedCoin{to: p.To, height: a.s.btc.Height(), early: a.consumed(coin)}
				}
				a.placed[coin].spent = a.placed[coin].spent || a.consumed(coin)
			}
		}
	}
}

func (a *auditor) consumed(coin string) bool {
	return len(must(a.s.btc.Consumed(ctx, []string{coin}))) > 0
}

// custodianEvent checks the phases and fees of a placement against the chain and the clock.
func (a *auditor) custodianEvent(e ledger.Event) error {
	c, v, rep := a.custodian(e.Account), a.s.reference, &a.s.rep
	switch {
	case a.s.cfg.Custodians && v.HaltOf("btc") != "":
		return fmt.Errorf("bitcoin is halted in a run with custodians: %s", v.HaltOf("btc"))
	case c == nil:
	case e.Name == ledger.EventLiquidated && c.phase == ledger.PlacementDefaulted:
		rep.Reimbursements++
	case e.Name == ledger.EventCustodianFee:
		if c.phase != ledger.PlacementKept || a.s.btc.Height() < c.feeAt {
			return fmt.Errorf("custodian %s earns a fee at height %d with %+v", c.account, a.s.btc.Height(), c.placementRecord)
		}
		c.feeAt += ledger.PlacementFeeBlocks
		rep.CustodianFees++
	case e.Name == ledger.EventPlacement:
		phase, reason, _ := strings.Cut(e.Note, " ")
		return a.phaseEntered(c, ledger.PlacementPhase(phase), ledger.RecallReason(reason))
	}
	return nil
}

func (a *auditor) phaseEntered(c *custodian, phase ledger.PlacementPhase, reason ledger.RecallReason) error {
	v, rep, was := a.s.reference, &a.s.rep, c.phase
	p, _ := v.Placements.Get(c.account)
	switch c.phase = phase; phase {
	case ledger.PlacementKept:
		k := a.placed[p.Outpoint]
		if k == nil || k.to != c.signer.Address || c.coin == p.Outpoint {
			return fmt.Errorf("custodian %s keeps %s, which is no new payout to them", c.account, p.Outpoint)
		}
		c.coin, c.feeAt = p.Outpoint, min(k.height, p.Kept)+ledger.PlacementFeeBlocks
		rep.CoinsKept++
	case ledger.PlacementDue:
		c.deadline = v.Millis + returnSeconds*1000
		switch k := a.placed[c.coin]; {
		case was != ledger.PlacementKept || reason == ledger.RecallSpent && !k.spent:
			return fmt.Errorf("coin %s is recalled as %s from %s, and the chain has had %+v", c.coin, reason, was, k)
		case reason == ledger.RecallSpent && k.early:
			rep.SpentUnconfirmed++
		case reason == ledger.RecallSpent:
			rep.SpentRecalls++
		case reason == ledger.RecallUtilization:
			rep.UtilizationRecalls++
		}
	case ledger.PlacementDefaulted:
		if was != ledger.PlacementDue || v.Millis < c.deadline {
			return fmt.Errorf("custodian %s defaults from %s at %d, with the deadline %d", c.account, was, v.Millis, c.deadline)
		}
		rep.Defaults++
	case ledger.PlacementEnded:
		if c.conduct <= returnsEarly && was == ledger.PlacementDue {
			rep.CoinsReturned++
		}
	}
	return nil
}

// placementsAtRest checks that every coin which is spent or recalled has been returned or reimbursed. The check of the
// queue covers a placement that is SENDING.
func (a *auditor) placementsAtRest() (err error) {
	for id, p := range a.s.reference.Placements.All() {
		if p.Phase != ledger.PlacementSending && (p.Phase != ledger.PlacementKept || a.consumed(p.Outpoint)) {
			err = errors.Join(err, fmt.Errorf("the placement of %s is %s, and its coin is spent: %t", id, p.Phase, a.consumed(p.Outpoint)))
		}
	}
	return err
}

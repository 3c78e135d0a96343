package sim

import "github.com/coffer-network/coffer/ledger"

// archived is the auditor's copy of the records that have left the reference ledger.
type archived struct {
	head     ledger.ArchiveHead
	inflows  map[string]ledger.Inflow
	outflows map[uint64]ledger.Outflow
}

// keepArchived stores the segment of a log entry, if it has one, and verifies that the ledger commits to it.
func (a *auditor) keepArchived(g *ledger.Segment) {
	if g != nil {
		a.archived.head = a.archived.head.Next(g.Digest())
		for _, in := range g.Inflows {
			a.archived.inflows[in.ID] = in
		}
		for _, o := range g.Outflows {
			a.archived.outflows[o.ID] = o
		}
	}
	if a.archived.head != a.s.reference.Archive {
		a.s.fail("the archive's head at height %d does not match its segments", a.s.reference.Height)
	}
}

// inflowRecord returns a deposit from the reference ledger or its archive.
func (a *auditor) inflowRecord(id string) (ledger.Inflow, bool) {
	if in, ok := a.s.reference.Inflows.Get(id); ok {
		return in, true
	}
	in, ok := a.archived.inflows[id]
	return in, ok
}

// outflowRecord returns a payout from the reference ledger or its archive.
func (a *auditor) outflowRecord(id uint64) (ledger.Outflow, bool) {
	if o, ok := a.s.reference.Outflows.Get(id); ok {
		return o, true
	}
	o, ok := a.archived.outflows[id]
	return o, ok
}

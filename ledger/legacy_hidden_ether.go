package ledger

import (
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// countEtherMillis lets members attest the ether at an address after its sweep has become final.
const countEtherMillis = 120_000

// hidesEther reports whether a halt or a member's pause has held up a sweep or return of one of the account's
// addresses on an EVM network. Members cannot count ether there until it is final (NativeReceived), so the
// ledger cannot know whether a top-up has arrived, and treats this as an outage for the account.
// In protocol version 5 only a return hides ether, and from version 6 on nothing does.
func hidesEther(q *lending.QueuedPayouts, s *State, id AccountID) bool {
	if s.Has(core.EtherDuringReturns) {
		return false
	}
	if q.Unswept == nil {
		q.Unswept = map[AccountID]bool{}
		open, pausedUntil := s.Queue.keys(), uint64(0)
		for _, p := range s.Pauses.All() {
			pausedUntil = max(pausedUntil, p.Until)
		}
		for batch := range s.Live.All() {
			open = append(open, s.Batches.row(batch).Outflows...)
		}
		for _, outflow := range open {
			o := s.Outflows.rw.Row(outflow)
			hides := o.Kind == OutflowReturn || o.Kind == OutflowSweep && !s.Has(core.EtherDuringSweeps)
			if !hides || o.Created >= pausedUntil && !s.haltedFor(o.Asset) {
				continue
			}
			asset, _ := s.Asset(o.Asset)
			if ether, _ := s.Native(asset.Chain); ether.IsNative() && s.Pools.has(ether.ID) || o.Return != nil {
				q.Unswept[s.Watched.at(asset.Chain+"/"+o.From).Account] = true
			}
		}
	}
	return q.Unswept[id]
}

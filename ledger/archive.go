package ledger

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// From protocol version 4 on, deposits, payouts and batches leave the state a day after they have finished.
// The log entry that removes them returns them as a Segment, which nodes keep for their API. The state keeps
// the head of the segments' hash chain, and a tombstone for everything that must not be counted again.
//
// The step scans the state's records instead of keeping an index by time. It runs once an hour, and once a
// minute only while it finds a full segment. An index would need a conversion, and records that are still
// needed would collect at its front.

const (
	// ArchiveAfterMillis is how long the state keeps every finished record.
	ArchiveAfterMillis = core.DayMillis
	archiveEveryMillis = core.HourMillis
	archiveAgainMillis = 60_000 // after a full segment

	// A segment is full with this many records or bytes. A batch and its payouts are never split.
	segmentRecords = 4096
	segmentBytes   = 4 << 20
	// MaxSegmentBytes bounds the encoding of a Segment. The batch that fills a segment has at most 64
	// transactions of 100 inputs and 100 outputs, which take less than 3 MiB.
	MaxSegmentBytes = 16 << 20
)

// Segment holds the finished records that one log entry has removed from the state. Each list is in
// ascending order of IDs.
type Segment struct {
	Number   uint64    `cbor:"1,keyasint"` // counted from 1
	Height   uint64    `cbor:"2,keyasint"` // of the log entry
	Inflows  []Inflow  `cbor:"3,keyasint"`
	Outflows []Outflow `cbor:"4,keyasint"`
	Batches  []Batch   `cbor:"5,keyasint"`
}

// Digest returns the SHA-256 of the segment's encoding.
func (g *Segment) Digest() Hash { return sha256.Sum256(Marshal(g)) }

// ArchiveHead commits to all segments. Their digests alone suffice to verify it, so a node can check any
// segment without having the others.
type ArchiveHead struct {
	Segments uint64 `cbor:"1,keyasint"`
	Hash     Hash   `cbor:"2,keyasint"`
}

// Next returns the head after one more segment.
func (h ArchiveHead) Next(digest Hash) ArchiveHead {
	return ArchiveHead{h.Segments + 1, sha256.Sum256(slices.Concat([]byte("coffer/archive/1"), h.Hash[:], digest[:]))}
}

// BatchDone reports whether a batch is done, which includes one that has been archived.
func (s *State) BatchDone(id uint64) bool {
	if b := s.Batches.row(id); b != nil {
		return b.Done
	}
	return id != 0 && id < s.NextBatch
}

// archiveIfDue runs the archiving step if its time has come.
func (x *execution) archiveIfDue() {
	if s := x.s; s.Has(core.Archiving) && s.Millis >= s.ArchiveDue {
		s.ArchiveDue = s.Millis + archiveEveryMillis
		x.containedTask("archive", func(x *execution) { x.s.archive() })
	}
}

// archive removes one segment of finished records from the state.
func (s *State) archive() {
	f := finished{state: s, Segment: &Segment{Number: s.Archive.Segments + 1, Height: s.Height + 1}}
	f.findNeeded()
	f.findPayouts()
	f.findDeposits()
	if f.records == 0 {
		return
	}
	if f.full() {
		s.ArchiveDue = s.Millis + archiveAgainMillis
	}
	for _, b := range f.Batches {
		s.Batches.delete(b.ID)
		for _, txid := range s.possiblyConfirmed(b) {
			s.Tombstones.rw.Add(transactionTombstone(txid))
		}
	}
	for _, o := range f.Outflows {
		s.Outflows.rw.Delete(o.ID)
		if o.State == Paid && o.Account != "" {
			s.keepPaid(o)
		}
	}
	for _, in := range f.Inflows {
		s.Inflows.rw.Delete(in.ID)
		s.Tombstones.rw.Add(custody.DepositTombstone(in.ID))
	}
	s.Archive, s.archived = s.Archive.Next(f.Digest()), f.Segment
}

// possiblyConfirmed returns the Bitcoin transaction of a batch that has confirmed, or all of its transactions if
// its payouts no longer tell which.
func (s *State) possiblyConfirmed(b Batch) (txids []string) {
	for _, a := range b.Attempts {
		if a.Bitcoin != nil {
			txids = append(txids, a.Bitcoin.TxID())
		}
	}
	for _, id := range b.Outflows {
		if o := s.Outflows.rw.Row(id); o.Batch == b.ID && b.Held == 0 && slices.Contains(txids, o.TxID) {
			return []string{o.TxID}
		}
	}
	return txids
}

// keepPaid keeps what the ledger must remember of a user's paid payout: that a simple loan may continue after
// it, and that its transaction is no reason for a debit (MayDebit).
func (s *State) keepPaid(o Outflow) {
	l := s.Loans.at(o.Account)
	if i := slices.Index(l.payouts(), o.ID); i >= 0 {
		l.ArchivedPaid[i] = o.ID
		s.Loans.put(o.Account, l)
	}
	if asset, _ := s.Asset(o.Asset); !IsUTXO(asset.Chain) {
		s.Tombstones.rw.Add(payoutTombstone(debitKey(o.Asset, o.TxID, o.Account)))
	}
}

func payoutTombstone(debitKey string) string { return "payout/" + debitKey }

func transactionTombstone(txid string) string { return "transaction/" + txid }

// ArchivedTransaction reports whether a confirmed Bitcoin transaction is that of an archived batch. It lets a guardian
// that has missed a part of the log tell a payout from a theft.
func (s *State) ArchivedTransaction(txid string) bool {
	return s.Tombstones.rw.Has(transactionTombstone(txid))
}

// WithArchived returns a frozen copy of s that also has the records of the segments. The copy is only for
// reading: it does not pass Check, and must not execute commands.
func (s *State) WithArchived(segments []*Segment) *State {
	v := s.View()
	for _, g := range segments {
		for _, in := range g.Inflows {
			v.Inflows.rw.Put(in.ID, in)
		}
		for _, o := range g.Outflows {
			v.Outflows.rw.Put(o.ID, o)
		}
		for _, b := range g.Batches {
			v.Batches.put(b.ID, b)
		}
	}
	return v.Frozen()
}

// finished collects the records of a segment. It does not change the state.
type finished struct {
	*Segment
	state          *State
	records, bytes int

	// What the rest of the state still refers to.
	neededDeposits map[string]bool
	neededPayouts  map[uint64]bool
	neededBatches  map[uint64]bool
}

func (f *finished) full() bool { return f.records >= segmentRecords || f.bytes >= segmentBytes }

func (f *finished) count(record any) {
	f.records, f.bytes = f.records+1, f.bytes+len(storage.Marshal(record))
}

func (f *finished) old(millis uint64) bool { return millis+ArchiveAfterMillis < f.state.Millis }

func (f *finished) closed(o *Outflow) bool {
	return (o.State == Paid || o.State == Refunded) && f.old(o.Closed)
}

func (f *finished) findNeeded() {
	s := f.state
	f.neededDeposits, f.neededPayouts, f.neededBatches = map[string]bool{}, map[uint64]bool{}, map[uint64]bool{}
	for key := range s.Recent.All() {
		_, _, id := custody.SplitRecent(key)
		f.neededDeposits[id] = true
	}
	for _, ids := range s.Waiting.All() {
		for _, id := range ids {
			f.neededDeposits[id], f.neededPayouts[s.Inflows.at(id).Outflow] = true, true
		}
	}
	for _, id := range slices.Concat(s.Live.keys(), s.OnHold.keys()) {
		f.neededBatches[id], f.neededDeposits[s.Batches.row(id).Anchor] = true, true
	}
	for _, o := range s.Outflows.All() {
		if !f.closed(&o) {
			f.neededPayouts[o.After] = true
			for _, id := range o.Carries {
				f.neededDeposits[id] = true
			}
		}
	}
	for _, d := range s.Draws.All() {
		f.neededPayouts[d.Outflow] = true
	}
	for _, id := range s.FreeRefunds.All() { // They cost their owners nothing, so they are forgotten instead.
		f.neededPayouts[id] = true
	}
	for _, culprit := range s.Blamed.All() {
		f.neededBatches[culprit.Newest.Batch] = true
	}
}

// findPayouts collects batches, oldest first, each with the payouts whose last batch it is. A batch that
// stays keeps all payouts that it ever had, so the state never has a batch without its payouts, nor a paid
// payout without its batch.
func (f *finished) findPayouts() {
	s := f.state
	needed := func(id uint64) bool { return f.neededPayouts[id] || !f.closed(s.Outflows.rw.Row(id)) }
	defer func() { slices.SortFunc(f.Outflows, func(a, b Outflow) int { return cmp.Compare(a.ID, b.ID) }) }()
	for id, b := range s.Batches.All() {
		if f.full() {
			return
		}
		ceremony := !b.MovesFunds() && s.Next != nil // The next epoch refers to the batches that prepare it.
		// Before protocol version 4, a disaster recovery could leave a batch 0, which has no attempts.
		if id == 0 || !b.Done || ceremony || f.neededBatches[id] || !f.old(b.Newest().Millis) || slices.ContainsFunc(b.Outflows, needed) {
			for _, payout := range b.Outflows {
				f.neededPayouts[payout] = true
			}
			continue
		}
		f.Batches = append(f.Batches, b)
		f.count(b)
		for _, payout := range b.Outflows {
			if o := s.Outflows.at(payout); o.Batch == id {
				f.Outflows = append(f.Outflows, o)
				f.count(o)
			}
		}
	}
	for id, o := range s.Outflows.All() {
		if f.full() {
			return
		}
		if o.Batch == 0 && !needed(id) {
			f.Outflows = append(f.Outflows, o)
			f.count(o)
		}
	}
}

func (f *finished) findDeposits() {
	for id, in := range f.state.Inflows.All() {
		if f.full() {
			return
		}
		if (in.State == InflowCredited || in.State == InflowSuspense || in.State == InflowSmall) && f.old(in.Millis) && !f.neededDeposits[id] {
			f.Inflows = append(f.Inflows, in)
			f.count(in)
		}
	}
}

// checkArchive verifies that only the versions that archive have traces of it, and that no deposit is both
// in the state and archived.
func (s *State) checkArchive() error {
	if !s.Has(core.Archiving) && (s.Archive != ArchiveHead{} || s.Tombstones.Len() > 0) {
		return fmt.Errorf("records have been archived under protocol version %d", s.Version)
	}
	for id := range s.Inflows.All() {
		if s.Tombstones.rw.Has(custody.DepositTombstone(id)) {
			return fmt.Errorf("deposit %s is in the state and archived", id)
		}
	}
	return nil
}

package plan

import (
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// Job is one signature that the newest attempt of an open batch needs and of
// which a member is a possible party.
type Job struct {
	Batch   ledger.Batch
	Attempt ledger.Attempt
}

// Key names the job's attempt.
func (j Job) Key() AttemptKey { return AttemptKey{j.Batch.ID, j.Attempt.K} }

// AttemptKey names an attempt.
type AttemptKey struct{ Batch, Attempt uint64 }

// Signing says for which attempts self should hold or make signatures now:
// batches that are open, whose anchor is not seen spent, and on whose roster
// self stands. Oldest first. A pause and a halt stop payments, an asset's its own;
// test signatures of an eviction that a halt is the reason for go on.
func Signing(v *ledger.State, self ledger.MemberID) []Job {
	var jobs []Job
	_, _, paused := v.PausedBy()
	stopped := paused || v.OutflowsHalt != ""
	for id := range v.Live.All() {
		b, ok := v.Batches.Get(id)
		if !ok || b.Spent != nil || b.Kind == ledger.BatchKeygen || b.Kind == ledger.BatchReshare || stopped && b.Kind == ledger.BatchPay && !v.Evacuates(b) {
			continue
		}
		if b.Kind == ledger.BatchPay && v.Halts(b) != "" {
			continue // whoever signs it now stops
		}
		a := b.Newest()
		if !slices.Contains(a.Roster, self) || v.Superseded(a) {
			continue
		}
		jobs = append(jobs, Job{b, a})
	}
	return jobs
}

// KeygenTask is a key whose next generation a member is to make.
type KeygenTask struct {
	Key     ledger.NextKey
	Attempt ledger.Attempt
}

// Keygens says which keygen sessions are planned with self among them and
// not answered by it.
func Keygens(v *ledger.State, self ledger.MemberID) []KeygenTask {
	if v.Next == nil || v.Opening != nil {
		return nil
	}
	var ts []KeygenTask
	for _, k := range v.Next.Keys {
		b, ok := v.Batches.Get(k.Batch)
		if ok && !b.Done && !slices.Contains(k.Ready, self) && (slices.Contains(b.Newest().Roster, self) || slices.Contains(b.Newest().Dealers, self)) {
			ts = append(ts, KeygenTask{k, b.Newest()})
		}
	}
	return ts
}

// Broadcasts says which batches wait for their anchor to be spent.
func Broadcasts(v *ledger.State) []ledger.Batch {
	var bs []ledger.Batch
	for id := range v.Live.All() {
		if b, ok := v.Batches.Get(id); ok && b.Kind == ledger.BatchPay && b.Spent == nil {
			bs = append(bs, b)
		}
	}
	return bs
}

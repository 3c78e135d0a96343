package plan

import (
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// Job is the newest attempt of an open batch, which a member may have to sign.
type Job struct {
	Batch   ledger.Batch
	Attempt ledger.Attempt
}

// Key returns the key of the job's attempt.
func (j Job) Key() AttemptKey { return AttemptKey{j.Batch.ID, j.Attempt.K} }

// AttemptKey identifies an attempt.
type AttemptKey struct{ Batch, Attempt uint64 }

// Signing returns the attempts that self should sign now, oldest first: those of open batches whose anchor is not known
// to be spent and whose roster includes self. A pause or a halt stops all payments except evacuations, and an asset's
// halt stops that asset's payments. Test signatures continue, because the eviction that follows a halt needs them.
// The permits and collections of escrows stop when EscrowStopped says so.
func Signing(v *ledger.State, self ledger.MemberID) []Job {
	var jobs []Job
	_, _, paused := v.PausedBy()
	stopped := paused || v.OutflowsHalt != ""
	for id := range v.Live.All() {
		b, ok := v.Batches.Get(id)
		if !ok || b.Spent != nil || b.Kind == ledger.BatchKeygen || b.Kind == ledger.BatchReshare || stopped && b.Kind == ledger.BatchPay && !v.Evacuates(b) {
			continue
		}
		if b.Kind == ledger.BatchPay && v.Halts(b) != "" || b.Kind == ledger.BatchEscrow && v.EscrowStopped(b) != "" {
			continue // This also ends signing sessions that are in progress.
		}
		a := b.Newest()
		if !slices.Contains(a.Roster, self) || v.Superseded(a) {
			continue
		}
		jobs = append(jobs, Job{b, a})
	}
	return jobs
}

// KeygenTask is a key whose next generation a member has to help create.
type KeygenTask struct {
	Key     ledger.NextKey
	Attempt ledger.Attempt
}

// Keygens returns the planned key generation and resharing sessions in which self takes part, and for which
// it has not yet attested its share.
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

// Broadcasts returns the open payment batches whose anchor is not spent yet.
func Broadcasts(v *ledger.State) []ledger.Batch {
	var bs []ledger.Batch
	for id := range v.Live.All() {
		if b, ok := v.Batches.Get(id); ok && b.Kind == ledger.BatchPay && b.Spent == nil {
			bs = append(bs, b)
		}
	}
	return bs
}

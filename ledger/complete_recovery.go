package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// A complete recovery continues from a history that contains the plan of every signature (spec: consensus §6.6.1).
// No unknown transaction can exist, so open batches keep their anchors. The key shares may have come from
// backups, so they are refreshed before anything is signed.

// CompleteRecovery is the feature that Recover requires.
const CompleteRecovery = core.CompleteRecovery

// skippedAttestations is how many sequence numbers of each member a recovery skips: 13 years of ten a second. A dropped
// attestation must not be replayed, because its batch's number is given to another batch, which it could report as unpaid.
const skippedAttestations = 1 << 32

// MayRecover returns the reason why no complete recovery can start from this state, or nil.
func (s *State) MayRecover() error {
	switch {
	case !s.Has(CompleteRecovery):
		return fmt.Errorf("a complete recovery requires protocol version %d, but the cluster runs version %d", CompleteRecovery.Since(), s.Version)
	case s.quenching():
		return errors.New("an earlier disaster recovery is still in progress, so transactions of its lost history may still confirm")
	}
	_, err := s.AfterQuench(nil)
	return err
}

// Recover applies a complete recovery at the next height. As with Quench, a new Raft log begins
// after it. After an error, s is unchanged.
func (s *State) Recover(p RecoveryProof) (Result, error) {
	if err := s.MayRecover(); err != nil {
		return Result{}, err
	}
	if size := len(p.Command()); size > MaxCommand {
		return Result{}, fmt.Errorf("the proof has %d bytes, but the limit is %d", size, MaxCommand)
	}
	next, err := s.certifiedRecovery(p.Certificate, p.Gone)
	if err != nil {
		return Result{}, err
	}
	for _, w := range p.Witnesses {
		if !w.Verify(p.Certificate.Approval) {
			return Result{}, fmt.Errorf("the statement of witness %s is invalid or is for another history", w.Signature.Member)
		}
	}
	if err := s.CheckWitnesses(p.Witnesses); err != nil {
		return Result{}, err
	}
	return s.applyRecovery(next, p)
}

// TryRecovery returns the reason why Recover would fail even with a valid proof, or nil. It does not change s.
func (s *State) TryRecovery(gone []MemberID) error {
	next, err := s.AfterQuench(gone)
	if err := cmp.Or(s.MayRecover(), err); err != nil {
		return err
	}
	_, err = s.View().applyRecovery(next, RecoveryProof{Certificate: Certificate{Approval: s.QuenchApproval(next)}, Gone: gone})
	return err
}

func (s *State) applyRecovery(next Epoch, p RecoveryProof) (Result, error) {
	x := &execution{s: s, verdicts: computed{}}
	if code := x.guarded(succeeds(func(x *execution) { x.recoverCompletely(next, p) }), func() {}); code != OK {
		return Result{}, fmt.Errorf("the recovery cannot be applied to this ledger state: %v", x.panics)
	}
	return x.close(p.Command(), OK, false, false), nil
}

func (x *execution) recoverCompletely(next Epoch, p RecoveryProof) {
	s := x.s
	if n, queued := s.Next, s.Changes; n != nil && n.Kind != NextRollback {
		x.committee().DropNext(DroppedByQuench)
		s.Changes = slices.Concat([]SeatChange{*n.Change}, n.Companions, queued) // They start again without another vote.
	}
	x.enterRecoveryEpoch(next, p.Certificate)
	committeeOf(s).RefitChanges(p.Gone)
	s.Recovered = append(slices.Clip(s.Recovered), next.Number)
	x.queueRefresh()
	if err := committeeOf(s).CheckCommittee(); err != nil {
		panic(err) // For example, too few members without a quarantine remain.
	}
	for _, id := range s.Seats.keys() {
		seat := s.Seats.at(id)
		seat.Seq += min(skippedAttestations, ^seat.Seq) // It must not overflow.
		s.Seats.put(id, seat)
	}
	for _, pool := range s.Pools.rw.Keys() {
		s.extendGrace(pool) // A repayment may have been dropped, however short the outage was.
	}
	x.emit(Event{Name: "recovered", Note: next.MembersHash().String()})
}

// restored reports whether the key shares that an epoch made predate a complete recovery. They never sign again.
func (s *State) restored(epoch uint64) bool {
	return len(s.Recovered) > 0 && epoch <= s.Recovered[len(s.Recovered)-1]
}

// AwaitsRefresh reports whether signing waits for the new key shares that follow a complete recovery.
func (s *State) AwaitsRefresh() bool {
	return len(s.Recovered) > 0 && slices.ContainsFunc(s.Infos.at(s.Epoch().Number).Keys, func(g Generation) bool { return s.restored(g.Epoch) })
}

// resumeAfterRecovery is called when an epoch that had restored key shares has ended. It restarts the timeouts of
// payouts, which would otherwise be refunded or cancelled for the time during which nobody could sign.
func (s *State) resumeAfterRecovery(ended Epoch) {
	for _, id := range s.Queue.keys() {
		o := s.Outflows.at(id)
		o.Waited = s.Millis
		s.Outflows.rw.Put(id, o)
	}
	for _, id := range s.Live.keys() {
		b := s.Batches.at(id)
		b.Planned = s.Millis
		s.Batches.put(id, b)
	}
	for _, outpoint := range s.Coins.rw.Keys() {
		if k := s.Coins.at(outpoint); k.State == CoinFrozen {
			k.Frozen = s.Millis // Its batch would lose it, although a signed transaction may spend it.
			s.Coins.rw.Put(outpoint, k)
		}
	}
	// If another change went first, the recovery's refresh would revert its thresholds. The next tick queues a new
	// one if a key still needs it.
	s.Changes = slices.DeleteFunc(slices.Clone(s.Changes), func(c SeatChange) bool { return c.Kind == ChangeRefresh && c.Row == ended.Row() })
}

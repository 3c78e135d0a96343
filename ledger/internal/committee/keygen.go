package committee

import (
	"crypto/sha256"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// KeygenMillis is the shortest deadline of one keygen attempt: with three members
// computing on one core each it takes about one minute.
const KeygenMillis = 600_000

// PlanFirstEpoch starts the first key generation as soon as every genesis member has attested its
// clock (spec: signing §6).
func (x *Execution) PlanFirstEpoch() {
	s := x.State
	if *s.Next != nil {
		return
	}
	for _, m := range s.Epoch().Members {
		if s.Seats.At(m.ID.String()).Millis == 0 {
			return
		}
	}
	next := s.Epoch()
	next.Number = 1
	*s.LastEpoch = 1
	*s.Next = &NextEpoch{Epoch: next, Keys: []NextKey{{Key: KeyECDSA1}, {Key: KeyEd255191}}}
	for i := range (*s.Next).Keys {
		x.planKeygen(i)
	}
}

// planKeygen plans the next try of a key's generation by all members.
func (x *Execution) planKeygen(i int) {
	s, millis := x.State, uint64(KeygenMillis)
	if s.Has(core.LongKeygen) { // No vote can correct a time that is too short, so the minimum stays.
		millis = max(millis, s.Params.TrySeconds*1000)
	}
	x.planTry(i, batches.BatchKeygen, batches.Attempt{Deadline: s.Millis + millis})
}

// nextTry plans another try of a key that is being made or reshared.
func (x *Execution) nextTry(i int) {
	if (*x.State.Next).Expires() {
		x.planReshare(i)
		return
	}
	x.planKeygen(i)
}

// planTry plans a key's next session among all members of the next epoch. It discards the record of
// the earlier try, whose staged key shares members wipe only once they hold a certificate.
func (x *Execution) planTry(i int, kind batches.BatchKind, a batches.Attempt) {
	s := x.State
	k, e := (*s.Next).Keys[i], (*s.Next).Epoch
	b, ok := s.Batches.Get(k.Batch)
	if !ok || k.Batch == 0 && s.Has(core.DroppedRollback) { // Earlier versions may have left an empty batch 0.
		b = batches.Batch{ID: *s.NextBatch, Kind: kind, Key: k.Key}
		*s.NextBatch++
	}
	for _, t := range k.Tests {
		s.CloseBatch(t)
	}
	k = NextKey{Key: k.Key, Batch: b.ID, Epoch: e.Number, Try: k.Try + 1, Blamed: k.Blamed}
	s.setNextKey(i, k)
	b.Attempts, b.Done = nil, false
	a.K, a.Kind, a.Epoch, a.M, a.Try, a.Roster = k.Try, batches.AttemptFirst, e.Number, e.M, k.Try, MemberIDs(e)
	x.OpenAttempt(b, a)
}

// planTests plans test signatures of a staged key so that every member signs in
// at least one.
func (x *Execution) planTests(i int) {
	s := x.State
	k := (*s.Next).Keys[i]
	k.Tests, k.Tested = nil, nil
	old := s.Epoch()
	fresh := func(m core.MemberID) bool { return (*s.Next).Expires() && (!old.Has(m) || s.Quarantined(m)) }
	for _, roster := range testRosters((*s.Next).Epoch, fresh) {
		id := x.planTest(k.generation(*s.Next), (*s.Next).Epoch, roster)
		k.Tests = append(k.Tests, id)
		k.Tested = append(k.Tested, TestSeen{Batch: id})
	}
	s.setNextKey(i, k)
}

// PlanActiveTests plans test signatures again after an activation, with the activated key shares.
// They prove that older shares may be wiped.
//
// After a key rotation nothing is wiped, and all moves and payouts wait for these tests. Any m
// members may therefore make them, and only the new keys are tested. Every member has already
// signed with its new shares before the activation.
func (x *Execution) PlanActiveTests() {
	e := x.State.Epoch()
	info := x.State.Infos.At(e.Number)
	for _, g := range info.Keys {
		switch {
		case info.Kind != NextRekey:
			for _, roster := range testRosters(e, x.State.Quarantined) {
				info.Tests = append(info.Tests, x.planTest(g, e, roster))
			}
		case g.Epoch == e.Number:
			info.Tests = append(info.Tests, x.planTest(g, e, MemberIDs(e)))
		}
	}
	x.State.Infos.Put(e.Number, info)
}

func (x *Execution) planTest(g Generation, e core.Epoch, roster []core.MemberID) uint64 {
	s := x.State
	b := batches.Batch{ID: *s.NextBatch, Kind: batches.BatchTest, Key: g.Key}
	*s.NextBatch++
	// No chain can parse this as a transaction: the domain is inside the hash.
	b.Digest = sha256.Sum256(append([]byte("coffer/test-signature/1"), storage.Marshal([]any{*s.Cluster, g.Key, e.Number, s.Head, b.ID})...))
	x.OpenAttempt(b, batches.Attempt{Kind: batches.AttemptFirst, Epoch: g.Epoch, M: e.M, Try: g.Try, Roster: roster})
	return b.ID
}

// testRosters returns signing committees of m members that together include every member. A fresh
// member, one in quarantine, signs with m−1 that are not, if there are enough of those.
func testRosters(e core.Epoch, fresh func(core.MemberID) bool) [][]core.MemberID {
	var old, new []core.MemberID
	for _, m := range e.Members {
		if fresh(m.ID) {
			new = append(new, m.ID)
		} else {
			old = append(old, m.ID)
		}
	}
	var rs [][]core.MemberID
	covered := 0 // of old
	for _, m := range new {
		start := min(covered, max(len(old)-(e.M-1), 0))
		rs = append(rs, core.WithMember(old[start:min(start+e.M-1, len(old))], m))
		covered = max(covered, start+e.M-1)
	}
	for ; covered < len(old); covered += e.M {
		start := max(min(covered, len(old)-e.M), 0)
		rs = append(rs, old[start:min(start+e.M, len(old))])
	}
	for i, r := range rs { // Fill up the committees if too few members are out of quarantine.
		rs[i] = slices.Clone(r)
		for _, m := range MemberIDs(e) {
			if len(rs[i]) < e.M {
				rs[i] = core.WithMember(rs[i], m)
			}
		}
	}
	return rs
}

func MemberIDs(e core.Epoch) []core.MemberID {
	ids := make([]core.MemberID, e.N())
	for i, m := range e.Members {
		ids[i] = m.ID
	}
	return ids
}

func (s *State) setNextKey(i int, k NextKey) {
	n := **s.Next
	n.Keys = slices.Clone(n.Keys)
	n.Keys[i] = k
	*s.Next = &n
}

// nextReady reports whether every member of the next epoch holds every key and has attested every test.
func (s *State) nextReady() bool {
	for _, k := range (*s.Next).Keys {
		if len(k.Ready) != (*s.Next).Epoch.N() || len(k.Tests) == 0 {
			return false
		}
		for _, t := range k.Tested {
			if len(t.Members) != (*s.Next).Epoch.N() {
				return false
			}
		}
	}
	return true
}

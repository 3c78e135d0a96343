package node

import (
	"slices"
	"testing"
	"time"

	"github.com/btcsuite/btcd/btcec/v2"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/upgrade"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// An open loan keeps its guardians. Their older watchers stop at the decision, and nobody can liquidate the loan then.
func TestNodesWaitForTheGuardiansOfOpenEscrowLoans(t *testing.T) {
	l := plantest.ActiveEscrowWith(t, func(g *ledger.Genesis) { g.Version = previousRules })
	v, now := l.State, time.Unix(1_800_000_000, 0)
	r, err := upgrade.Open(upgrade.Config{
		Store: workertest.Notes{}, Clock: func() time.Time { return now }, Peer: func(ledger.MemberID) upgrade.Peer { return upgrade.Peer{} },
	})
	noError(t, err)
	now = now.Add(oneDay)
	if len(r.Wait(v).Reasons) == 0 {
		t.Fatal("the loan's guardians are not awaited while they are appointed")
	}

	v.Params.EscrowGuardians = nil // A vote replaces the guardians, and only the new ones upgrade.
	for secret := range byte(3) {
		key, _ := btcec.PrivKeyFromBytes([]byte{101 + secret})
		g := testGuardian{key}
		v.Params.EscrowGuardians = append(v.Params.EscrowGuardians, g.key())
		beat := ledger.Heartbeat{Guardian: g.key(), Watcher: g.key(), Delegation: g.sign(t, ledger.WatcherDigest(g.key())), Millis: v.Millis}
		r.HearGuardian(v, beat, upgrade.FormatReport(ledger.NewestRules, g.sign(t, upgrade.ReportDigest(v.Cluster, g.key(), v.Millis, ledger.NewestRules))))
	}
	l.WantPhase(ledger.EscrowActive)
	terms := l.Record().Contract.Terms
	if slices.ContainsFunc(terms.Guardians, func(key string) bool { return slices.Contains(v.Params.EscrowGuardians, key) }) {
		t.Fatal("the sets overlap")
	}
	if len(r.Wait(v).Reasons) == 0 {
		t.Errorf("the node votes, although an open loan needs %d guardians of whom none has upgraded", terms.Quorum)
	}
	if !upgrade.AwaitsGuardian(v, terms.Guardians[0]) {
		t.Error("a former guardian's watcher would not report")
	}
}

// A node connects before it sends its first announcement, which follows after rulesEvery.
func TestAnEarlierAnnouncementDoesNotEndANewWindow(t *testing.T) {
	h := newVoters(t, previousRules)
	h.wantWaiting("rollback window")
	h.peers[3].Rules = previousRules // The member rolls back.
	h.now = h.now.Add(2 * oneDay)
	h.wantWaiting("must install")

	h.peers[3].Rules, h.stores[3] = ledger.NewestRules, workertest.Notes{} // It starts a fixed release, with a new window.
	h.restart(3)
	for _, p := range h.polls[:3] { // Each of the others has one tick of run.
		p.say()
	}
	if d := h.polls[2].decision(h.s); d != nil && h.Run(ledger.Command{Rules: d}) == ledger.OK {
		t.Errorf("the upgrade is decided %v after the member started its release", h.polls[3].readiness.Ran())
	}
}

func TestTimeUnderThePreviousReleaseIsNoRollbackWindow(t *testing.T) {
	h := newVoters(t, previousRules)
	h.now = h.now.Add(10 * time.Minute)
	h.wantWaiting("rollback window")
	h.now = h.now.Add(7 * oneDay) // All nodes run the previous release meanwhile, which leaves the record as it is.
	for i := range h.polls {
		h.restart(i)
	}
	if h.decide() {
		t.Error("the upgrade is decided although no member has run this release for more than ten minutes")
	}
}

func TestAHoldWithdrawsTheMembersVote(t *testing.T) {
	h := newVoters(t, previousRules)
	h.vote(voteYes, 3)
	h.vote(voteNo, 3)
	h.vote(voteYes, 0, 1)
	if h.decide() {
		t.Error("the upgrade is decided with the vote of a member whose hold all nodes have heard")
	}
}

// The API passes on the header before the ledger has checked the heartbeat's time.
func TestAReportFromTheFutureDoesNotHideARollback(t *testing.T) {
	key, _ := btcec.PrivKeyFromBytes([]byte{1})
	g := testGuardian{key}
	h := newVoters(t, previousRules, func(genesis *ledger.Genesis) {
		genesis.Params.Guardians, genesis.Params.GuardianQuorum = []string{g.key()}, 1
	})
	beat := ledger.Heartbeat{Guardian: g.key(), Watcher: g.key(), Delegation: g.sign(t, ledger.WatcherDigest(g.key()))}
	beat.Millis = h.s.Millis + uint64((30 * oneDay).Milliseconds())
	signature := g.sign(t, upgrade.ReportDigest(h.s.Cluster, g.key(), beat.Millis, ledger.NewestRules))
	h.polls[3].readiness.HearGuardian(h.s, beat, upgrade.FormatReport(ledger.NewestRules, signature))
	h.heartbeat(g, nil) // The guardian has corrected the clock, and returned to the previous release.
	h.now = h.now.Add(oneDay)
	if h.decide() {
		t.Error("the upgrade is decided while the only guardian runs the previous release")
	}
}

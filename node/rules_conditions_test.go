package node

import (
	"encoding/hex"
	"slices"
	"testing"
	"time"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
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

func guardianOf(secret byte) testGuardian {
	key, _ := btcec.PrivKeyFromBytes([]byte{secret})
	return testGuardian{key}
}

func sortedKeys(all ...testGuardian) (keys []string) {
	for _, g := range all {
		keys = append(keys, g.key())
	}
	slices.Sort(keys)
	return keys
}

// waitAfterReports returns what a node waits for when only the guardians can delay it, and these have upgraded.
func waitAfterReports(t *testing.T, v *ledger.State, upgraded ...testGuardian) []string {
	t.Helper()
	now := time.Unix(1_800_000_000, 0)
	r, err := upgrade.Open(upgrade.Config{
		Store: workertest.Notes{}, Clock: func() time.Time { return now }, Peer: func(ledger.MemberID) upgrade.Peer { return upgrade.Peer{} },
	})
	noError(t, err)
	now = now.Add(oneDay)
	for _, g := range upgraded {
		beat := ledger.Heartbeat{Guardian: g.key(), Watcher: g.key(), Delegation: g.sign(t, ledger.WatcherDigest(g.key())), Millis: v.Millis}
		r.HearGuardian(v, beat, upgrade.FormatReport(ledger.NewestRules, g.sign(t, upgrade.ReportDigest(v.Cluster, g.key(), v.Millis, ledger.NewestRules))))
	}
	return r.Wait(v).Reasons
}

// After one guardian of three is replaced, the existing bonds count only because both remaining guardians can slash them.
func TestNodesWaitForTheGuardiansOfBondsThatCount(t *testing.T) {
	a, b, leaving, joining := guardianOf(1), guardianOf(2), guardianOf(3), guardianOf(4)
	c := plantest.Running(t, func(g *ledger.Genesis) {
		g.Version, g.Params.Guardians, g.Params.GuardianQuorum = previousRules, sortedKeys(a, b, leaving), 2
	})
	(&plantest.Escrow{Cluster: c}).Price(50_000)
	c.All(ledger.KindInflow, c.Inflow(c.Open(plantest.WalletOf(t, 9)), "btc", "100000000", "b"))
	for i := range c.Keys {
		c.Say(i, ledger.KindBondKey, ledger.BondKey{Key: hex.EncodeToString(schnorr.SerializePubKey(plantest.WalletOf(t, i+1).Key.PubKey()))})
	}
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: 1440, Hash: "b"}})
	for at := range c.State.Vouchers.All() {
		c.Some(3, ledger.KindInflow, ledger.InflowFact{Chain: "btc", ID: at + ":0", Address: at, Asset: "btc", Amount: fixed.New(1e8), Height: 1440, Block: "b"})
	}
	v := c.State
	v.Params.Guardians = sortedKeys(a, b, joining)
	for _, g := range []testGuardian{a, joining} { // Only these can follow the ledger after the decision.
		beat := ledger.Heartbeat{Guardian: g.key(), Watcher: g.key(), Delegation: g.sign(t, ledger.WatcherDigest(g.key())), Millis: v.Millis, SnapshotMillis: v.Millis}
		beat.Signature = g.sign(t, beat.Digest(v.Cluster))
		c.Say(0, ledger.KindHeartbeat, beat)
	}
	if v.TheftCoverBps() < ledger.FullCoverBps || v.GuardiansWatching() {
		t.Fatalf("the cover is %d, and the two guardians suffice: %v", v.TheftCoverBps(), v.GuardiansWatching())
	}
	if len(waitAfterReports(t, v, a, joining)) == 0 {
		t.Error("the node votes, although the upgraded guardians can slash no bond, and the ledger does not count them as watching")
	}
}

// A node that was stopped before the others tries the migration first, and then receives the last entries of the log.
// Ledger time stands still afterward.
func TestTheTrialConcernsTheStateThatMigrates(t *testing.T) {
	broken := &ledger.Conversion{To: 5} // Version 5 has no such walk.
	for name, states := range map[string][2]*ledger.Conversion{"now fails": {nil, broken}, "now succeeds": {broken, nil}} {
		t.Run(name, func(t *testing.T) {
			h := newVoters(t, ledger.FirstRules)
			var check migrationCheck
			first := h.s.View()
			first.Converting = states[0]
			check.obstacle(first, h.status)
			h.Tick(10_000)
			last := h.s.View()
			last.Converting = states[1]
			if obstacle, err := check.obstacle(last, h.status), last.TryMigration(); (obstacle == "") != (err == nil) {
				t.Errorf("the trial of the final state yields %v, but the obstacle is %q", err, obstacle)
			}
		})
	}
}

// The member's disk is replaced, and its node is restored from the backup that preceded the new release.
func TestAHoldSurvivesTheRestoreOfItsNode(t *testing.T) {
	h := newVoters(t, previousRules)
	h.vote(voteNo, 3)
	h.wantWaiting("holds the upgrade")
	h.stores[3] = workertest.Notes{}
	h.restart(3)
	h.now = h.now.Add(oneDay)
	if h.decide() {
		t.Error("the upgrade is decided, although no operator has voted for it or lifted the hold that all nodes had stored")
	}
}

// Member 2 has restarted, and waits for the offline member, while the two others vote by themselves.
func TestAHoldWithdrawsAutomaticVotes(t *testing.T) {
	h := newVoters(t, previousRules)
	h.now = h.now.Add(oneDay)
	h.peers[3].Connected = false
	h.polls[2].say() // This stores its running time.
	h.restart(2)
	if h.decide() || len(h.polls[0].said(h.s)) != 2 {
		t.Fatalf("the votes are %v", h.polls[0].said(h.s))
	}
	h.peers[3].Connected = true
	h.vote(voteNo, 3)
	for _, p := range h.polls[:2] { // Both have heard the hold, and no longer vote.
		p.say()
	}
	h.vote(voteYes, 2)
	if d := h.polls[2].decision(h.s); d != nil && h.Run(ledger.Command{Rules: d}) == ledger.OK {
		t.Error("one operator's vote overrides a hold that all nodes have heard")
	}
}

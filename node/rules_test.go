package node

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/internal/upgrade"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
)

const (
	previousRules = ledger.NewestRules - 1
	oneDay        = 24 * time.Hour
)

var (
	voteYes = client.RulesWord{To: ledger.NewestRules, Yes: true}
	voteNo  = client.RulesWord{To: ledger.NewestRules}
)

// voters connects the members of a cluster for their votes on the protocol version.
type voters struct {
	*cluster
	app    *app
	now    time.Time
	polls  []*rulesPoll
	stores []workertest.Notes
	peers  []upgrade.Peer
	status consensus.Status
}

func newVoters(t *testing.T, version uint64, change ...func(*ledger.Genesis)) *voters {
	t.Helper()
	c := running(t, append(change, func(g *ledger.Genesis) { g.Version = version })...)
	h := &voters{cluster: c, app: &app{state: c.s, changed: make(chan struct{})}, now: time.Unix(1_800_000_000, 0), polls: make([]*rulesPoll, len(c.keys))}
	h.app.publish()
	for i := range c.keys {
		h.stores = append(h.stores, workertest.Notes{})
		h.peers = append(h.peers, upgrade.Peer{Connected: true, Rules: ledger.NewestRules})
		h.restart(i)
	}
	return h
}

func (h *voters) nameOf(i int) string {
	return h.s.Epoch().Members[h.s.Epoch().Seat(idOf(h.keys[i]))].Name
}

func (h *voters) restart(i int) {
	h.t.Helper()
	p, err := newRulesPoll(&member{self: idOf(h.keys[i]), app: h.app, log: quietLog, cfg: config.Config{Name: h.nameOf(i)}}, rulesNeeds{
		key: h.keys[i], keys: h.stores[i], peers: speaker{h, i}, peer: h.peer,
		clock: func() time.Time { return h.now }, consensus: func() consensus.Status { return h.status },
	})
	if err != nil {
		h.t.Fatal(err)
	}
	for _, other := range h.polls {
		if other != nil {
			other.readiness.Disconnected(p.self)
		}
	}
	h.polls[i] = p
}

func (h *voters) peer(m ledger.MemberID) upgrade.Peer {
	for i, key := range h.keys {
		if idOf(key) == m {
			return h.peers[i]
		}
	}
	return upgrade.Peer{}
}

// runs reports whether a member is online with this release.
func (h *voters) runs(i int) bool {
	return h.peers[i].Connected && h.peers[i].Rules == ledger.NewestRules
}

type speaker struct {
	h    *voters
	self int
}

func (s speaker) Broadcast(kind byte, body []byte) error {
	if len(body) > p2p.MaxGossip {
		s.h.t.Errorf("a message of kind %d has %d bytes", kind, len(body))
	}
	from := idOf(s.h.keys[s.self])
	for i, p := range s.h.polls {
		switch {
		case i == s.self || !s.h.runs(i):
		case kind == gossipRules:
			p.hear(p2p.ID(from), body)
		default:
			if err := p.readiness.Hear(s.h.s, from, body); err != nil {
				s.h.t.Error(err)
			}
		}
	}
	return nil
}

// decide lets the members talk, and applies the decision that the first of them then holds.
func (h *voters) decide() bool {
	h.t.Helper()
	for range 3 {
		for i, p := range h.polls {
			if h.runs(i) {
				if h.s.NeedsMigration() {
					p.checkMigration(h.s)
				}
				p.say()
			}
		}
	}
	d := h.polls[0].decision(h.s)
	if d == nil {
		return false
	}
	if code := h.Run(ledger.Command{Rules: d}); code != ledger.OK {
		h.t.Fatalf("the ledger answers the decision with %s", code)
	}
	h.app.publish()
	return true
}

func (h *voters) wantDecision() {
	h.t.Helper()
	if !h.decide() {
		waiting, _ := h.polls[0].outlook(h.s)
		h.t.Fatalf("nothing is decided: %q", waiting)
	}
}

// wantWaiting checks that no member votes by itself, and that the status names the reason.
func (h *voters) wantWaiting(reason string) (expected *time.Time) {
	h.t.Helper()
	decided := h.decide()
	waiting, expected := h.polls[0].outlook(h.s)
	if votes := h.polls[0].said(h.s); decided || len(votes) > 0 || !strings.Contains(strings.Join(waiting, "\n"), reason) {
		h.t.Fatalf("decided: %v, votes %v, waiting for %q, want %q", decided, votes, waiting, reason)
	}
	return expected
}

func (h *voters) vote(word client.RulesWord, members ...int) {
	h.t.Helper()
	for _, i := range members {
		if err := h.polls[i].take(word); err != nil {
			h.t.Fatal(err)
		}
	}
}

func TestNodesVoteAfterTheLastRollbackWindow(t *testing.T) {
	h := newVoters(t, previousRules)
	h.peers[3].Rules = previousRules
	h.now = h.now.Add(2 * oneDay)
	if at := h.wantWaiting(h.nameOf(3) + " must install"); at != nil || h.polls[0].undecidedFor(h.s) != 2*oneDay {
		t.Errorf("expected at %v, undecided for %v", at, h.polls[0].undecidedFor(h.s))
	}

	h.peers[3].Rules, h.stores[3] = ledger.NewestRules, workertest.Notes{}
	h.restart(3)
	want := h.now.Add(3 * oneDay)
	h.now = h.now.Add(oneDay - time.Second)
	h.decide()
	h.restart(3) // This does not begin the window again.
	if at := h.wantWaiting("the rollback window of " + h.nameOf(3)); at == nil || !at.Equal(want) {
		t.Errorf("expected at %v, want %v", at, want)
	}
	h.now = h.now.Add(time.Second)
	h.wantDecision()
	if w := h.s.NewRules; h.s.Version != previousRules || w.Due != h.s.Millis+uint64((2*oneDay).Milliseconds()) || h.polls[0].undecidedFor(h.s) != 0 {
		t.Errorf("version %d, and the decision is %+v", h.s.Version, w)
	}
}

func TestAnOfflineMemberIsAwaitedForADay(t *testing.T) {
	h := newVoters(t, previousRules)
	h.now = h.now.Add(oneDay)
	h.peers[3] = upgrade.Peer{LastHeard: h.now.Add(-time.Hour)}
	if at := h.wantWaiting(h.nameOf(3) + " is offline"); at == nil || !at.Equal(h.now.Add(3*oneDay-time.Hour)) {
		t.Errorf("expected at %v", at)
	}
	h.now = h.now.Add(oneDay - time.Hour)
	h.wantDecision()
}

func TestAHoldStandsUntilItIsLiftedOrOverridden(t *testing.T) {
	for name, end := range map[string]func(*voters){
		"lifted":     func(h *voters) { h.vote(voteYes, 3) },
		"overridden": func(h *voters) { h.vote(voteYes, 0, 1, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			h := newVoters(t, previousRules)
			held := h.nameOf(3) + " holds the upgrade"
			h.vote(voteYes, 3)
			h.vote(voteNo, 3)
			h.decide()
			if yes := h.stores[3][keptRulesYes]; string(yes) != string(ledger.Marshal(rulesYes{})) {
				t.Errorf("the record that the previous release reads is %x", yes)
			}
			h.now = h.now.Add(oneDay)
			h.decide()
			for i := range h.polls {
				h.restart(i)
			}
			h.wantWaiting(held)

			h.peers[3].Connected = false
			for i := range h.polls {
				h.restart(i)
			}
			h.now = h.now.Add(2 * oneDay)
			h.wantWaiting(held)

			h.peers[3].Connected = true
			end(h)
			h.wantDecision()
		})
	}
}

func TestARestartedNodeAsksForHoldsBeforeItVotes(t *testing.T) {
	h := newVoters(t, previousRules)
	h.now = h.now.Add(oneDay)
	h.polls[0].say()
	h.restart(0)
	h.polls[0].say()
	if votes := h.polls[0].said(h.s); len(votes) > 0 {
		t.Errorf("before it has heard anybody, the node votes: %v", votes)
	}
}

func TestACanceledUpgradeIsNotDecidedAgain(t *testing.T) {
	h := newVoters(t, previousRules)
	h.now = h.now.Add(oneDay)
	h.wantDecision()
	h.vote(voteNo, 1, 2, 3)
	if h.wantDecision(); h.s.NewRules != nil {
		t.Fatalf("the upgrade is not canceled: %+v", h.s.NewRules)
	}
	for range 10 { // The votes for the canceled upgrade expire.
		h.Tick(ledger.RulesVoteMillis / 4)
	}
	h.app.publish()
	h.wantWaiting("holds the upgrade")
	h.vote(voteYes, 1, 2, 3)
	h.wantDecision()
}

// testGuardian signs with one key as both the guardian and their watcher.
type testGuardian struct{ *btcec.PrivateKey }

func (g testGuardian) key() string { return hex.EncodeToString(schnorr.SerializePubKey(g.PubKey())) }

func (g testGuardian) sign(t testing.TB, digest [32]byte) []byte {
	t.Helper()
	signature, err := schnorr.Sign(g.PrivateKey, digest[:])
	if err != nil {
		t.Fatal(err)
	}
	return signature.Serialize()
}

// heartbeat records a guardian's heartbeat in the ledger. Only the last node gets its header, which signer signs.
func (h *voters) heartbeat(g testGuardian, signer *testGuardian) {
	h.t.Helper()
	beat := ledger.Heartbeat{Guardian: g.key(), Watcher: g.key(), Delegation: g.sign(h.t, ledger.WatcherDigest(g.key())), Millis: h.s.Millis}
	beat.Signature = g.sign(h.t, beat.Digest(h.s.Cluster))
	h.Say(0, ledger.KindHeartbeat, beat)
	h.app.publish()
	if signer != nil {
		signature := signer.sign(h.t, upgrade.ReportDigest(h.s.Cluster, g.key(), beat.Millis, ledger.NewestRules))
		h.polls[3].readiness.HearGuardian(h.s, beat, upgrade.FormatReport(ledger.NewestRules, signature))
	}
}

func TestNodesWaitForAQuorumOfGuardians(t *testing.T) {
	var all []testGuardian
	var keys []string
	for _, secret := range []byte{5, 1, 2} { // in the order of their public keys
		key, _ := btcec.PrivKeyFromBytes([]byte{secret})
		all, keys = append(all, testGuardian{key}), append(keys, testGuardian{key}.key())
	}
	h := newVoters(t, previousRules, func(g *ledger.Genesis) { g.Params.Guardians, g.Params.GuardianQuorum = keys, 2 })
	pass := func() {
		for range 21 {
			h.Tick(30_000)
		}
	}
	h.now = h.now.Add(oneDay)
	h.heartbeat(all[0], &all[0])
	h.heartbeat(all[1], nil)
	h.heartbeat(all[2], &all[0])
	h.wantWaiting(fmt.Sprintf("1 of these guardians must still send a heartbeat from a release that supports it: %.8s, %.8s", keys[1], keys[2]))

	pass()
	h.heartbeat(all[0], nil) // This guardian has rolled back.
	h.heartbeat(all[1], &all[1])
	h.wantWaiting(fmt.Sprintf(": %.8s, %.8s", keys[0], keys[2]))

	h.heartbeat(all[2], &all[2])
	h.wantDecision()
}

// An operator's vote waits until every node supports the version, and survives a restart.
func TestOperatorsHastenAnUpgrade(t *testing.T) {
	h := newVoters(t, previousRules)
	h.peers[3].Rules = previousRules
	h.vote(voteYes, 0, 1)
	if said := h.polls[0].said(h.s); h.decide() || len(said) != 1 || said[0].Counts {
		t.Errorf("beside the previous release, the votes are %v", said)
	}
	h.peers[3].Rules = ledger.NewestRules
	h.restart(0)
	w, ok := h.polls[0].vote(h.s)
	if !ok {
		t.Fatal("the operator's vote is lost in a restart")
	}
	h.polls[0].hear(p2p.ID(h.polls[3].self), ledger.Marshal(w))
	if h.decide() || len(h.polls[0].said(h.s)) != 2 {
		t.Fatalf("two of four, or one in another's name, decide: %v", h.polls[0].said(h.s))
	}
	for want, in := range map[string]client.RulesWord{
		"install a release": {To: ledger.NewestRules + 1, Yes: true},
		"has no effect":     {To: previousRules},
		"one line":          {To: ledger.NewestRules, Yes: true, Text: "a\nb"},
	} {
		lone := newVoters(t, previousRules)
		if err := lone.polls[0].take(in); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", in, err, want)
		}
	}
	h.vote(voteYes, 2)
	h.wantDecision()
}

// A faulty member's reason must not split the votes either.
func TestRulesVotesWithDifferentReasonsAddUp(t *testing.T) {
	for name, test := range map[string]struct {
		unheard bool // The votes are cast while a node runs the previous release, so they are not sent yet.
		want    string
	}{"one after another": {false, "reason 0"}, "unaware of each other": {true, rulesYes{To: ledger.NewestRules}.defaultText()}} {
		h := newVoters(t, previousRules)
		if test.unheard {
			h.peers[3].Rules = previousRules
		}
		for i := range 3 {
			h.vote(client.RulesWord{To: ledger.NewestRules, Yes: true, Text: fmt.Sprint("reason ", i)}, i)
		}
		h.peers[3].Rules = ledger.NewestRules
		for i, p := range h.polls[:3] {
			if test.unheard { // The fourth member agrees with everybody.
				change := rulesYes{To: ledger.NewestRules, Text: fmt.Sprint("reason ", i)}.change(h.s)
				p.hear(p2p.ID(idOf(h.keys[3])), ledger.Marshal(rulesWord{change, change.Vote(h.keys[3], h.s.Millis+ledger.RulesVoteMillis)}))
			}
		}
		if h.wantDecision(); h.s.NewRules.Text != test.want {
			t.Errorf("%s: %+v", name, h.s.NewRules)
		}
	}
}

func TestAQuorumMigratesAtOnce(t *testing.T) {
	for version := ledger.FirstRules; version < previousRules; version++ {
		h := newVoters(t, version)
		for i := range h.polls { // An earlier release has stored this vote.
			noError(t, h.polls[i].setYes(rulesYes{To: version + 1, Text: "an old vote"}))
			h.restart(i)
		}
		if err := h.polls[0].take(voteNo); err == nil || !strings.Contains(err.Error(), "cannot be held") {
			t.Errorf("a hold of the migration from version %d: %v", version, err)
		}
		h.peers[2].Rules, h.peers[3].Connected = previousRules, false
		if h.decide() {
			t.Fatalf("two members migrate from version %d", version)
		}
		h.peers[2].Rules = ledger.NewestRules
		if h.wantDecision(); h.s.Version != ledger.NewestRules {
			t.Errorf("after the decision, version %d has become %d", version, h.s.Version)
		}
	}
}

func TestNoVoteForAMigrationThatMayFail(t *testing.T) {
	h := newVoters(t, ledger.FirstRules)
	h.status.Promised = h.s.Height + 1
	h.wantWaiting("still replaying")
	h.status = consensus.Status{Promised: h.s.Height, Contradicted: h.s.Height}
	h.wantWaiting("differs from what it approved")
	h.status = consensus.Status{}
	h.s.Converting = &ledger.Conversion{To: 5} // Version 5 has no such walk.
	h.app.publish()
	h.wantWaiting("a trial of the migration failed")
}

package consensus

import (
	"context"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// One member that does not even lead sends each of the others one entry, which it does not
// commit: a decision on rules 99 without a single vote. Then it is silent.
func TestRules_DecisionWithoutVotesStopsNobody(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		c.agree(c.submit(c.leader(), "x").Height, c.members...)
		faulty := c.follower()
		honest := c.others(faulty)
		for _, m := range c.members {
			m.old.Store(true) // simulates a release that does not support version 99
		}
		c.stop(faulty)
		last, _ := honest[0].log.LastIndex()
		var prev raft.Log
		if err := honest[0].log.GetLog(last, &prev); err != nil {
			t.Fatal(err)
		}
		term := honest[0].term() + 1
		data := ledger.Marshal([][]byte{[]byte(newRulesTx(99, "refused"))})
		for _, m := range honest {
			_ = m.rpc(faulty, &raft.AppendEntriesRequest{ // a refusal is fine
				RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(serverID(faulty.id)), Addr: []byte(address(faulty.id))},
				Term:      term, PrevLogEntry: prev.Index, PrevLogTerm: prev.Term,
				Entries: []*raft.Log{{Index: last + 1, Term: term, Type: raft.LogCommand, Data: data}},
			})
		}
		ordered := false
		for end := time.Now().Add(15 * time.Minute); !ordered && time.Now().Before(end); time.Sleep(5 * time.Second) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			_, err := honest[0].Submit(ctx, []byte("y"))
			cancel()
			ordered = err == nil
		}
		if !ordered {
			t.Errorf("three honest members of four ordered nothing in 15 minutes; proofs held: %d", len(honest[0].Status().Proofs))
		}
		c.stop(honest...)
		for _, m := range honest {
			if err := c.tryStart(m); err != nil {
				t.Errorf("member %d does not start again: %v", m.n, err)
			}
		}
	})
}

// batch is a raft entry with these commands.
func batch(index uint64, txs ...string) *raft.Log {
	var raw [][]byte
	for _, tx := range txs {
		raw = append(raw, []byte(tx))
	}
	return &raft.Log{Index: index, Term: 1, Type: raft.LogCommand, Data: ledger.Marshal(raw)}
}

// alone opens the files of a member without raft, so that a test can store and apply entries separately.
func (c *cluster) alone(m *member) {
	c.t.Helper()
	cfg := c.still(m)
	cfg.App.(*toy).next = epochOf(1, 0, 1, 4, 5)
	m.Consensus = still(cfg)
	if err := m.openFiles(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { m.cancel(); m.chain.close() })
}

func (c *cluster) store(m *member, ls ...*raft.Log) {
	c.t.Helper()
	if err := m.guard.storeLogs(ls); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) applyEntry(m *member, l *raft.Log) {
	c.t.Helper()
	if _, err := m.apply(l.Index, commands(l.Data)); err != nil {
		c.t.Fatal(err)
	}
}

func TestRules_OnlyValidVotesRaiseABar(t *testing.T) {
	c := newCluster(t, 4)
	const now = 5000
	good := ledger.RulesChange{Cluster: c.id, From: 1, To: 9, Text: "new"}
	foreign, later := good, good
	foreign.Cluster[0]++
	later.Epoch = 1
	forged, moved := voted(good, now, 0, 1, 2), voted(ledger.RulesChange{Cluster: c.id, From: 1, To: 2, Text: "new"}, now, 0, 1, 2)
	forged.Votes[2].Sig[0]++
	moved.Change = good
	for name, x := range map[string]struct {
		decision *ledger.RulesDecision
		bars     bool
	}{
		"Q votes":                   {voted(good, now, 0, 1, 2), true},
		"too few votes":             {voted(good, now, 0, 1), false},
		"one member's votes":        {voted(good, now, 0, 0, 0), false},
		"a stranger's vote":         {voted(good, now, 0, 1, 7), false},
		"a forged signature":        {forged, false},
		"votes for another version": {moved, false},
		"replayed after it expired": {voted(good, now-1, 0, 1, 2), false},
		"another cluster":           {voted(foreign, now, 0, 1, 2), false},
		"an unknown epoch":          {voted(later, now, 0, 1, 2), false},
	} {
		m := c.newMember(0)
		c.alone(m)
		clock := batch(1, "clock 5000")
		c.store(m, clock)
		c.applyEntry(m, clock)
		c.store(m, batch(2, decisionTx(x.decision)))
		if m.barred(9) != x.bars || (m.needs() == 9) != x.bars {
			t.Errorf("%s: barred %t, the log needs version %d", name, m.barred(9), m.needs())
		}
	}
}

// A follower that is behind stores a decision of members whom it does not know yet.
func TestRules_BarFollowsTheVotersEpoch(t *testing.T) {
	c := newCluster(t, 4)
	m := c.members[0]
	c.alone(m)
	change := ledger.RulesChange{Cluster: c.id, Epoch: 1, From: 1, To: 2, Text: "new"}
	open := batch(1, "open")
	c.store(m, open, batch(2, "flip"), batch(3, decisionTx(voted(change, math.MaxUint64, 0, 4, 5))))
	if m.barred(2) {
		t.Error("barred before the votes could be verified")
	}
	c.applyEntry(m, open)
	if !m.barred(2) || m.needs() != 2 {
		t.Errorf("with the voters known: barred %t, the log needs version %d", m.barred(2), m.needs())
	}
}

// Forged decisions cost a bounded number of signature checks. A valid one that they hide gets
// its bar when it is applied.
func TestRules_ForgedDecisionsHaveABoundedCost(t *testing.T) {
	c := newCluster(t, 4)
	m := c.members[0]
	c.alone(m)
	forged := voted(ledger.RulesChange{Cluster: c.id, From: 1, To: 9, Text: "refused"}, math.MaxUint64, 0, 1, 2)
	forged.Votes[0].Sig[0]++
	entries := []*raft.Log{batch(1, slices.Repeat([]string{decisionTx(forged)}, maxCommands)...), batch(2, c.decision(2, "new"))}
	found := decisions{cluster: c.id, applied: m.now().View}
	found.read(entries[0])
	found.read(entries[1])
	if found.checks != maxDecisionChecks {
		t.Errorf("%d decisions were verified", found.checks)
	}
	c.store(m, entries...)
	c.applyEntry(m, entries[0])
	c.applyEntry(m, entries[1])
	if !m.barred(2) || m.barred(9) {
		t.Errorf("barred from version 2: %t, from version 9: %t", m.barred(2), m.barred(9))
	}
}

// A follower that is behind stores two decisions at once, and applies the older one first of all.
func TestRules_FirstAppliedEntryRaisesItsBar(t *testing.T) {
	c := newCluster(t, 4)
	m := c.members[0]
	c.alone(m)
	entries := []*raft.Log{batch(1, c.decision(2, "new")), batch(2, c.decision(3, "refused"))}
	c.store(m, entries...)
	for _, l := range entries {
		c.applyEntry(m, l)
	}
	if !m.barred(2) || m.barred(3) {
		t.Errorf("barred from version 2: %t, from version 3: %t", m.barred(2), m.barred(3))
	}
}

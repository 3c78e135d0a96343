package consensus

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// newRulesTx is a decision without votes.
func newRulesTx(to uint64, text string) string {
	return string(ledger.Marshal(ledger.Command{Rules: &ledger.RulesDecision{Change: ledger.RulesChange{From: 1, To: to, Text: text}}}))
}

// decision is a decision with the votes of Q members of the first epoch.
func (c *cluster) decision(to uint64, text string) string {
	return decisionTx(voted(ledger.RulesChange{Cluster: c.id, From: 1, To: to, Text: text}, math.MaxUint64, 0, 1, 2))
}

// voted is a change with the votes of the members whose seedKey has one of these numbers.
func voted(change ledger.RulesChange, until uint64, keys ...int) *ledger.RulesDecision {
	d := &ledger.RulesDecision{Change: change}
	for _, i := range keys {
		d.Votes = append(d.Votes, change.Vote(seedKey(i), until))
	}
	slices.SortFunc(d.Votes, func(a, b ledger.RulesVote) int { return slices.Compare(a.Member[:], b.Member[:]) })
	return d
}

func decisionTx(d *ledger.RulesDecision) string {
	return string(ledger.Marshal(ledger.Command{Rules: d}))
}

func (m *member) barred(rules uint64) bool {
	b, err := os.ReadFile(filepath.Join(m.dir, "snapshots", fmt.Sprintf("rules-%d.snap", rules)))
	return err == nil && string(b) == "coffersf\x00\x00\x00\x02\x00\x00\x00\x00"
}

// From the decision on, a node whose release does not support the version receives nothing. It receives everything
// after an upgrade.
func TestRules_OldProgramsGetNoLog(t *testing.T) {
	virtual(t, 4, Settings{SnapshotThreshold: 32, TrailingLogs: 8}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		l := c.leader()
		at := c.submit(l, "x").Height
		c.agree(at, c.members...)
		old, rest := c.others(l)[0], c.others(c.others(l)[0])
		old.old.Store(true)
		decided := c.submit(l, c.decision(2, "new")).Height
		for i := range 100 { // behind a snapshot, too
			at = c.submit(l, fmt.Sprint("y ", i)).Height
		}
		c.agree(at, rest...)
		if h := old.Height(); h >= decided {
			t.Fatalf("the old program is at height %d, the decision at %d", h, decided)
		}
		if old.barred(2) {
			t.Error("a bar at a node that has not the decision")
		}
		for _, m := range rest {
			if !m.barred(2) {
				t.Errorf("member %d has the decision and no bar", m.n)
			}
		}
		c.snapshotAt(l, at)
		newest := l.snaps.list[0].meta.Stream
		if newest.format() != rulesFormat || newest.Rules != 2 {
			t.Errorf("snapshot of format %d, rules %d", newest.format(), newest.Rules)
		}
		old.old.Store(false)
		c.agree(at, c.members...)

		c.stop(l) // and its own snapshot opens
		c.start(l)
		c.agree(c.submit(c.leader(), "z").Height, c.members...)
	})
}

// A rejected decision does not bar older releases.
func TestRules_RefusedDecisionBarsNobody(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		l := c.leader()
		old := c.others(l)[0]
		old.old.Store(true)
		if r := c.submit(l, c.decision(2, "refused")); r.Code != ledger.Malformed {
			t.Fatalf("%+v", r)
		}
		at := c.submit(l, "x").Height
		c.agree(at, c.members...)
		for _, m := range c.members {
			c.eventually("no bar is left", func() bool { return !m.barred(2) && m.needs() <= 1 })
		}
	})
}

// Every later decision sets its own bar, which stops a release that supports only the active protocol version. A
// rejected decision removes only its own bar.
func TestRules_EachDecisionHasItsBar(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		l := c.leader()
		c.submit(l, c.decision(2, "new"))
		c.submit(l, c.decision(3, "refused"))
		c.agree(c.submit(l, "x").Height, c.members...)
		for _, m := range c.members {
			c.eventually("only the bar of version 2 is left", func() bool { return m.barred(2) && !m.barred(3) && m.needs() == 2 })
		}

		at := c.submit(l, c.decision(3, "newer")).Height
		c.agree(at, c.members...)
		for _, m := range c.members {
			if !m.barred(3) || m.needs() != 3 {
				t.Errorf("member %d: barred from version 3: %t, its log needs version %d", m.n, m.barred(3), m.needs())
			}
		}
		c.stop(l)
		c.start(l)
		c.agree(c.submit(c.leader(), "y").Height, c.members...)
	})
}

func TestRules_TooOldToStart(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		m := c.leader()
		c.stop(m)
		if err := m.Consensus.snaps.bar(ledger.NewestRules + 1); err != nil {
			t.Fatal(err)
		}
		var old *ledger.RulesError
		if err := c.tryStart(m); !errors.As(err, &old) || old.Needs != ledger.NewestRules+1 {
			t.Errorf("started: %v", err)
		}
	})
}

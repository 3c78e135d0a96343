package consensus

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// rests leaves the cluster without commands, as while it waits for a migration. No member may see a fork or rewind.
func (c *cluster) rests() {
	c.t.Helper()
	time.Sleep(3 * rewindLooks * rewindEvery)
	for _, m := range c.members {
		if st := m.Status(); m.Err() != nil || st.Forked != 0 || st.Contradicted != 0 || m.undone.Load() != 0 {
			c.t.Errorf("member %d: %+v, %v", m.n, st, m.Err())
		}
	}
}

// migrate orders a decision on the newest protocol version, and returns its height once all members have applied it.
func (c *cluster) migrate() uint64 {
	c.t.Helper()
	height := c.submit(c.leader(), c.decision(ledger.NewestRules, "migration")).Height
	c.agree(height, c.members...)
	for _, m := range c.members {
		if !m.barred(ledger.NewestRules) {
			c.t.Errorf("member %d has the decision and no bar", m.n)
		}
	}
	return height
}

// Release 0.1.0 approved without a confirmation. It and 0.2.0 stored the last applied index with an approval, which may
// lie beyond the approved height.
func TestMigrationAfterApprovalsOfTheFirstReleases(t *testing.T) {
	for _, rules := range []uint64{1, 2} {
		t.Run(fmt.Sprint("protocol version ", rules), func(t *testing.T) {
			virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
				c.rules = rules
				for _, m := range c.members {
					m.eager = true
				}
				c.start(c.members...)
				c.put(25)
				c.stop(c.follower()) // It will need a snapshot.
				for _, m := range c.members {
					m.judge("", errors.New("not now"))
				}
				c.put(2 * toyRoots)
				c.stopAll()
				for _, m := range c.members {
					p := m.keys.promised(t)
					p.Index = m.now().index
					m.eager, m.keys.promise = false, ledger.Marshal(p)
					m.judge("", nil)
				}
				c.start(c.members...)
				c.rests()
				c.migrate()
				height := c.put(toyRoots) // A state root proves the received snapshot.
				for _, m := range c.members {
					c.certificate(m, height)
				}
				c.rests()
			})
		})
	}
}

// An opening lasts as long as the cluster waits for the migration, so nodes take snapshots above it and restart from them.
func TestMigrationDuringAnOpening(t *testing.T) {
	virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.rules = 5
		c.start(c.members...)
		c.put(3)
		opened := c.submit(c.leader(), "open").Height
		c.put(30)
		for _, m := range c.members {
			c.snapshotAt(m, m.entryOf(opened+1).index)
		}
		c.stopAll()
		c.start(c.members...)
		c.rests()
		c.migrate()
		for _, m := range c.members {
			c.eventually("the certificate that activates the epoch", func() bool { _, ok := m.FlipCertificate(opened); return ok })
		}
	})
}

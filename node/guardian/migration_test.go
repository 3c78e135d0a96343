package guardian

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// beforeMigration returns a cluster of an old protocol version with deposits of bitcoin and of a stablecoin, and a
// guardian that has replayed its log and keeps running.
func beforeMigration(t *testing.T, version uint64) (*servedCluster, *Guardian, plantest.Wallet) {
	c := newServedCluster(t, func(g *ledger.Genesis) {
		g.Version, g.Params.Guardians, g.Params.GuardianQuorum = version, []string{bondKeyOf(t, 1)}, 1
	})
	g := c.withEthereumFunds()
	g.every = 48 * time.Hour
	return c, g, plantest.WalletOf(t, plantest.HolderSeed)
}

// withoutALog returns a running guardian on a directory of release 0.3.0, which holds only the settings and a
// snapshot. The nodes stop serving the log.
func (c *servedCluster) withoutALog() *Guardian {
	c.t.Helper()
	c.set(func() { c.noLog = true })
	g := c.guardian()
	var file bytes.Buffer
	c.ok(ledger.WriteBooks(&file, c.snapshot.state, c.snapshot.cert))
	c.ok(atomicfile.Write(g.at(booksFile), file.Bytes()))
	g = c.reopen(g)
	g.every = 48 * time.Hour
	c.minute()
	c.advances(g)
	return g
}

// unavailableFor has the guardian look while the nodes wait for the migration, and returns the last report.
func (c *servedCluster) unavailableFor(g *Guardian, wait time.Duration) (r Report) {
	c.t.Helper()
	g.Nodes = []string{c.serverWith("/v1/", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })}
	for range 3 {
		c.set(func() { c.time = c.time.Add(wait / 3) })
		r = c.look(g)
	}
	g.Nodes = []string{c.url}
	return r
}

// migrate applies the decision, and then lets ledger time catch up with the guardian's clock.
func (c *servedCluster) migrate() {
	c.t.Helper()
	d := &ledger.RulesDecision{Change: ledger.RulesChange{
		Cluster: c.State.Cluster, Epoch: c.State.Epoch().Number, From: c.State.Version, To: ledger.NewestRules, Text: "migration",
	}}
	for _, key := range c.Keys[:3] {
		d.Votes = append(d.Votes, d.Change.Vote(key, c.State.Millis+ledger.RulesVoteMillis))
	}
	before, _ := c.State.Pools.Get("usdt.eth")
	c.Run(ledger.Command{Rules: d})
	if after, _ := c.State.Pools.Get("usdt.eth"); c.State.Version != ledger.NewestRules || after.Param.S2 >= before.Param.S2 {
		c.t.Fatalf("the cluster runs protocol version %d, with the pool parameters %+v", c.State.Version, after.Param)
	}
	c.Tick(less(uint64(c.now().UnixMilli()), c.State.Millis))
}

// followsPayout checks that the guardian follows a new payout without an alarm, also after a restart.
func (c *servedCluster) followsPayout(g *Guardian, w plantest.Wallet) {
	c.t.Helper()
	claims := c.look(g).Claims
	c.withdraw(w)
	c.minute()
	c.minute()
	if r := c.advances(g); r.Claims >= claims || g.books.Version != ledger.NewestRules {
		c.t.Errorf("the claims were %d sats, and the snapshot has protocol version %d: %+v", claims, g.books.Version, r)
	}
	c.minute()
	c.advances(c.reopen(g))
}

func (c *servedCluster) neverFoundTheft(g *Guardian) {
	c.t.Helper()
	for _, name := range []string{theftFile, withdrawnFile} {
		if _, err := os.Stat(g.at(name)); err == nil {
			c.t.Errorf("the guardian has written %s", name)
		}
	}
}

func TestAGuardianReplaysAMigration(t *testing.T) {
	for version := uint64(2); version <= 5; version++ {
		t.Run(fmt.Sprint("protocol version ", version), func(t *testing.T) {
			c, g, w := beforeMigration(t, version)
			g.Patience = Duration(time.Hour)
			c.withdraw(w)
			c.minute() // The payout is mined, but the nodes stop before the guardian has read its plan.
			if r := c.unavailableFor(g, 30*time.Minute); !strings.HasPrefix(r.Alarm, "unproven") {
				t.Errorf("while the nodes wait: %+v", r)
			}
			c.migrate()
			c.minute()
			c.advances(g)
			c.followsPayout(g, w)
			c.neverFoundTheft(g)
		})
	}
}

// Nodes that withhold the log look the same as nodes that wait, so the wait is no excuse.
func TestAMigrationThatOutlastsThePatienceExplainsTheLoss(t *testing.T) {
	c, g, w := beforeMigration(t, 5)
	c.withdraw(w)
	c.minute()
	if r := c.unavailableFor(g, 6*time.Minute); r.Theft == nil {
		t.Errorf("while the nodes wait: %+v", r)
	}
	c.migrate()
	c.minute()
	c.advances(g)
}

func TestAGuardianReplaysAMigrationDuringAResharing(t *testing.T) {
	for _, version := range []uint64{3, 5} {
		for _, opened := range []bool{false, true} {
			t.Run(fmt.Sprintf("protocol version %d, opened: %t", version, opened), func(t *testing.T) {
				c, g, w := beforeMigration(t, version)
				c.Some(3, ledger.KindVote, ledgerdriver.VoteFor(ledger.Proposal{
					Kind: ledger.ProposeRefresh, Text: "refresh", Seats: &ledger.Seats{Row: c.State.Epoch().Row()},
				}))
				c.Tick(3000)
				keys := ledgerdriver.MasterKeys{ECDSA: c.ECDSA, Ed25519: ed25519.NewKeyFromSeed(plantest.SeedOf("ed25519", 0))}
				open := func() { keys.OpenEpoch(func() *ledger.State { return c.State }, c.AllNext) }
				if opened {
					open()
				}
				if c.State.Next == nil || opened != (c.State.Opening != nil) {
					t.Fatalf("the next epoch is %+v, and the opening %+v", c.State.Next, c.State.Opening)
				}
				c.publish()
				c.look(g)
				g = c.reopen(g)
				if c.migrate(); !opened {
					open()
				}
				c.Say(0, ledger.KindFlip, c.Flip())
				c.ProveTests()
				c.minute()
				c.advances(g)
				c.followsPayout(g, w)
				c.neverFoundTheft(g)
			})
		}
	}
}

func TestAGuardianOfProtocolVersion3CrossesTheGapToAMigration(t *testing.T) {
	// The guardian has no patience, and no log explains the payout. The nodes' archives begin after the migration.
	start := func(t *testing.T) (*servedCluster, *Guardian, plantest.Wallet) {
		c, _, w := beforeMigration(t, 3)
		g := c.withoutALog()
		c.withdraw(w)
		c.minute()
		c.minute()
		if r := c.unavailableFor(g, 6*time.Minute); !strings.HasPrefix(r.Alarm, "unproven") {
			t.Errorf("while the nodes wait: %+v", r)
		}
		c.migrate()
		c.minute()
		c.dropLog()
		c.set(func() { c.noLog = false })
		return c, g, w
	}
	t.Run("with a strong certificate", func(t *testing.T) {
		c, g, w := start(t)
		c.signers = c.Keys[:3] // No node serves a snapshot while a member is offline.
		c.minute()
		c.stops(g, "unproven")
		c.signers = c.Keys
		c.minute()
		c.advances(g)
		c.followsPayout(g, w)
		c.neverFoundTheft(g)
	})
	t.Run("by accepting a root", func(t *testing.T) {
		c, g, w := start(t)
		c.minute()
		weak := c.snapshot
		weak.cert = signedBy(c.Keys[:3], weak.cert.Approval)
		c.set(func() { c.snapshot = weak })
		if r := c.stops(g, "unproven"); !strings.Contains(r.Alarm, weak.root().String()+" at height") || !strings.HasSuffix(r.Alarm, acceptHint) {
			t.Errorf("the alarm does not name the root to accept: %s", r.Alarm)
		}
		c.ok(g.Accept(t.Context(), weak.root()))
		c.minute()
		c.advances(g)
		c.followsPayout(g, w)
		c.neverFoundTheft(g)
	})
}

func TestAnOldProtocolVersionDoesNotMakeUnknownMembersTrusted(t *testing.T) {
	c, _, _ := beforeMigration(t, 3)
	g := c.withoutALog()
	c.minute()
	forged := c.puppetSnapshot()
	c.set(func() { c.snapshot = forged })
	c.stops(g, "too few members that this guardian knows")
}

// The guardian's own state still has the old version if the members withhold the log just before the migration.
func TestAWithheldMigrationIsADispute(t *testing.T) {
	for _, version := range []uint64{3, 5} {
		t.Run(fmt.Sprint("protocol version ", version), func(t *testing.T) {
			c, g, _ := beforeMigration(t, version)
			g.Patience = Duration(24 * time.Hour)
			c.set(func() { c.noLog = true })
			c.migrate()
			c.Tick(6 * 60_000)
			c.minute()
			c.stops(g, "dispute: no server had the log")
		})
	}
}

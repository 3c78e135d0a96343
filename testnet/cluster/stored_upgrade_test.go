package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/datadir"
)

// resumedByTheLastRelease has the last release run a release's archive, with nodes whose program can be replaced.
func resumedByTheLastRelease(t *testing.T, r release) (u *upgrade, old string) {
	old = released(t, lastRelease)
	u = &upgrade{from: r, nodes: filepath.Join(t.TempDir(), "coffer")}
	if err := copyProgram(old, u.nodes); err != nil {
		t.Fatal(err)
	}
	u.change = depositedBy(t, old, func(ctx context.Context, dir string) {
		unpack(t, r, dir)
		u.net = up(t, ctx, u.nodes, dir)
	})
	u.supplyPools()
	return u, old
}

// holdTheUpgrade has node-1 hold the upgrade across a rollback. When it lifts its hold, the cluster upgrades without
// node-4, which then returns with the last release.
func holdTheUpgrade(t *testing.T) {
	u, old := resumedByTheLastRelease(t, lastRelease)
	for i := 1; i <= 3; i++ {
		u.exchange(i, binary)
	}
	u.voteRules(1, "--no")
	u.exchange(1, old)
	u.exchange(1, binary)
	u.cli(0, "testnet", "stop", "node-4", "--dir", u.dir)
	for i := range 3 {
		u.until("only the hold remains", func() bool { return slices.Equal(u.status(i).Rules.Waiting, []string{"node-1 holds the upgrade"}) })
	}
	u.step("the hold has survived a rollback:\n" + u.printedStatus(1))

	u.voteRules(1)
	u.untilNewRules(0, 1, 2)
	u.start(4, old)
	u.asks(0)
	u.paid(1)
	if r := u.answer(3).Rules; r.InForce != lastRelease.rules || r.Decided != nil {
		t.Errorf("the last release has received the decision: %+v", r)
	}
	u.step("the others have upgraded, and node-4 gets no log")
	u.exchange(4, binary)
	u.balanced(3)
	interrupt(t, u.net, u.dir)
}

// migrateNodeByNode starts this program beside the last release, under a protocol version that it only replays. After a
// rollback, three nodes migrate without the fourth.
func migrateNodeByNode(t *testing.T, r release) {
	u, old := resumedByTheLastRelease(t, r)
	u.replace(1, binary)
	u.untilWaitingFor(0, "3 members must run this release")
	u.asks(1)
	u.paid(1)
	for _, id := range u.asked {
		for i := 1; i < 4; i++ {
			if o := orFail(u.at[i].Outflow(u.ctx, id))(t); slices.ContainsFunc(o.Local.Signed, signedBy("node-1")) {
				t.Errorf("node-1 has signed payout %d before the migration", id)
			}
		}
	}
	if _, err := u.at[0].Outflow(u.ctx, u.asked[0]); !client.IsCode(err, "UNAVAILABLE") || u.answer(0).Ready {
		t.Errorf("node-1 is ready, or answers a read with %v", err)
	}
	u.step("the others pay without node-1:\n" + u.printedStatus(0))
	u.replace(1, old)
	u.follows(1)

	u.asks(2)
	u.asksNumbered(2)
	u.cli(0, "testnet", "stop", "node-4", "--dir", u.dir)
	for i := 1; i <= 3; i++ {
		u.replace(i, binary)
	}
	u.untilNewRules(0, 1, 2)
	u.paid(0)
	for i := 1; i <= 3; i++ {
		u.cli(0, "key", "audit", "--dir", u.home(i))
	}
	u.step("three nodes have migrated, and pay")
	u.start(4, binary)
	u.follows(4)
	u.balanced(3)
	interrupt(t, u.net, u.dir)
}

func signedBy(name string) func(client.SignedSession) bool {
	return func(s client.SignedSession) bool { return slices.Contains(s.Parties, name) }
}

// printedStatus returns what this program's "coffer status" says of the protocol version.
func (u *upgrade) printedStatus(api int) string {
	u.t.Helper()
	cmd := command(u.ctx, "status", "--api", u.apis[api])
	if err := cmd.Run(); err != nil || !strings.Contains(cmd.out.String(), "waiting") {
		u.t.Errorf("coffer status: %v\n%s%s", err, cmd.out.String(), cmd.err.String())
	}
	rows, _, _ := strings.Cut(cmd.out.String(), "\nleader")
	return rows
}

// foundWithTheFirstGenesis has this program generate the keys of a cluster whose genesis the first release has written.
func foundWithTheFirstGenesis(t *testing.T) {
	old := released(t, firstRelease)
	u := &upgrade{from: firstRelease}
	var genesis ledger.Genesis
	u.change = depositedIn(t, func(ctx context.Context, dir string) {
		first := commandOf(ctx, old, "testnet", "--dir", dir)
		if err := first.Start(); err != nil {
			t.Fatal(err)
		}
		(&change{t: t, ctx: ctx}).until("the first release starts its nodes", func() bool {
			_, err := os.Stat(filepath.Join(dir, "node-4", "raft"))
			return err == nil
		})
		if err := first.Process.Signal(os.Interrupt); err != nil {
			t.Fatal(err)
		}
		_ = first.Wait() // It reports the interruption.
		for i, home := range nodeDirs(t, dir) {
			genesis = orFail(datadir.LoadGenesis(home))(t)
			passphrase := strings.TrimSpace(readFile(t, filepath.Join(dir, "passphrase")))
			if err := givePrimes(home, []byte(passphrase), orFail(datadir.ReadIdentity(home))(t), i+1); err != nil {
				t.Fatal(err)
			}
		}
		u.net = up(t, ctx, binary, dir)
	})
	if st := u.answer(0); genesis.Version != ledger.FirstRules || st.Cluster != genesis.ClusterName() || st.Rules.InForce != ledger.NewestRules {
		t.Errorf("the genesis of %s has version %d, and %s runs version %d", genesis.ClusterName(), genesis.Version, st.Cluster, st.Rules.InForce)
	}
	u.lent()
	u.asks(1)
	u.balanced(3)
	u.calm()
	interrupt(t, u.net, u.dir)
}

// recoverFromBackups loses two disks, and has this program perform a disaster recovery with the release's backups and the
// other two logs. The cluster then migrates, refreshes its key shares, and pays what was in flight.
func (s *sample) recoverFromBackups() {
	for i := 3; i <= 4; i++ {
		member := orFail(datadir.ReadIdentity(s.home(i)))(s.t)
		s.loseDisk(i)
		s.cli(0, "node", "restore", "--dir", s.home(i), "--from", s.backups[i-1], "--identity-file", s.key, "--passphrase-file", filepath.Join(s.dir, "passphrase"), "--no-cluster")
		s.primes(i, member.String(), i)
	}
	s.quenchStoppedNodes()
	s.resume()
	s.untilNewRules(0, 1, 2, 3)
	polls := 0
	s.until("payouts resume with new key shares", func() bool {
		if polls++; polls%25 == 0 { // The recovery ends when all coins have been spent to the vault.
			s.cli(0, "testnet", "mine", "12", "--dir", s.dir)
		}
		st := s.status(0)
		return st.Epoch >= 3 && st.Halted == ""
	})
	s.step(fmt.Sprint("payouts resume in epoch ", s.answer(0).Epoch))
	s.asks(1)
	s.requirePaidOnce()
	s.auditKeys()
}

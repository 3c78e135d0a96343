package cluster

import (
	"context"
	"flag"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
)

// storedByTheFirstRelease opens a whole network directory that the first release left behind with payouts under way.
// The network migrates to the newest protocol version, pays them and lists a further chain.
func storedByTheFirstRelease(t *testing.T, rests func()) {
	old := released(t, firstRelease)
	btcd, err := testnet.FindBTCD(t.Context(), host.NoProgress)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("BTCD", btcd) // The first release would need its own checkout to build btcd.
	u := &upgrade{from: firstRelease}
	c := depositedBy(t, old, func(ctx context.Context, dir string) { u.net = up(t, ctx, old, dir) })
	u.change = c
	c.lent()
	c.cli(1, "testnet", "stop", "node-1", "--dir", c.dir)
	backup := u.backup(1)
	c.asks(1)
	interrupt(t, u.net, c.dir)
	c.step("the first release leaves its directory")

	u.opens(backup)
	rests() // for confirmations and the delays of votes
	u.newRules()
	u.refused(4, old)
	c.balanced(3)
	u.calm()

	c.takesICP()()
	interrupt(t, u.net, c.dir)
}

var storedSamples = flag.String("stored", "", "directory with an archive testnet-COMMIT.tar.zst for each release, for TestStoredSamples")

// TestStoredSamples opens what each release stored. It begins with the directory that `coffer testnet --demo --dir` of
// that release left behind. The release then resumes that network to write the kinds of data that a demo lacks.
func TestStoredSamples(t *testing.T) {
	if *storedSamples == "" {
		t.Skip("needs the archives of stored test networks: give -stored DIR")
	}
	shareChainNodes(t)
	for _, r := range releases {
		t.Run(r.commit[:7], func(t *testing.T) {
			t.Run("demo", func(t *testing.T) { continueDemo(t, r) })
			t.Run("upgrade", func(t *testing.T) { writeSample(t, r, r.hasGuardians()).upgradeInPlace() })
			if r.hasJournal() {
				t.Run("recovery", func(t *testing.T) { writeSample(t, r, false).recoverFromJournals() })
			}
			switch r.rules {
			case firstRelease.rules:
				t.Run("recovery", func(t *testing.T) { writeSample(t, r, false).recoverFromBackups() })
				t.Run("genesis", foundWithTheFirstGenesis)
			case lastRelease.rules - 1:
				t.Run("mixed", func(t *testing.T) { migrateNodeByNode(t, r) })
			case lastRelease.rules:
				t.Run("hold", holdTheUpgrade)
			}
		})
	}
}

// continueDemo starts this program on a release's archive, whose nodes have no snapshot and replay their whole log.
// The network reaches the newest protocol version without a command, and pays.
func continueDemo(t *testing.T, r release) {
	u := &upgrade{from: r}
	u.change = depositedIn(t, func(ctx context.Context, dir string) {
		unpack(t, r, dir)
		u.net = up(t, ctx, binary, dir)
	})
	u.supplyPools()
	u.asks(1)
	u.newRules()
	u.balanced(3) // This includes the payouts that the release made.
	u.auditKeys()
	u.calm()
	interrupt(t, u.net, u.dir)
}

// supplyPools supplies what the payouts of a stored network need, besides the depositor's bitcoin.
func (u *upgrade) supplyPools() {
	u.t.Helper()
	if u.from.rules >= 4 {
		u.loan = "50" // These demos use the model genesis, with its minimum loan.
	}
	u.lent()
	if u.from != firstRelease { // Its networks have only Bitcoin and Ethereum.
		u.supplyNumbered()
	}
	u.step("the pools are supplied")
}

// sample is a network that an earlier release has stopped with payouts in flight.
type sample struct {
	*upgrade
	backups   []string                // by node
	height    uint64                  // of the ledger before the payouts in flight
	last      []*client.OutflowDetail // the payouts that the release accepted last, as it left them
	guardians *storedGuardians        // nil if there are none
	resumed   *testnet.Network        // this program's network
}

// writeSample has a release resume its archive, and write Raft snapshots, backups and, if it can, journals.
func writeSample(t *testing.T, r release, withGuardians bool) *sample {
	old := released(t, r)
	s := &sample{upgrade: &upgrade{from: r}}
	var demoEnd uint64
	s.change = depositedBy(t, old, func(ctx context.Context, dir string) {
		unpack(t, r, dir)
		demoEnd = padRaftLogs(t, dir)
		if r.hasJournal() {
			configureJournals(t, dir)
		}
		s.net = up(t, ctx, old, dir)
		awaitLedgerTime(t, ctx, dir)
	})
	if withGuardians {
		s.guardians = appointGuardians(s.upgrade)
	}
	s.supplyPools()
	if withGuardians {
		s.guardians.lockBond()
		s.guardians.write()
	}
	s.awaitSnapshots()
	s.stopWithPayoutsInFlight()
	for i := range s.at {
		s.backups = append(s.backups, s.backup(i+1))
		requireSnapshotAndLog(t, s.home(i+1), demoEnd)
	}
	s.step("the release has written its data")
	s.program = binary
	if err := os.RemoveAll(filepath.Join(s.dir, "logs")); err != nil { // Only this program's alarms count.
		t.Fatal(err)
	}
	return s
}

// awaitLedgerTime waits until a resumed ledger has caught up with the clock, which the testnets of early releases do
// not wait for. Before that, requests expire at once.
func awaitLedgerTime(t *testing.T, ctx context.Context, dir string) {
	t.Helper()
	c, started := &change{t: t, ctx: ctx}, time.Now()
	for i, api := range apisOf(t, dir) {
		c.add(api)
		c.until("the ledger's time is current", func() bool { return c.status(i).LedgerTime.After(started) })
	}
}

// upgradeInPlace has this program continue from the sample's disks. The network pays what was in flight, and reaches
// the newest protocol version without a command. The last release's network waits for its guardians first.
func (s *sample) upgradeInPlace() {
	s.verifyBackups(s.height)
	s.resume()
	s.paid(2)
	s.step("the payouts in flight are paid")
	if s.from == lastRelease {
		s.guardians.requireAwaited()
	}
	if s.guardians != nil {
		s.guardians.resume()
	}
	s.asks(1)
	s.newRules()
	upgraded := s.answer(0).Applied
	s.requirePaidOnce()
	s.auditKeys()
	s.drillBackups()
	if s.guardians != nil {
		s.guardians.requireNoAlarmUpTo(upgraded)
	}
	if s.from.hasJournal() {
		s.verifyBackups(upgraded) // The nodes have continued the release's journals.
	}
	s.calm()
	s.restoreLastNode()
}

// resume starts this program's network in the test's process, which gives access to its chains.
func (s *sample) resume() {
	s.t.Helper()
	options := testnet.Options{Dir: s.dir, Self: binary, Progress: host.NoProgress, Log: slog.New(slog.DiscardHandler)}
	s.resumed = orFail(testnet.Start(s.ctx, options))(s.t)
	s.t.Cleanup(s.resumed.Stop)
	s.step("this program runs the network")
}

func (u *upgrade) auditKeys() {
	u.t.Helper()
	for i := range u.at {
		u.cli(0, "key", "audit", "--dir", u.home(i+1))
	}
	u.stay(0)
}

// unpack extracts a release's archive into a new directory.
func unpack(t *testing.T, r release, dir string) {
	t.Helper()
	archive := filepath.Join(*storedSamples, "testnet-"+r.commit[:7]+".tar.zst")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("tar", "-x", "--zstd", "--no-same-owner", "-f", archive, "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("unpack %s: %v\n%s", archive, err, out)
	}
}

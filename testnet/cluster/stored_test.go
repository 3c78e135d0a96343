package cluster

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
)

// storedByTheFirstRelease opens a whole network directory that the first release left behind with payouts under way.
// The network pays under rules version 1, votes directly for the newest rules, pays again and lists a further chain.
// Its user keeps the first release's program as a client until that listing.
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
	c.program = old
	rests() // for confirmations and the delays of votes
	u.newRules(1, 2, 3)
	u.refused(4, old)
	c.balanced(3)
	u.calm()

	c.program = binary
	c.takesICP()()
	interrupt(t, u.net, c.dir)
}

var storedSamples = flag.String("stored", "", "directory with an archive testnet-COMMIT.tar.zst for each release, for TestStoredSamples")

// TestStoredSamples opens the directory that `coffer testnet --demo --dir` of each release left behind.
// The network pays under its own rules, votes for the newest ones and pays again.
func TestStoredSamples(t *testing.T) {
	if *storedSamples == "" {
		t.Skip("needs the archives of stored test networks: give -stored DIR")
	}
	for _, r := range releases {
		t.Run(r.commit[:7], func(t *testing.T) {
			u := &upgrade{from: r}
			u.change = depositedIn(t, func(ctx context.Context, dir string) {
				unpack(t, filepath.Join(*storedSamples, "testnet-"+r.commit[:7]+".tar.zst"), dir)
				u.net = up(t, ctx, binary, dir)
			})
			if r.rules >= 4 {
				u.loan = "50" // These demos use the model genesis, with its minimum loan.
			}
			u.lent()
			if r != firstRelease { // Its networks have only Bitcoin and Ethereum.
				u.supplyNumbered()
			}
			u.asks(1)
			u.paid(2)
			u.step("it pays under the stored rules")
			u.newRules(1, 2, 3)
			u.balanced(3) // This includes the payouts that the release made.
			for i := range u.at {
				u.cli(0, "key", "audit", "--dir", u.home(i+1))
			}
			u.stay(0)
			u.calm()
			interrupt(t, u.net, u.dir)
		})
	}
}

func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("tar", "-x", "--zstd", "--no-same-owner", "-f", archive, "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("unpack %s: %v\n%s", archive, err, out)
	}
}

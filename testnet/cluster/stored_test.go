package cluster

import (
	"context"
	"testing"

	"github.com/coffer-network/coffer/testnet"
)

// storedByTheFirstRelease opens a whole network directory that the first release left behind with payouts under way.
// The network pays under rules version 1, votes directly for the newest rules, pays again and lists a further chain.
// Its user keeps the first release's program as a client until that listing.
func storedByTheFirstRelease(t *testing.T, rests func()) {
	old := released(t, firstRelease)
	btcd, err := testnet.FindBTCD(t.Context(), testnet.NoProgress)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("BTCD", btcd) // the first release looks for its module in a checkout of its own time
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

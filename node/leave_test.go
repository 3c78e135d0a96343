package node

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// A departing member's operator is told to keep the node running while it holds key shares, and then that it may be
// stopped.
func TestWhoLeavesIsToldWhenToStop(t *testing.T) {
	c := running(t, func(g *ledger.Genesis) {
		g.Epoch.F, g.Epoch.M, g.Epoch.FactQuorum, g.Params.RollbackSeconds = 0, 2, 3, 60
	})
	gone := idOf(c.keys[3])
	says := func(when, want string) {
		t.Helper()
		if got := waitsForSeat(c.s, gone); !strings.HasPrefix(got, "it is a former member") || !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", when, got, want)
		}
	}
	c.Say(3, ledger.KindLeave, ledger.Leave{Row: c.s.LeaveRow(gone)})
	c.Tick(2_000)
	for _, k := range c.s.Next.Keys {
		c.AllNext(ledger.KindShareReady, c.Ready(k))
	}
	for _, k := range c.s.Next.Keys {
		for _, id := range k.Tests {
			c.AllNext(ledger.KindTestSig, c.Test(id))
		}
	}
	c.Say(0, ledger.KindFlip, c.Flip())
	says("out", "keep it running until it has wiped them, which is not before 2023-11-14T22:1")
	c.ProveTests()
	c.Tick(60_000)
	says("no way back", "keep it running")
	for _, k := range []string{ledger.KeyECDSA1, ledger.KeyEd255191} {
		c.Say(3, ledger.KindWiped, ledger.Wiped{Generation: ledger.Generation{Key: k, Epoch: 1, Try: 1}})
	}
	says("wiped", "you can shut it down permanently")
}

package solana

import (
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// A member attests its recent block and the one before it. Steps that are ten seconds apart pass two
// such blocks, so two members may take turns. No payment is planned until they name the same one.
func TestSlowFollowersNameTheSameRecentBlock(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	var cursors [2]chains.Cursor
	named := map[string]int{}
	for step := range 6 {
		w.mine(ledger.RecentEvery)
		o := w.watch(chains.View{Focus: &chains.Focus{Recent: true}}, &cursors[step%2])
		named[o.Recent.Hash] |= 1 << (step % 2)
		if before := o.Blocks[o.Recent.Height-ledger.RecentEvery]; before != "" {
			if named[before] |= 1 << (step % 2); named[before] == 3 {
				return
			}
		}
	}
	t.Error("two members that take turns name no block in common")
}

package solana

import (
	"testing"

	"github.com/coffer-network/coffer/chains"
)

// After a restart or a rewind the ledger lacks the newest addresses for a while. An account's
// history is read only once, so its deposits must be remembered until the address is back.
func TestDepositOutlastsALedgerThatLacksItsAddress(t *testing.T) {
	w := open(t)
	ours := addressOf(t.Name())
	registered := chains.View{Watched: chains.Watch(map[string]uint64{ours: 0})}
	want := map[string]uint64{w.give(ours, sol) + "/" + ours: sol}
	w.mine(1)
	var cursor chains.Cursor
	sameAmounts(t, "at first", w.watch(registered, &cursor), want)
	sameAmounts(t, "without the address", w.watch(chains.View{Watched: chains.Watch(nil)}, &cursor), map[string]uint64{})
	sameAmounts(t, "with the address again", w.watch(registered, &cursor), want)
}

package ledger_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// failsUnderRules3 reports whether Check would reject the state if it were not converted.
func failsUnderRules3(c *Cluster) bool {
	v := c.State.View()
	v.Version = 3
	return v.Check() != nil
}

func refusedList(count int, millis uint64) (list []Refused) {
	for i := range count {
		list = append(list, Refused{To: fmt.Sprintf("0x%040x", i), Millis: millis})
	}
	return list
}

func TestConversionProceedsInSlices(t *testing.T) {
	for _, from := range []uint64{1, 2} {
		c := Running(t, UnderRules(from))
		const accounts = 2*ConversionSlice + 10
		for i := range accounts {
			id := fmt.Sprintf("%032x", i)
			LendingOf(c.State).Accounts.Put(id, Account{ID: id, Refused: refusedList(payouts.MaxRefused+1, c.State.Millis)})
		}
		LendingOf(c.State).Accounts.Fold()
		repaired := func() (count int) {
			for _, a := range c.State.Accounts.All() {
				if len(a.Refused) == payouts.MaxRefused {
					count++
				}
			}
			return count
		}
		c.VoteRules(3)
		for _, want := range []int{ConversionSlice, 2 * ConversionSlice, accounts} {
			c.Restart()
			if got := repaired(); got != want || (c.State.Converting == nil) != (want == accounts) {
				t.Fatalf("from rules %d: %d accounts are repaired, want %d; the conversion is at %+v", from, got, want, c.State.Converting)
			}
			c.Tick(1000)
		}
	}
}

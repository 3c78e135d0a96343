package ledger

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// underRules starts a cluster with a rules version, which a vote can change within a minute.
func underRules(version uint64) func(*Genesis) {
	return func(g *Genesis) { g.Version, g.Params.SetSeconds = version, 60 }
}

// restart replaces the state with what a node loads from its snapshot, which must have the
// same root. A guardian must be able to read the same state as books.
func (c *cluster) restart() {
	c.t.Helper()
	root := c.s.View().root()
	cert := Certificate{Approval: c.certified().Approval}
	cert.Approval.Root, cert.Approval.RootHeight, cert.Approval.Height = root, c.s.Height, c.s.Height
	for _, k := range c.keys {
		cert.Signatures = append(cert.Signatures, SignApproval(k, cert.Approval))
	}
	var file bytes.Buffer
	if err := WriteBooks(&file, c.s, cert); err != nil {
		c.t.Fatal(err)
	}
	loaded, _, err := ReadBooks(&file, c.s.Cluster)
	if err != nil {
		c.t.Fatalf("the state cannot be loaded: %.200s", err)
	}
	c.s = loaded
}

// failsUnderRules3 reports whether Check would reject the state if it were not converted.
func (c *cluster) failsUnderRules3() bool {
	v := c.s.View()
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
		c := running(t, underRules(from))
		const accounts = 2*conversionSlice + 10
		for i := range accounts {
			id := fmt.Sprintf("%032x", i)
			c.s.Accounts.put(id, Account{ID: id, Refused: refusedList(payouts.MaxRefused+1, c.s.Millis)})
		}
		c.s.Accounts.rw.Fold()
		repaired := func() (count int) {
			for _, a := range c.s.Accounts.All() {
				if len(a.Refused) == payouts.MaxRefused {
					count++
				}
			}
			return count
		}
		c.voteRules(3)
		for _, want := range []int{conversionSlice, 2 * conversionSlice, accounts} {
			c.restart()
			if got := repaired(); got != want || (c.s.Converting == nil) != (want == accounts) {
				t.Fatalf("from rules %d: %d accounts are repaired, want %d; the conversion is at %+v", from, got, want, c.s.Converting)
			}
			c.tick(1000)
		}
	}
}

package ledger_test

import (
	"fmt"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// The table has one walk so far, so this test adds a second one. Whichever votes lead to version 4,
// each account passes through each walk once and in order, also across restarts.
func TestEveryConversionRunsCompletely(t *testing.T) {
	if Transcribing() {
		t.Skip("it replaces the conversions, so no release computes the same results")
	}
	const accounts = 3*ConversionSlice + 10
	for _, votes := range [][]uint64{{1, 4}, {2, 4}, {3, 4}, {2, 3, 4}} {
		t.Run(fmt.Sprint(votes), func(t *testing.T) {
			var began []uint64
			walked := map[AccountID][]uint64{}
			ReplaceConversions(t, []uint64{3, 4},
				func(version uint64) { began = append(began, version) },
				func(version uint64, id AccountID) { walked[id] = append(walked[id], version) })
			c := Running(t, func(g *Genesis) { g.Version, g.Params.SetSeconds = votes[0], 1 })
			for i := range accounts {
				id := fmt.Sprintf("%032x", i)
				LendingOf(c.State).Accounts.Put(id, Account{ID: id})
			}
			LendingOf(c.State).Accounts.Fold()
			for i, version := range votes[1:] {
				if i > 0 && c.State.Converting == nil {
					t.Fatal("the first walk ended before the second vote")
				}
				c.VoteRules(version)
			}
			for ticks := 0; c.State.Converting != nil && ticks < 10; ticks++ {
				c.Restart()
				for id := range c.State.Accounts.All() {
					if got, want := c.State.ConvertedTo(4, id), slices.Contains(walked[id], 4); got != want {
						t.Fatalf("account %s passed through %v, and counts as converted: %t", id, walked[id], got)
					}
				}
				c.Tick(1000)
			}
			want := []uint64{3, 4}
			if votes[0] == 3 {
				want = want[1:]
			}
			if !slices.Equal(began, want) || len(walked) != accounts {
				t.Fatalf("conversions %v began, want %v; %d of %d accounts were walked", began, want, len(walked), accounts)
			}
			for id, got := range walked {
				if !slices.Equal(got, want) {
					t.Fatalf("account %s passed through %v, want %v", id, got, want)
				}
			}
		})
	}
}

func TestOpenBallotGetsAVetoBaseline(t *testing.T) {
	for from := FirstRules; from < 4; from++ {
		c, _, _ := Lent(t, UnderRules(from))
		p := SetProposal("", "insurance_bps", "1")
		if code := c.Propose(0, p); code != OK {
			t.Fatal(code)
		}
		key := p.Hash().String()
		if b := At(&c.State.Ballots, key); !b.Deposits.IsZero() {
			t.Errorf("protocol version %d stores a baseline of %s", from, b.Deposits)
		}
		c.VoteRules(LatestRules())
		if b := At(&c.State.Ballots, key); b.Deposits.IsZero() {
			t.Errorf("after the vote from version %d, the open ballot has no baseline", from)
		}
	}
}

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

package ledger

import (
	"fmt"
	"slices"
	"testing"
)

// voteRules returns after the command with which a rules version takes effect.
func (c *cluster) voteRules(version uint64) {
	c.t.Helper()
	if code := c.decide(c.rulesChange(version, false)); code != OK {
		c.t.Fatalf("vote for rules version %d: %s", version, code)
	}
	c.tick(c.s.NewRules.Due - c.s.Millis - 1)
	for i, due := 0, c.s.NewRules.Due; c.s.Version < version; i++ {
		c.say(i, KindClock, Clock{Millis: due})
	}
}

// The table has one walk so far, so this test adds a second one. Whichever votes lead to version 4,
// each account passes through each walk once and in order, also across restarts.
func TestEveryConversionRunsCompletely(t *testing.T) {
	const accounts = 3*conversionSlice + 10
	for _, votes := range [][]uint64{{1, 4}, {2, 4}, {3, 4}, {2, 3, 4}} {
		t.Run(fmt.Sprint(votes), func(t *testing.T) {
			var began []uint64
			walked := map[AccountID][]uint64{}
			defer func(table []conversion) { conversions = table }(conversions)
			conversions = nil
			for _, version := range []uint64{3, 4} {
				conversions = append(conversions, conversion{
					to:      version,
					atOnce:  func(*execution) { began = append(began, version) },
					account: func(_ *execution, id AccountID) { walked[id] = append(walked[id], version) },
				})
			}
			c := running(t, func(g *Genesis) { g.Version, g.Params.SetSeconds = votes[0], 1 })
			for i := range accounts {
				id := fmt.Sprintf("%032x", i)
				c.s.Accounts.put(id, Account{ID: id})
			}
			c.s.Accounts.rw.Fold()
			for i, version := range votes[1:] {
				if i > 0 && c.s.Converting == nil {
					t.Fatal("the first walk ended before the second vote")
				}
				c.voteRules(version)
			}
			for ticks := 0; c.s.Converting != nil && ticks < 10; ticks++ {
				c.restart()
				for id := range c.s.Accounts.All() {
					if got, want := c.s.convertedTo(4, id), slices.Contains(walked[id], 4); got != want {
						t.Fatalf("account %s passed through %v, and counts as converted: %t", id, walked[id], got)
					}
				}
				c.tick(1000)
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
		c, _, _ := lent(t, underRules(from))
		p := setting1("", "insurance_bps", "1")
		if code := c.propose(0, p); code != OK {
			t.Fatal(code)
		}
		key := p.Hash().String()
		if b := c.s.Ballots.at(key); !b.Deposits.IsZero() {
			t.Errorf("protocol version %d stores a baseline of %s", from, b.Deposits)
		}
		c.voteRules(4)
		if b := c.s.Ballots.at(key); b.Deposits.IsZero() {
			t.Errorf("after the vote from version %d, the open ballot has no baseline", from)
		}
	}
}

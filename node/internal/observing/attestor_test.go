package observing

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
)

// The members are far apart, so the 60 facts of a burst take 36 s. A member is absent after 15 s without a clock.
func TestALongRoundDoesNotHoldBackTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var facts, sent []int
		entries := func(onlyPeriodic bool) []plan.Statement {
			all := []plan.Statement{{Kind: ledger.KindClock}}
			for i := 0; i < 60 && !onlyPeriodic; i++ {
				all, facts = append(all, plan.Statement{Kind: ledger.KindFinal, Body: i}), append(facts, i)
			}
			return all
		}
		lastClock, longest := time.Now(), time.Duration(0)
		err := sendRound(entries, func(s plan.Statement) error {
			time.Sleep(600 * time.Millisecond)
			longest = max(longest, time.Since(lastClock))
			if s.Kind == ledger.KindClock {
				lastClock = time.Now()
			} else {
				sent = append(sent, s.Body.(int))
			}
			return nil
		})
		if err != nil || !slices.Equal(sent, facts) || longest > 5*time.Second {
			t.Errorf("the facts %v were sent, with up to %s between two clocks: %v", sent, longest, err)
		}
	})
}

package node

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// crew is four members that call each other directly. Three of them must keep running.
type crew struct {
	all  []*stops
	down map[ledger.MemberID]bool
}

func newCrew() *crew {
	c := &crew{down: map[ledger.MemberID]bool{}}
	var e ledger.Epoch
	for i := range 4 {
		e.Members = append(e.Members, ledger.Member{ID: ledger.MemberID{byte(i + 1)}, Name: "n" + string('1'+rune(i))})
	}
	view := &app{view: &ledger.State{Epochs: []ledger.Epoch{e}}}
	for _, m := range e.Members {
		self := m.ID
		c.all = append(c.all, &stops{
			member: &member{self: self, app: view}, started: time.Now(),
			unable: func() string { return "" },
			ask: func(ctx context.Context, to ledger.MemberID, q stopQuestion) (stopAnswer, error) {
				time.Sleep(time.Duration(to[0]+self[0]) * time.Millisecond) // each link has a different delay
				if c.down[to] {
					return stopAnswer{}, errors.New("not connected")
				}
				return c.all[to[0]-1].answer(self, q), nil
			},
		})
	}
	return c
}

func (c *crew) may(i int) error {
	var others []ledger.MemberID
	for j, s := range c.all {
		if i != j {
			others = append(others, s.self)
		}
	}
	_, err := c.all[i].may(context.Background(), others, func(able []ledger.MemberID) int { return 3 - len(able) })
	return err
}

// One member at a time may stop, for two minutes. Of two that ask at the same time, exactly one gets permission.
func TestOneMemberMayStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrew()
		if err := c.may(0); err == nil || !strings.Contains(err.Error(), "n2: started") {
			t.Errorf("others that may have forgotten whom they kept room for: %v", err)
		}
		time.Sleep(stopHolds)
		if err := c.may(0); err != nil {
			t.Fatal(err)
		}
		if err := c.may(1); err == nil || !strings.Contains(err.Error(), "n1 has permission to restart until") {
			t.Errorf("while another may: %v", err)
		}
		time.Sleep(stopHolds - 10*time.Second)
		if err := c.may(2); err == nil {
			t.Error("a yes does not hold for two minutes")
		}
		time.Sleep(10 * time.Second)
		if err := c.may(1); err != nil {
			t.Errorf("two minutes later: %v", err)
		}

		time.Sleep(stopHolds)
		c.down[c.all[3].self] = true
		if err := c.may(0); err == nil || !strings.Contains(err.Error(), "1 more members: n4: is not responding") {
			t.Errorf("with one down: %v", err)
		}
		c.down = map[ledger.MemberID]bool{}
		if err := c.may(1); err != nil {
			t.Errorf("a no has others wait: %v", err)
		}
		c.all[2].unable = func() string { return "behind\x1b[2J" }
		time.Sleep(stopHolds)
		if err := c.may(0); err == nil || !strings.Contains(err.Error(), "n3: behind?[2J") {
			t.Errorf("with one behind: %v", err)
		}
		c.all[2].unable = func() string { return "" }

		some := 0
		for range 100 {
			var errs [2]error
			var wg sync.WaitGroup
			for i := range errs {
				wg.Go(func() { errs[i] = c.may(i) })
			}
			wg.Wait()
			if errs[0] == nil && errs[1] == nil {
				t.Fatal("both may stop")
			}
			if errs[0] == nil || errs[1] == nil {
				some++
			}
			time.Sleep(stopHolds)
		}
		if some < 50 {
			t.Errorf("one of two heard yes %d times of 100", some)
		}
	})
}

// Enough members must remain to order, attest and sign.
func TestWhoPayoutsNeed(t *testing.T) {
	v := running(t).s // three of four sign
	var all []ledger.MemberID
	for _, m := range v.Epoch().Members {
		all = append(all, m.ID)
	}
	for able, want := range []int{3, 2, 1, 0, 0} {
		if got := stopNeeds(v.Epoch(), v.Quarantined, all[:able]); got != want {
			t.Errorf("%d able: %d more are needed, want %d", able, got, want)
		}
	}
	young := func(m ledger.MemberID) bool { return m == all[0] || m == all[1] }
	if got := stopNeeds(v.Epoch(), young, all[:3]); got != 1 {
		t.Errorf("two of three in quarantine: %d more are needed", got)
	}
}

package chains

import (
	"errors"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// A follower polls about twice per block, within the shortest and the longest pause.
func TestPace(t *testing.T) {
	for block, want := range map[time.Duration]time.Duration{
		250 * time.Millisecond: 500 * time.Millisecond, 2 * time.Second: time.Second, 12 * time.Second: 6 * time.Second, 10 * time.Minute: 15 * time.Second,
	} {
		var p Pace
		now, began := time.Unix(1_800_000_000, 0), time.Unix(1_800_000_000, 0)
		var asked int
		var longest time.Duration
		for now.Sub(began) < 100*block {
			pause := p.Next(now, Observations{Head: ledger.HeightReport{Height: 1000 + uint64(now.Sub(began)/block)}}, nil)
			if now = now.Add(pause); now.Sub(began) > 50*block {
				asked, longest = asked+1, max(longest, pause)
			}
		}
		if each := 50 * block / time.Duration(asked); each < want*2/3 || each > want*3/2 || longest > 2*want {
			t.Errorf("blocks of %s: asked each %s, once after %s; want about %s", block, each, longest, want)
		}
	}
	var p Pace
	var sum time.Duration
	for range 10 {
		sum += p.Next(time.Unix(1, 0), Observations{}, errors.New("no answer"))
	}
	if sum < 30*time.Second || sum > time.Minute {
		t.Errorf("ten failures are met within %s", sum)
	}
	if p.Next(time.Unix(1, 0), Observations{Behind: 1}, nil) != 0 || p.Next(time.Unix(1, 0), Observations{Again: 1}, nil) != soonest {
		t.Error("what is to be read waits")
	}
}

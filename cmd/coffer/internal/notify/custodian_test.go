package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestACustodianIsWarnedOfARecallDaily(t *testing.T) {
	s := newScene(t)
	coin := &client.Placement{Phase: client.PlacementKept}
	expect := func(after time.Duration, want string) {
		t.Helper()
		s.now = s.now.Add(after)
		seen := snapshot{
			height: 1, market: market{}, complete: true,
			accounts: map[string]*client.Health{account: {}}, coins: map[string]*client.Placement{account: coin},
		}
		got := append(s.tracker.polled("a", seen, s.now), s.tracker.polled("b", seen, s.now)...)
		if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !got[0].Urgent || !strings.Contains(got[0].Text, want)) {
			t.Fatalf("%+v gives %+v, want %q", coin, got, want)
		}
	}
	expect(0, "")
	coin.Phase, coin.Deadline, coin.ReturnsHalted = client.PlacementDue, new(s.now.Add(48*time.Hour)), true
	expect(time.Second, "Send nothing now")
	coin.ReturnsHalted = false
	expect(time.Second, coin.Deadline.UTC().Format(timeLayout))
	expect(time.Second, "")
	expect(24*time.Hour, "coffer custodian status")
	coin.Phase = client.PlacementDefaulted
	expect(time.Second, "not returned in time")
}

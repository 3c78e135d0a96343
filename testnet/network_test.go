package testnet

import (
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestResumedNetworkIsReadyOnlyAfterLedgerTimeHasCaughtUp(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	for name, c := range map[string]struct {
		behind           time.Duration
		catchingUp, want bool
	}{
		"before the first clock attestations": {behind: 240 * time.Hour},
		"in the last steps":                   {behind: 30 * time.Second, catchingUp: true},
		"idle":                                {behind: 7 * time.Second, want: true},
	} {
		st := &client.Status{Ready: true, CatchingUp: c.catchingUp, Now: now, LedgerTime: now.Add(-c.behind)}
		if got := takesRequests(st); got != c.want {
			t.Errorf("%s: ready is %t, want %t", name, got, c.want)
		}
	}
}

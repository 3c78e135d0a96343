package view

import (
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestGuardianRows(t *testing.T) {
	at, keys := new(time.Unix(0, 0).UTC()), []string{"a"}
	seen := &client.GuardianWatch{Watching: true, Guardians: []client.GuardianSeen{{Key: "a", Seen: at, Snapshot: at}}}
	unseen := &client.GuardianWatch{Quorum: 1, Guardians: []client.GuardianSeen{{Key: "b"}}}
	for want, b := range map[string]client.Bonds{
		"": {},
		"guardians watching a… last seen 1970-01-01T00:00:00Z, snapshot of 1970-01-01T00:00:00Z":                              {Guardians: keys, BondWatch: seen},
		"escrow guardians NOT WATCHING: too few have a heartbeat that is less than a day old (the quorum is 1) b… never seen": {EscrowWatch: unseen},
	} {
		var out strings.Builder
		p := cli.NewPrinter(&out)
		GuardianRows(p, &b)
		if err := p.Flush(); err != nil || strings.Join(strings.Fields(out.String()), " ") != want {
			t.Errorf("got %q, %v, want %q", out.String(), err, want)
		}
	}
}

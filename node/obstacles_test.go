package node

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/signers"
)

func TestWhyLedgerTimeDiffers(t *testing.T) {
	e := running(t).s.Epoch()
	for _, c := range []struct {
		name              string
		online, differing int // of the three peers
		want              string
	}{
		{"this node's clock is wrong", 3, 3, signers.Clock},
		{"two clocks stand against two", 3, 2, signers.Clock},
		{"one peer claims another time", 3, 1, signers.Ledger},
		{"the ledger stands still", 2, 0, signers.Ledger},
		{"two members are offline", 1, 0, ""},
	} {
		offset := func(m ledger.MemberID) (time.Duration, bool) { return -time.Minute, e.Seat(m) < c.differing }
		alive := func(m ledger.MemberID) bool { return e.Seat(m) < c.online }
		if got := timeCause(e, e.Members[3].ID, offset, alive); got != c.want {
			t.Errorf("%s: the cause is %q, want %q", c.name, got, c.want)
		}
	}
}

func TestSignerGauges(t *testing.T) {
	v := running(t).s
	m := v.Epoch().Members
	got := map[string]float64{}
	ofSigners(v, signers.Assess(v, []ledger.MemberID{m[0].ID}, map[ledger.MemberID][]client.Obstacle{
		m[1].ID: {signers.Obstacle(signers.Chain, "eth")}, m[2].ID: {signers.Obstacle(signers.Backup, "")},
	}), func(d *prometheus.Desc, value float64, labels ...string) {
		got[strings.Join(append([]string{fqName.FindStringSubmatch(d.String())[1]}, labels...), ",")] = value
	})
	want := map[string]float64{
		"coffer_members_spare": -1,
		"coffer_member_unable_to_sign," + m[0].Name + ",offline,": 1, "coffer_member_unable_to_sign," + m[1].Name + ",chain,eth": 1,
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

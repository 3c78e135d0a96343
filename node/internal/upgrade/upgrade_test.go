package upgrade

import (
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
)

// The votes of whole clusters are tested in package node.

func TestOnlyTestnetsShortenTheWindow(t *testing.T) {
	const local, sepolia, ethereum, base, unknown = "eip155:1337", "eip155:11155111", "eip155:1", "eip155:8453", "eip155:137"
	for _, test := range []struct {
		chains []string
		notice uint64
		want   time.Duration
	}{
		{[]string{local}, 10, time.Minute},
		{[]string{sepolia, unknown}, 3600, 30 * time.Minute},
		{[]string{sepolia}, 7 * 86_400, day},
		{[]string{ethereum}, 10, day},
		{[]string{local, base}, 10, day},
		{[]string{local, address.ICPMainnet}, 10, day},
		{[]string{unknown}, 10, day},
	} {
		v := &ledger.State{Params: ledger.Params{SetSeconds: test.notice}}
		for _, id := range test.chains {
			v.Chains = append(v.Chains, ledger.ChainParam{CAIP2: id})
		}
		if got := Window(v); got != test.want {
			t.Errorf("%v with a notice of %d s: %v, want %v", test.chains, test.notice, got, test.want)
		}
	}
}

func TestEachReleaseHasItsOwnWindow(t *testing.T) {
	store, first := workertest.Notes{}, time.Unix(1_800_000_000, 0)
	for _, start := range []struct {
		why, release string
		now, want    time.Time
	}{
		{"the first start", "0.7.0", first, first},
		{"a restart", "0.7.0", first.Add(time.Hour), first},
		{"a corrected clock", "0.7.0", first.Add(-day), first.Add(-day)},
		{"a fixed release", "0.7.1", first.Add(day), first.Add(day)},
	} {
		r, err := Open(Config{Release: start.release, Store: store, Clock: func() time.Time { return start.now }})
		if err != nil {
			t.Fatal(err)
		}
		if !r.Started().Equal(start.want) {
			t.Errorf("after %s the window begins at %v, want %v", start.why, r.Started(), start.want)
		}
	}
}

func TestAFullAnnouncementFitsIntoAGossipMessage(t *testing.T) {
	a := announcement{To: ledger.NewestRules, WaitMillis: 1 << 40, Hold: true}
	for range reportsPerAnnouncement {
		key, signature := strings.Repeat("a", 64), make([]byte, 64)
		a.Reports = append(a.Reports, report{Guardian: key, Watcher: key, Delegation: signature, Millis: 1 << 60, Version: 1 << 60, Signature: signature})
	}
	if size := len(ledger.Marshal(a)); size > p2p.MaxGossip {
		t.Errorf("it has %d bytes", size)
	}
}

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
	const regtest = "bip122:0f9188f13cb7b2c71f2a335e3a4fc328"
	for _, test := range []struct {
		chains []string
		notice uint64
		want   time.Duration
	}{
		{[]string{local, regtest}, 10, time.Minute},
		{[]string{sepolia, "eip155:84532"}, 3600, 30 * time.Minute},
		{[]string{sepolia}, 7 * 86_400, day},
		{[]string{ethereum}, 10, day},
		{[]string{local, base}, 10, day},
		{[]string{local, address.ICPMainnet}, 10, day},
		{[]string{sepolia, unknown}, 10, day},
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
	store, now := workertest.Notes{}, time.Unix(1_800_000_000, 0)
	for _, start := range []struct {
		release string
		want    time.Duration
	}{{"0.7.0", time.Hour}, {"0.7.0", 2 * time.Hour}, {"0.7.1", time.Hour}} {
		now = now.Add(day) // The node is stopped, or runs the previous release.
		r, err := Open(Config{Release: start.release, Store: store, Clock: func() time.Time { return now }})
		if err != nil {
			t.Fatal(err)
		}
		now = now.Add(time.Hour)
		if _, err := r.Announce(&ledger.State{}, false); err != nil || r.Ran() != start.want {
			t.Errorf("%s has run for %v, want %v: %v", start.release, r.Ran(), start.want, err)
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

package guardian

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/logarchive"
)

// serverThatFailsOnce returns the URL of a server of the cluster that fails its first request.
func (c *servedCluster) serverThatFailsOnce() string {
	var requests atomic.Int32
	cluster := c.handler()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		cluster.ServeHTTP(w, r)
	}))
	c.t.Cleanup(server.Close)
	return server.URL
}

func TestAnOutageThatEndsDuringALookIsNoGap(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	g.every = time.Hour // It has been running all the time.
	g.Nodes = []string{c.serverThatFailsOnce()}
	c.Tick(10 * 60_000)
	c.minute()
	c.advances(g)
}

func TestALogThatIsNeverServedIsAGap(t *testing.T) {
	c := newServedCluster(t, func(g *ledger.Genesis) {
		g.Params.Guardians, g.Params.GuardianQuorum = []string{bondKeyOf(t, 1), bondKeyOf(t, 2), bondKeyOf(t, 3)}, 2
		slices.Sort(g.Params.Guardians)
	})
	_, _, account := c.funded()
	c.set(func() { c.noLog = true })
	g := c.guardian(func(s *Settings) { s.Patience = Duration(24 * time.Hour) })
	c.advances(g)
	c.Some(3, ledger.KindInflow, c.Inflow(account, "btc", oneBitcoin, "b"))
	var r Report
	for range 7 {
		c.minute()
		r = c.look(g)
	}
	if r.Claims != 100_000_000 || !strings.HasPrefix(r.Alarm, "dispute: no server had the log") {
		t.Errorf("an invented deposit passes: %+v", r)
	}
}

// A guardian that is served only old snapshots is never up to date.
func TestAnAbsenceExcusesNoLaterGap(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	c.set(func() { c.noLog = true })
	lateMinute := func() Report {
		c.minute()
		c.set(func() { c.time = c.time.Add(6 * time.Minute) })
		return c.look(g)
	}
	if r := lateMinute(); r.Alarm != "" {
		t.Fatalf("a gap during an absence raises an alarm: %+v", r)
	}
	for range 7 {
		lateMinute()
	}
	c.Some(3, ledger.KindInflow, c.Inflow(account, "btc", oneBitcoin, "b"))
	if r := lateMinute(); r.Claims != 100_000_000 || !strings.HasPrefix(r.Alarm, "dispute: no server had the log") {
		t.Errorf("an invented deposit passes: %+v", r)
	}
}

// A server can offer a snapshot as soon as it is certified, but an archive may need two writes to reach it.
func TestASnapshotThatIsAheadOfTheArchiveIsNoGap(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	g.every = time.Hour // It has been running all the time.
	var certified atomic.Pointer[time.Time]
	cluster := c.handler()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		now := time.Now()
		certified.CompareAndSwap(nil, &now)
		if r.URL.Path == logarchive.Path && now.Sub(*certified.Load()) < 2*logarchive.FlushEvery {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		cluster.ServeHTTP(w, r)
	}))
	defer server.Close()
	g.Nodes = []string{server.URL}
	c.Tick(10 * 60_000) // an outage
	c.minute()
	c.advances(g)
}

func TestAnInterruptedRequestForTheLogIsNoGap(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	g.every = time.Hour // It has been running all the time.
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var requests atomic.Int32
	cluster := c.handler()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != logarchive.Path {
			cluster.ServeHTTP(w, r)
			return
		}
		if requests.Add(1) > 1 {
			interrupt()
		}
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer server.Close()
	g.Nodes = []string{server.URL}
	c.Tick(10 * 60_000) // an outage
	c.minute()
	_, _ = g.Look(ctx) // Only what it leaves in the directory matters.
	c.minute()
	c.advances(c.reopen(g))
}

// Members who delay the log keep a guardian from being up to date, but not from getting past its absence.
func TestAnAbsenceExcusesNoLaterLoss(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	for range 9 { // The first of these looks ends an absence.
		c.minute()
		c.set(func() { c.time = c.time.Add(6 * time.Minute) })
		c.look(g)
	}
	c.set(func() { c.noLog = true })
	c.withdraw(w)
	c.minute()
	c.minute()
	c.set(func() { c.time, c.snapshot = c.time.Add(6*time.Minute), snapshot{} })
	if r := c.look(g); r.Theft == nil {
		t.Errorf("the absence excuses the spend: %+v", r)
	}
}

package guardian

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/logarchive"
)

// serverWith returns the URL of a server of the cluster that has its own handler for one path.
func (c *servedCluster) serverWith(path string, handler http.HandlerFunc) string {
	mux := http.NewServeMux()
	mux.Handle("/", c.handler())
	mux.Handle(path, handler)
	server := httptest.NewServer(mux)
	c.t.Cleanup(server.Close)
	return server.URL
}

// An old snapshot is small and has all signatures, so a faulty server can always answer first.
func TestAnOldSnapshotDoesNotCutOffTheDownloadOfACurrentOne(t *testing.T) {
	c := newServedCluster(t)
	old := c.snapshot
	g, _, _ := c.funded()
	c.Tick(10 * 60_000)
	c.publish()
	c.dropLog()
	c.minute()
	cluster := c.handler()
	g.wait, g.Nodes = 10*time.Millisecond, []string{
		c.serverWith("/v1/books", func(w http.ResponseWriter, _ *http.Request) { _ = ledger.WriteBooks(w, old.state, old.cert) }),
		c.serverWith("/v1/books", func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(500 * time.Millisecond) // The ledger has grown.
			cluster.ServeHTTP(w, r)
		}),
	}
	c.advances(g)
}

// A page may end before its certificate, whose state root the guardian then does not have yet.
func TestALongerPageWithoutARootDoesNotStopTheSnapshot(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	from := g.latest().Height + 1
	c.minute()
	root := c.State.Root
	c.Tick(60_000) // The honest server has yet to archive these entries.
	later := c.nextPage()
	page, err := c.log.Read(from)
	c.ok(err)
	page.Entries, page.Certificate = append(page.Entries, later.Entries[0]), later.Certificate
	for _, e := range later.Entries[1:] {
		page.Links = append(page.Links, e.Header)
	}
	body, err := page.Encode()
	c.ok(err)
	g.Nodes = append(g.Nodes, c.serverWith(logarchive.Path, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(body) }))
	if r := c.look(g); r.Root != root || g.latest().Height != page.Last() {
		t.Errorf("the snapshot is not the root that the honest server has certified: %+v", r)
	}
}

// The log and the snapshot have separate limits, so a server can be too busy for only one of them.
func TestALogThatAnHonestServerDeliversLateIsNoGap(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	g.every, g.Patience = time.Hour, Duration(24*time.Hour) // It keeps running.
	withholding := c.serverWith(logarchive.Path, http.NotFound)
	busy := c.serverWith(logarchive.Path, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	g.Nodes = []string{withholding, busy}
	c.Tick(6 * 60_000)
	c.minute()
	c.stops(g, "no server ha")

	g.Nodes = []string{withholding, c.url}
	c.minute()
	c.advances(g)
}

// The guardian must learn the payouts in a real gap before its patience ends.
func TestAServerThatNeverAnswersDoesNotHideAGap(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	g.every, g.Patience = time.Hour, Duration(20*time.Minute) // It keeps running.
	g.Nodes = append(g.Nodes, c.serverWith(logarchive.Path, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	c.withdraw(w)
	c.minute()
	c.dropLog()
	c.Tick(10 * 60_000)
	c.minute()
	c.stops(g, "dispute: no server had the log")
}

// People accept the root that an alarm names, so it must not present a forged one as trusted.
func TestAWaitingGuardianDoesNotNameAForgedRoot(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	g.every, g.Patience = time.Hour, Duration(24*time.Hour) // It keeps running.
	g.Nodes = []string{c.serverWith(logarchive.Path, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })}
	c.Tick(6 * 60_000)
	c.minute()
	forged := c.puppetSnapshot()
	c.set(func() { c.snapshot = forged })
	c.stops(g, "too few members that this guardian knows")
	c.minute()
	if r := c.stops(g, "waiting for servers"); !strings.Contains(r.Alarm, c.State.Root.String()) {
		t.Errorf("the forged root is %s, and the alarm is %q", forged.root(), r.Alarm)
	}
}

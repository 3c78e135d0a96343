package guardian

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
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

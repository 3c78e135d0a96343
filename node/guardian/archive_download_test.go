package guardian

import (
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

)

// serveUpTo answers like a server that has only the first segments.
func (c *servedCluster) serveUpTo(last int, w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	number, _ := strconv.Atoi(strings.TrimPrefix(r.URL.Path, segmentPath))
	if number < 1 || number > last {
		http.NotFound(w, r)
		return
	}
	_, _ = w.Write(c.links[number-1])
}

// The guardian has lost the payout's segment, which an honest server has. Nobody sends the newest one.
func TestASilentServerDoesNotHideOlderSegments(t *testing.T) {
	c, g := paidAfterATheft(t)
	lost, err := g.segmentNames("")
	c.ok(err)
	last := int(c.State.Archive.Segments)
	c.archiveADeposit(1)
	c.look(g)
	for _, name := range lost {
		c.ok(os.Remove(g.archiveFile(name)))
	}
	c.archiveADeposit(2)
	c.set(func() { c.noLog = true })
	var asked atomic.Int64
	g.segmentWait, g.Nodes = time.Second, []string{
		c.serverWith(segmentPath, func(w http.ResponseWriter, r *http.Request) { c.serveUpTo(last, w, r) }),
		c.serverWith(segmentPath, func(_ http.ResponseWriter, r *http.Request) {
			asked.Add(1)
			<-r.Context().Done()
		}),
	}
	if c.look(g); asked.Load() != 1 {
		t.Errorf("the silent server was asked %d times", asked.Load())
	}
	c.expectRecords(g, 1, false)
}

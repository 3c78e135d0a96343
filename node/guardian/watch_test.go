package guardian

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/node/plan/plantest"
)

// watch runs a watcher until the test ends, and returns its URL.
func watch(t *testing.T, g *Guardian, every time.Duration, tell func(Report, error)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var watcher sync.WaitGroup
	watcher.Go(func() { _ = g.Watch(t.Context(), every, l, tell) }) // It ends only with its context.
	t.Cleanup(watcher.Wait)
	return "http://" + l.Addr().String()
}

func TestSilentServersHoldUpNeitherClaimsNorOrders(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	asked := make(chan struct{})
	noteRequest := sync.OnceFunc(func() { close(asked) })
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		noteRequest()
		<-r.Context().Done()
	}))
	t.Cleanup(silent.Close)
	watcher, err := Open(c.guardians[0].dir)
	c.ok(err)
	watcher.Nodes, watcher.wait = []string{silent.URL}, time.Hour
	url := watch(t, watcher, time.Minute, func(Report, error) { t.Error("the look ended before the claim was paid") })
	<-asked

	in, err := Request(c.guardians[0].books, who.signer, "", who.to)
	c.ok(err)
	_, err = Ask(t.Context(), url, in)
	c.ok(err)
	text, err := http.Get(url + "/text?wallet=" + who.signer.ID().Address + "&to=" + who.to)
	c.ok(err)
	if c.ok(text.Body.Close()); text.StatusCode != http.StatusOK {
		t.Errorf("the text of a claim has status %d", text.StatusCode)
	}
	c.guardians[0], err = Open(watcher.dir) // as each command does
	c.ok(err)
	c.execute(c.newSlash(0), 0, 1)
}

func TestClaimsFollowTheWatchersSnapshot(t *testing.T) {
	c := newServedCluster(t)
	g := c.guardian()
	handler := g.handler()
	text := func() int {
		w, answer := plantest.WalletOf(t, 1).ID.Address, httptest.NewRecorder()
		handler.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/text?wallet="+w+"&to="+w, nil))
		return answer.Code
	}
	if status := text(); status != http.StatusBadRequest {
		t.Errorf("status %d without a snapshot", status)
	}
	c.advances(g)
	if status := text(); status != http.StatusOK {
		t.Errorf("status %d with a snapshot", status)
	}
}

// silentNetwork never answers.
type silentNetwork struct{}

func (silentNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestACommandGetsTheDirectoryBetweenTwoLongLooks(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	command := c.reopen(g)
	g.Venues, g.sources, g.http = nil, nil, &http.Client{Transport: silentNetwork{}}
	c.set(func() { c.time = c.time.Add(time.Hour) })
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		var watcher sync.WaitGroup
		defer watcher.Wait()
		defer stop()
		looks := 0
		watcher.Go(func() {
			_ = g.Watch(ctx, time.Minute, nil, func(Report, error) { // It ends only with its context.
				if looks++; looks == 3 {
					stop()
				}
			})
		})
		time.Sleep(lockPoll / 3) // The first look has begun, and no poll coincides with its end.
		if err := errors.Join(command.Judge("a test"), ctx.Err()); err != nil {
			t.Errorf("the command did not succeed within three looks: %v", err)
		}
	})
}

package guardian

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
)

// stalledReader takes an answer only once end is closed.
type stalledReader struct {
	*httptest.ResponseRecorder
	reading func()
	end     chan struct{}
}

func (w stalledReader) Write(b []byte) (int, error) {
	w.reading()
	<-w.end
	return len(b), nil
}

func TestSlowReadersHoldUpNeitherDepositorsNorTheGuardian(t *testing.T) {
	c := newCourt(t)
	c.depositor("btc", 100_000_000)
	c.convene()
	var all sync.WaitGroup
	h, end := c.guardians[0].handler(), make(chan struct{})
	defer all.Wait()
	defer close(end)
	stall := func(from, path string) int {
		r, rec, status := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder(), make(chan int)
		r.RemoteAddr = "127.0.0.1:1000" // the proxy of docs/operate/guardians.md
		r.Header.Set("X-Forwarded-For", from)
		all.Go(func() { h.ServeHTTP(stalledReader{rec, sync.OnceFunc(func() { status <- rec.Code }), end}, r) })
		return <-status
	}
	for range classBooks.PerCaller {
		stall("192.0.2.1", "/v1/books")
	}
	for from, want := range map[string]int{"192.0.2.1": http.StatusTooManyRequests, "192.0.2.2": http.StatusOK} {
		if got := stall(from, "/v1/books"); got != want {
			t.Errorf("books for %s: status %d, want %d", from, got, want)
		}
	}
	if stall("192.0.2.1", "/text"); !c.guardians[0].desk.mu.TryLock() {
		t.Error("a reader who stalls holds the lock that other depositors need")
	}
}

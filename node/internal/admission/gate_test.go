package admission

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// In these tests time is virtual, and a sleep that is not Idle stands for computing.

func newTestGate() *Gate {
	g := NewGate(nil, func(w http.ResponseWriter, r *Refusal) { http.Error(w, r.Error(), r.Status()) })
	g.heavy = make(chan struct{}, 1) // as with two processors
	return g
}

func (g *Gate) handlerOf(class *Class, h http.HandlerFunc) http.Handler {
	return g.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { g.Serve(class, h, w, r) }))
}

// get makes a call from an address, and returns its status.
func (g *Gate) get(ctx context.Context, from string, class *Class, work func(context.Context)) int {
	r, w := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil), httptest.NewRecorder()
	r.RemoteAddr = net.JoinHostPort(from, "1")
	g.handlerOf(class, func(_ http.ResponseWriter, r *http.Request) { work(r.Context()) }).ServeHTTP(w, r)
	return w.Code
}

// endless computes until its call ends, and adds the time to used.
func endless(used *atomic.Int64) func(context.Context) {
	return func(ctx context.Context) {
		for Yield(ctx) == nil {
			time.Sleep(time.Millisecond)
			used.Add(int64(time.Millisecond))
		}
	}
}

func TestACallerComputesForItsShareOfTheTime(t *testing.T) {
	const minute = time.Minute
	for name, repeat := range map[string]func(context.Context, *Gate, *atomic.Int64){
		"long calls": func(ctx context.Context, g *Gate, used *atomic.Int64) {
			g.get(ctx, "192.0.2.1", &Class{}, endless(used))
		},
		"short calls": func(ctx context.Context, g *Gate, used *atomic.Int64) {
			g.get(ctx, "192.0.2.1", &Class{}, func(context.Context) {
				time.Sleep(5 * time.Millisecond)
				used.Add(int64(5 * time.Millisecond))
			})
		},
		"calls that are abandoned": func(ctx context.Context, g *Gate, used *atomic.Int64) {
			ctx, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
			defer cancel()
			g.get(ctx, "192.0.2.1", &Class{}, endless(used))
		},
	} {
		for _, atOnce := range []int{1, 8} {
			synctest.Test(t, func(t *testing.T) {
				g := newTestGate()
				ctx, cancel := context.WithTimeout(t.Context(), minute)
				defer cancel()
				var used atomic.Int64
				var all sync.WaitGroup
				for range atOnce {
					all.Go(func() {
						for ctx.Err() == nil {
							repeat(ctx, g, &used)
						}
					})
				}
				all.Wait()
				if got, want := time.Duration(used.Load()), timeBurst+minute/timeShare; (got - want).Abs() > 100*time.Millisecond {
					t.Errorf("%s, %d at once: computed for %s in a minute, want %s", name, atOnce, got, want)
				}
			})
		}
	}
}

func TestHeavyCallsOfOthersDelayACallerByOneSliceEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, heavy := newTestGate(), &Class{Heavy: true}
		ctx, cancel := context.WithCancel(t.Context())
		var used atomic.Int64
		var all sync.WaitGroup
		greedy := []string{"192.0.2.1", "192.0.2.2", "2001:db8::1"}
		for i := range 90 {
			all.Go(func() { g.get(ctx, greedy[i%len(greedy)], heavy, endless(&used)) })
		}
		time.Sleep(time.Second)
		if got := time.Duration(used.Load()); got > time.Second {
			t.Errorf("heavy calls computed for %s in a second, on one processor", got)
		}
		for _, c := range []struct {
			from   string
			class  *Class
			within time.Duration
		}{
			{"192.0.2.9", heavy, time.Duration(len(greedy)) * timeSlice},
			{"192.0.2.9", &Class{}, 0},
			{"192.0.2.1", &Class{Unmetered: true}, 0},
			{"127.0.0.1", heavy, 0},
		} {
			began := time.Now()
			if status := g.get(ctx, c.from, c.class, func(context.Context) {}); status != http.StatusOK || time.Since(began) > c.within {
				t.Errorf("%s, %+v: status %d after %s, want 200 within %s", c.from, *c.class, status, time.Since(began), c.within)
			}
		}
		cancel()
		all.Wait()
	})
}

func TestWaitingIsNotCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, began := newTestGate(), time.Now()
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				g.get(t.Context(), "192.0.2.1", &Class{Heavy: true}, func(ctx context.Context) {
					defer Idle(ctx)()
					time.Sleep(time.Minute)
				})
			})
		}
		all.Wait()
		g.get(t.Context(), "192.0.2.1", &Class{}, func(ctx context.Context) { Lock(ctx, slowLock{}) })
		g.get(t.Context(), "192.0.2.1", &Class{}, func(context.Context) {})
		if got := time.Since(began); got != 2*time.Minute {
			t.Errorf("two waits of a minute took %s", got)
		}
	})
}

type slowLock struct{ sync.Locker }

func (slowLock) Lock() { time.Sleep(time.Minute) }

func TestPlacesAreSharedAndQueued(t *testing.T) {
	for _, queues := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g, class := newTestGate(), &Class{PerCaller: 1, Total: 2, Queues: queues, Lasts: time.Minute}
			var all sync.WaitGroup
			hold := func(from string) {
				all.Go(func() {
					g.get(t.Context(), from, class, func(ctx context.Context) {
						defer Idle(ctx)()
						<-ctx.Done()
					})
				})
				time.Sleep(time.Second)
			}
			hold("192.0.2.1")
			if got := g.get(t.Context(), "192.0.2.1", class, nil); got != http.StatusTooManyRequests {
				t.Errorf("beyond the caller's share: status %d", got)
			}
			hold("192.0.2.2")
			want := map[bool]int{false: http.StatusServiceUnavailable, true: http.StatusOK}[queues]
			if got := g.get(t.Context(), "192.0.2.3", class, func(context.Context) {}); got != want {
				t.Errorf("beyond the total, with a queue %v: status %d, want %d", queues, got, want)
			}
			all.Wait()
			time.Sleep(sweepEvery)
			if got := g.get(t.Context(), "192.0.2.1", class, func(context.Context) {}); got != http.StatusOK || len(g.callers) != 1 {
				t.Errorf("afterwards: status %d, and %d callers are remembered", got, len(g.callers))
			}
		})
	}
}

// A handler that only writes, like that of the ledger download, must not deliver a truncated response as complete.
func TestAnAnswerThatIsCutShortFails(t *testing.T) {
	var cut context.CancelFunc
	h := newTestGate().handlerOf(&Class{WriteWait: time.Minute}, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, 64<<10))
		cut()
		if _, err := w.Write([]byte("more")); err == nil {
			t.Error("a write succeeds after the call has ended")
		}
	})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var ctx context.Context
		ctx, cut = context.WithCancel(r.Context())
		defer cut()
		h.ServeHTTP(w, r.WithContext(ctx))
	}))
	defer srv.Close()
	a, err := http.Get(srv.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	if _, err := io.ReadAll(a.Body); err == nil {
		t.Error("the answer looks complete")
	}
}

// The server watches a connection only after the end of the body, which this handler never reads.
func TestACallWithABodyEndsWithItsCaller(t *testing.T) {
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	ended := make(chan bool)
	srv := httptest.NewServer(newTestGate().handlerOf(&Class{}, func(_ http.ResponseWriter, r *http.Request) {
		leave()
		select {
		case <-r.Context().Done():
			ended <- true
		case <-time.After(time.Minute): // ends a failing test
			ended <- false
		}
	}))
	defer srv.Close()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, srv.URL, strings.NewReader("unread"))
	if err != nil {
		t.Fatal(err)
	}
	if a, err := http.DefaultClient.Do(r); err == nil {
		a.Body.Close()
	}
	if !<-ended {
		t.Error("the call outlives its caller")
	}
}

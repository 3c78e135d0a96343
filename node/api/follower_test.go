package api

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/history"
)

// "reset: … the reader too slow (256 frames)" (spec: requests §6.2)
func TestAReaderTooSlowIsReset(t *testing.T) {
	for _, c := range []struct {
		behind int
		live   bool
		reset  bool
	}{{maxBehind, true, false}, {maxBehind + 1, true, true}, {maxBehind + 1, false, false}} {
		store := history.Open(history.Config{})
		for h := range uint64(c.behind) {
			store.Applied(history.Record{Height: h + 1, Entries: []history.Entry{{Event: ledger.Event{Name: "price", Asset: "btc"}}}})
		}
		topics, err := parseTopics([]string{"markets"})
		if err != nil {
			t.Fatal(err)
		}
		rec := httptest.NewRecorder()
		f := &follower{s: &server{history: store}, topics: topics, w: rec, rc: http.NewResponseController(rec), live: c.live}
		if err := f.catchUp(t.Context(), uint64(c.behind), nil); err != nil {
			t.Fatal(err)
		}
		body := rec.Body.String()
		if got := strings.Contains(body, `"reason":"slow"`); got != c.reset {
			t.Errorf("%d frames behind, live %v: reset %v", c.behind, c.live, got)
		}
		if n := strings.Count(body, "event: ledger"); c.reset == (n == c.behind) {
			t.Errorf("%d frames behind, live %v: %d sent", c.behind, c.live, n)
		}
		if f.after != uint64(c.behind) {
			t.Errorf("goes on after %d", f.after)
		}
	}
}

func TestOnlyMarketsAreResetInCompactedHistory(t *testing.T) {
	cfg := history.Config{Dir: t.TempDir()}
	store := history.Open(cfg)
	store.Applied(history.Record{Height: 1, Compacted: true, Entries: []history.Entry{{Event: ledger.Event{Name: "paused"}}}})
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	store = history.Open(cfg)
	defer func() { _ = store.Close() }()
	for topic, want := range map[string]string{"markets": "event: reset", "cluster": "event: ledger"} {
		topics, _ := parseTopics([]string{topic})
		rec := httptest.NewRecorder()
		f := &follower{s: &server{history: store}, topics: topics, w: rec, rc: http.NewResponseController(rec)}
		if err := f.catchUp(t.Context(), 1, nil); err != nil || !strings.Contains(rec.Body.String(), want) {
			t.Errorf("%s: %q, want %q: %v", topic, rec.Body, want, err)
		}
	}
}

// idleNode has an empty ledger.
type idleNode struct{ Backend }

func (idleNode) View() *ledger.State { return &ledger.State{} }
func (idleNode) Status() NodeStatus  { return NodeStatus{} }

// leavesAtFlush is a reader who hangs up after the first frame.
type leavesAtFlush struct {
	*httptest.ResponseRecorder
	leave func()
}

func (w leavesAtFlush) Flush() { w.leave() }

// A stream on a silent topic has no frames to write while it reads the history.
func TestASilentCatchUpBeatsAndEndsWithItsReader(t *testing.T) {
	const last = 4 * pageOfRecords
	store := history.Open(history.Config{})
	for h := range uint64(last) {
		store.Applied(history.Record{Height: h + 1, Entries: []history.Entry{{Event: ledger.Event{Name: "price", Asset: "btc"}}}})
	}
	topics, err := parseTopics([]string{"outflow:1"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	w, beat := leavesAtFlush{httptest.NewRecorder(), leave}, make(chan time.Time, 1)
	beat <- time.Time{}
	f := &follower{s: &server{b: idleNode{}, history: store}, topics: topics, w: w, rc: http.NewResponseController(w)}
	if err := f.catchUp(ctx, last, beat); !errors.Is(err, context.Canceled) || f.after > pageOfRecords {
		t.Errorf("read through %d and returned %v, want one page and the context's error", f.after, err)
	}
	if !strings.Contains(w.Body.String(), "event: beat") {
		t.Errorf("no beat was sent: %q", w.Body)
	}
}

func TestAScanEndsWithItsCaller(t *testing.T) {
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	visited := 0
	err := scan(ctx, slices.All(make([]int, 10*yieldEvery)), func(int) {
		visited++
		leave()
	})
	if !errors.Is(err, context.Canceled) || visited > yieldEvery {
		t.Errorf("visited %d rows and returned %v", visited, err)
	}
}

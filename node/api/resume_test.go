package api_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
)

// source reads a stream like a browser's EventSource: it reconnects with the ID of the last frame, and a field's value
// may begin with one space.
type source struct {
	last string
	stop func()
	next func() (kind, data string)
}

func (w *world) source(url, last string) *source {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.ctx, 20*time.Second)
	w.t.Cleanup(cancel)
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		w.t.Fatal(err)
	}
	if last != "" {
		r.Header.Set("Last-Event-ID", last)
	}
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { a.Body.Close() })
	lines := bufio.NewScanner(a.Body)
	lines.Buffer(nil, 1<<20)
	s := &source{last: last, stop: cancel}
	s.next = func() (kind, data string) {
		w.t.Helper()
		for lines.Scan() {
			field, value, _ := strings.Cut(lines.Text(), ":")
			value = strings.TrimPrefix(value, " ")
			switch field {
			case "id":
				s.last = value
			case "event":
				kind = value
			case "data":
				data = value
			case "":
				return kind, data
			}
		}
		w.t.Fatalf("%s ended: %v", url, lines.Err())
		return
	}
	return s
}

// moves causes a market event.
func (w *world) moves() {
	w.Tick(15 * time.Second)
	w.Prices(map[string]uint64{"btc": 51_000})
}

// An idle stream ends when its node stops. The next node sends the events since then, because the last beat gave the
// log index up to which the stream was complete.
func TestAQuietStreamLosesNothingBetweenNodes(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	other := w.Cluster.Replica()
	second := httptest.NewServer(api.New(other, api.Config{History: other.History()}))
	t.Cleanup(second.Close)
	for _, query := range []string{"?topics=markets", "?topics=markets&after=0"} {
		s := w.source(w.url+"/v1/events"+query, "")
		if kind, _ := s.next(); kind != client.FrameBeat || s.last == "" {
			t.Fatalf("%s begins with %s, id %q", query, kind, s.last)
		}
		s.stop()
		w.moves()
		at := w.View().Height
		s = w.source(second.URL+"/v1/events"+query, s.last)
		for {
			kind, data := s.next()
			if kind == client.FrameBeat && strings.Contains(data, `"logIndex"`) && s.last == strconv.FormatUint(at, 10) {
				t.Fatalf("%s: everything through %s is said to be sent, and nothing was", query, s.last)
			}
			if kind == client.FrameLedger && strings.Contains(data, `"name":"price"`) {
				break
			}
		}
	}
}

// A stream that catches up sends its first beat before the missed events, so the beat's ID is the stream's position and
// not the node's.
func TestTheFirstBeatPromisesNothing(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.moves()
	s := w.source(w.url+"/v1/events?topics=markets&after=2", "")
	if kind, _ := s.next(); kind != client.FrameBeat || s.last != "2" {
		t.Errorf("%s with id %q after LogIndex 2", kind, s.last)
	}
}

// Another node may have the events that one has deleted, so the ID of a reset is from before the gap.
func TestAResetLeavesTheWayToAnotherNodeOpen(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	young := history.Open(history.Config{Cluster: w.View().Cluster})
	srv := httptest.NewServer(api.New(w.Cluster, api.Config{History: young}))
	t.Cleanup(srv.Close)
	before := w.View().Height
	w.moves()
	rs, _, err := w.History().After(before+1, 10)
	if err != nil || len(rs) == 0 {
		t.Fatal(rs, err)
	}
	young.Applied(rs...) // it begins after before+1
	s := w.source(srv.URL+"/v1/events?topics=markets", strconv.FormatUint(before, 10))
	for kind, data := s.next(); kind != client.FrameReset; kind, data = s.next() {
		if kind == client.FrameLedger {
			t.Fatalf("no reset before %s", data)
		}
	}
	if s.last != strconv.FormatUint(before, 10) {
		t.Errorf("the reset's id is %s, want %d", s.last, before)
	}
	s = w.source(w.url+"/v1/events?topics=markets", s.last)
	for kind, _ := s.next(); kind != client.FrameLedger; kind, _ = s.next() {
	}
}

// The Go client resumes in the same way, and still delivers every beat.
func TestWatchGoesOnFromAQuietNode(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	other := w.Cluster.Replica()
	second := httptest.NewServer(api.New(other, api.Config{History: other.History()}))
	t.Cleanup(second.Close)
	quiet := api.New(w.Cluster, api.Config{History: w.History()})
	first := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		ctx, stop := context.WithCancel(r.Context())
		quiet.ServeHTTP(&oneFrame{ResponseWriter: rw, stop: stop}, r.WithContext(ctx))
		w.moves() // before the client is at the next node
	}))
	t.Cleanup(first.Close)
	var nodes []*client.Client
	for _, url := range []string{first.URL, second.URL} {
		c, err := client.New(url, nil)
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, c)
	}
	done, beats := errors.New("done"), 0
	err := client.Watch(w.ctx, nodes, []string{"markets"}, 0, func(f client.Frame) error {
		if f.Kind == client.FrameBeat {
			if beats++; f.ID != 0 {
				t.Errorf("a beat has ID %d", f.ID)
			}
		}
		var x client.LedgerFrame
		if f.Kind != client.FrameLedger || json.Unmarshal(f.Data, &x) != nil {
			return nil
		}
		return done
	})
	if !errors.Is(err, done) || beats < 2 {
		t.Errorf("%v after %d beats", err, beats)
	}
}

// oneFrame ends the stream after its first frame.
type oneFrame struct {
	http.ResponseWriter
	stop func()
}

func (w *oneFrame) Write(b []byte) (int, error) { defer w.stop(); return w.ResponseWriter.Write(b) }
func (w *oneFrame) Unwrap() http.ResponseWriter { return w.ResponseWriter }

package journal

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coffer-network/coffer/node/internal/objectstore"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// fault handles a request in place of the server, which it may call.
type fault func(w http.ResponseWriter, r *http.Request, server http.Handler)

// inBucket returns a member whose journal is in a test bucket, behind a proxy that applies the
// current fault, if any. The suffix selects the bucket.
func inBucket(t *testing.T, suffix string) (*member, Source, *atomic.Pointer[fault]) {
	if os.Getenv("COFFER_TEST_BUCKET") == "" {
		t.Skip("this test needs a server: run .ci/full bucket")
	}
	bucket := must(url.Parse(os.Getenv("COFFER_TEST_BUCKET")))
	server := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: bucket.Scheme, Host: bucket.Host}) // It keeps the signed Host header.
	server.ErrorLog = log.New(io.Discard, "", 0)
	var current atomic.Pointer[fault]
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f := current.Load(); f != nil {
			(*f)(w, r, server)
		} else {
			server.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	m := newMember(t, plantest.Running(t))
	src := m.source(proxy.URL + bucket.Path + suffix + "/" + rand.Text())
	src.Credentials = os.Getenv("COFFER_TEST_BUCKET_CREDENTIALS")
	m.restartAt(src)
	return m, src, &current
}

func (m *member) restartAt(src Source) {
	m.restart(m.cluster)
	m.openStore, m.location, m.credentials = objectstore.Open, src.Location, src.Credentials
}

func (m *member) wantSnapshots(want int) {
	m.t.Helper()
	if got := len(must(m.dest.list(m.t.Context())).snapshots); got != want {
		m.t.Fatalf("the journal has %d snapshots, want %d", got, want)
	}
}

func TestJournalInABucket(t *testing.T) {
	m, src, _ := inBucket(t, "")
	for range 2 { // The second process continues the journal.
		m.restartAt(src)
		for _, millis := range []uint64{rootMillis, 1000, 1000} {
			m.advance(millis)
		}
		m.ok(m.SnapshotErr())
		if sum, _ := m.export(src); sum.NoWitness != "" || sum.State.Head != m.state.Head {
			t.Fatalf("the journal ends at height %d, the member at %d; no witness: %q", sum.State.Height, m.state.Height, sum.NoWitness)
		}
	}
	if probe := must(Probe(t.Context(), src, time.Now)); !probe.Open || probe.Versioned || probe.DeleteErr != nil {
		t.Errorf("the probe found %+v", probe)
	}
	src.Keys = nil // Only the bucket can now tell of the closure.
	m.reload("")
	m.want(nil)
	m.wantNoWitness(src, "closed")
}

func TestBucketThatRefusesDeletions(t *testing.T) {
	m, src, proxy := inBucket(t, "")
	refuse := fault(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method == http.MethodDelete {
			http.Error(w, "<Error><Code>AccessDenied</Code><Message>The object is locked.</Message></Error>", http.StatusForbidden)
		} else {
			server.ServeHTTP(w, r)
		}
	})
	proxy.Store(&refuse)
	for _, millis := range []uint64{rootMillis, 1000, maxSnapshotMillis, retryMillis, 2 * retryMillis} {
		m.advance(millis)
	}
	m.wantSnapshots(2)
	probe := must(Probe(t.Context(), src, time.Now))
	for _, err := range []error{m.SnapshotErr(), probe.DeleteErr} {
		if !strings.Contains(fmt.Sprint(err), "AccessDenied") {
			t.Errorf("the refusal was reported as %v", err)
		}
	}
	m.restartAt(src)
	m.advance(1000)
	m.wantWitnessErr(nil)
	m.wantWitnessAt(m.dest)

	proxy.Store(nil)
	m.advance(retryMillis)
	m.ok(m.SnapshotErr())
	m.wantSnapshots(1)
	m.wantWitnessAt(m.dest)
}

func TestVersionedBucket(t *testing.T) {
	m, src, _ := inBucket(t, "-versioned")
	for range 2 {
		m.restartAt(src)
		for _, millis := range []uint64{rootMillis, 1000, maxSnapshotMillis} {
			m.advance(millis)
		}
		m.ok(m.SnapshotErr())
		m.wantSnapshots(1)
		m.wantWitnessAt(m.dest)
	}
	if probe := must(Probe(t.Context(), src, time.Now)); !probe.Open || !probe.Versioned || probe.DeleteErr != nil {
		t.Errorf("the probe found %+v", probe)
	}

	// An expiry rule hides an object behind a delete marker, as a deletion does.
	m.ok(m.dest.delete(t.Context(), ownerName))
	m.advance(maxSnapshotMillis)
	m.wantWitnessErr(nil)
	m.wantWitnessAt(m.dest)
	m.ok(m.dest.delete(t.Context(), openPrefix+m.id))
	m.advance(maxSnapshotMillis)
	m.wantWitnessErr(errReplaced)
	m.wantNoWitness(src, "closed")
}

// SeaweedFS 4.18 ends a listing at such a page. With a server that does not, the journal stays a witness.
func TestBucketWithAPageOfDeleteMarkers(t *testing.T) {
	m, src, _ := inBucket(t, "-versioned")
	m.advance(rootMillis)
	var writes errgroup.Group
	writes.SetLimit(8)
	for i := range uint64(1100) {
		old := object{kind: kindPage, series: m.end.series, millis: i}.name()
		writes.Go(func() error { return errors.Join(m.dest.put(t.Context(), old, nil), m.dest.delete(t.Context(), old)) })
	}
	m.ok(writes.Wait())
	m.advance(maxSnapshotMillis)
	if m.WitnessErr() == nil {
		m.wantWitnessAt(m.dest)
		return
	}
	m.wantWitnessErr(errUnlisted)
	if _, err := Probe(t.Context(), src, time.Now); !errors.Is(err, errUnlisted) {
		t.Errorf("the probe returned %v", err)
	}
	if sum, err := Verify(t.Context(), src, m.id); err == nil && sum.NoWitness == "" {
		t.Error("a part of the journal passed for a witness")
	}
}

func TestBucketWithFaultyDownloads(t *testing.T) {
	m, src, proxy := inBucket(t, "")
	for _, millis := range []uint64{rootMillis, 1000, 1000} {
		m.advance(millis)
	}
	_, want := m.export(src)
	for name, c := range map[string]struct {
		listings bool // A stalled listing would take a minute.
		end      func(*http.Request)
	}{
		"broken":  {true, func(*http.Request) { panic(http.ErrAbortHandler) }},
		"stalled": {false, func(r *http.Request) { <-r.Context().Done() }},
	} {
		var failed sync.Map
		halfOnce := fault(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			kind, _, _ := strings.Cut(path.Base(r.URL.Path), "-")
			if r.URL.Query().Has("list-type") {
				kind = "listing"
			}
			if _, again := failed.LoadOrStore(kind, true); again || r.URL.RawQuery != "" && !c.listings {
				server.ServeHTTP(w, r)
				return
			}
			whole := httptest.NewRecorder()
			server.ServeHTTP(whole, r)
			maps.Copy(w.Header(), whole.Header())
			_, _ = w.Write(whole.Body.Bytes()[:whole.Body.Len()/2])
			w.(http.Flusher).Flush()
			c.end(r)
		})
		proxy.Store(&halfOnce)
		d := must(src.open())
		d.stallTimeout = 2 * time.Second
		h, sum, err := reader{destination: d, genesis: src.Genesis}.run(t.Context())
		m.ok(err)
		var got bytes.Buffer
		if m.ok(writeBundle(&got, h.base, h.pages)); sum.NoWitness != "" || !bytes.Equal(got.Bytes(), want) {
			t.Errorf("%s downloads changed the export; no witness: %q", name, sum.NoWitness)
		}
		for _, kind := range []string{ownerName, "listing", kindSnapshot, kindPage} {
			if _, ok := failed.Load(kind); !ok {
				t.Errorf("the proxy saw no request for a %s", kind)
			}
		}
	}
}

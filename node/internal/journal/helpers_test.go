package journal

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/archive"
	"github.com/coffer-network/coffer/node/internal/logarchive"
	"github.com/coffer-network/coffer/node/internal/objectstore"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss/keystore"
)

const rootMillis = 60_000

var errFull = errors.New("no space left")

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// member applies the log of a real ledger as a node does, and steps its journal by hand.
type member struct {
	*session
	t          *testing.T
	cluster    *plantest.Cluster
	state      *ledger.State
	headers    []ledger.Header
	dir        string
	restored   bool
	onPut      func(name string, content []byte) error // may change the content
	onGet      func(name string)
	onDelete   func(name string) error
	onList     func(visit func(name string) error) error                        // may add names
	hides      func(name string) bool                                           // from listings
	onDownload func(ctx context.Context, name string, content []byte) io.Reader // may return nil
}

func newMember(t *testing.T, c *plantest.Cluster) *member {
	m := &member{t: t, dir: t.TempDir()}
	id, log := plantest.IDOf(c.Keys[0]), slog.New(slog.DiscardHandler)
	keys := must(keystore.Init(filepath.Join(t.TempDir(), "keystore"), bytes.Repeat([]byte("x"), 32), keystore.Options{Node: id, Drawn: true}))
	m.session = &session{location: m.dir, Writer: NewWriter(Config{
		Node: m, Cluster: c.State.Cluster, Member: id, Keys: keys, Log: log, Records: archive.Open(t.TempDir(), log, func() {}),
	})}
	t.Cleanup(func() { m.stop(); m.ok(keys.Close()) })
	m.restart(c)
	return m
}

// running returns a member whose journal is open.
func running(t *testing.T) *member {
	m := newMember(t, plantest.Running(t))
	m.advance(rootMillis)
	return m
}

func (m *member) ok(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// restart begins a new process, which will apply the log of c.
func (m *member) restart(c *plantest.Cluster) {
	m.reload(m.location)
	m.cfg.Metrics = prometheus.NewRegistry()
	m.Writer, m.cluster, m.state, m.headers = NewWriter(m.cfg), c, must(ledger.NewState(c.State.Genesis)), nil
	m.openStore = func(location, _ string) (objectstore.Store, error) {
		return hookedStore{must(objectstore.Open(location, "")), m}, nil
	}
}

func (m *member) reload(location string) {
	m.stop()
	m.session = &session{Writer: m.Writer, location: location}
}

func (m *member) apply() {
	for _, command := range m.cluster.Log[m.state.Height:] {
		epoch, before := m.state.Epoch().Number, m.state.Archive
		r := m.state.Execute(command)
		if r.Archived != nil {
			m.cfg.Records.Add(before, r.Archived, m.state.Millis)
		}
		m.headers = append(m.headers, r.Header)
		m.Applied(logarchive.Entry{Header: r.Header, Command: command}, epoch)
	}
}

func (m *member) maySign() bool {
	ctx, cancel := context.WithCancel(m.t.Context())
	cancel()
	return m.Wait(ctx, m.state.Height) == nil
}

// trySigning runs one step for a signer of the newest height, and returns why it may not sign.
func (m *member) trySigning() error {
	m.t.Helper()
	m.apply()
	m.maySign()
	m.publish(m.step(m.t.Context()))
	if m.maySign() != (m.Err() == nil) {
		m.t.Fatalf("may sign: %v, but the error is %v", m.maySign(), m.Err())
	}
	return m.Err()
}

func (m *member) want(err error) {
	m.t.Helper()
	if got := m.trySigning(); !errors.Is(got, err) {
		m.t.Fatalf("got %v, want %v", got, err)
	}
	m.routine.wait()
}

// tick lets ledger time catch up with a jump of the clocks, which takes far fewer entries than Cluster.Tick.
func (m *member) tick(millis uint64) {
	for to := m.cluster.State.Millis + millis; m.cluster.State.Millis < to; to++ {
		m.cluster.All(ledger.KindClock, ledger.Clock{Millis: to + 1})
	}
}

func (m *member) advance(millis uint64) {
	m.t.Helper()
	m.tick(millis)
	m.want(nil)
}

func (m *member) Certified() (ledger.Certificate, *ledger.State, bool) {
	s := m.state
	c := ledger.Certificate{Approval: ledger.Approval{
		Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: s.Height, Head: s.Head, RootHeight: s.RootHeight, Root: s.Root, Members: s.Epoch().MembersHash(),
	}}
	for _, key := range m.cluster.Keys[:3] {
		c.Signatures = append(c.Signatures, ledger.SignApproval(key, c.Approval))
	}
	return c, s.Frozen(), true
}

func (m *member) Header(height uint64) (ledger.Header, error) { return m.headers[height-1], nil }
func (m *member) RaftPosition() (term, index uint64)          { return 7, 1000 }
func (m *member) CanBackUp() bool                             { return !m.restored }

func (m *member) source(dir string) Source {
	return Source{Location: dir, Genesis: m.state.Genesis, Member: m.cfg.Member, Keys: m.cfg.Keys}
}

// export checks that the bundle leads to the summary's state.
func (m *member) export(src Source) (Summary, []byte) {
	m.t.Helper()
	var b bytes.Buffer
	sum, err := Export(m.t.Context(), src, &b, "")
	m.ok(err)
	state, _, err := ReadExport(bytes.NewReader(b.Bytes()), src.Genesis)
	m.ok(err)
	if state.Head != sum.State.Head {
		m.t.Fatalf("the bundle ends at height %d, and the journal at %d", state.Height, sum.State.Height)
	}
	return sum, b.Bytes()
}

func (m *member) wantWitness(head ledger.Hash) {
	m.t.Helper()
	if sum, _ := m.export(m.source(m.location)); sum.NoWitness != "" || sum.State.Head != head {
		m.t.Fatalf("the journal ends at height %d, the member at %d; no witness: %q", sum.State.Height, m.state.Height, sum.NoWitness)
	}
}

// wantWitnessAt reads the journal through a destination, with its hooks and limits.
func (m *member) wantWitnessAt(d destination) {
	m.t.Helper()
	_, sum, err := reader{destination: d, genesis: m.state.Genesis, id: &m.id}.run(m.t.Context())
	if err != nil || sum.NoWitness != "" || sum.State.Head != m.state.Head {
		m.t.Fatalf("the journal does not lead to the member's state: %v; no witness: %q", err, sum.NoWitness)
	}
}

func (m *member) wantWitnessErr(want error) {
	m.t.Helper()
	if got := m.WitnessErr(); !errors.Is(got, want) {
		m.t.Fatalf("WitnessErr returned %v, want %v", got, want)
	}
}

func (m *member) wantNoWitness(src Source, why string) {
	m.t.Helper()
	if sum, _ := m.export(src); !strings.Contains(sum.NoWitness, why) {
		m.t.Fatalf("no witness: %q, want %q", sum.NoWitness, why)
	}
}

func (m *member) files(kind string) []string {
	return must(filepath.Glob(filepath.Join(m.dir, kind+"-*")))
}

func (m *member) copyJournal() string {
	dir := m.t.TempDir()
	m.ok(os.CopyFS(dir, os.DirFS(m.dir)))
	return dir
}

func (m *member) replaceJournal(with string) {
	m.ok(os.RemoveAll(m.dir))
	m.ok(os.Rename(with, m.dir))
}

type hookedStore struct {
	objectstore.Store
	m *member
}

func (s hookedStore) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	content := must(io.ReadAll(r))
	if s.m.onPut != nil {
		if err := s.m.onPut(name, content); err != nil {
			return err
		}
	}
	return s.Store.Put(ctx, name, bytes.NewReader(content), size)
}

func (s hookedStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if s.m.onGet != nil {
		s.m.onGet(name)
	}
	r, err := s.Store.Get(ctx, name)
	if err != nil || s.m.onDownload == nil {
		return r, err
	}
	defer r.Close()
	content, err := io.ReadAll(r)
	if faulty := s.m.onDownload(ctx, name, content); faulty != nil {
		return io.NopCloser(faulty), err
	}
	return io.NopCloser(bytes.NewReader(content)), err
}

func (s hookedStore) Delete(ctx context.Context, name string) error {
	if s.m.onDelete != nil {
		if err := s.m.onDelete(name); err != nil {
			return err
		}
	}
	return s.Store.Delete(ctx, name)
}

func (s hookedStore) List(ctx context.Context, visit func(string) error) error {
	if s.m.onList != nil {
		if err := s.m.onList(visit); err != nil {
			return err
		}
	}
	return s.Store.List(ctx, func(name string) error {
		if s.m.hides != nil && s.m.hides(name) {
			return nil
		}
		return visit(name)
	})
}

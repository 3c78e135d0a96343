package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

var eagerSnapshots = Settings{SnapshotThreshold: 10, SnapshotInterval: time.Second, TrailingLogs: 5}

func (c *cluster) snapshotAt(m *member, index uint64) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("member %d: snapshot at %d", m.n, index), func() bool {
		i, _ := m.snaps.newest()
		return i >= index
	})
}

func TestRestartFromSnapshotAndLog(t *testing.T) {
	virtual(t, 3, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		var want []string
		put := func(n int) {
			for range n {
				want = append(want, fmt.Sprint("x ", len(want)))
				c.submit(c.leader(), want[len(want)-1])
				time.Sleep(200 * time.Millisecond)
			}
		}
		put(40)
		for _, m := range c.members {
			c.snapshotAt(m, 20)
			if first, _ := m.log.FirstIndex(); first == 1 {
				t.Errorf("member %d: log is not compacted", m.n)
			}
		}
		put(3)
		for _, m := range c.members {
			c.certificate(m, 43)
		}
		head, _ := c.members[0].Head(43)
		c.stopAll()
		c.start(c.members...)
		put(1)
		c.agree(44, c.members...)
		for _, m := range c.members {
			if got, err := m.Head(43); got != head || err != nil {
				t.Errorf("member %d: head %s after restart, %v", m.n, got, err)
			}
			if got := m.app.texts(); !slices.Equal(got, want) {
				t.Errorf("member %d: %q", m.n, got)
			}
			c.onOneChain(m)
			if files, _ := filepath.Glob(filepath.Join(m.dir, "snapshots", "*.snap")); len(files) > keptSnapshots {
				t.Errorf("%d snapshots kept", len(files))
			}
		}
	})
}

func TestInstallSnapshot(t *testing.T) {
	virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		for i := range 20 {
			c.submit(c.leader(), fmt.Sprint("x ", i))
		}
		c.certificate(f, 20)
		promise := f.Promise()
		c.stop(f)
		for i := range 60 {
			c.submit(c.leader(), fmt.Sprint("y ", i))
			time.Sleep(200 * time.Millisecond)
		}
		c.submit(c.leader(), "plan 1")
		for _, m := range c.others(f) {
			c.snapshotAt(m, 50)
		}
		c.start(f)
		c.agree(81, f, c.leader())
		installed, _ := f.snaps.newest()
		if installed < 50 {
			t.Fatalf("caught up without a snapshot, newest is at %d", installed)
		}
		if err := f.descends(promise.Height, promise.Head, 81); err != nil {
			t.Errorf("installed chain and promise: %v", err)
		}
		// The installed headers are on disk too.
		c.stop(f)
		c.start(f)
		c.agree(81, f, c.leader())
		c.onOneChain(f)
	})
}

// A state taken over from another may be false where no header shows it: no
// approval and no certificate before a root above it, restarts or not; and once it is
// proved it stays so. Seen failing without the snapshot after the proof ("after a start")
// and with the state shown before it is doubted ("sees it vouched for").
func TestInstalledStateIsUnproven(t *testing.T) {
	virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		c.submit(f, "x")
		c.certificate(f, 1)
		c.stop(f)
		put := func(n int) {
			for range n {
				c.submit(c.leader(), "y")
				time.Sleep(200 * time.Millisecond)
			}
		}
		put(80) // past the root at 64, by more than a snapshot lags
		for _, m := range c.others(f) {
			c.snapshotAt(m, 70)
		}
		sent := len(f.approved())
		c.start(f)
		var taken atomic.Int32
		f.app.mu.Lock()
		f.app.adopted = func() {
			if taken.Add(1); f.Vouched() {
				t.Error("who sees the state sees it vouched for")
			}
		}
		f.app.mu.Unlock()
		c.agree(81, f)
		if taken.Load() == 0 {
			t.Fatal("no state was taken over")
		}
		u := f.unproven.Load()
		if u < toyRoots || u >= 2*toyRoots {
			t.Fatalf("unproven from %d", u)
		}
		quiet := func(when string) {
			t.Helper()
			time.Sleep(10 * time.Second)
			if n := len(f.approved()); n != sent {
				t.Errorf("%s: approved %d times", when, n-sent)
			}
			if _, ok := f.Certificate(0); ok {
				t.Errorf("%s: has a certificate", when)
			}
			if got := f.unproven.Load(); got != u {
				t.Errorf("%s: unproven from %d, was %d", when, got, u)
			}
		}
		quiet("installed")
		put(30) // it snapshots the unproven state itself
		c.snapshotAt(f, 90)
		quiet("later")
		c.stop(f)
		c.settings.SnapshotThreshold = 10_000 // none by itself any more
		c.start(f)
		c.agree(111, f)
		quiet("restarted")
		put(40) // past the root at 128
		c.certificate(f, 2*toyRoots)
		c.eventually("its approvals", func() bool { return len(f.approved()) > sent })
		if f.unproven.Load() != 0 {
			t.Error("still unproven")
		}
		time.Sleep(time.Second)
		c.stop(f)
		c.start(f)
		if u := f.unproven.Load(); u != 0 {
			t.Errorf("proved, and after a start unproven from %d", u)
		}
		c.agree(151, f)
		c.onOneChain(f)
	})
}

// stream returns the newest snapshot of m as raft would send it.
func (c *cluster) stream(m *member) (*raft.SnapshotMeta, []byte) {
	c.t.Helper()
	list, err := m.snaps.List()
	if err != nil || len(list) == 0 {
		c.t.Fatalf("snapshots: %v, %v", list, err)
	}
	meta, r, err := m.snaps.Open(list[0].ID)
	if err != nil {
		c.t.Fatal(err)
	}
	defer r.Close()
	b, err := io.ReadAll(r)
	if err != nil || int64(len(b)) != meta.Size {
		c.t.Fatalf("stream of %d bytes, announced %d, %v", len(b), meta.Size, err)
	}
	return meta, b
}

// take gives a stream to m's sink, in odd pieces, as raft does.
func take(m *member, meta *raft.SnapshotMeta, b []byte) error {
	k, err := m.snaps.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, nil)
	if err != nil {
		return err
	}
	for len(b) > 0 {
		n := min(len(b), 1777)
		if _, err := k.Write(b[:n]); err != nil {
			break // Close says why
		}
		b = b[n:]
	}
	return k.Close()
}

func TestSinkRefusals(t *testing.T) {
	virtual(t, 3, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		l := c.leader()
		f := c.others(l)[0]
		c.submit(l, "x")
		c.agree(1, c.members...)
		c.cut(f, true)
		for i := range 30 {
			c.submit(l, fmt.Sprint("y ", i))
		}
		c.snapshotAt(l, 10)
		meta, good := c.stream(l)

		head, err := readPrefix(bytes.NewReader(good), c.id)
		if err != nil {
			t.Fatal(err)
		}
		headers := len(frame(streamMagic, firstFormat, ledger.Marshal(head)))
		body := headers + int(head.Height)*recordSize
		build := func(change func(*streamHead), rest []byte) []byte {
			h := head
			change(&h)
			return append(frame(streamMagic, firstFormat, ledger.Marshal(h)), rest...)
		}
		flip := func(i int) []byte { b := bytes.Clone(good); b[i] ^= 1; return b }
		keep := func(*streamHead) {}

		for name, b := range map[string][]byte{
			"nothing":         {},
			"short":           good[:len(good)-1],
			"long":            append(bytes.Clone(good), 0),
			"magic":           flip(0),
			"header flipped":  flip(headers + 5*recordSize + 60),
			"height flipped":  flip(headers + 3),
			"body flipped":    flip(body + 1),
			"cluster":         build(func(h *streamHead) { h.Cluster[0]++ }, good[headers:]),
			"head":            build(func(h *streamHead) { h.Head[0]++ }, good[headers:]),
			"hash":            build(func(h *streamHead) { h.SHA256[0]++ }, good[headers:]),
			"raft index":      build(func(h *streamHead) { h.Index++ }, good[headers:]),
			"huge":            build(func(h *streamHead) { h.Length = maxBody + 1 }, good[headers:]),
			"length":          build(func(h *streamHead) { h.Length-- }, good[headers:]),
			"height 0":        build(func(h *streamHead) { h.Height = 0 }, good[body:]),
			"header left out": build(keep, good[headers+recordSize:]),
		} {
			if err := take(f, meta, b); err == nil {
				t.Fatalf("%s: accepted", name)
			}
			if i, _ := f.snaps.newest(); i != 0 {
				t.Fatalf("%s: refused, and the newest on disk all the same", name)
			}
		}
		version := bytes.Clone(good)
		version[11] = rulesFormat + 1
		if err := take(f, meta, version); !errors.Is(err, ErrSnapshotFormat) {
			t.Errorf("unknown format: %v", err)
		}
		if files, _ := os.ReadDir(filepath.Join(f.dir, "snapshots")); len(files) != 0 {
			t.Errorf("refused snapshots left %v", files)
		}
		if err := take(f, meta, good); err != nil {
			t.Errorf("the good one: %v", err)
		}
		// What the receiver already applied is not taken back.
		c.submit(l, "z")
		if err := take(l, meta, good); !errors.Is(err, errSnapshot) {
			t.Errorf("older state: %v", err)
		}
	})
}

// A snapshot of another history, consistent in itself, is refused by a member
// that applied, or promised, one head of its own.
func TestForgedHistory(t *testing.T) {
	for _, promised := range []bool{false, true} {
		t.Run(fmt.Sprint("promised ", promised), func(t *testing.T) {
			virtual(t, 3, eagerSnapshots, func(t *testing.T, c *cluster) {
				for _, m := range c.members {
					m.judge("", errors.New("not now"))
				}
				c.start(c.members...)
				l := c.leader()
				f := c.others(l)[0]
				c.submit(l, "x")
				c.agree(1, c.members...)
				if promised {
					f.judge("", nil)
					c.eventually("a promise", func() bool { return f.Promise().Height == 1 })
					c.stop(f)
				}
				c.cut(f, true)
				for i := range 30 {
					c.submit(l, fmt.Sprint("y ", i))
				}
				c.snapshotAt(l, 10)
				meta, good := c.stream(l)
				if promised { // its log is not replayed yet: nothing is applied
					c.start(f)
					if f.Height() != 0 {
						t.Fatal("applied without a leader")
					}
				}
				head, err := readPrefix(bytes.NewReader(good), c.id)
				if err != nil {
					t.Fatal(err)
				}
				fork := headersFrom(0, c.id, int(head.Height), "forged")
				head.Head = fork[len(fork)-1].Head()
				state := ledger.Marshal(toyState{Height: head.Height, Head: head.Head, Epoch: c.epoch})
				head.Length, head.SHA256 = uint64(len(state)), hashOf(string(state))
				forged := frame(streamMagic, firstFormat, ledger.Marshal(head))
				for _, h := range fork {
					forged = encodeHeader(forged, h)
				}
				if err := take(f, meta, append(forged, state...)); !errors.Is(err, errSnapshot) {
					t.Errorf("forged: %v", err)
				}
				if err := take(f, meta, good); err != nil {
					t.Errorf("the good one: %v", err)
				}
			})
		})
	}
}

func TestDamagedSnapshotOnDisk(t *testing.T) {
	virtual(t, 3, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		for i := range 40 {
			c.submit(c.leader(), fmt.Sprint("x ", i))
			time.Sleep(200 * time.Millisecond)
		}
		f := c.follower()
		c.eventually("two snapshots", func() bool { l, _ := f.snaps.List(); return len(l) == 2 })
		list, _ := f.snaps.List()
		path := f.snaps.path(list[0].ID)
		c.stop(f)
		good, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		write := func(at int, x byte) {
			b := bytes.Clone(good)
			b[at] ^= x
			if err := os.WriteFile(path, b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		// A version that this program does not know: it must not fall back to an
		// older state, or take it for damage.
		write(11, 0x40)
		if err := c.tryStart(f); !errors.Is(err, ErrSnapshotFormat) {
			t.Fatalf("unknown format: %v", err)
		}
		// Damage.
		write(metaPage, 0x01)
		if err := c.tryStart(f); err == nil || !strings.Contains(err.Error(), "entries in between are missing") {
			t.Fatalf("damaged, and the log does not reach back to the one before: %v", err)
		}
		if _, err := os.Stat(path + ".bad"); err != nil {
			t.Errorf("damaged snapshot is not kept aside: %v", err)
		}
	})
}

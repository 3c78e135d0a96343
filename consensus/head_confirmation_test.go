package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/hashicorp/raft"
)

// load has clients submit until the returned function is called.
func (c *cluster) load() (stop func()) {
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for i := 0; ; i++ {
			select {
			case <-done:
				return
			case <-time.After(20 * time.Millisecond):
			}
			for _, m := range c.members {
				if live := m.live.Load(); live != nil && live.Leading() {
					_, _ = live.Submit(c.t.Context(), fmt.Append(nil, "load ", i))
				}
			}
		}
	}()
	return func() { close(done); <-ended }
}

// erring runs a cluster in which two of four members, with or without the leader, compute a different result for one
// command. It then restarts them with a correct release.
func erring(t *testing.T, c *cluster, leads, busy bool, after int) {
	t.Helper()
	c.start(c.members...)
	boss := c.leader()
	f := c.others(boss)
	wrong, right := []*member{f[0], f[1]}, []*member{boss, f[2]}
	if leads {
		wrong, right = []*member{boss, f[0]}, []*member{f[1], f[2]}
	}
	for _, m := range wrong {
		m.errs = true
		m.app.mu.Lock()
		m.app.errs = true
		m.app.mu.Unlock()
	}
	for i := range 12 {
		c.submit(boss, fmt.Sprint("x ", i))
	}
	for _, m := range c.members {
		c.certificate(m, 12)
	}
	stop := func() {}
	if busy {
		stop = c.load()
	}
	at := c.submit(boss, "judge me").Height
	time.Sleep(2 * time.Second)
	for _, m := range c.members { // The alarm ends later, when members prepare to rewind and withdraw their announcements.
		if st := m.Status(); st.Forked < at {
			t.Errorf("member %d sees nothing wrong: %+v", m.n, st)
		}
	}
	for i := range after {
		c.submit(boss, fmt.Sprint("plan ", i))
		time.Sleep(200 * time.Millisecond)
	}
	time.Sleep(3 * time.Second)
	for _, m := range c.members {
		if cert, _ := m.Certificate(0); cert.Approval.Height >= at {
			t.Errorf("member %d: %d certified, two of four each say otherwise from %d on", m.n, cert.Approval.Height, at)
		}
		if p := m.keys.promised(t); p.Height >= at {
			t.Errorf("member %d promised %d, and no quorum holds it from %d on", m.n, p.Height, at)
		}
		if st := m.Status(); st.Confirmed >= at {
			t.Errorf("member %d has confirmed the disputed result: %+v", m.n, st)
		}
	}
	c.stop(wrong...)
	for _, m := range wrong {
		m.errs = false
		if files, _ := filepath.Glob(filepath.Join(m.dir, "snapshots", "*.tmp")); len(files) != 0 {
			t.Errorf("member %d: cancelled snapshots left %q", m.n, files)
		}
	}
	c.start(wrong...)
	c.submit(c.leader(), "plan to pay")
	stop()
	last := c.submit(c.leader(), "plan another").Height
	for _, m := range c.members {
		c.certificate(m, last)
	}
	c.agree(last, c.members...)
	// All remain members: with any one of them down, the other three certify.
	for _, m := range c.members {
		c.stop(m)
		h := c.submit(c.leader(c.others(m)...), "plan with three").Height
		for _, o := range c.others(m) {
			c.certificate(o, h)
		}
		c.start(m)
	}
	c.agree(c.leader().Height(), c.members...)
	for _, m := range right {
		if st := m.Status(); st.Forked != 0 || m.undone.Load() != 0 {
			t.Errorf("member %d still sees another history, or had to undo from %d: %+v", m.n, m.undone.Load(), st)
		}
	}
	for _, m := range wrong { // an entry may contain earlier commands too
		if u := m.undone.Load(); u == 0 || u > at || !busy && u != at {
			t.Errorf("member %d was told to undo what it had from %d on, want %d", m.n, u, at)
		}
	}
	for _, m := range c.members {
		c.onOneChain(m)
	}
}

// A bug in a release costs a restart, but no membership (spec: consensus §6.7). The test fails if members approve
// without waiting for confirmation.
func TestErrorOfRelease(t *testing.T) {
	for _, x := range []struct {
		name        string
		leads, busy bool
		after       int // commands after the one judged differently
		settings    Settings
	}{
		{"at once", false, false, 1, Settings{}},
		{"the leader errs", true, false, 5, Settings{}},
		{"past a snapshot's threshold", false, false, 60, eagerSnapshots},
		{"the leader errs, past the threshold, under load", true, true, 60, eagerSnapshots},
	} {
		t.Run(x.name, func(t *testing.T) {
			virtual(t, 4, x.settings, func(t *testing.T, c *cluster) { erring(t, c, x.leads, x.busy, x.after) })
		})
	}
}

// Before protocol version 3, members of release 0.6.0 announce heads without an index and a term. With any number of
// them, plans and other entries are certified, also with one member down and after a restart of all.
func TestMembersThatAnnounceOnlyHeads(t *testing.T) {
	for old := 1; old < 4; old++ {
		t.Run(fmt.Sprint(old, " of 4 are old"), func(t *testing.T) {
			virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
				for _, m := range c.members[:old] {
					m.headsOnly = true
				}
				all := func(tx string, ms ...*member) {
					t.Helper()
					h := c.submit(c.leader(ms...), tx).Height
					for _, m := range ms {
						c.certificate(m, h)
					}
				}
				c.start(c.members...)
				all("plan 1", c.members...)
				all("x", c.members...)
				for _, m := range c.members {
					c.stop(m)
					all("plan 2", c.others(m)...)
					all("y", c.others(m)...)
					c.start(m)
				}
				c.stopAll()
				c.start(c.members...)
				for _, m := range c.members {
					c.certificate(m, 1)
				}
				for _, m := range c.members {
					c.onOneChain(m)
				}
				c.rests()
			})
		})
	}
}

// A member that approved a wrong result follows the log again but approves nothing, even after restarts. Only a
// certificate of its history above the approved height, from the three others, releases it.
//
// The test fails if release ignores the height, or if Certificate does not call keeps.
func TestContradictedPromise(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		for i := range 5 {
			c.submit(c.leader(), fmt.Sprint("x ", i))
		}
		c.certificate(f, 5)
		c.stop(f)
		p := f.keys.promised(t)
		p.Height, p.Head, p.Verdicts = 5, hashOf("another history"), []byte("of its plans")
		f.keys.promise = ledger.Marshal(p)
		others := c.others(f)
		for _, m := range others {
			m.judge("", errors.New("not now"))
		}
		for i := range 15 {
			c.submit(c.leader(others...), fmt.Sprint("y ", i))
		}
		sent := len(f.approved())
		frozen := func(when string) {
			t.Helper()
			time.Sleep(5 * time.Second)
			if _, ok := f.Certificate(0); ok {
				t.Errorf("%s: it hands out a certificate", when)
			}
			if got := f.keys.promised(t); got.Height != 5 || got.Head != p.Head || len(f.approved()) != sent {
				t.Errorf("%s: promise of %d, %d approvals more", when, got.Height, len(f.approved())-sent)
			}
			if st := f.Status(); st.Contradicted != 5 || f.Err() != nil {
				t.Errorf("%s: %+v, %v", when, st, f.Err())
			}
		}
		for range 2 {
			c.start(f)
			c.agree(20, f, c.leader(others...))
			frozen("started")
			c.stop(f)
		}
		c.start(f)
		c.agree(20, f, c.leader(others...))
		say := func(height uint64, change func(*ledger.Approval), by ...*member) {
			t.Helper()
			a, ok, err := f.approval(height, f.now())
			if !ok || err != nil {
				t.Fatal(err)
			}
			change(&a)
			for _, m := range by {
				if err := f.HandleApproval(m.id, signed(m.n, a)); err != nil && !errors.Is(err, errOtherEpoch) {
					t.Fatal(err)
				}
			}
		}
		same := func(*ledger.Approval) {}
		for _, x := range []struct {
			name   string
			height uint64
			change func(*ledger.Approval)
			by     []*member
		}{
			{"certificate below the promise", 4, same, others},
			{"certificate at its height", 5, same, others},
			{"certificate of another history", 8, func(a *ledger.Approval) { a.Head[0]++ }, others},
			{"certificate of another epoch", 9, func(a *ledger.Approval) { a.Epoch++ }, others},
			{"too few", 10, same, others[:2]},
			{"its own word makes none of them", 11, same, others[1:]},
		} {
			say(x.height, x.change, x.by...)
			frozen(x.name)
		}
		say(10, same, others[2])
		c.eventually("its approvals", func() bool { return len(f.approved()) > sent })
		if got := f.keys.promised(t); got.Height < 10 || strings.Contains(string(got.Verdicts), "of its plans") || f.Status().Contradicted != 0 {
			t.Errorf("released: %+v, %+v", got, f.Status())
		}
		for _, m := range others {
			m.judge("", nil)
		}
		c.stop(f)
		c.start(f)
		c.stop(others[0]) // now it is needed
		h := c.submit(c.leader(others[1], others[2], f), "plan 1").Height
		c.certificate(f, h)
	})
}

// The same member has been away so long that no leader has its next entries. It accepts no snapshot that contradicts
// its approval until its own log has shown which is right. The test fails without fence.replay. TestForgedHistory
// covers a Byzantine sender.
func TestContradictedPromise_BackBySnapshot(t *testing.T) {
	virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		for i := range 5 {
			c.submit(c.leader(), fmt.Sprint("x ", i))
		}
		c.certificate(f, 5)
		c.stop(f)
		p := f.keys.promised(t)
		p.Height, p.Head = 5, hashOf("another history")
		f.keys.promise = ledger.Marshal(p)
		others := c.others(f)
		put := func(to uint64) {
			for c.leader(others...).Height() < to {
				c.submit(c.leader(others...), "y")
				time.Sleep(200 * time.Millisecond)
			}
		}
		put(90)
		for _, m := range others {
			c.snapshotAt(m, 70)
		}
		c.start(f)
		c.agree(90, f, c.leader(others...))
		if i, _ := f.snaps.newest(); i < 70 || f.Status().Contradicted != 5 {
			t.Errorf("back, snapshot at %d: %+v", i, f.Status())
		}
		put(2*toyRoots + 20) // its state is proved
		c.certificate(f, 2*toyRoots)
		c.stop(others[0])
		h := c.submit(c.leader(others[1], others[2], f), "plan 1").Height
		c.certificate(f, h)
	})
}

func TestHandleHead(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		for _, m := range c.members[1:] {
			m.eager = true // They announce nothing by themselves.
			m.judge("", errors.New("not now"))
		}
		c.start(c.members...)
		m := c.members[0]
		for i := range 3 {
			c.submit(c.leader(), fmt.Sprint("x ", i))
		}
		c.agree(3, m)
		tell := func(i int, height uint64, head ledger.Hash) error {
			return m.HandleHead(c.members[i].id, ledger.Marshal(toldHead{Height: height, Head: head}))
		}
		own := func(height uint64) ledger.Hash {
			h, err := m.Head(height)
			if err != nil {
				t.Fatal(err)
			}
			return h
		}
		stranger := epochOf(0, 9).Members[0].ID
		good := ledger.Marshal(toldHead{Height: 2, Head: own(2)})
		for name, err := range map[string]error{
			"stranger":      m.HandleHead(stranger, good),
			"itself":        m.HandleHead(m.id, good),
			"large":         m.HandleHead(c.members[1].id, make([]byte, maxTold+1)),
			"noise":         m.HandleHead(c.members[1].id, []byte("noise")),
			"trailing byte": m.HandleHead(c.members[1].id, append(good, 0)),
		} {
			if err == nil {
				t.Errorf("%s: taken", name)
			}
		}
		if got := m.Status().Confirmed; got != 0 {
			t.Fatalf("confirmed up to %d by nobody", got)
		}
		for _, x := range []struct {
			by           int
			height       uint64
			head         ledger.Hash
			want, forked uint64
		}{
			{1, 3, own(3), 0, 0},
			{1, 2, own(2), 0, 0},
			{2, 2, hashOf("another"), 0, 0},
			{2, 1, own(1), 1, 0},
			{3, 3, hashOf("another"), 1, 2},
			{3, 1 << 60, hashOf("far ahead"), 1, 2},
			{3, 4, hashOf("another"), 1, 2},
			{2, 3, own(3), 3, 0},
		} {
			if err := tell(x.by, x.height, x.head); err != nil {
				t.Fatal(err)
			}
			if st := m.Status(); st.Confirmed != x.want || st.Forked != x.forked {
				t.Errorf("after %d told %d: confirmed %d, forked %d, want %d, %d", x.by, x.height, st.Confirmed, st.Forked, x.want, x.forked)
			}
		}
		refused := 0
		for h := range uint64(approvalBurst + maxHeld) {
			time.Sleep(time.Second / approvalsPerSec / 2)
			if err := tell(1, 1000+h, own(1)); errors.Is(err, errRate) {
				refused++
			}
		}
		m.pool.mu.Lock()
		defer m.pool.mu.Unlock()
		if n := len(m.pool.holds[c.members[1].id].ahead); refused == 0 || n != maxHeld {
			t.Errorf("%d refused, %d kept", refused, n)
		}
	})
}

// Announcements of heights that this node has not applied yet confirm those heights later, however many announcements
// follow.
func TestHeadsAhead(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		release := f.app.hold()
		stop := c.load()
		time.Sleep(2 * maxHeld * approveEvery)
		stop()
		c.stop(c.others(f)...) // Nothing new is announced.
		release()
		c.eventually("a promise", func() bool { return f.keys.promised(t).Height > 0 })
	})
}

// A member that is alone with its history stores no snapshot of it and logs why, until others hold the same history.
// The test fails without awaitConfirmed.
func TestSnapshotWaits(t *testing.T) {
	virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
		for _, m := range c.members[1:] {
			m.eager = true // They announce nothing.
		}
		var said bytes.Buffer
		c.quiet = slog.New(slog.NewTextHandler(&said, nil))
		c.start(c.members...)
		m := c.members[0]
		for i := range 30 {
			c.submit(c.leader(), fmt.Sprint("x ", i))
		}
		time.Sleep(time.Minute)
		if i, _ := m.snaps.newest(); i != 0 {
			t.Errorf("snapshot at %d of what nobody else holds", i)
		}
		p, err := m.positionOf(m.entryOf(30))
		for _, o := range c.others(m) {
			if err := errors.Join(err, m.HandleHead(o.id, ledger.Marshal(p))); err != nil {
				t.Fatal(err)
			}
		}
		c.snapshotAt(m, 30)
		c.stopAll()
		if !strings.Contains(said.String(), "needs 3 members to confirm this node's history, which they have done only up to height 0") {
			t.Errorf("no reason given: %s", said.String())
		}
	})
}

// placeTwice gives the honest members the same command, the first of them one entry earlier.
func (s *siege) placeTwice() {
	s.sleep(time.Second / 2) // between two clocks
	term := s.honest[0].term() + 1
	plan := ledger.Marshal([][]byte{[]byte("plan twice")})
	s.commit(s.honest[0], term, &raft.Log{Data: plan})
	time.Sleep(time.Millisecond)
	for _, m := range s.honest[1:] {
		s.commit(m, term+1, &raft.Log{Type: raft.LogNoop}, &raft.Log{Data: plan})
	}
	time.Sleep(time.Second / 2)
}

func TestSameHeadAtALaterIndexConfirmsNothing(t *testing.T) {
	besiege(t, func(t *testing.T, s *siege) {
		s.placeTwice()
		if m := s.honest[0]; m.Promise().Height == m.Height() {
			t.Errorf("height %d is promised at index %d, where nobody else has it", m.Height(), m.Promise().Index)
		}
		s.recovers(false)
	})
}

package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// brief returns settings that keep few headers and take snapshots often.
var brief = Settings{SnapshotThreshold: 20, SnapshotInterval: time.Second, TrailingLogs: 5, KeptHeaders: 100}

// put has the leader order n commands, with time for snapshots between them.
func (c *cluster) put(n int) (height uint64) {
	c.t.Helper()
	for i := range n {
		height = c.submit(c.leader(), fmt.Sprint("x ", i)).Height
		time.Sleep(100 * time.Millisecond)
	}
	return height
}

func (m *member) headerBytes(t *testing.T) int64 {
	info, err := os.Stat(filepath.Join(m.dir, "heads"))
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// The headers that a newcomer receives and that the disk keeps are bounded. A member that returns with an approval
// below the retained headers remains a working member.
func TestOldHeadersGo(t *testing.T) {
	virtual(t, 4, brief, func(t *testing.T, c *cluster) {
		c.newMember(4)
		c.start(c.members...)
		late := c.members[0]
		if late == c.leader() {
			late = c.members[1]
		}
		c.certificate(late, c.put(10))
		c.submit(c.leader(), newRulesTx(2, "new"))
		c.submit(c.leader(), "admit 4") // replaces member 3
		opened := c.submit(c.leader(), "open").Height
		var flip ledger.Certificate
		c.eventually("flip certificate", func() (ok bool) { flip, ok = c.leader().FlipCertificate(opened); return ok })
		c.certificate(late, opened)
		c.stop(late)
		c.submit(c.leader(), fmt.Sprintf("flip %x", ledger.Marshal(flip)))
		promised := late.keys.promised(t).Height
		c.eventually("who has no seat any more leads no more", func() bool { return !c.members[3].Leading() })
		c.put(600)
		l := c.leader()
		c.snapshotAt(l, 590)
		meta, stream := c.stream(l)
		head, err := readPrefix(bytes.NewReader(stream), c.id)
		if err != nil {
			t.Fatal(err)
		}
		if sent := (meta.Size - int64(head.Length)) / recordSize; sent > 250 {
			t.Errorf("%d headers are sent of height %d", sent, head.Height)
		}
		c.stop(c.members[3])
		seats := c.others(c.members[3])
		for _, m := range seats {
			if m == late {
				continue
			}
			if kept := m.headerBytes(t) / recordSize; kept > 400 {
				t.Errorf("member %d keeps %d headers on disk", m.n, kept)
			}
		}
		if _, err := l.Head(20); !errors.Is(err, ErrNotKept) {
			t.Errorf("an old head: %v", err)
		}
		if err := l.descends(promised, late.keys.promised(t).Head, 600); !errors.Is(err, ErrNotKept) {
			t.Errorf("a proof from an old height: %v", err)
		}

		c.start(late)
		c.agree(613, seats...)
		at := c.put(2 * toyRoots) // past the state root that verifies its state
		c.eventually("it promises again", func() bool { return late.Promise().Height >= at-10 })
		c.certificate(late, at)
		if h := late.Status().Contradicted; h != 0 {
			t.Errorf("its promise is contradicted at %d", h)
		}
		c.stopAll()
		c.start(seats...)
		at = c.put(30)
		c.agree(at, seats...)
		for _, m := range seats {
			c.certificate(m, at)
		}
	})
}

// All headers are kept and sent until the protocol version allows pruning.
func TestOldHeadersStayForOldPrograms(t *testing.T) {
	virtual(t, 3, brief, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		c.put(300)
		c.snapshotAt(c.leader(), 280)
		meta, stream := c.stream(c.leader())
		head, err := readPrefix(bytes.NewReader(stream), c.id)
		if err != nil || head.format() != firstFormat || meta.Size < int64(head.Height*recordSize) {
			t.Errorf("format %d, %d bytes for height %d: %v", head.format(), meta.Size, head.Height, err)
		}
	})
}

// A snapshot's sender can forge whatever replaces the omitted headers.
func TestForgedCutoff(t *testing.T) {
	virtual(t, 4, brief, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		late := c.follower()
		c.stop(late)
		c.submit(c.leader(), newRulesTx(2, "new"))
		c.put(300)
		l := c.leader()
		c.snapshotAt(l, 280)
		meta, good := c.stream(l)
		head, err := readPrefix(bytes.NewReader(good), c.id)
		if err != nil || head.Cut == nil {
			t.Fatal("no cutoff", err)
		}
		_, rest, _ := bytes.Cut(good, frame(streamMagic, rulesFormat, ledger.Marshal(head)))
		build := func(change func(*streamHead), rest []byte) []byte {
			h, cut := head, *head.Cut
			cut.Certificate.Signatures = append([]ledger.MemberSig{}, cut.Certificate.Signatures...)
			h.Cut = &cut
			change(&h)
			return append(frame(streamMagic, h.format(), ledger.Marshal(h)), rest...)
		}
		// The sender invents a history that is valid except for the members that would have to certify it.
		fork := headersFrom(head.Cut.Height, hashOf("forged"), int(head.Height-head.Cut.Height), "forged")
		state := ledger.Marshal(toyState{Height: head.Height, Head: fork[len(fork)-1].Head(), Epoch: c.epoch, Rules: 2})
		var forged []byte
		for _, h := range fork {
			forged = encodeHeader(forged, h)
		}
		forged = append(forged, state...)
		forge := func(h *streamHead) {
			h.Cut.Head, h.Head, h.Length, h.SHA256 = hashOf("forged"), fork[len(fork)-1].Head(), uint64(len(state)), hashOf(string(state))
		}
		c.cut(l, true) // nobody sends it the right one
		c.cut(c.others(l)[0], true)
		c.start(late)
		c.cut(late, true)
		for name, b := range map[string][]byte{
			"another history": build(forge, forged),
			"its certificate by one": build(func(h *streamHead) {
				forge(h)
				a := &h.Cut.Certificate.Approval
				a.Head = fork[a.Height-h.Cut.Height-1].Head()
				for i := range h.Cut.Certificate.Signatures {
					h.Cut.Certificate.Signatures[i] = ledger.SignApproval(l.key, *a)
				}
			}, forged),
			"too few signatures":    build(func(h *streamHead) { h.Cut.Certificate.Signatures = h.Cut.Certificate.Signatures[1:] }, rest),
			"unknown epoch":         build(func(h *streamHead) { h.Cut.Certificate.Approval.Epoch = 7 }, rest),
			"other head before":     build(func(h *streamHead) { h.Cut.Head[0]++ }, rest),
			"nothing above":         build(func(h *streamHead) { h.Cut.Height = h.Height }, rest),
			"for who knows no cuts": build(func(h *streamHead) { h.Rules = 0 }, rest),
		} {
			if err := take(late, meta, b); err == nil {
				t.Fatalf("%s: taken", name)
			}
		}
		if err := take(late, meta, good); err != nil {
			t.Errorf("the good one: %v", err)
		}
	})
}

// A checkpoint whose header has been pruned is checked against the epoch that it names.
func TestOldCheckpoint(t *testing.T) {
	virtual(t, 4, brief, func(t *testing.T, c *cluster) {
		seats := slices.Clone(c.members)
		newcomers := []*member{c.newMember(10), c.newMember(11), c.newMember(12)}
		c.start(seats...)
		c.submit(c.leader(), newRulesTx(2, "new"))
		c.put(20)
		l := c.leader()
		told := l.Status().Certified
		if told.Height == 0 || told.Members != c.epoch.MembersHash() {
			t.Fatalf("certified: %s", told)
		}
		var read Checkpoint
		if err := read.UnmarshalText([]byte(told.Pin())); err != nil || read != told {
			t.Errorf("%s read as %s: %v", told, read, err)
		}
		c.put(300)
		c.snapshotAt(l, 280)
		meta, stream := c.stream(l)

		short, other := told, told
		short.Members = ledger.Hash{}
		other.Members[0]++
		for i, p := range []Checkpoint{short, other, told} {
			newcomer := newcomers[i]
			newcomer.checkpoints = []Checkpoint{p}
			newcomer.cut.Store(true)
			c.start(newcomer)
			if err := take(newcomer, meta, stream); (err == nil) != (p == told) {
				t.Errorf("checkpoint %s: %v", p, err)
			}
		}
	})
}

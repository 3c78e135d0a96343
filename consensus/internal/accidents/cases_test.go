package accidents

import (
	"crypto/ed25519"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// term returns the highest term of a running node.
func (w *world) term() (term uint64) {
	for _, n := range w.nodes {
		if p := n.running.Load(); p != nil {
			term = max(term, p.Status().Term)
		}
	}
	return term
}

// Packet loss can leave the cluster without a leader at any moment, even just after it served a request.
func TestTermIsKnownWithoutALeader(t *testing.T) {
	simulate(t, 1, func(w *world) {
		term := w.term()
		w.leader().cutPower()
		w.nodes[0].cutPower()
		if got := w.term(); got < term {
			w.t.Errorf("the term fell from %d to %d", term, got)
		}
	})
}

func TestCorrectedClocksAreAttestedAgain(t *testing.T) {
	simulate(t, 1, func(w *world) {
		for _, n := range w.members() {
			n.skew.Store(int64(8 * time.Hour))
			w.sleep(time.Second)
			n.skew.Store(0)
			w.sleep(5 * time.Second)
			w.mustServe()
		}
	})
}

// The ledger keeps the last clock of the first member, which never gets to correct it.
func TestWrongClockOfAStoppedMemberDoesNotCount(t *testing.T) {
	simulate(t, 1, func(w *world) {
		first, second := w.nodes[0], w.nodes[1]
		first.skew.Store(int64(8 * time.Hour))
		w.sleep(time.Second)
		first.cutPower()
		w.sleep(5 * time.Second)
		second.skew.Store(int64(8 * time.Hour))
		w.sleep(time.Minute)
		second.skew.Store(0)
		w.mustServe()
	})
}

// Nothing commits until the snapshot has arrived, so the members complain about every leader.
func TestNeededMemberGetsItsSnapshot(t *testing.T) {
	series.LongTest(t, "transfers snapshots of 100 MiB")
	simulate(t, 1, func(w *world) {
		away := w.follower()
		away.cutPower()
		w.outgrow()
		away.start()
		w.sleep(5 * time.Second)
		w.follower(away).cutPower()
		term := w.term()
		w.mustServe()
		if w.term() == term {
			w.t.Error("no election interrupted the download")
		}
		if sent := w.sent.Load(); sent < largeSnapshot || sent > largeSnapshot*3/2 {
			w.t.Errorf("%d MiB were sent for a snapshot of %d MiB", sent>>20, largeSnapshot>>20)
		}
	})
}

// The first bad disk that Raft would choose as the successor must be passed over too.
func TestLeaderWithABadDiskHandsOver(t *testing.T) {
	simulate(t, 1, func(w *world) {
		for _, n := range w.members() {
			n.fullDisk.Store(true)
		}
		term, leader := w.term(), w.leader()
		if w.sleep(time.Minute); w.term() != term {
			w.t.Errorf("the term rose from %d to %d, although no member could do better", term, w.term())
		}
		last := w.members()[3]
		if last == leader {
			last = w.members()[2]
		}
		last.fullDisk.Store(false)
		if w.sleep(10 * time.Second); w.leader() != last {
			w.t.Errorf("node %d leads, but only node %d has room", w.leader().number, last.number)
		}
		for _, n := range w.members() {
			n.fullDisk.Store(false)
		}
		last.slowDisk.Store(true)
		w.mustServe()
	})
}

// committee changes a genesis to n members, of whom f may be faulty.
func committee(n, f int) func(*ledger.Genesis) {
	return func(g *ledger.Genesis) {
		var ids []ledger.MemberID
		for i := range n {
			ids = append(ids, plantest.IDOf(ed25519.NewKeyFromSeed(plantest.SeedOf("member", i))))
		}
		slices.SortFunc(ids, func(a, b ledger.MemberID) int { return slices.Compare(a[:], b[:]) })
		g.Epoch = ledger.Epoch{F: f, M: n/2 + 1, FactQuorum: n/2 + 1}
		for i, id := range ids {
			g.Epoch.Members = append(g.Epoch.Members, ledger.Member{ID: id, Name: fmt.Sprint("node-", i+1), Operator: fmt.Sprint("operator-", i+1), Addr: "/ip4/127.0.0.1/tcp/4101"})
		}
	}
}

func TestEachHangingLeaderIsReplaced(t *testing.T) {
	sizes := [][2]int{{4, 1}, {5, 2}, {7, 2}}
	if series.Short() {
		sizes = sizes[:1]
	}
	for _, size := range sizes {
		t.Run(fmt.Sprintf("n=%d,f=%d", size[0], size[1]), func(t *testing.T) {
			simulate(t, 1, func(w *world) {
				for range 4 {
					leader := w.leader()
					leader.hangingDisk.Store(true)
					w.mustServe()
					leader.hangingDisk.Store(false)
					w.sleep(30 * time.Second)
				}
			}, committee(size[0], size[1]))
		})
	}
}

// One member is down, so the leader needs every heartbeat of the other two.
func TestPacketLossCausesFewElections(t *testing.T) {
	simulate(t, 1, func(w *world) {
		w.follower().cutPower()
		for _, n := range w.members() {
			n.badLink.Store(true)
		}
		term := w.term()
		w.sleep(5 * time.Minute)
		w.mustServe()
		if w.logf("%d new terms", w.term()-term); w.term()-term > 25 {
			w.t.Error("that is too many in five minutes")
		}
	})
}

func TestMemberIsReplacedWhileTheLeaderHangs(t *testing.T) {
	simulate(t, 1, func(w *world) {
		leader := w.leader()
		w.propose(ledger.ProposeReplace, ledger.Seats{In: w.candidate(), Out: leader.id, Urgent: true})
		leader.hangingDisk.Store(true)
		w.mustServe()
		w.sleep(time.Minute)
		if e := w.newest().Epoch(); e.Has(leader.id) || !e.Has(w.nodes[4].id) {
			w.t.Fatalf("the member is not replaced in epoch %d", e.Number)
		}
		w.follower(w.nodes[4]).cutPower()
		w.mustServe()
	})
}

// The sender is paused just after the download began. Its successor's download must not share the link with it.
func TestPauseDoesNotDoubleTheDownload(t *testing.T) {
	series.LongTest(t, "transfers snapshots of 100 MiB")
	pauses := []time.Duration{8 * time.Second, 40 * time.Second}
	if testing.Short() {
		pauses = pauses[:1]
	}
	for _, pause := range pauses {
		t.Run(pause.String(), func(t *testing.T) { pauseSender(t, pause) })
	}
}

func pauseSender(t *testing.T, pause time.Duration) {
	simulate(t, 1, func(w *world) {
		const size = 2 * largeSnapshot
		away := w.follower()
		away.cutPower()
		w.sleep(2 * time.Minute)
		w.padding.Store(size)
		for _, n := range w.healthy() {
			for n.snapshotSize() < size {
				w.sleep(time.Second)
			}
		}
		w.padding.Store(0)
		w.follower().cutPower()
		away.start()
		for w.sent.Load() == 0 {
			time.Sleep(100 * time.Millisecond)
		}
		sender := w.leader()
		sender.paused.Store(true)
		w.sleep(pause)
		sender.paused.Store(false)
		w.mustServe()
		if sent := w.sent.Load(); sent > size*3/2 {
			w.t.Errorf("%d MiB were sent for a snapshot of %d MiB", sent>>20, size>>20)
		}
	})
}

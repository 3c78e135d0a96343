package consensus

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/consensus/malice"
)

// slowly takes two seconds for a snapshot of any size.
type slowly struct {
	io.Reader
	first bool
}

func (r *slowly) Read(b []byte) (int, error) {
	if !r.first {
		r.first = true
		time.Sleep(2 * time.Second)
	}
	return r.Reader.Read(b)
}

// The leader keeps ordering during a slow snapshot transfer, and retains those entries for the receiver, however few
// Raft would keep.
func TestSlowFollowerCatchesUp(t *testing.T) {
	virtual(t, 3, Settings{SnapshotThreshold: 50, SnapshotInterval: 100 * time.Millisecond, TrailingLogs: 10}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		c.stop(f)
		c.put(100)
		l := c.leader()
		c.snapshotAt(l, 60)
		var sent atomic.Int32
		l.liar.Lie(malice.Rules{Stream: func(_ string, r io.Reader) io.Reader {
			sent.Add(1)
			return &slowly{Reader: r}
		}})
		c.start(f)
		for i := range 1500 { // 30 s
			c.submit(l, fmt.Sprint("y ", i))
			time.Sleep(20 * time.Millisecond)
		}
		if behind := l.Height() - f.Height(); behind > 100 {
			t.Errorf("%d commands behind after %d snapshots", behind, sent.Load())
		}
	})
}

// A follower that never catches up does not fill the leader's disk.
func TestLogKeptForFollowers(t *testing.T) {
	var b behind
	b.sends("a", 100, 1000)
	if got := b.upTo(500); got != 99 {
		t.Errorf("compacts to %d while a snapshot of 100 is on its way", got)
	}
	b.wrote([]*raft.Log{{Data: make([]byte, behindSlack+behindFactor*1000+1)}})
	if got := b.upTo(500); got != 500 {
		t.Errorf("compacts to %d for who never catches up", got)
	}
}

// A member that returns over a slow link gets entries in requests that it can take in time,
// however large they are.
func TestLargeEntriesOverASlowLink(t *testing.T) {
	virtual(t, 3, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		c.stop(f)
		l := c.leader()
		var at uint64
		for range 300 {
			at = c.submit(l, strings.Repeat("x", 60<<10)).Height
		}
		l.liar.Lie(malice.Rules{Carry: func(to string, size int) time.Duration {
			if to != address(f.id) {
				return 0
			}
			return time.Duration(size) * time.Second / 2_500_000
		}})
		c.start(f)
		c.agree(at, f)
	})
}

func TestLeaseGrowsWithHeartbeat(t *testing.T) {
	for beat, want := range map[time.Duration]time.Duration{
		300 * time.Millisecond: 300 * time.Millisecond,
		0:                      time.Second,
		5 * time.Second:        5 * time.Second,
	} {
		if got := (Settings{HeartbeatTimeout: beat}).orDefault().LeaderLeaseTimeout; got != want {
			t.Errorf("heartbeats within %s: lease of %s, want %s", beat, got, want)
		}
	}
}

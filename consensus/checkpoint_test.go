package consensus

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"testing"
	"time"
)

// What an operator was told of the chain binds his node: it vouches for nothing
// before it is there, stops where its own chain says otherwise, and takes no
// snapshot of another.
//
// Seen failing without each of: ahead in unprovenState ("approved 1 times"), against
// in apply ("goes on"), in restore ("starts") and in the sink ("accepted").
func TestCheckpoint(t *testing.T) {
	virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		put := func(to uint64) {
			for c.leader(c.others(f)...).Height() < to {
				c.submit(c.leader(c.others(f)...), "x")
				time.Sleep(200 * time.Millisecond)
			}
		}
		put(8)
		c.agree(8, c.members...)
		c.certificate(f, 8)
		head, err := f.Head(5)
		if err != nil {
			t.Fatal(err)
		}
		other := head
		other[0]++

		again := func(ps ...Checkpoint) error {
			c.stop(f)
			f.checkpoints = ps
			return c.tryStart(f)
		}
		if err := again(Checkpoint{Height: 5, Head: head}, Checkpoint{Height: 30, Head: other}); err != nil {
			t.Fatal(err)
		}
		sent := len(f.approved())
		put(20)
		c.agree(20, c.members...)
		time.Sleep(10 * time.Second)
		if n := len(f.approved()); n != sent {
			t.Errorf("below its checkpoint it approved %d times", n-sent)
		}
		if _, ok := f.Certificate(0); ok || f.Status().Ahead != 30 {
			t.Errorf("below its checkpoint: certificate %v, ahead %d", ok, f.Status().Ahead)
		}
		put(31)
		time.Sleep(10 * time.Second)
		if err := f.Err(); !errors.Is(err, ErrCheckpoint) {
			t.Errorf("at a checkpoint that says otherwise it goes on: %v", err)
		}

		head, err = c.leader(c.others(f)...).Head(30)
		if err != nil {
			t.Fatal(err)
		}
		if err := again(Checkpoint{Height: 5, Head: other}); err == nil {
			time.Sleep(10 * time.Second)
			err = f.Err()
			if !errors.Is(err, ErrCheckpoint) {
				t.Errorf("against its own log it goes on: %v", err)
			}
		}
		if err := again(Checkpoint{Height: 30, Head: head}); err != nil {
			t.Fatal(err)
		}
		c.agree(31, c.members...)
		put(40)
		c.certificate(f, 32)
		c.eventually("its approvals", func() bool { return len(f.approved()) > sent })

		// By snapshot: one sent here, and the own one at a start.
		l := c.leader(c.others(f)...)
		c.cut(f, true)
		put(60)
		c.snapshotAt(l, 50)
		meta, stream := c.stream(l)
		if head, err = l.Head(45); err != nil {
			t.Fatal(err)
		}
		told := func(p Checkpoint) { // it is not there yet, and hears of it by hand alone
			if err := again(p); err != nil {
				t.Fatal(err)
			}
			c.cut(f, true)
		}
		told(Checkpoint{Height: 45, Head: other})
		if err := take(f, meta, stream); !errors.Is(err, ErrCheckpoint) {
			t.Errorf("a snapshot of another history: accepted, %v", err)
		}
		told(Checkpoint{Height: 45, Head: head})
		f.cut.Store(false) // it can ask the others about the snapshot; raft's transport stays cut
		if err := take(f, meta, stream); err != nil {
			t.Errorf("a snapshot of the history told: %v", err)
		}
		if err := again(Checkpoint{Height: 45, Head: other}); !errors.Is(err, ErrCheckpoint) {
			t.Errorf("from a snapshot of another history it starts: %v", err)
		}
		c.cut(f, false)
		if err := again(Checkpoint{Height: 45, Head: head}); err != nil {
			t.Fatal(err)
		}
		c.agree(60, c.members...)
	})
}

func TestCheckpointText(t *testing.T) {
	want := Checkpoint{Height: 12, Head: sha256.Sum256([]byte("x"))}
	var got Checkpoint
	if err := got.UnmarshalText([]byte(want.String())); err != nil || got != want {
		t.Errorf("%s: %v, %v", want, got, err)
	}
	for _, text := range []string{"", "12", "12:", ":" + want.Head.String(), "0:" + want.Head.String(), "-1:" + want.Head.String(),
		"12:" + want.Head.String()[2:], fmt.Sprintf("12:%s00", want.Head), "12:" + want.Head.String() + ":"} {
		if err := got.UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q is read", text)
		}
	}
}

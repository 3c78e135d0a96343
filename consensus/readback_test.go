package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// fill submits n commands, slowly enough for snapshots to be taken in between.
func (c *cluster) fill(n int) (height uint64) {
	c.t.Helper()
	for i := range n {
		height = c.submit(c.leader(), fmt.Sprint("x ", i)).Height
		time.Sleep(200 * time.Millisecond)
	}
	return height
}

// stored describes what a member can restart from.
func (c *cluster) stored(m *member) string {
	c.t.Helper()
	files, err := filepath.Glob(filepath.Join(m.dir, "snapshots", "*.snap"))
	first, err1 := m.log.FirstIndex()
	if err := errors.Join(err, err1); err != nil {
		c.t.Fatal(err)
	}
	for i, f := range files {
		files[i] = filepath.Base(f)
	}
	return fmt.Sprintf("snapshots %v and the log from %d", files, first)
}

// unfinished counts a member's temporary snapshot files.
func (c *cluster) unfinished(m *member) int {
	c.t.Helper()
	files, err := filepath.Glob(filepath.Join(m.dir, "snapshots", "*.tmp"))
	if err != nil {
		c.t.Fatal(err)
	}
	return len(files)
}

func TestFailedSnapshotKeepsOlderSnapshotsAndLog(t *testing.T) {
	for _, defect := range []string{"unloadable", "unencodable"} {
		t.Run(defect, func(t *testing.T) {
			virtual(t, 3, eagerSnapshots, func(t *testing.T, c *cluster) {
				c.start(c.members...)
				c.fill(40)
				c.submit(c.leader(), defect)
				time.Sleep(5 * time.Second) // Snapshots of earlier states are finished.
				var before []string
				for _, m := range c.members {
					before = append(before, c.stored(m))
				}
				height := c.fill(60)
				for i, m := range c.members {
					if now := c.stored(m); now != before[i] {
						t.Errorf("member %d has %s, and had %s", m.n, now, before[i])
					}
					if m.Status().SnapshotFailures == 0 {
						t.Errorf("member %d reports no failure", m.n)
					}
				}

				want := c.leader().app.texts()
				c.stopAll()
				c.start(c.members...)
				c.agree(height, c.members...)
				for _, m := range c.members {
					if !slices.Equal(m.app.texts(), want) {
						t.Errorf("member %d has another state after the restart", m.n)
					}
				}
				c.fill(1) // No snapshot is confirmed while the log ends with the new leader's empty entry.
				for _, m := range c.members {
					c.eventually("the failure is reported again", func() bool { return m.Status().SnapshotFailures > 0 })
				}

				c.submit(c.leader(), "repair")
				time.Sleep(time.Minute)
				for _, m := range c.members {
					if n := m.Status().SnapshotFailures; n != 0 {
						t.Errorf("member %d reports %d failures after the repair", m.n, n)
					}
					if first, _ := m.log.FirstIndex(); first < height-eagerSnapshots.TrailingLogs {
						t.Errorf("member %d has not compacted its log, which begins at %d", m.n, first)
					}
				}
			})
		})
	}
}

func TestFailedSnapshotsBackOff(t *testing.T) {
	virtual(t, 3, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		c.submit(c.leader(), "unloadable")
		c.fill(15)
		const longest = time.Second << maxBackoffDoublings
		time.Sleep(6 * longest)
		// The first five attempts take about one longest pause, and each further one takes another.
		for _, m := range c.members {
			if n := m.app.encoded.Load(); n < 8 || n > 11 {
				t.Errorf("member %d attempted %d snapshots, want 8 to 11", m.n, n)
			}
			if n := c.unfinished(m); n > 1 { // An attempt may be in progress.
				t.Errorf("member %d has %d temporary files", m.n, n)
			}
		}
	})
}

// A member that was away catches up from the older snapshot and the log.
func TestCatchUpWhileSnapshotsFail(t *testing.T) {
	virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		away := c.follower()
		c.stop(away)
		c.fill(40)
		c.submit(c.leader(), "unloadable")
		height := c.fill(40)
		c.start(away)
		c.agree(height, c.members...)
	})
}

func flipByte(t *testing.T, path string, at int64) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	var b [1]byte
	_, err = f.ReadAt(b[:], at)
	b[0] ^= 1
	_, err1 := f.WriteAt(b[:], at)
	if err := errors.Join(err, err1, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// A snapshot cannot be restored without its headers, and only the log can recompute them.
func TestDamagedHeaderPreventsCompaction(t *testing.T) {
	virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		c.agree(c.fill(4), f)
		flipByte(t, filepath.Join(f.dir, "heads"), f.chain.at(2)+60)
		height := c.fill(30)
		if index, _ := f.snaps.newest(); index != 0 || f.Status().SnapshotFailures == 0 {
			t.Errorf("the member has %s, and reports %d failures", c.stored(f), f.Status().SnapshotFailures)
		}
		c.stop(f)
		c.start(f)
		c.agree(height, f)
		c.snapshotAt(f, height)
	})
}

func TestReceivedSnapshotIsReadBack(t *testing.T) {
	virtual(t, 3, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		l := c.leader()
		f := c.others(l)[0]
		c.cut(f, true)
		c.fill(30)
		c.snapshotAt(l, 10)
		meta, good := c.stream(l)
		before := c.stored(f)
		for name, damage := range map[string]func(k *sink){
			"state":   func(k *sink) { flipByte(t, k.file.Name(), metaPage+1) },
			"headers": func(k *sink) { flipByte(t, k.headers.Name(), recordSize+60) },
		} {
			to, err := f.snaps.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := to.Write(good); err != nil {
				t.Fatal(err)
			}
			// Let the receiver finish, so that the damage is done on disk and not in the stream.
			k := to.(*sink)
			if err := errors.Join(k.pipe.Close(), <-k.received); err != nil {
				t.Fatal(err)
			}
			k.received <- nil
			damage(k)
			if err := k.Close(); err == nil || c.stored(f) != before || c.unfinished(f) > 0 {
				t.Errorf("damaged %s: the error is %v, and the member has %s", name, err, c.stored(f))
			}
		}
	})
}

// Releases that did not read snapshots back may have compacted the log behind an unloadable one.
func TestStartReportsUnloadableSnapshot(t *testing.T) {
	virtual(t, 3, eagerSnapshots, func(t *testing.T, c *cluster) {
		f := c.members[0]
		f.lenient = true
		c.start(c.members...)
		c.snapshotAt(f, c.fill(15)-5)
		older, _ := f.snaps.newest()
		c.submit(c.leader(), "unloadable")
		for range 20 { // Virtual time hardly advances, so these make one snapshot.
			c.submit(c.leader(), "y")
		}
		c.snapshotAt(f, older+20)
		c.stop(f)
		f.lenient = false
		if err := c.tryStart(f); !errors.Is(err, ErrRaftBehind) || !strings.Contains(err.Error(), "fails its checks") {
			t.Errorf("got %v, want the reason why the newest snapshot cannot be loaded", err)
		}
	})
}

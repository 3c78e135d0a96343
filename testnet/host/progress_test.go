package host

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestProgressLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := NewProgress(&out)

		build := p.Begin("build btcd", Size{Expected: 90 * time.Second})
		time.Sleep(200 * time.Second)
		synctest.Wait()
		build.End(nil)
		build.End(errors.New("counted once"))

		keys := p.Begin("pre-params", Size{Total: 4})
		keys.Add(1)
		time.Sleep(72 * time.Second)
		synctest.Wait()
		keys.End(errors.New("no entropy"))

		p.Begin("something", Size{}).End(nil)

		want := `build btcd, about 1m30s left
build btcd: 1m0s so far, about 30s left
build btcd: 2m0s so far
build btcd: 3m0s so far
build btcd: done in 3m20s
pre-params, 0 of 4
pre-params: 1m0s so far, 1 of 4, about 3m0s left
pre-params: failed after 1m12s
something
something: done in 0s
`
		if out.String() != want {
			t.Errorf("got\n%swant\n%s", &out, want)
		}
	})
}

// A bar must not claim the end before it came, and must let another task's lines through.
func TestProgressBar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := &progress{w: &out, terminal: true}
		for _, size := range []Size{{Total: 2}, {Expected: time.Second}, {}} {
			bar := p.Begin("work", size)
			bar.Add(2)
			other := p.Begin("other", Size{})
			time.Sleep(3 * time.Second)
			synctest.Wait()
			if drawn := p.bar.draw; size != (Size{}) && drawn.IsFinished() {
				t.Errorf("%v: the bar finished by itself", size)
			}
			other.End(nil)
			bar.End(nil)
			if !bytes.HasSuffix(out.Bytes(), []byte("work: done in 3s\n")) || !bytes.Contains(out.Bytes(), []byte("other: done in 3s\n")) {
				t.Errorf("%v:\n%q", size, &out)
			}
			out.Reset()
		}
	})
}

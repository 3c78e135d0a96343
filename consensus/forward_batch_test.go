package consensus

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// Concurrent commands of a follower's clients share requests to the leader, and each client gets its own result.
func TestCommandsTravelTogether(t *testing.T) {
	virtual(t, 3, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		f.far.Store(true)
		const n = 60
		var wg sync.WaitGroup
		for i := range n {
			wg.Go(func() {
				text := fmt.Sprintf("c %d", i)
				if i%3 == 0 {
					text = "bad " + text
				}
				r := c.submit(f, text)
				if h, err := f.Header(r.Height); err != nil || h.Command != hashOf(text) || (r.Code == "OK") == (i%3 == 0) {
					t.Errorf("%s: %+v, %v", text, r, err)
				}
			})
		}
		wg.Wait()
		c.agree(n, c.members...)
		if asked := f.asked.Load(); asked > n/4 {
			t.Errorf("%d commands in %d requests", n, asked)
		}
	})
}

// A leader that withholds one command delays the others by at most a second.
func TestCommandKeptBack(t *testing.T) {
	virtual(t, 3, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		kept := make(chan struct{})
		f.mu.Lock()
		f.hear = func(b []byte) []byte { // the replies to the first two are late
			if f.asked.Load() <= maxErrands {
				f.mu.Unlock()
				<-kept
				f.mu.Lock()
			}
			return b
		}
		f.mu.Unlock()
		var wg sync.WaitGroup
		defer wg.Wait()
		defer close(kept)
		for i := range maxErrands {
			wg.Go(func() { c.submit(f, fmt.Sprint("kept ", i)) })
			time.Sleep(time.Millisecond)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*errandSlow)
		defer cancel()
		if _, err := f.Submit(ctx, bytes.Repeat([]byte("x"), 9)); err != nil {
			t.Errorf("behind them: %v", err)
		}
	})
}

// A request with thousands of commands is rejected as a whole.
func TestTooManyTogether(t *testing.T) {
	virtual(t, 3, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		boss := c.leader()
		for n, taken := range map[int]bool{maxCarried: true, maxCarried + 1: false} {
			txs := make([][]byte, n)
			for i := range txs {
				txs[i] = fmt.Append(nil, n, i)
			}
			b := boss.HandleForward(t.Context(), c.others(boss)[0].id, ledger.Marshal(request{Op: opSubmitAll, Txs: txs}))
			var each [][]byte
			var whole reply
			if taken && (ledger.Unmarshal(b, &each) != nil || len(each) != n) ||
				!taken && (ledger.Unmarshal(b, &whole) != nil || whole.Failure == 0 || failures[whole.Failure-1] != ErrTooLarge) {
				t.Errorf("%d commands: %x", n, b)
			}
		}
	})
}

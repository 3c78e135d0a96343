// Package mishap lets `coffer chaos` give a node a wrong clock or a slow disk without touching the
// machine. Both are off unless Follow runs, which only a hidden command for test networks calls.
package mishap

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"
)

// TestChains are the CAIP-2 names of the chains of a local testnet, which hold nothing of value.
var TestChains = []string{"bip122:0f9188f13cb7b2c71f2a335e3a4fc328", "eip155:1337", "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1", "icp:test"}

// Trouble is the content of the file that Follow reads, as JSON.
type Trouble struct {
	ClockOffset time.Duration `json:"clock_offset_nanos"`
	SyncDelay   time.Duration `json:"sync_delay_nanos"`
}

var clockOffset, syncDelay atomic.Int64

// Now is the wall clock that a node attests and compares with ledger time.
func Now() time.Time { return time.Now().Add(time.Duration(clockOffset.Load())) }

// DelaySync is called with each sync of the Raft log.
func DelaySync() { time.Sleep(time.Duration(syncDelay.Load())) }

// Follow applies the Trouble in a file to this process until ctx ends. A missing file means no trouble. It
// refuses a cluster with any chain that is not a test chain.
func Follow(ctx context.Context, file string, chains []string) error {
	for _, c := range chains {
		if !slices.Contains(TestChains, c) {
			return fmt.Errorf("faults can be injected only on a local test network, but this cluster is on %s", c)
		}
	}
	go func() {
		defer set(Trouble{})
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			var t Trouble
			if b, err := os.ReadFile(file); err != nil || json.Unmarshal(b, &t) != nil {
				t = Trouble{}
			}
			set(t)
		}
	}()
	return nil
}

func set(t Trouble) {
	clockOffset.Store(int64(t.ClockOffset))
	syncDelay.Store(int64(t.SyncDelay))
}

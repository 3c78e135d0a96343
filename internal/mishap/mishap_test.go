package mishap

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestTroubleFollowsTheFileOnTestChainsOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "trouble")
		if err := os.WriteFile(file, []byte(`{"clock_offset_nanos": -3600000000000, "sync_delay_nanos": 1000000000}`), 0o600); err != nil {
			t.Fatal(err)
		}
		expect := func(when string, want Trouble) {
			t.Helper()
			time.Sleep(time.Second)
			begun := time.Now()
			DelaySync()
			if got := (Trouble{ClockOffset: time.Until(Now()), SyncDelay: time.Since(begun)}); got != want {
				t.Errorf("%s: %+v, want %+v", when, got, want)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		if err := Follow(ctx, file, []string{TestChains[0], "eip155:1"}); err == nil {
			t.Error("a cluster on a main network is accepted")
		}
		expect("on a main network", Trouble{})
		if err := Follow(ctx, file, TestChains); err != nil {
			t.Fatal(err)
		}
		expect("on a test network", Trouble{ClockOffset: -time.Hour, SyncDelay: time.Second})
		cancel()
		expect("afterwards", Trouble{})
	})
}

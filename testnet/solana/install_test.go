package solana

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// A killed node restarts with every transaction that it had reported in a block, and its chain has advanced.
func TestComesBack(t *testing.T) {
	state := filepath.Join(t.TempDir(), "state")
	ask := func(url string, out any, method string, params ...any) {
		t.Helper()
		if err := Call(t.Context(), url, out, method, params...); err != nil {
			t.Fatal(err)
		}
	}
	start := func() (url string, stop func()) {
		t.Helper()
		url, stop, err := Start(t.Context(), "--slot", "20", "--state", state)
		if errors.Is(err, ErrNoNode) && os.Getenv("CI") == "" {
			t.Skip(err)
		}
		if err != nil {
			t.Fatal(err)
		}
		return url, stop
	}
	const to = "5QfN6yzMxJNu3Q6LyCdGxXEzTeyPKNkrNuANqUdLtTwR"
	has := func(url string) int {
		t.Helper()
		var balance struct{ Value int }
		ask(url, &balance, "getBalance", to)
		return balance.Value
	}
	height := func(url string) (n int) {
		t.Helper()
		ask(url, &n, "getBlockHeight")
		return n
	}

	url, stop := start()
	var id string
	ask(url, &id, "requestAirdrop", to, 1_000_000_000)
	for end := time.Now().Add(30 * time.Second); has(url) == 0; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the faucet's payment is in no block")
		}
	}
	was := height(url)
	stop()
	url, stop = start()
	defer stop()
	if got, now := has(url), height(url); got != 1_000_000_000 || now <= was {
		t.Errorf("back with %d lamports at block %d, was at %d", got, now, was)
	}
	var history []struct{ Signature string }
	if ask(url, &history, "getSignaturesForAddress", to); len(history) != 1 || history[0].Signature != id {
		t.Errorf("history %v, want %s", history, id)
	}
}

package solana

import (
	"errors"
	"os"
	"strings"
	"testing"
)

// With its default settings the node limits, lags and prunes as a public endpoint does.
func TestDefaultsAreInconvenient(t *testing.T) {
	url, stop, err := Start(t.Context(), "--slot", "0")
	if errors.Is(err, ErrNoNode) && os.Getenv("CI") == "" {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	ask := func(url string, out any, method string, params ...any) {
		t.Helper()
		if err := Call(t.Context(), url, out, method, params...); err != nil {
			t.Fatal(err)
		}
	}
	refusals := func(calls int, text, method string, params ...any) (n int) {
		for range calls {
			if err := Call(t.Context(), url, new(any), method, params...); err != nil && strings.Contains(err.Error(), text) {
				n++
			}
		}
		return n
	}
	const to = "5QfN6yzMxJNu3Q6LyCdGxXEzTeyPKNkrNuANqUdLtTwR"
	var id string
	var slot uint64
	ask(url, &id, "requestAirdrop", to, 1_000_000_000)
	ask(url, new(int), "clock_advance", 1)
	ask(url, &slot, "getSlot")
	for what, n := range map[string]int{
		"rate limit": refusals(41, "Too many requests", "getHealth"),
		"replica":    refusals(20, "Minimum context slot", "getBlockHeight", map[string]any{"minContextSlot": slot}),
		"accounts":   refusals(1, "max 100", "getMultipleAccounts", make([]string, 101)),
		"signatures": refusals(1, "max 1000", "getSignaturesForAddress", to, map[string]any{"limit": 1001}),
	} {
		if n != 1 {
			t.Errorf("%s: %d refusals, want 1", what, n)
		}
	}

	ask(url, new(int), "clock_advance", 3000)
	for at, kept := range map[string]bool{url: false, Archive(url): true} {
		var first uint64
		var history []any
		var tx any
		ask(at, &first, "getFirstAvailableBlock")
		ask(at, &history, "getSignaturesForAddress", to)
		ask(at, &tx, "getTransaction", id, map[string]any{"encoding": "base64", "maxSupportedTransactionVersion": 1})
		err := Call(t.Context(), at, new(any), "getBlock", slot, map[string]any{"transactionDetails": "none"})
		if (first <= slot) != kept || (len(history) == 1) != kept || (tx != nil) != kept || (err == nil) != kept {
			t.Errorf("%s: first block %d, history %v, transaction %v, block: %v", at, first, history, tx != nil, err)
		}
	}
}

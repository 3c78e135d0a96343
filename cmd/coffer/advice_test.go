package main

import (
	"context"
	"fmt"
	"strings"
	"testing"
)

func TestErrorsRecommendOnlyFlagsOfTheCommand(t *testing.T) {
	for name, want := range map[string]bool{"borrow": true, "testnet": false} {
		cmd, _, err := newRootCmd().Find([]string{name})
		if err != nil {
			t.Fatal(err)
		}
		said := plain(cmd, fmt.Errorf("%w: connect: connection refused", context.DeadlineExceeded))
		if strings.Contains(said, "--timeout") != want || strings.Contains(said, "--api") != want {
			t.Errorf("coffer %s says: %s", name, said)
		}
	}
}

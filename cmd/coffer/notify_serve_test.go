package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
)

func TestNotifyServeChecksItsFlags(t *testing.T) {
	t.Setenv("COFFER_NOTIFY", "smtp://alice:hushhush@127.0.0.1:1/?from=a@example.org")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, wrong := range [][2]string{
		{"--state", ""}, {"--url", "http://example.org"}, {"--app", "https://a:hushhush@example.org"}, {"--app", "https://example.org/#/?t=hushhush"},
		{"--capacity", "0"}, {"--capacity", "3201"}, {"--proxy-hops", "-1"},
	} {
		out, code := runCoffer(ctx, "notify", "serve", "--api", "http://127.0.0.1:1", "--listen", "127.0.0.1:0", "--state", t.TempDir(),
			"--url", "https://example.org", "--app", "https://example.org", wrong[0], wrong[1])
		if code != cli.ExitUsage || !strings.Contains(out, wrong[0]) || strings.Contains(out, "hushhush") {
			t.Errorf("%s: exit code %d: %s", wrong[0], code, out)
		}
	}
}

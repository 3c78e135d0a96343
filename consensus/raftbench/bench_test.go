package raftbench

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestRunCountsAnsweredCommands(t *testing.T) {
	window := 200 * time.Millisecond
	n, err := Run(t.TempDir(), 8, 256, window)
	// On a busy machine, a stall can outlast the window or the leader's lease.
	for window < 10*time.Second && (err == nil && n < 8 || errors.Is(err, raft.ErrLeadershipLost) || errors.Is(err, raft.ErrNotLeader)) {
		window *= 2
		n, err = Run(t.TempDir(), 8, 256, window)
	}
	if err != nil || n < 8 {
		t.Errorf("%d commands in %s, %v: want at least one of each client", n, window, err)
	}
}

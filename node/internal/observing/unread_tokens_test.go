package observing

import (
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestUnreadableTokenAgesWithoutBlindingItsChain(t *testing.T) {
	n := NewObserver(workertest.New(plantest.Running(t), 0), t.TempDir(), nil)
	n.noteChain("icp", 1, chains.Observations{Unreadable: []string{"a", "b"}}, nil)
	since := n.UnreadTokens()["icp/a"]
	n.noteChain("icp", 2, chains.Observations{Unreadable: []string{"a"}}, nil)
	n.noteChain("btc", 2, chains.Observations{}, nil)
	if got := n.UnreadTokens(); since.IsZero() || len(got) != 1 || !got["icp/a"].Equal(since) || n.Blind("icp") != "" {
		t.Errorf("unread: %v, want icp/a since %v; blind: %q", got, since, n.Blind("icp"))
	}
}

package observing

import (
	"fmt"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
)

func TestBlindViewNamesItsCause(t *testing.T) {
	for _, cause := range []error{chains.ErrStale, chains.ErrNoState} {
		n := NewObserver(workertest.At(nil), "", nil)
		n.status["eth"] = client.LocalChain{Read: time.Now().Add(-2 * blindAfter)}
		n.noteChain("eth", 1, chains.Observations{Stuck: fmt.Errorf("%w: the endpoint's text", cause)}, nil)
		if why := n.Blind("eth"); why != cause.Error() {
			t.Errorf("blind: %q, want %q", why, cause)
		}
	}
}

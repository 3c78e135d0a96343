package guardian

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// unexplainedNonce marks each view as the Ethereum adapter does after an undecodable spend.
type unexplainedNonce struct{ chains.Chain }

func (c unexplainedNonce) Watch(ctx context.Context, v chains.View, cur chains.Cursor) (chains.Observations, chains.Cursor, error) {
	o, next, err := c.Chain.Watch(ctx, v, cur)
	if o.Behind+o.Again == 0 {
		o.MarkBlind(fmt.Errorf("%w: it has consumed nonce 0 of the vault", chains.ErrUndecodable))
	}
	return o, next, err
}

func TestAGuardianReportsAnUndecodableSpend(t *testing.T) {
	w := newRollupWatch(t)
	w.node.Mine(5)
	s := survey{chain: plantest.Rollup, adapter: unexplainedNonce{w.node}, cursorFile: filepath.Join(t.TempDir(), "cursor"), books: w.books, state: w.State.Frozen()}
	if err := s.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if len(s.losses) == 0 && !errors.Is(errors.Join(s.problems...), chains.ErrUndecodable) {
		t.Errorf("the view says %q, but the survey has no loss, problems %v, and read = %v", s.seen.Stuck, s.problems, s.read)
	}
}

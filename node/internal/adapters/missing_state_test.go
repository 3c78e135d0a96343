package adapters

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
)

// statelessNode follows new blocks, but can neither read nor confirm balances.
type statelessNode struct{ rentedNode }

func (n *statelessNode) Watch(ctx context.Context, v chains.View, c chains.Cursor) (chains.Observations, chains.Cursor, error) {
	o, next, err := n.rentedNode.Watch(ctx, v, c)
	o.MarkBlind(chains.ErrNoState)
	return o, next, err
}

func (n *statelessNode) Confirms(context.Context, chains.View, chains.Observations) (bool, error) {
	return false, errors.New("missing trie node")
}

func TestEndpointWithoutStateFailsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := rentedNode{chain: []string{"0", "1"}}
		e := Several([]chains.Chain{&statelessNode{node}, &node})
		for start := time.Now(); time.Since(start) < 2*downAfter; time.Sleep(15 * time.Second) {
			if o, _, err := e.Watch(t.Context(), chains.View{}, nil); err != nil || (o.Stuck != nil) != (time.Since(start) < downAfter) {
				t.Fatalf("after %s: %v, stuck: %v", time.Since(start), err, o.Stuck)
			}
		}
	})
}

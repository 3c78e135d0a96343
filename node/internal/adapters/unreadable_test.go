package adapters

import (
	"context"
	"testing"

	"github.com/coffer-network/coffer/chains"
)

// partialNode cannot read some tokens.
type partialNode struct {
	rentedNode
	unreadable []string
}

func (p *partialNode) Watch(ctx context.Context, v chains.View, c chains.Cursor) (chains.Observations, chains.Cursor, error) {
	o, next, err := p.rentedNode.Watch(ctx, v, c)
	o.Unreadable = p.unreadable
	return o, next, err
}

func TestUnreadableTokenMovesToAnotherEndpoint(t *testing.T) {
	node := rentedNode{chain: []string{"0", "1"}}
	for second, want := range map[chains.Chain]int{&node: 0, &partialNode{node, []string{"a", "b"}}: 1, &prunedNode{node}: 1} {
		e := Several([]chains.Chain{&partialNode{node, []string{"a"}}, second})
		for range 2 { // Each is first in turn.
			if o, _, err := e.Watch(t.Context(), chains.View{}, nil); err != nil || o.Stuck != nil || len(o.Unreadable) != want {
				t.Errorf("with %T: unreadable %v, stuck: %v, %v", second, o.Unreadable, o.Stuck, err)
			}
		}
	}
}

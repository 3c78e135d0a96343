package node

import (
	"context"
	"errors"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
)

// RelayCosign implements api.Backend.
func (n *backend) RelayCosign(ctx context.Context, c ledger.Cosign) (api.Outcome, error) {
	return n.Say(ctx, ledger.KindCosign, c)
}

// BroadcastRelease implements api.Backend.
func (n *backend) BroadcastRelease(ctx context.Context, transaction []byte) error {
	c, ok := n.chain(ledger.Bitcoin)
	if !ok {
		return errors.New("the node has no Bitcoin endpoint")
	}
	switch err := c.Broadcast(ctx, transaction); {
	case errors.Is(err, chains.ErrTooCheap):
		return &api.ReleaseRefused{Reason: "its fee is too low, so sign it again with a higher fee rate"}
	case errors.Is(err, chains.ErrAnchorSpent):
		return &api.ReleaseRefused{Reason: "another transaction has spent one of its coins"}
	case errors.Is(err, chains.ErrRefused):
		return &api.ReleaseRefused{Reason: "check its outputs and its fee, which must be higher than that of a release that it replaces"}
	default:
		return err
	}
}

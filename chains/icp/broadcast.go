package icp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/ledger"
)

// Broadcast implements chains.Chain. Resending an envelope repeats the same request, which executes once and
// is answered every time. The adapter does not poll a request's status, because only the sender may read it,
// so each poll would need a signature.
func (c *Chain) Broadcast(ctx context.Context, raw []byte) (failure error) {
	defer endpoint.Contain(&failure)
	var e envelope
	if err := ledger.Unmarshal(bytes.TrimPrefix(raw, cborTag), &e); err != nil {
		return fmt.Errorf("broadcast on %s: %w: decode: %w", c.name, chains.ErrRefused, err)
	}
	id, err := e.Content.id()
	if err != nil {
		return err
	}
	if err := c.send(ctx, e.Content, id, raw); err != nil {
		return fmt.Errorf("broadcast %x on %s: %w", id, c.name, err)
	}
	return nil
}

func (c *Chain) send(ctx context.Context, call content, id [32]byte, raw []byte) error {
	if end := time.Unix(0, int64(call.Expiry)); c.now().After(end) {
		return fmt.Errorf("%w: the call has expired, and only the blocks show whether it was executed", chains.ErrAnchorSpent)
	}
	v, err := c.call(ctx, call.Canister, id, raw)
	if errors.Is(err, errWaits) {
		return nil
	}
	if err != nil {
		return err
	}
	if wire.Get(v, "Ok") != nil {
		return nil
	}
	refusal, _ := wire.Get(v, "Err").(wire.Variant)
	for name, means := range refusals {
		if refusal.Tag == wire.Label(name) {
			return fmt.Errorf("%w: %s", means, name)
		}
	}
	return fmt.Errorf("%w: unrecognized response", chains.ErrRefused)
}

// refusals maps the errors of both transfer methods to the adapter's errors. None of them proves that nothing
// was paid, because another envelope with the same arguments may have been executed, or may still be.
var refusals = map[string]error{
	"Duplicate": chains.ErrAnchorSpent, "TxDuplicate": chains.ErrAnchorSpent,
	"BadFee":            chains.ErrTooCheap,
	"InsufficientFunds": chains.ErrRefused,
	"TooOld":            chains.ErrAnchorSpent, "TxTooOld": chains.ErrAnchorSpent,
	"CreatedInFuture": chains.ErrTransport, "TxCreatedInFuture": chains.ErrTransport,
	"TemporarilyUnavailable": chains.ErrTransport,
	"GenericError":           chains.ErrRefused, "BadBurn": chains.ErrRefused,
}

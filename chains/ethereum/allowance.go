package ethereum

import (
	"context"
	"fmt"

	"github.com/coffer-network/coffer/chains"
)

// maxHeld limits the results that one task keeps in memory, such as a group of blocks with their logs and receipts.
// Nothing shows that they are forged before all have arrived. It covers the receipts of a block of 800 million gas.
const maxHeld = 256 << 20

var errHeld = fmt.Errorf("%w: its responses exceed the limit of %d MiB", chains.ErrTransport, maxHeld>>20)

// allowance is what a task may still keep. A task makes its calls one after the other.
type allowance struct {
	left   int
	reduce func() // makes the next such task smaller
}

type allowanceKey struct{}

// allow returns the context for a task with n items of a lot, such as blocks. A part of a larger task shares that task's allowance.
func (n caller) allow(ctx context.Context, l *lot, items int) context.Context {
	if ctx.Value(allowanceKey{}) != nil {
		return ctx
	}
	return context.WithValue(ctx, allowanceKey{}, &allowance{n.maxHeld, func() { l.halve(min(int64(items), l.most)) }})
}

// hold deducts bytes from the allowance of the context's task. Outside of a task, the size of one response is the limit.
func hold(ctx context.Context, bytes int) error {
	a, ok := ctx.Value(allowanceKey{}).(*allowance)
	if !ok {
		return nil
	}
	if a.left -= bytes; a.left < 0 {
		a.reduce()
		return errHeld
	}
	return nil
}

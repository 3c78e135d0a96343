package main

import (
	"context"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client"
)

// showDepositLimits writes to standard error, so that a script gets only the address. The address
// is of use without the limits, so a failure is not reported.
func showDepositLimits(ctx context.Context, s *session.Session, c *client.Client, asset client.Asset) {
	d, err := c.Pool(ctx, asset.ID)
	if err != nil {
		return
	}
	if !cli.IsZero(d.Deficit) {
		s.Warn("This pool has %s. If it is not covered, lenders bear it.", view.DeficitOf(d.Pool))
	}
	most := view.MaxDeposit(d.Pool)
	switch {
	case d.Paused || d.Frozen:
		s.Warn("The pool is paused or frozen. A deposit would be suspended, not supplied.")
		return
	case most != "" && (cli.IsZero(most) || cli.IsLess(most, d.MinDeposit)):
		s.Warn("The pool is at its supply cap or cover limit. A deposit would be suspended, not supplied.")
		return
	case d.MinDepositUntil == nil:
		s.Warn("The node cannot quote the minimum deposit now. A small deposit may not be credited.")
	default:
		s.Warn("Send at least %s in one transfer.\nThis minimum includes fees and is valid until %s.",
			cli.Exact(d.MinDeposit, asset.Decimals, asset.Symbol), d.MinDepositUntil.Format(time.RFC3339))
	}
	if most != "" {
		s.Warn("Send at most %s, which is the room that the pool has left.\n"+
			"A deposit that does not fit when it arrives is suspended in full, and claiming it costs a fee.",
			cli.Exact(most, asset.Decimals, asset.Symbol))
	}
}

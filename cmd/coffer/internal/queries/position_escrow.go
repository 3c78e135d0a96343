package queries

import (
	"context"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// awaitEscrow waits until an escrow loan is granted or can no longer be. If a transaction is named, it waits until
// that has paid a final coin to the escrow, or a repayment to the account.
func awaitEscrow(ctx context.Context, s *session.Session, c *client.Client, account, transaction string) error {
	txid := strings.ToLower(typed.Reference(transaction))
	for {
		e, err := c.Escrow(ctx, account)
		if err != nil {
			return err
		}
		done := !view.Grantable(e.Escrow)
		if transaction != "" {
			deposits, err := c.Inflows(ctx, account)
			if err != nil {
				return err
			}
			done = slices.ContainsFunc(e.Coins, func(k client.EscrowCoin) bool { return strings.HasPrefix(k.Outpoint, txid+":") }) ||
				slices.ContainsFunc(deposits.Inflows, func(x client.Inflow) bool {
					return strings.Contains(strings.ToLower(x.ID), txid) && x.State != "WAITING" && x.State != "SWEEPING"
				})
		}
		switch {
		case done:
			return nil
		case transaction != "":
			s.Waiting("Waiting for the transaction to be final.")
		default:
			s.Waiting("Waiting for the escrow loan to be granted.")
		}
		if err := pauseBetweenPolls(ctx); err != nil {
			return err
		}
	}
}

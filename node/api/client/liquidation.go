package client

import (
	"context"
	"fmt"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// Liquidation is what Liquidate asks for. Amounts are base units.
type Liquidation struct {
	Borrower       string // account id
	Debt           string // pool whose debt is repaid
	Amount         string // most to repay; "max" for all that may be
	Collateral     string // pool whose supply is taken
	AutoWithdrawTo string // CAIP-10, or an address of the collateral's chain; "": what is gained stays supplied
	MaxFee         string // of that withdrawal, in the collateral; "": what the node suggests now
}

// PrepareLiquidation prepares a Liquidate. account "" is the one that the signer
// opens.
func (c *Client) PrepareLiquidation(ctx context.Context, signer address.CAIP10, account string, l Liquidation) (Action, error) {
	g, err := c.Grammar(ctx)
	if err != nil {
		return Action{}, err
	}
	if l.AutoWithdrawTo != "" && l.MaxFee == "" {
		quote, err := c.PayoutFee(ctx, l.Collateral, l.AutoWithdrawTo, "")
		if err != nil {
			return Action{}, err
		}
		l.MaxFee = quote.Suggested
	}
	cmd, err := l.command(g, signer)
	if err != nil {
		return Action{}, err
	}
	return c.prepareFor(ctx, account, cmd)
}

// command is the Liquidate that l asks for, without account, nonce and expiry.
func (l Liquidation) command(g *address.Grammar, signer address.CAIP10) (address.Command, error) {
	cmd := address.Command{Action: address.ActionLiquidate, Pool: l.Debt, CollateralPool: l.Collateral, Signer: signer}
	coll, ok := g.Pools[l.Collateral]
	if _, known := g.Pools[l.Debt]; !ok || !known {
		return cmd, fmt.Errorf("at least one of the pools %q and %q does not exist", l.Debt, l.Collateral)
	}
	var err error
	if cmd.Borrower, err = ParseAccount(l.Borrower); err != nil {
		return cmd, err
	}
	cmd.Amount = amountOrMax(g, l.Debt, l.Amount)
	fee := "0"
	if l.AutoWithdrawTo != "" {
		if cmd.AutoWithdrawTo, err = typed.Address(l.AutoWithdrawTo, coll.Chain); err != nil {
			return cmd, fmt.Errorf("%w: %w", address.ErrDestination, err)
		}
		if typed.NamesAmount(l.AutoWithdrawTo, coll.Chain) {
			return cmd, fmt.Errorf("%w: %w", address.ErrDestination, typed.ErrLinkAmount)
		}
		fee = l.MaxFee
	}
	cmd.MaxFee = g.Amount(l.Collateral, fee)
	return cmd, nil
}

// PrepareCover prepares a Cover deficit of amount base units, which only an
// insurance account may ask for.
func (c *Client) PrepareCover(ctx context.Context, signer address.CAIP10, account, pool, amount string) (Action, error) {
	g, err := c.Grammar(ctx)
	if err != nil {
		return Action{}, err
	}
	if err := knownPools(g, pool); err != nil {
		return Action{}, err
	}
	return c.prepareFor(ctx, account, address.Command{
		Action: address.ActionCoverDeficit, Pool: pool, Amount: g.Amount(pool, amount), Signer: signer,
	})
}

func (c *Client) prepareFor(ctx context.Context, account string, cmd address.Command) (Action, error) {
	if account != "" {
		var err error
		if cmd.Account, err = ParseAccount(account); err != nil {
			return Action{}, err
		}
	}
	return c.Prepare(ctx, cmd)
}

// AtRisk reads a page of the accounts below health factor 1, at most limit of
// them behind the cursor, which is next of the page before.
func (c *Client) AtRisk(ctx context.Context, cursor string, limit int) (*AtRisk, error) {
	return getPage[AtRisk](ctx, c, "/v1/liquidations", cursor, limit)
}

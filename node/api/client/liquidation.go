package client

import (
	"context"
	"fmt"
	"math/big"
	"net/url"
	"strconv"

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

// OrderByDebt is the order of a list of loans at risk that begins with the largest debt.
const OrderByDebt = "debt"

// AtRiskByDebt is AtRisk with the largest debts first.
func (c *Client) AtRiskByDebt(ctx context.Context, cursor string, limit int) (*AtRisk, error) {
	out := new(AtRisk)
	if err := c.Get(ctx, "/v1/liquidations", url.Values{"order": {OrderByDebt}, "cursor": {cursor}, "limit": {strconv.Itoa(limit)}}, out); err != nil {
		return nil, err
	}
	return out, nil
}

// AtRiskScan reads the loans at risk in repeated passes. Every second page is that of the largest debts, so that
// many small loans cannot delay a large one, and large ones cannot hide the rest. The zero value is ready to use.
type AtRiskScan struct {
	cursor  string
	revisit bool // the first page is read again before the pass continues
}

// Next returns the next page, and whether it ends a pass.
func (s *AtRiskScan) Next(ctx context.Context, c *Client, limit int) (page *AtRisk, last bool, err error) {
	if s.revisit {
		page, err = c.AtRiskByDebt(ctx, "", limit)
		s.revisit = err != nil
		return page, false, err
	}
	page, err = c.AtRiskByDebt(ctx, s.cursor, limit)
	if err != nil {
		return nil, false, err
	}
	s.cursor, s.revisit = page.Next, s.cursor != "" && page.Next != ""
	return page, page.Next == "", nil
}

// LiquidationFunds returns the final supply and the suspended balance that can pay for liquidations, in base units.
func (p Position) LiquidationFunds() *big.Int {
	funds := number(p.Supplied)
	funds.Sub(funds, number(p.Unfinal))
	if p.Suspense != nil {
		funds.Add(funds, number(p.Suspense.ForLiquidations))
	}
	return funds
}

func (p Position) suspended() *big.Int {
	if p.Suspense == nil {
		return new(big.Int)
	}
	return number(p.Suspense.Amount)
}

package main

import (
	"context"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newPositionCmd() *cobra.Command {
	var w who
	var wait bool
	var deposit string
	cmd := clientCmd(&cobra.Command{
		SuggestFor: []string{"balance", "balances", "health", "portfolio"},
		Use:        "position", Short: "Show your balances, health factor, limits and liquidation prices",
		Long: `Shows the position of your account, with a row for each asset that it holds or owes. Each simple
loan has its own account, so the command also lists the open simple loans of all your wallet's keys
on standard error, with the command that shows each.

Nodes see a transfer only once it is in a block. If the account already has collateral and no
deposit is pending, --wait watches for a new one for ten seconds. To wait for a transfer that may
take longer to appear, pass its transaction ID with --deposit.`,
		Example: "  coffer position\n  coffer position --account 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 --json",
		Args:    cli.Args(cobra.NoArgs),
	}, true, w.namingLoans("position", func(ctx context.Context, s *session, _ []string) error {
		c, id, err := w.look(ctx, s)
		if err != nil {
			return err
		}
		if _, err := c.Cluster(ctx); err != nil {
			return err
		}
		switch {
		case deposit != "":
			err = s.awaitDeposit(ctx, c, id, deposit)
		case wait:
			err = s.awaitCollateral(ctx, c, id, newDepositPolls)
		}
		if err != nil {
			return cli.Pending(err)
		}
		a, err := c.Account(ctx, id)
		if err != nil {
			return err
		}
		err = s.show(a.Health, func(p *cli.Printer) {
			loanRows(p, a)
			positionRows(p, a.Health, poolsOrNone(ctx, c))
			offerRows(p, a)
		})
		if err != nil {
			return err
		}
		return s.showNextStep(ctx, c, a, false)
	}))
	w.flags(cmd)
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the account has collateral and no deposit is pending")
	cmd.Flags().StringVar(&deposit, "deposit", "", "like --wait, but first wait for the deposit with this transaction ID")
	return cmd
}

// poolsOrNone reads the pools for output that is still of use without them.
func poolsOrNone(ctx context.Context, c *client.Client) []client.Pool {
	pools, err := c.Pools(ctx)
	if err != nil {
		return nil
	}
	return pools.Pools
}

// poolIn finds a pool by its ID. It returns the zero value if the pool is not in the list.
func poolIn(pools []client.Pool, id string) client.Pool {
	if i := slices.IndexFunc(pools, func(pool client.Pool) bool { return pool.ID == id }); i >= 0 {
		return pools[i]
	}
	return client.Pool{}
}

// blockedBy is the code with which a pool rejects an operation for all accounts, or "". A lack of
// liquidity is left out, because a position's limits already include it.
func blockedBy(pool client.Pool, operation string) string {
	for _, b := range pool.Blocks {
		if b.Operation == operation && b.Code != "NO_LIQUIDITY" {
			return b.Code
		}
	}
	return ""
}

// positionRows shows an account's health, its assets, and what it can borrow or would have to send.
func positionRows(p *cli.Printer, h client.Health, pools []client.Pool) {
	healthRows(p, h)
	assetTable(p, h, pools)
	for _, x := range h.Positions {
		if cli.IsZero(x.MaxBorrow) {
			continue
		}
		if code := blockedBy(poolIn(pools, x.Pool), "borrow"); code != "" {
			p.Row(x.Pool+" available to borrow", "none")
			p.Remark("Nothing can be borrowed now" + because(code) + ".")
			continue
		}
		p.Row(x.Pool+" available to borrow", cli.Human(h.ResolveMax(address.ActionBorrow, x.Pool), x.Decimals, x.Symbol))
		if code := x.MaxBorrowLimit; code != "" && code != "MAX_LTV" && code != "HEALTH_FACTOR" {
			p.Remark("You cannot borrow more" + because(code) + ".")
		}
	}
	for _, x := range h.Positions {
		if x.Repayment != nil {
			quoteRows(p, x.Pool+" full repayment", "to clear the debt", x.Repayment, x.Decimals, x.Symbol)
		} else if !cli.IsZero(x.FullRepay) {
			p.Row(x.Pool+" full repayment", cli.Exact(x.FullRepay, x.Decimals, x.Symbol))
		}
		if t := x.TopUp; t != nil {
			result := fmt.Sprintf("for health factor %d.%02d", t.TargetHF/10_000, t.TargetHF%10_000/100)
			quoteRows(p, x.Pool+" top-up", result, &t.DepositQuote, x.Decimals, x.Symbol)
		}
	}
}

// healthRows shows an account's health factor, LTV, collateral and debt.
func healthRows(p *cli.Printer, h client.Health) {
	hf := "∞ (no debt)"
	switch {
	case h.Unknown != "":
		hf = "unknown: " + reason(h.Unknown)
	case h.HealthFactorShown != nil:
		hf = *h.HealthFactorShown
	}
	p.Row("health factor", hf)
	if h.LTV != nil && !cli.IsZero(h.Debt) {
		p.Row("LTV", fmt.Sprintf("%s (limit %s, liquidation threshold %s)", cli.Bps(*h.LTV), cli.Bps(h.MaxLTV), cli.Bps(h.LiquidationLTV)))
	}
	p.Row("collateral", cli.USD(h.Collateral))
	p.Row("debt", cli.USDUp(h.Debt))
	if h.Warning {
		p.Row("warning", "the LTV is at or above 80% of its limit")
	}
	if d := h.Delay; d != nil {
		why := map[string]string{"deposit": "a pending deposit will make the loan healthy", "outage": "add collateral or repay during this grace period after an outage"}
		p.Row("liquidation", fmt.Sprintf("delayed until %s at the latest: %s", d.Until.Format(time.RFC3339), why[d.Reason]))
	}
}

// assetTable shows a row for each asset that the account holds or owes.
func assetTable(p *cli.Printer, h client.Health, pools []client.Pool) {
	held := slices.DeleteFunc(slices.Clone(h.Positions), func(x client.Position) bool {
		return cli.IsZero(x.Supplied) && cli.IsZero(x.Owed) && x.Suspense == nil
	})
	p.Gap()
	if len(held) == 0 {
		return
	}
	p.Row("POOL", "SUPPLIED", "WITHDRAWABLE", "BORROWED", "LIQUIDATION PRICE")
	for _, x := range held {
		pool := poolIn(pools, x.Pool)
		supplied, free, limit, owed, price := "–", "–", "", "–", "–"
		if !cli.IsZero(x.Supplied) {
			supplied = cli.HumanSupplied(x.Supplied, x.Decimals, x.Symbol)
			free, limit = withdrawable(h, x, pool)
		}
		if !cli.IsZero(x.Owed) {
			owed = cli.HumanUp(x.Owed, x.Decimals, x.Symbol)
		}
		if x.LiquidationPrice != "" {
			price = strings.TrimSpace(x.LiquidationSide() + " " + cli.LiquidationPrice(x.LiquidationPrice, x.LiquidationSide()))
		}
		p.Row(x.Pool, supplied, free, owed, price)
		p.Remark(limit)
		assetRemarks(p, x, pool)
	}
	p.Gap()
}

// withdrawable says how much of a supplied balance can be withdrawn now, and why the rest cannot.
// An amount can be pasted into a command. The whole balance is "max", as commands name it.
func withdrawable(h client.Health, x client.Position, pool client.Pool) (amount, why string) {
	const nothing = "Nothing can be withdrawn now"
	switch code := blockedBy(pool, "withdraw"); {
	case code != "":
		return "none", nothing + because(code) + "."
	case cli.IsZero(x.MaxWithdraw):
		return "none", nothing + because(x.MaxWithdrawLimit) + "."
	case x.MaxWithdraw == pool.PayoutFee.Fee || cli.IsLess(x.MaxWithdraw, pool.PayoutFee.Fee):
		return "none", nothing + ", because the amount would not cover the payout fee."
	case isNearFee(x.MaxWithdraw, pool.PayoutFee):
		return cli.Human(x.MaxWithdraw, x.Decimals, x.Symbol), "This amount is close to the payout fee. It may need a lower --max-fee, or be too small to pay."
	case x.MaxWithdraw == x.Supplied:
		return "all (max)", ""
	}
	return cli.Human(h.ResolveMax(address.ActionWithdraw, x.Pool), x.Decimals, x.Symbol), "You cannot withdraw more" + because(x.MaxWithdrawLimit) + "."
}

// isNearFee reports whether an amount is below twice the suggested maximum fee. A payout must cover
// its maximum fee and the smallest amount that its chain can pay.
func isNearFee(units string, quote client.FeeQuote) bool {
	suggested, ok := new(big.Int).SetString(quote.Suggested, 10)
	return ok && cli.IsLess(units, suggested.Lsh(suggested, 1).String())
}

func assetRemarks(p *cli.Printer, x client.Position, pool client.Pool) {
	if !cli.IsZero(x.Supplied) && !cli.IsZero(pool.Deficit) {
		p.Remark("The pool has " + deficitOf(pool) + ". If it is not covered, lenders bear it.")
	}
	if x.Collateral != x.Supplied {
		p.Remark("Only " + cli.HumanSupplied(x.Collateral, x.Decimals, x.Symbol) + " counts as collateral so far.")
	}
	switch c := x.Suspense; {
	case c == nil:
	case c.TooSmall:
		p.Remark(cli.Human(c.Amount, x.Decimals, x.Symbol) + " is too small to claim. It was suspended because " + reason(c.Reason) + ".")
	default:
		p.Remark(cli.Human(c.Amount, x.Decimals, x.Symbol) + " was suspended because " + reason(c.Reason) + ".")
		p.Under("To get it back, run coffer claim " + x.Pool + " --to ADDRESS")
	}
}

package view

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

// PoolsOrNone reads the pools for output that is still of use without them.
func PoolsOrNone(ctx context.Context, c *client.Client) []client.Pool {
	pools, err := c.Pools(ctx)
	if err != nil {
		return nil
	}
	return pools.Pools
}

// PoolIn finds a pool by its ID. It returns the zero value if the pool is not in the list.
func PoolIn(pools []client.Pool, id string) client.Pool {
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

// PositionRows shows an account's balances and its health.
func PositionRows(p *cli.Printer, a *client.Account, pools []client.Pool, r Reader) {
	Balances(p, a, pools, r)
	HealthRows(p, a.Health)
}

// LimitRows shows what an account can borrow, and what it would have to send to repay or to be safe.
func LimitRows(p *cli.Printer, a *client.Account, pools []client.Pool, r Reader) {
	h := a.Health
	p.Gap()
	for _, x := range h.Positions {
		if cli.IsZero(x.MaxBorrow) || a.IsUnsignedLoan() && !r.HasSigner {
			continue
		}
		if code := blockedBy(PoolIn(pools, x.Pool), "borrow"); code != "" {
			p.Row(x.Pool+" available to borrow", "none")
			p.Remark("Nothing can be borrowed now" + Because(code) + ".")
			continue
		}
		p.Row(x.Pool+" available to borrow", cli.Human(h.ResolveMax(address.ActionBorrow, x.Pool), x.Decimals, x.Symbol))
		if code := x.MaxBorrowLimit; code != "" && code != "MAX_LTV" && code != "HEALTH_FACTOR" {
			p.Remark("You cannot borrow more" + Because(code) + ".")
		}
	}
	for _, x := range h.Positions {
		if x.Repayment != nil {
			QuoteRows(p, x.Pool+" full repayment", "to clear the debt", x.Repayment, x.Decimals, x.Symbol)
		} else if !cli.IsZero(x.FullRepay) {
			p.Row(x.Pool+" full repayment", cli.Exact(x.FullRepay, x.Decimals, x.Symbol))
		}
		if t := x.TopUp; t != nil {
			QuoteRows(p, x.Pool+" top-up", TopUpResult(t), &t.DepositQuote, x.Decimals, x.Symbol)
			p.Remark(topUpDelay(x))
		}
	}
}

// SuspendedTopUp says what a top-up achieves that its pool suspends.
const SuspendedTopUp = "A suspended top-up counts only once the health factor is below 1, and only if it is enough to restore 1."

// TopUpIsSuspended reports whether the pool would not credit a quoted top-up. Other codes mean only that its fee is unknown.
func TopUpIsSuspended(t *client.TopUp) bool {
	return t.Blocked != "" && t.Blocked != "HALTED" && t.Blocked != "PRICE_STALE"
}

// TopUpResult says what a quoted top-up achieves.
func TopUpResult(t *client.TopUp) string {
	return fmt.Sprintf("for health factor %d.%02d", t.TargetHF/10_000, t.TargetHF%10_000/100)
}

// topUpDelay returns a warning if deposits to a position's pool count only once they are final, or else "".
func topUpDelay(x client.Position) string {
	if utxo := address.UTXOOf(x.Pool); utxo == nil || !utxo.CreditsAtFinal {
		return ""
	}
	return "A deposit of " + cli.Name(x.Symbol) + " protects the loan only once it is final, which takes about an hour."
}

// HealthRows shows an account's health factor, LTV, collateral and debt.
func HealthRows(p *cli.Printer, h client.Health) {
	hf := "∞ (no debt)"
	switch {
	case h.Unknown != "":
		hf = "unknown: " + Reason(h.Unknown)
	case h.HealthFactorShown != nil:
		hf = *h.HealthFactorShown
	}
	p.Row("health factor", hf)
	for _, line := range CutLines(h.AfterCuts) {
		p.Under(line)
	}
	if h.LTV != nil && !cli.IsZero(h.Debt) {
		p.Row("LTV", fmt.Sprintf("%s (limit %s, liquidation threshold %s)", cli.Bps(*h.LTV), cli.Bps(h.MaxLTV), cli.Bps(h.LiquidationLTV)))
	}
	p.Row("collateral", cli.USD(h.Collateral))
	p.Row("debt", cli.USDUp(h.Debt))
	if h.Warning {
		p.Row("warning", "the LTV is at or above 80% of its limit")
	}
	if d := h.Delay; d != nil {
		why := map[string]string{
			"deposit": "a pending deposit will make the loan healthy", "outage": "add collateral or repay during this grace period after an outage",
			"payout": "a payout has not arrived, and the loan is healthy without it",
		}
		p.Row("liquidation", fmt.Sprintf("delayed until %s at the latest: %s", d.Until.Format(time.RFC3339), why[d.Reason]))
		if d.Reason == "payout" {
			p.Under("Coffer tries to cancel the payout. The delay ends if it arrives or if prices fall much further.")
		}
		if d.Pending != nil && d.Pending.HealthFactorShown != nil {
			p.Row("pending health factor", cli.Name(*d.Pending.HealthFactorShown))
		}
	}
}

// QuoteRows shows how much to send for a result, how long that is valid, and what is already on its way.
func QuoteRows(p *cli.Printer, label, result string, q *client.DepositQuote, decimals uint8, symbol string) {
	indent := label[:len(label)-len(strings.TrimLeft(label, " "))] + "  "
	if q.Amount == "0" {
		p.Row(label, "nothing more: enough is already on its way")
	} else {
		if q.Network != "" {
			result = "on " + cli.Name(q.Network) + " " + result
		}
		p.Row(label, cli.Exact(q.Amount, decimals, symbol)+" "+result)
		p.Row(indent+"valid until", q.ValidUntil.Format(time.RFC3339))
	}
	if q.Incoming != "0" {
		p.Row(indent+"already on its way", cli.Human(q.Incoming, decimals, symbol))
	}
	switch {
	case q.Amount == "0":
	case q.Blocked == "":
		p.Row(indent+"fees", "included (any surplus is credited to you)")
	case q.Blocked == "HALTED" || q.Blocked == "PRICE_STALE":
		p.Row(indent+"warning", "the fee is unknown, so check again before you send")
	default:
		p.Row(indent+"warning", "a deposit would be suspended now: "+Reason(q.Blocked))
	}
}

// DeficitOf describes a pool's deficit in a phrase.
func DeficitOf(pool client.Pool) string {
	return "a deficit of " + cli.HumanUp(pool.Deficit, pool.Decimals, pool.Symbol)
}

package view

import (
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

// Reader is the person for whom an account is shown.
type Reader struct {
	// Command returns a command line for the account, with the flags that the reader has passed.
	Command func(words string) string
	// HasSigner is true if the reader has selected an outside wallet. Only then is the owner of an unsigned loan
	// known to be able to sign.
	HasSigner bool
}

// Balances shows a row for each asset that an account holds or owes, with the deposits that are suspended. Every
// command prints balances with it.
func Balances(p *cli.Printer, a *client.Account, pools []client.Pool, r Reader) {
	held := slices.DeleteFunc(slices.Clone(a.Health.Positions), func(x client.Position) bool {
		return cli.IsZero(x.Supplied) && cli.IsZero(x.Owed) && x.Suspense == nil
	})
	if len(held) == 0 {
		return
	}
	p.Gap()
	p.Row("POOL", "SUPPLIED", "WITHDRAWABLE", "BORROWED", "LIQUIDATION PRICE")
	for _, x := range held {
		pool := PoolIn(pools, x.Pool)
		supplied, free, limit, owed, price := "–", "–", "", "–", "–"
		if !cli.IsZero(x.Supplied) {
			supplied = cli.HumanSupplied(x.Supplied, x.Decimals, x.Symbol)
		}
		if !cli.IsZero(x.Supplied) && (r.HasSigner || !a.IsUnsignedLoan()) {
			free, limit = withdrawable(a.Health, x, pool)
		}
		if !cli.IsZero(x.Owed) {
			owed = cli.HumanUp(x.Owed, x.Decimals, x.Symbol)
		}
		if x.LiquidationPrice != "" {
			price = strings.TrimSpace(x.LiquidationSide() + " " + cli.LiquidationPrice(x.LiquidationPrice, x.LiquidationSide()))
		}
		p.Row(x.Pool, supplied, free, owed, price)
		if a.Loan == nil || x.MaxWithdrawLimit != "MAX_LTV" { // It goes without saying that a loan holds its collateral.
			p.Remark(limit)
		}
		if !cli.IsZero(x.Supplied) && !cli.IsZero(pool.Deficit) {
			p.Remark("The pool has " + DeficitOf(pool) + ". If it is not covered, lenders bear it.")
		}
		if x.Collateral != x.Supplied {
			p.Remark("Only " + cli.HumanSupplied(x.Collateral, x.Decimals, x.Symbol) + " counts as collateral so far.")
		}
		if !cli.IsZero(x.Supplied) && a.IsUnsignedLoan() && !r.HasSigner && automaticReturn(a, x.Pool) == "" {
			strandedRows(p, a.Loan, r.Command("withdraw max "+cli.Name(x.Pool)+" --to ADDRESS"))
		}
		if a.Placement != nil && x.Pool == client.CustodyPool {
			p.Remark("This debt is a custodian's coin, which is " + placementPhases.Of(a.Placement.Phase) + ". Run " + r.Command("custodian status") + " for the next step.")
		}
		SuspendedRows(p, a, x, r)
	}
	p.Gap()
}

// SuspendedRows says why a position has suspended deposits, if it has any, and how the reader gets them back.
func SuspendedRows(p *cli.Printer, a *client.Account, x client.Position, r Reader) {
	c := x.Suspense
	if c == nil {
		return
	}
	amount, when := cli.Human(c.Amount, x.Decimals, x.Symbol), automaticReturn(a, x.Pool)
	if c.TooSmall && !c.Pledged {
		p.Remark(amount + " is too small to " + map[bool]string{true: "claim", false: "return"}[when == ""] + ". It was suspended because " + SuspenseReason(c.Reason) + ".")
		return
	}
	p.Remark(amount + " was suspended because " + SuspenseReason(c.Reason) + ".")
	claim := "claim " + cli.Name(x.Pool) + " --to ADDRESS"
	switch signs := r.HasSigner || !a.IsUnsignedLoan(); {
	case c.Pledged:
		p.Remark("It protects the loan, and becomes collateral once its pool is not paused and has a reliable price.")
	case when != "":
		if p.Remark("It is returned automatically " + when + "."); signs {
			p.Under("To get it back sooner, run")
			p.Under(r.Command(claim))
		}
	case signs:
		p.Under("To get it back, run")
		p.Under(r.Command(claim))
	default:
		strandedRows(p, a.Loan, r.Command(claim))
	}
}

// strandedRows explains coins that an unsigned loan does not return. command pays them out.
func strandedRows(p *cli.Printer, l *client.Loan, command string) {
	if owner, err := address.SplitCAIP10(l.RefundTo); err != nil || !owner.CanSign() {
		p.Remark("The loan does not return this asset, and nobody can sign for the loan to get it back.")
		return
	}
	p.Remark("The loan does not return this asset. The wallet of its return address can get it back:")
	p.Under(command + " --signer RETURN_ADDRESS")
}

// automaticReturn says when a simple loan sends back what it holds of an asset. It is empty if that needs a request.
func automaticReturn(a *client.Account, pool string) (when string) {
	l := a.Loan
	if l == nil {
		return ""
	}
	var leg *client.Return
	if r := l.AutoReturn; r != nil && pool == l.CollateralPool {
		leg = &r.Collateral
	} else if r != nil && pool == l.Pool {
		leg = r.Overpayment
	}
	deadline := "after " + l.Until.UTC().Format(time.RFC3339) + " if the loan is not granted"
	switch {
	case l.Phase == "WAITING" && leg != nil:
		return deadline + ", and otherwise once the loan is repaid"
	case l.Phase == "WAITING" && pool == l.CollateralPool:
		return deadline
	case leg == nil || leg.State == client.ReturnFailed:
		return ""
	case a.HasDebt():
		return "once the loan is repaid"
	}
	return "as soon as it can be paid, and in parts if it exceeds the pool's outflow cap"
}

// withdrawable returns how much of a supplied balance can be withdrawn now, and why the rest cannot. An
// amount can be pasted into a command. The whole balance is "max", as commands name it.
func withdrawable(h client.Health, x client.Position, pool client.Pool) (amount, why string) {
	const nothing = "Nothing can be withdrawn now"
	switch code := blockedBy(pool, "withdraw"); {
	case code != "":
		return "none", nothing + Because(code) + "."
	case cli.IsZero(x.MaxWithdraw):
		return "none", nothing + Because(x.MaxWithdrawLimit) + "."
	case x.MaxWithdraw == pool.PayoutFee.Fee || cli.IsLess(x.MaxWithdraw, pool.PayoutFee.Fee):
		return "none", nothing + ", because the amount would not cover the payout fee."
	case isNearFee(x.MaxWithdraw, pool.PayoutFee):
		return cli.Human(x.MaxWithdraw, x.Decimals, x.Symbol), "This amount is close to the payout fee. It may need a lower --max-fee, or be too small to pay."
	case x.MaxWithdraw == x.Supplied:
		return "all (max)", ""
	}
	return cli.Human(h.ResolveMax(address.ActionWithdraw, x.Pool), x.Decimals, x.Symbol), "You cannot withdraw more" + Because(x.MaxWithdrawLimit) + "."
}

// isNearFee reports whether an amount is below twice the suggested maximum fee. A payout must cover
// its maximum fee and the smallest amount that its chain can pay.
func isNearFee(units string, quote client.FeeQuote) bool {
	suggested, ok := new(big.Int).SetString(quote.Suggested, 10)
	return ok && cli.IsLess(units, suggested.Lsh(suggested, 1).String())
}

package client

import (
	"context"
	"math/big"
	"time"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// DepositQuote states how much to send to a deposit address for a stated result. Amounts are in base
// units.
type DepositQuote struct {
	Asset      string    `json:"asset"`
	Amount     string    `json:"amount" doc:"The amount to send in a single transfer, in base units. It covers fees and minimums, and any excess is credited. 0 means that the incoming transfers are enough at current fees."`
	Incoming   string    `json:"incoming" doc:"The amount already sent but not credited yet, in base units, including unconfirmed transfers that this node has seen. The field amount already accounts for it."`
	Fee        string    `json:"fee" doc:"The fee that is expected to be deducted from a transfer, in base units."`
	Minimum    string    `json:"minimum" doc:"The smallest transfer that is credited, in base units."`
	ValidUntil time.Time `json:"validUntil" doc:"Send the transfer by this time. The amount allows for network fees to double, but not for price changes."`
	Blocked    string    `json:"blocked,omitempty" doc:"If present, amount is not reliable at the moment. The code is HALTED or PRICE_STALE if the fee is unknown, and otherwise says why the pool would not credit the deposit."`

	Network string `json:"network,omitempty" doc:"The title of the EVM network on which to send. Present if the cluster lists a further EVM network, because all of them have the same addresses."`
}

// TopUp is the deposit that raises an account's health factor to a target.
type TopUp struct {
	DepositQuote
	TargetHF uint64 `json:"targetHealthFactorBps" doc:"The health factor that the deposit restores, in basis points: 15000 is 1.5."`
}

// ResolveMax returns the amount that a Borrow, Withdraw or Repay from supply request has to name to
// take the most that is possible now, in base units. It returns "max" where the ledger's meaning of
// that word, the whole balance, is possible, or where nothing is: the rejection then names the cause.
//
// A limit that accruing interest lowers is reduced by a thousandth, so that it still holds when
// the request is applied.
func (h Health) ResolveMax(action, pool string) string {
	for _, p := range h.Positions {
		if p.Pool != pool {
			continue
		}
		switch action {
		case address.ActionBorrow:
			return h.withMargin(p.MaxBorrow, p.MaxBorrowLimit)
		case address.ActionWithdraw:
			if p.MaxWithdraw != p.Supplied && p.MaxWithdraw != "0" {
				return h.withMargin(p.MaxWithdraw, p.MaxWithdrawLimit)
			}
		case address.ActionRepayFromSupply:
			if most := p.MaxRepayFromSupply; most != "" && most != p.Supplied && most != p.Owed {
				return most
			}
		}
	}
	return typed.Max
}

// resolveMax returns the amount that a payout names. An unknown account is left to the ledger to reject.
func (c *Client) resolveMax(ctx context.Context, action string, signer address.CAIP10, account string, p Payout) (_ string, err error) {
	if p.Amount != typed.Max {
		return p.Amount, nil
	}
	if account == "" {
		if account, err = c.AccountOf(ctx, signer); err != nil {
			return "", err
		}
	}
	a, err := c.Account(ctx, account)
	switch {
	case IsCode(err, "UNKNOWN_ACCOUNT"):
		return p.Amount, nil
	case err != nil:
		return "", err
	}
	return a.Health.ResolveMax(action, p.Pool), nil
}

func (h Health) withMargin(units, limit string) string {
	n, ok := new(big.Int).SetString(units, 10)
	// Nodes of earlier releases do not name the limit.
	moves := limit == "MAX_LTV" || limit == "HEALTH_FACTOR" || limit == "BORROW_CAP" || limit == "MIN_COLLATERAL" || limit == "" && h.Debt != "0"
	if !ok || !moves {
		return units
	}
	return n.Sub(n, new(big.Int).Div(n, big.NewInt(1000))).String()
}

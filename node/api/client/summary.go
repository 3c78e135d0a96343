package client

import (
	"context"
	"net/url"
	"time"
)

// Summary explains an account's collateral and debt from one node's history.
type Summary struct {
	Meta
	Complete bool             `json:"complete" doc:"False if the summary lacks a part of the account's life, so that sales and interest may be missing."`
	Ending   string           `json:"ending,omitempty" enum:"repaid,liquidated,sold,written-off,refunded,unknown" doc:"What removed the last of the debt. Absent while the account has debt, and if it has never borrowed. A repaid loan may have been liquidated in part earlier: see sales."`
	Balances []SummaryBalance `json:"balances" doc:"Every balance that the account has had, collateral first."`
	Sales    []Sale           `json:"sales" doc:"The liquidations, sales and write-offs, newest first. An escrow loan reports its coins and its liquidation in the escrow instead."`
}

// SummaryBalance is the collateral or the debt of an account in one asset, with the changes that led to it.
type SummaryBalance struct {
	Side     string        `json:"side" enum:"collateral,debt" doc:"Collateral includes deposits that are suspended or not final yet."`
	Pool     string        `json:"pool"`
	Symbol   string        `json:"symbol"`
	Decimals uint8         `json:"decimals"`
	Lines    []SummaryLine `json:"lines" doc:"The changes by cause, without those that are 0."`
	Total    string        `json:"total" doc:"The current balance, which is the sum of the lines, in base units."`
}

// SummaryLine is the total change of a balance for one cause.
type SummaryLine struct {
	Kind   string `json:"kind" enum:"unknown,deposited,borrowed,fees,interest,refunded,repaid,sold,liquidated,written-off,reinstated,loss,other,withdrawn,custodian-fee" doc:"The cause. unknown is what the node's history does not explain, interest includes rounding, reinstated is written-off debt that is owed again, and loss is a share of a pool's loss. borrowed and withdrawn include pending payouts and their fees."`
	Amount string `json:"amount" doc:"The change, in base units. It is negative if the balance fell."`
}

// Sale is a liquidation, a fill of the account's own offer, the settlement of a remainder, or a write-off.
type Sale struct {
	Kind           string    `json:"kind" enum:"liquidated,sold,written-off" doc:"sold means that the account's own offer to repay with collateral was filled, or that the last of a simple loan's debt was settled from its collateral."`
	LogIndex       uint64    `json:"logIndex"`
	Time           time.Time `json:"time"`
	DebtPool       string    `json:"debtPool"`
	Debt           string    `json:"debt" doc:"The debt that was repaid or written off, in base units."`
	CollateralPool string    `json:"collateralPool,omitempty"`
	Collateral     string    `json:"collateral,omitempty" doc:"The collateral that was taken, including the penalty, in base units."`
	Price          string    `json:"price,omitempty" doc:"The price at which the collateral was valued, in USD with 8 decimals."`
	Penalty        string    `json:"penalty,omitempty" doc:"The part of the collateral that exceeds the value of the debt, in base units. For an offer, it is the discount."`
}

// Summary returns what has become of an account's collateral and debt.
func (c *Client) Summary(ctx context.Context, account string) (*Summary, error) {
	return get[Summary](ctx, c, "/v1/accounts/"+url.PathEscape(account)+"/summary")
}

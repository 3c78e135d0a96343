package client

import (
	"context"
	"net/url"
	"strconv"
	"time"
)

// CustodyPool is the only pool that has custodians.
const CustodyPool = "btc"

// The phases of a Placement.
const (
	PlacementSending   = "SENDING"
	PlacementKept      = "KEPT"
	PlacementDue       = "DUE"
	PlacementDefaulted = "DEFAULTED"
)

// Custodians has the terms for custodians, and one page of the coins that they hold.
type Custodians struct {
	Meta
	Pool          string `json:"pool"`
	ShareBps      uint64 `json:"shareBps" doc:"The highest utilization of the pool after a placement, in basis points. With 0, nobody can take a coin."`
	RecallBps     uint64 `json:"recallBps" doc:"The utilization above which all coins are recalled, in basis points."`
	FeeBps        uint64 `json:"feeBps" doc:"The yearly fee for a coin that is taken now, in basis points of its value."`
	FeePool       string `json:"feePool" doc:"The stablecoin pool whose treasury pays the fee."`
	ReturnSeconds uint64 `json:"returnSeconds" doc:"The time to return a coin that is taken now, from its recall."`
	Minimum       string `json:"minimum" doc:"The smallest coin that a custodian can take, in base units."`
	Room          string `json:"custodyRoom" doc:"The largest coin that a custodian with enough collateral can take now, in base units, or 0."`

	Count      int         `json:"count" doc:"The number of all custodians."`
	Owed       string      `json:"owed" doc:"The debt of all custodians, in base units. The pool counts it as borrowed."`
	Placements []Placement `json:"placements" doc:"One page of the custodians, ordered by account ID."`
	Next       string      `json:"next,omitempty" doc:"The cursor of the next page. Absent on the last one."`
}

// Placement is a coin that a custodian holds under their own key.
type Placement struct {
	Account  string `json:"account"`
	Pool     string `json:"pool"`
	Phase    string `json:"phase" enum:"SENDING,KEPT,DUE,DEFAULTED" doc:"SENDING until the payout is final, KEPT while the coin earns the fee, DUE once it is recalled, and DEFAULTED after the deadline."`
	Reason   string `json:"reason,omitempty" enum:"spent,utilization,term,settlement,unbacked" doc:"Why the coin was recalled."`
	Detail   string `json:"detail" doc:"The state and the custodian's next step, in complete sentences."`
	Address  string `json:"address" doc:"The custodian's Bitcoin address."`
	Outflow  uint64 `json:"outflow" doc:"The payout that sent the coin. It identifies the placement."`
	Outpoint string `json:"outpoint,omitempty" doc:"The coin, as transaction ID and output number. Absent until the payout is final."`
	Amount   string `json:"amount,omitempty" doc:"The value of the coin, in base units. Absent until the payout is final."`
	Owed     string `json:"owed" doc:"The custodian's debt, in base units."`
	FeeBps   uint64 `json:"feeBps" doc:"The yearly fee while the coin is KEPT, in basis points of the debt's value."`

	CollateralValue   string  `json:"collateralValue" doc:"The value of the custodian's collateral, in USD with 8 decimals."`
	HealthFactor      *string `json:"healthFactor,omitempty" doc:"The health factor, as a WAD (18 decimals). It is 0 after a default, and absent while a price is missing."`
	HealthFactorShown *string `json:"healthFactorShown,omitempty" doc:"The health factor, rounded down for display."`

	TermHeight    uint64     `json:"termHeight,omitempty" doc:"The Bitcoin block at which a KEPT coin is recalled at the latest."`
	Deadline      *time.Time `json:"deadline,omitempty" doc:"The time by which the return must be attested. Absent until the coin is recalled."`
	ReturnsHalted bool       `json:"returnsHalted,omitempty" doc:"True while Bitcoin payouts are halted or the pool is paused. The custodian should send nothing then, and the deadline starts again afterward."`
}

// Custodians reads the terms for custodians, and at most limit of their coins. The first page has no cursor.
func (c *Client) Custodians(ctx context.Context, cursor string, limit int) (*Custodians, error) {
	var out Custodians
	return &out, c.Get(ctx, "/v1/custodians", url.Values{"cursor": {cursor}, "limit": {strconv.Itoa(limit)}}, &out)
}

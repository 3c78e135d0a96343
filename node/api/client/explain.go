package client

import (
	"context"
	"net/url"
	"strconv"
	"time"
)

// PastLiquidation is a liquidation that was done. Amounts are base units.
type PastLiquidation struct {
	ID                 uint64    `json:"id" doc:"The log index at which the liquidation was executed."`
	Time               time.Time `json:"time"`
	Request            string    `json:"request,omitempty" doc:"The ID of the liquidator's request."`
	Liquidator         string    `json:"liquidator"`
	Borrower           string    `json:"borrower"`
	DebtPool           string    `json:"debtPool"`
	DebtSymbol         string    `json:"debtSymbol"`
	DebtDecimals       uint8     `json:"debtDecimals"`
	CollateralPool     string    `json:"collateralPool"`
	CollateralSymbol   string    `json:"collateralSymbol"`
	CollateralDecimals uint8     `json:"collateralDecimals"`
	Requested          string    `json:"requested" doc:"The maximum that the liquidator offered to repay, in base units, or max."`
	Repaid             string    `json:"repaid"`
	FromSuspended      string    `json:"fromSuspended,omitempty" doc:"The part of repaid that the liquidator's suspended balance paid, in base units. Their supply paid the rest."`
	Seized             string    `json:"seized" doc:"The collateral seized, including the fee, in base units."`
	Fee                string    `json:"fee" doc:"The part of the seized collateral that went to the treasury, in base units."`
	HFBefore           string    `json:"healthFactorBefore" doc:"The health factor before the liquidation, as a WAD (18 decimals)."`
	HFBeforeShown      string    `json:"healthFactorBeforeShown" example:"0.97"`
	HFAfter            *string   `json:"healthFactorAfter" doc:"The health factor after the liquidation as a WAD (18 decimals), or null if no debt remained."`
	HFAfterShown       string    `json:"healthFactorAfterShown" example:"1.07"`
	BadDebt            []Loss    `json:"badDebt" doc:"The bad debt that was written off, by pool."`
	Outflow            uint64    `json:"outflow,omitempty" doc:"The number of the payout that sends the collateral to the liquidator."`
}

// Loss is bad debt of one pool.
type Loss struct {
	Pool    string `json:"pool"`
	Debt    string `json:"debt" doc:"The debt that was written off, in base units."`
	Covered string `json:"coveredByTreasury"`
}

// LiquidationDetail is one of them.
type LiquidationDetail struct {
	Meta
	PastLiquidation
}

// PastLiquidations is a page of them, newest first.
type PastLiquidations struct {
	Meta
	Since        uint64            `json:"since" doc:"The log index from which this node's history is complete."`
	Liquidations []PastLiquidation `json:"liquidations"`
	Next         string            `json:"next,omitempty" doc:"The cursor of the next page. Absent on the last page."`
}

// Explanation is a liquidation computed again from its record.
type Explanation struct {
	Meta
	Liquidation PastLiquidation `json:"liquidation"`
	Legs        []ExplainLeg    `json:"legs" doc:"The borrower's positions as they were valued for the liquidation."`
	Steps       []ExplainStep   `json:"steps"`
	Agrees      bool            `json:"agrees" doc:"True if every number in the record follows from its prices, indexes, shares and request."`
	Differs     string          `json:"differs,omitempty" doc:"A description of the first mismatch, if there is one."`
	Record      string          `json:"record" doc:"The record from the ledger's event, as JSON. Anyone can recompute the liquidation from it."`
}

// ExplainLeg is one position before the liquidation. Prices and values are
// USD · 10⁸, indices RAY.
type ExplainLeg struct {
	Pool             string    `json:"pool"`
	Symbol           string    `json:"symbol"`
	Decimals         uint8     `json:"decimals"`
	Low              string    `json:"low" doc:"The price at which collateral was valued, in USD with 8 decimals."`
	High             string    `json:"high" doc:"The price at which debt was valued, in USD with 8 decimals."`
	Round            uint64    `json:"round" doc:"The number of the price round."`
	Closed           time.Time `json:"closed" doc:"The time at which that price round closed."`
	SupplyIndex      string    `json:"supplyIndex"`
	BorrowIndex      string    `json:"borrowIndex"`
	CollateralShares string    `json:"collateralShares" doc:"The supply shares that counted as collateral. Only finalized deposits count."`
	DebtShares       string    `json:"debtShares"`
	LT               uint64    `json:"liquidationThresholdBps"`
	Collateral       string    `json:"collateral" doc:"The balance that counted as collateral, in base units."`
	CollateralValue  string    `json:"collateralValue"`
	Debt             string    `json:"debt"`
	DebtValue        string    `json:"debtValue"`
}

// ExplainStep is one number and how it follows from those before.
type ExplainStep struct {
	What     string `json:"what" example:"repaid"`
	Words    string `json:"words" doc:"A sentence that explains the calculation, with its numbers."`
	Computed string `json:"computed" doc:"The exact value as recomputed now."`
	Recorded string `json:"recorded" doc:"The value in the record."`
	Agrees   bool   `json:"agrees"`
}

// RequestWhy says why a request came to what it came to.
type RequestWhy struct {
	Meta
	Request   string     `json:"request"`
	Account   string     `json:"account"`
	Action    string     `json:"action,omitempty" doc:"The request's action. Absent if this node has only the stored result."`
	Pool      string     `json:"pool,omitempty"`
	Symbol    string     `json:"symbol,omitempty"`
	Decimals  uint8      `json:"decimals,omitempty"`
	Amount    string     `json:"amount,omitempty" doc:"The requested amount in base units, or max."`
	Nonce     uint64     `json:"nonce"`
	State     string     `json:"state" enum:"pending,accepted,refused" doc:"pending: this node has not applied the request yet. accepted: it was executed. refused: it was rejected."`
	Code      string     `json:"code,omitempty"`
	LogIndex  uint64     `json:"logIndex,omitempty" doc:"The log index at which the request was applied."`
	Time      *time.Time `json:"time,omitempty"`
	Detail    string     `json:"detail,omitempty" doc:"What the code means and what to do."`
	Limit     string     `json:"limit,omitempty" doc:"The limit that caused the rejection, as recorded in the log."`
	Found     string     `json:"found,omitempty" doc:"The value that was compared with limit, in the same unit."`
	Accepted  string     `json:"accepted,omitempty" doc:"A sentence that says what would have been accepted instead."`
	MostNow   string     `json:"mostNow,omitempty" doc:"The largest amount that this action would accept at asOf, in base units."`
	NextNonce uint64     `json:"nextNonce" doc:"The nonce that the account's next request must carry, at asOf."`
	NonceUsed bool       `json:"nonceUsed" doc:"True if the request used its nonce, so that its result is final. Otherwise you can submit it again until it expires."`
	Outflow   *Why       `json:"outflow,omitempty" doc:"The payout that the request created, and what that payout is waiting for."`
}

// InflowDetail is one deposit.
type InflowDetail struct {
	Meta
	Inflow
	Account string    `json:"account"`
	Credits []Credit  `json:"credits" doc:"How the deposit was credited or suspended, according to this node's history."`
	Local   *Sighting `json:"local,omitempty" doc:"This node's own observation, if a quorum has not attested the deposit yet."`
}

// Credit is the booking of a deposit.
type Credit struct {
	LogIndex uint64    `json:"logIndex"`
	Time     time.Time `json:"time"`
	Reason   string    `json:"reason,omitempty" doc:"The code that says why the deposit was suspended. Absent if it was credited."`
}

// InflowWhy says what a deposit waits for.
type InflowWhy struct {
	Meta
	Inflow        string    `json:"inflow"`
	Account       string    `json:"account"`
	State         string    `json:"state"`
	Status        string    `json:"status" doc:"The status from the point of view of the account owner."`
	Confirmations uint64    `json:"confirmations"`
	Required      uint64    `json:"requiredConfirmations"`
	Detail        string    `json:"detail" doc:"What happened to the deposit and what to do."`
	Shortfall     *Short    `json:"shortfall,omitempty"`
	WaitingFor    []Waiting `json:"waiting_for"`
	Waits         []Waiting `json:"waitingFor"`
	Sweep         *Why      `json:"sweep,omitempty" doc:"What the sweep that moves the deposit to the vault is waiting for."`

	CollateralDepth uint64 `json:"collateralConfirmations,omitempty"`
}

// Short is what a deposit lacks. Amounts are base units of its asset.
type Short struct {
	Minimum string `json:"minimum" doc:"The smallest amount that is credited, in base units."`
	Found   string `json:"found" doc:"The amount that has arrived, in the same unit as minimum."`
	Missing string `json:"missing" doc:"The difference between minimum and found, in base units."`
	TopUp   bool   `json:"topUp" doc:"If true, sending the missing amount to the same address completes the deposit. If false, deposits do not add up, and the next one must reach the minimum by itself."`

	ValidUntil *time.Time `json:"validUntil,omitempty" doc:"With topUp, the missing amount is enough for a transfer sent by this time, even if network fees double."`
	Asset      string     `json:"asset,omitempty" doc:"The asset of these amounts, if it differs from the enclosing object's pool. This is the case for a simple loan's collateral."`
}

// PastLiquidations reads a page of those done; cursor "" is the newest.
func (c *Client) PastLiquidations(ctx context.Context, cursor string, limit int) (*PastLiquidations, error) {
	return getPage[PastLiquidations](ctx, c, "/v1/liquidations/past", cursor, limit)
}

// Liquidation reads one by its id.
func (c *Client) Liquidation(ctx context.Context, id uint64) (*LiquidationDetail, error) {
	return get[LiquidationDetail](ctx, c, "/v1/liquidations/"+strconv.FormatUint(id, 10))
}

// Explain has a liquidation computed again.
func (c *Client) Explain(ctx context.Context, id uint64) (*Explanation, error) {
	return get[Explanation](ctx, c, "/v1/liquidations/"+strconv.FormatUint(id, 10)+"/explain")
}

// RequestWhy asks why a request came to what it came to. account "" where the
// node has seen it itself.
func (c *Client) RequestWhy(ctx context.Context, id, account string) (*RequestWhy, error) {
	out := new(RequestWhy)
	return out, c.Get(ctx, "/v1/requests/"+url.PathEscape(id)+"/why", ofAccount(account), out)
}

// Inflow reads one deposit. account "" finds only what a quorum attested.
func (c *Client) Inflow(ctx context.Context, id, account string) (*InflowDetail, error) {
	out := new(InflowDetail)
	return out, c.Get(ctx, "/v1/inflows/"+url.PathEscape(id), ofAccount(account), out)
}

// InflowWhy asks what a deposit waits for.
func (c *Client) InflowWhy(ctx context.Context, id, account string) (*InflowWhy, error) {
	out := new(InflowWhy)
	return out, c.Get(ctx, "/v1/inflows/"+url.PathEscape(id)+"/why", ofAccount(account), out)
}

func ofAccount(id string) url.Values {
	if id == "" {
		return nil
	}
	return url.Values{"account": {id}}
}

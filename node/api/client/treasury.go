package client

import (
	"context"

	"github.com/coffer-network/coffer/ledger/address"
)

// Treasuries are the treasuries of all pools, with the tokens that they hold for the floats.
type Treasuries struct {
	Meta
	Pools       []Treasury   `json:"pools" doc:"The treasury of each pool."`
	FloatOffers []FloatOffer `json:"floatOffers" doc:"The tokens that are for sale to refill a float, by pool."`
}

// Treasury is the balance and the income statement of one pool's treasury. In a cluster that is older than
// release 0.4.0, the income statement omits the time before its upgrade.
type Treasury struct {
	Pool           string `json:"pool"`
	Symbol         string `json:"symbol"`
	Decimals       uint8  `json:"decimals"`
	Balance        string `json:"treasuryBalance" doc:"The treasury's balance, in base units. It includes heldForFloat, and amounts that never become payable, such as fines."`
	Interest       string `json:"interestIncome" doc:"The total that the treasury has received as its share of interest, in base units."`
	Fees           string `json:"feeIncome" doc:"The total of the network fees that users have paid and of the liquidation fees, in base units."`
	GasCosts       string `json:"gasCosts" doc:"The total of the network fees that the treasury has paid or has set aside for a float, in base units."`
	Losses         string `json:"losses" doc:"The total of bad debt, lost coins and waived interest, in base units."`
	InsuranceShare string `json:"insuranceShare" doc:"The total that has moved to the insurance account, in base units."`
	PaidByVotes    string `json:"paidByVotes" doc:"The total that treasury votes have paid to accounts, including the fees of custodians, in base units."`
	HeldForFloat   string `json:"heldForFloat" doc:"The part of gasCosts that is not sold yet, in base units."`
	Reserve        string `json:"firstLossReserve" doc:"The amount that a payment must leave in the treasury, in base units."`
	Payable        string `json:"payable" doc:"The most that a treasury vote can pay unless blocked is set, in base units."`
	Blocked        string `json:"blocked,omitempty" doc:"A sentence that says why the treasury can pay nothing now."`
}

// FloatOffer is the sale of the tokens that users paid for gas. Its proceeds refill a float.
type FloatOffer struct {
	Pool        string `json:"pool" doc:"The pool of the token that is for sale."`
	CoinPool    string `json:"coinPool" doc:"The pool of the chain's native coin. The buyer pays with their supply in this pool."`
	Amount      string `json:"amount" doc:"The amount for sale, in base units of the token."`
	Cost        string `json:"cost" doc:"The price of the whole amount, in base units of the native coin."`
	DiscountBps uint64 `json:"discountBps" doc:"The discount on the oracle price, in basis points."`
	Code        string `json:"code" doc:"OK, or the rejection that every Refill float request would get now."`
	Detail      string `json:"detail,omitempty" doc:"If the offer cannot be filled now, the reason."`
}

// FloatOffers lists the offers of all pools.
type FloatOffers struct {
	Meta
	Offers []FloatOffer `json:"offers" doc:"The tokens that are for sale to refill a float, by pool."`
}

// Grant is the part of a treasury payment that goes to one account.
type Grant struct {
	Account string `json:"account" doc:"The ID of the account that receives the amount as supply."`
	Amount  string `json:"amount" doc:"The amount, in base units."`
}

// Treasuries reads the treasury of each pool.
func (c *Client) Treasuries(ctx context.Context) (*Treasuries, error) {
	return get[Treasuries](ctx, c, "/v1/treasury")
}

// FloatOffers reads the offers that refill the floats.
func (c *Client) FloatOffers(ctx context.Context) (*FloatOffers, error) {
	return get[FloatOffers](ctx, c, "/v1/float-offers")
}

// PrepareRefill prepares a Refill float request that buys at most so many base units of a pool's
// token. With "max", it buys as many as the account's supply of the chain's coin can pay for.
func (c *Client) PrepareRefill(ctx context.Context, signer address.CAIP10, account, pool, units string) (Action, error) {
	g, err := c.Grammar(ctx)
	if err != nil {
		return Action{}, err
	}
	if err := knownPools(g, pool); err != nil {
		return Action{}, err
	}
	return c.prepareFor(ctx, account, refillCommand(g, signer, pool, units))
}

// refillCommand is the Refill float request, without account, nonce and expiry.
func refillCommand(g *address.Grammar, signer address.CAIP10, pool, units string) address.Command {
	return address.Command{Action: address.ActionRefillFloat, Amount: amountOrMax(g, pool, units), Pool: pool, Signer: signer}
}

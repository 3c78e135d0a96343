package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/danielgtaylor/huma/v2"
)

func (s *server) treasury(api huma.API) {
	route(s, api, "get-treasury", "/v1/treasury", "Get the balance, income and costs of each pool's treasury, and the float offers", s.treasuries)
}

func (s *server) treasuries(_ context.Context, v view, _ *ReadInput) (*client.Treasuries, error) {
	out := &client.Treasuries{Pools: []client.Treasury{}, FloatOffers: v.floatOffers()}
	for id := range v.Pools.All() {
		a, _ := v.Asset(id)
		t := v.Treasury(id)
		row := client.Treasury{
			Pool: id, Symbol: a.Symbol, Decimals: a.Decimals, Balance: t.Balance.String(), Interest: t.Interest.String(), Fees: t.Fees.String(),
			GasCosts: t.Gas.String(), Losses: t.Losses.String(), InsuranceShare: t.Insured.String(), PaidByVotes: t.Paid.String(),
			HeldForFloat: t.ForFloat.String(), Reserve: t.Reserve.String(), Payable: t.Payable.String(),
		}
		if err := v.TreasuryBlocked(id); err != nil {
			row.Blocked = err.Error()
		}
		out.Pools = append(out.Pools, row)
	}
	return out, nil
}

// readGrants returns the grants of a proposal in the ledger's order, or explains why they are invalid. It
// returns nil for the other kinds of proposals.
func readGrants(kind ledger.ProposalKind, given []client.Grant) (grants []ledger.Grant, why string) {
	if (kind == ledger.ProposeTreasury) != (len(given) > 0) {
		return nil, "the field grants is required for the kind treasury, and not allowed for other kinds"
	}
	for _, g := range given {
		if _, err := client.ParseAccount(g.Account); err != nil {
			return nil, "grants: " + err.Error()
		}
		amount, err := fixed.Parse(g.Amount)
		if err != nil || amount.IsZero() {
			return nil, "grants: an amount must be greater than 0, and written in base units with digits only"
		}
		if slices.ContainsFunc(grants, func(other ledger.Grant) bool { return other.Account == g.Account }) {
			return nil, "grants: account " + g.Account + " is named twice"
		}
		grants = append(grants, ledger.Grant{Account: g.Account, Amount: amount})
	}
	slices.SortFunc(grants, func(a, b ledger.Grant) int { return cmp.Compare(a.Account, b.Account) })
	return grants, ""
}

// treasuryEffects describes each grant of a treasury proposal.
func (v view) treasuryEffects(p ledger.Proposal) (lines []string) {
	for _, g := range p.Grants {
		lines = append(lines, fmt.Sprintf("pool %s: the treasury pays %s to account %s", p.Pool, v.coins(p.Pool, g.Amount), g.Account))
	}
	return lines
}

// floatOfferList serves bots, which ask every few seconds and need no valuation of the treasuries.
func (s *server) floatOfferList(_ context.Context, v view, _ *ReadInput) (*client.FloatOffers, error) {
	return &client.FloatOffers{Offers: v.floatOffers()}, nil
}

func (v view) floatOffers() []client.FloatOffer {
	out := []client.FloatOffer{}
	for _, o := range v.FloatOffers() {
		x := client.FloatOffer{
			Pool: o.Pool, CoinPool: o.Coin, Amount: o.Amount.String(), Cost: o.Cost.String(), DiscountBps: v.Params.FloatDiscountBps, Code: string(o.Code),
		}
		if o.Code != ledger.OK {
			x.Detail = refillAdvice(o.Code)
		}
		out = append(out, x)
	}
	return out
}

// refillAdvice explains a rejection of Refill float. The request names the token's pool, but most
// rejections concern the pool of the chain's coin, from which the buyer pays.
func refillAdvice(code ledger.Code) string {
	switch code {
	case ledger.UnknownOffer:
		return "this pool has no tokens for sale to refill a float"
	case ledger.BelowMin:
		return "the purchase must cost at least the minimum withdrawal of the chain's native coin"
	case ledger.InsufficientBalance:
		return "the account's supply of the chain's native coin does not cover the purchase: request less, or supply more"
	case ledger.NoLiquidity:
		return "the pool of the chain's native coin has too little liquidity in the hot vault: request less, or try again later"
	case ledger.DeficitLimit:
		return "the pool of the chain's native coin has a deficit, and the purchase costs more than the account may withdraw from it"
	case ledger.Halted:
		return "withdrawals of the token or of the chain's native coin are halted"
	}
	return advice[code]
}

// unfilledOffers names the tokens that are for sale for a chain's coin. It is empty if there are none.
func (v view) unfilledOffers(coin string) string {
	var amounts []string
	for _, o := range v.FloatOffers() {
		if o.Coin == coin {
			amounts = append(amounts, v.coins(o.Pool, o.Amount))
		}
	}
	return strings.Join(amounts, " and ")
}

// floatSource describes where the coins that a gas float lacks can come from.
func (v view) floatSource(coin string) string {
	if offered := v.unfilledOffers(coin); offered != "" {
		return "from a buyer of the " + offered + " in unfilled float offers, or from the operators"
	}
	return "which the operators must provide"
}

// lowFloatDivisor makes a float count as low below a quarter of its target, where the FloatLow alert fires too.
const lowFloatDivisor = 4

// needsBuyers lists the chains on which a float is low while offers that would refill it are unfilled.
func (v view) needsBuyers() (out []client.Need) {
	for _, c := range v.Chains {
		quarter, _ := fixed.DivFloor(c.Float, fixed.New(lowFloatDivisor))
		low := address.FamilyOf(c.Name).Float && slices.ContainsFunc(v.vaults(c.Name), func(a client.Address) bool {
			s, _ := v.Senders.Get(a.Address)
			return s.Booked && s.Float.Less(quarter)
		})
		if !low {
			continue
		}
		coin, _ := v.Native(c.Name)
		if offered := v.unfilledOffers(coin.ID); offered != "" {
			out = append(out, client.Need{Kind: "float-offer", What: fmt.Sprintf(
				"a buyer for the %s in unfilled float offers, because a float on %s is low. Run coffer liquidator with a supply of %s, or refill the float with coffer vote float",
				offered, networkName(c), coin.Symbol)})
		}
	}
	return out
}

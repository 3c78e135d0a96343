package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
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

// readGrants returns the grants of a proposal in the ledger's order, or says why they are invalid.
// It returns nil for the other kinds of proposals.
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

package api

import (
	"context"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/danielgtaylor/huma/v2"
)

func (s *server) liquidations(api huma.API) {
	var debts debtRanking
	atRisk := func(ctx context.Context, v view, in *atRiskInput) (*client.AtRisk, error) {
		if in.Order == client.OrderByDebt {
			return s.atRiskByDebt(v, &debts, in)
		}
		return s.atRisk(ctx, v, in)
	}
	route(s, api, "get-liquidations", "/v1/liquidations", "List the accounts with a health factor below 1 and the escrow loans that are unhealthy or due, ordered by account ID or by debt", atRisk)
	route(s, api, "get-offers", "/v1/offers", "List the offers that can be filled now, ordered by account ID", s.fillableOffers)
	route(s, api, "get-past-liquidations", "/v1/liquidations/past", "List past liquidations, newest first", s.pastLiquidations)
	route(s, api, "get-liquidation", "/v1/liquidations/{id}", "Get a liquidation with its amounts and the health factor before and after", s.liquidation)
	route(s, api, "explain-liquidation", "/v1/liquidations/{id}/explain", "Recompute a liquidation from its record, step by step", s.explainLiquidation)
}

type atRiskInput struct {
	ReadInput
	Cursor string `query:"cursor" doc:"The value of next from the previous page."`
	Limit  int    `query:"limit" minimum:"1" maximum:"200" default:"50"`
	Order  string `query:"order" enum:"account,debt" default:"account" doc:"The order of the list: by account ID, or by the value of the debt, largest first. Debts change between calls, so pages in that order can repeat or miss a loan."`
}

// atRisk pages through what the ledger's last evaluation found, each weighed
// anew at ledger time. By account and not by health, so that a page costs what
// it shows and a cursor stays true while prices move.
func (s *server) atRisk(_ context.Context, v view, in *atRiskInput) (*client.AtRisk, error) {
	if in.Cursor != "" {
		if _, err := client.ParseAccount(in.Cursor); err != nil {
			return nil, s.problem(ledger.Malformed, "cursor: "+err.Error())
		}
	}
	n := min(max(in.Limit, 1), maxPage)
	list := v.AtRisk(in.Cursor, n+1)
	out := &client.AtRisk{Accounts: []client.AtRiskAccount{}}
	if len(list) > n {
		out.Next = list[n-1].Account
	}
	escrows := slices.DeleteFunc(v.EscrowsAtRisk(), func(id ledger.AccountID) bool { return id <= in.Cursor })
	if len(escrows) > n && (out.Next == "" || escrows[n-1] < out.Next) { // Both lists end at the same cursor.
		out.Next = escrows[n-1]
	}
	onPage := func(id ledger.AccountID) bool { return out.Next == "" || id <= out.Next }
	for _, id := range escrows {
		if onPage(id) {
			out.Escrows = append(out.Escrows, v.escrowAtRisk(id))
		}
	}
	for _, r := range list {
		if !onPage(r.Account) {
			break
		}
		out.Accounts = append(out.Accounts, atRiskAccount(r))
	}
	return out, nil
}

func atRiskAccount(r ledger.AtRisk) client.AtRiskAccount {
	a := client.AtRiskAccount{
		ID: r.Account, Debt: r.DebtValue.String(), Collateral: r.CollValue.String(), Since: at(r.Since), Code: string(r.Code),
		BadDebt: unlessZero(r.BadDebt),
	}
	if r.HF != nil {
		a.HealthFactor, a.HealthFactorShown = new(r.HF.String()), new(ledger.DisplayHF(r.HF))
	}
	return a
}

// badDebtShare is what a position has lost to a fall of the supply index between two states.
func badDebtShare(before, after view, at ledger.Position) fixed.Int {
	was, _ := before.Market(at.Pool)
	is, _ := after.Market(at.Pool)
	lost, _ := fixed.MulDivFloor(at.Supply, minus(was.Pool.SupplyIndex, is.Pool.SupplyIndex), fixed.Ray) // It is a part of a balance, so it fits.
	return lost
}

// liquidationPenalty is the largest liquidation bonus, in basis points, among the collateral
// of an account. It is nil if the account owes nothing or has no collateral.
func (v view) liquidationPenalty(a ledger.Account) *uint64 {
	if !indebted(a) {
		return nil
	}
	if e, ok := v.Escrows.Get(a.ID); ok && e.Secures() {
		return new(e.Contract.Terms.Bonus - 10_000)
	}
	var largest *uint64
	for _, at := range a.Positions {
		pool, _ := v.Pools.Get(at.Pool)
		penalty := pool.Param.Bonus - min(pool.Param.Bonus, 10_000)
		if !at.Supply.IsZero() && pool.Param.LT > 0 && (largest == nil || penalty > *largest) {
			largest = &penalty
		}
	}
	return largest
}

package api

import (
	"cmp"
	"context"
	"math/big"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
)

// summary also answers for an account that the ledger has pruned, while the history has its records.
func (s *server) summary(ctx context.Context, v view, in *accountInput) (*client.Summary, error) {
	if _, err := client.ParseAccount(in.ID); err != nil {
		return nil, s.problem(ledger.Malformed, err.Error())
	}
	s.awaitHistory(ctx, v.Height)
	sum, err := s.history.Summary(ctx, v.State, in.ID)
	if err != nil {
		return nil, s.noHistory(err)
	}
	if len(sum.Changes) == 0 && !v.has(in.ID) {
		return nil, s.problem(ledger.UnknownAccount, in.ID)
	}
	out := &client.Summary{Complete: sum.Complete, Ending: string(sum.Ending), Balances: []client.SummaryBalance{}, Sales: []client.Sale{}}
	for side, changes := range sum.Changes {
		out.Balances = append(out.Balances, v.summaryBalance(side, changes))
	}
	slices.SortFunc(out.Balances, func(a, b client.SummaryBalance) int {
		return cmp.Or(cmp.Compare(a.Side, b.Side), cmp.Compare(a.Pool, b.Pool))
	})
	for _, x := range sum.Sales {
		out.Sales = append(out.Sales, client.Sale{
			Kind: string(x.Cause), LogIndex: x.Height, Time: at(x.Millis), DebtPool: x.DebtPool, Debt: x.Debt,
			CollateralPool: x.CollateralPool, Collateral: x.Collateral, Price: x.Price, Penalty: x.Penalty,
		})
	}
	return out, nil
}

func (v view) summaryBalance(side history.Side, changes map[history.Cause]*big.Int) client.SummaryBalance {
	asset, _ := v.Asset(side.Asset)
	out := client.SummaryBalance{Side: "collateral", Pool: side.Asset, Symbol: asset.Symbol, Decimals: asset.Decimals, Lines: []client.SummaryLine{}}
	if side.Debt {
		out.Side = "debt"
	}
	total := new(big.Int)
	for _, cause := range history.Causes() {
		if n := changes[cause]; n != nil {
			total.Add(total, n)
			out.Lines = append(out.Lines, client.SummaryLine{Kind: string(cause), Amount: n.String()})
		}
	}
	out.Total = total.String()
	return out
}

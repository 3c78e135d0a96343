package main

import (
	"context"
	"slices"

	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/node/api/client"
)

// addLoans adds the open simple loans of a wallet to the results of a search for its address. It
// returns a function that names them on standard error.
func (f *found) addLoans(ctx context.Context, s *session.Session, c *client.Client, query string) (hint func()) {
	if slices.ContainsFunc(f.Finds, func(x client.Find) bool { return x.Kind != "wallet" && x.Kind != "loan" }) {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(ctx, min(s.Timeout/2, session.LoanHintTimeout))
	defer cancel()
	loans, err := session.OpenLoans(ctx, c, session.WalletKey{Address: query})
	find := client.Find{Kind: "loan"} // The search of an older node finds no loans.
	if len(f.Finds) > 0 {
		find = f.Finds[0]
	}
	var open []client.Find
	for _, l := range loans {
		find.ID, find.Account = l.ID, l.ID
		f.Loans, open = append(f.Loans, l.ID), append(open, find)
	}
	if len(open) > 0 && find.Kind == "loan" { // The wallet has no other account to show.
		f.Finds = open
	}
	return func() {
		s.HintLoans(loans, err, func(l session.WalletLoan) string { return "coffer show " + l.ID + s.ChosenFlags("dir", "api") })
	}
}

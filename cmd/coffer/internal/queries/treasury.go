package queries

import (
	"context"
	"fmt"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newTreasuryCmd() *cobra.Command {
	return session.QueryCommand(&cobra.Command{
		Use: "treasury", Short: "Show the balance, income and gas costs of each pool's treasury",
		Long: `Shows what each pool's treasury holds, and the totals of its income and expenses.

  INTEREST   the treasury's share of the interest that borrowers pay
  FEES       network fees that users paid, and liquidation fees
  GAS COSTS  network fees that the treasury paid, or set aside to refill a float
  LOSSES     bad debt, lost coins and waived interest
  INSURANCE  what has moved to the insurance account
  PAID       what votes have paid to accounts
  RESERVE    the first-loss reserve, which a payment must leave in the treasury
  PAYABLE    the most that "coffer vote treasury" can pay now

It also lists the float offers. These sell the tokens that users paid for gas, and their proceeds
refill the floats. "coffer liquidator" fills them.`,
		Example: "  coffer treasury\n  coffer treasury --json",
		Args:    cli.Args(cobra.NoArgs),
	}, func(ctx context.Context, s *session.Session, c *client.Client, _ []string) error {
		all, err := c.Treasuries(ctx)
		if err != nil {
			return err
		}
		return s.Show(all, func(p *cli.Printer) {
			treasuryRows(p, all.Pools)
			floatOfferRows(p, all)
		})
	})
}

func treasuryRows(p *cli.Printer, pools []client.Treasury) {
	table := func(header []any, amounts func(client.Treasury) []string) {
		p.Row(header...)
		for _, t := range pools {
			cells := []any{t.Pool}
			for _, n := range amounts(t) {
				cells = append(cells, cli.Human(n, t.Decimals, t.Symbol))
			}
			p.Row(cells...)
		}
	}
	table([]any{"POOL", "INTEREST", "FEES", "GAS COSTS"}, func(t client.Treasury) []string { return []string{t.Interest, t.Fees, t.GasCosts} })
	p.Row("")
	table([]any{"POOL", "LOSSES", "INSURANCE", "PAID"}, func(t client.Treasury) []string { return []string{t.Losses, t.InsuranceShare, t.PaidByVotes} })
	p.Row("")
	table([]any{"POOL", "BALANCE", "RESERVE", "PAYABLE"}, func(t client.Treasury) []string {
		if t.Blocked != "" {
			t.Payable = "0"
		}
		return []string{t.Balance, t.Reserve, t.Payable}
	})
	for _, t := range pools {
		if t.Blocked != "" {
			p.Row(t.Pool + " cannot pay now: " + t.Blocked)
		}
	}
}

func floatOfferRows(p *cli.Printer, all *client.Treasuries) {
	if len(all.FloatOffers) == 0 {
		return
	}
	pools := map[string]client.Treasury{}
	for _, t := range all.Pools {
		pools[t.Pool] = t
	}
	p.Row("")
	p.Row("FLOAT OFFER", "FOR SALE", "COST", "DISCOUNT")
	for _, o := range all.FloatOffers {
		token, coin := pools[o.Pool], pools[o.CoinPool]
		p.Row(o.Pool, cli.Human(o.Amount, token.Decimals, token.Symbol), cli.HumanUp(o.Cost, coin.Decimals, coin.Symbol), cli.Bps(o.DiscountBps))
		if o.Code != "OK" {
			p.Under(fmt.Sprintf("cannot be filled now: %s (%s)", o.Detail, o.Code))
		}
	}
}

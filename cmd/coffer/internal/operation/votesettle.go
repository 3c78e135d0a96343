package operation

import (
	"fmt"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/insurance"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newVoteSettleCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "settle ORDER", Short: "Propose to deduct what guardians have paid from the depositors' accounts",
		Long: `If the cluster continues after guardians have paid depositors, those depositors still have their
balances in the ledger. This proposal takes supply worth each payment from its account. That supply
reduces its pool's deficit, and the rest goes to the treasury. If an account has too little supply,
it owes the difference in BTC. Its queued withdrawals and loans are canceled.

ORDER is a file from "coffer guardian slash". Settle every order, each with its own proposal. The
ledger cannot see the order's transaction, so check on your own Bitcoin node that it is final.

All payouts must stay halted until the proposal takes effect. Pause the pools as well, so that
nobody can move their supply to another account. The members must approve the proposal twice, at
least a day apart, and it takes effect a day after the second vote. To vote for exactly the order
that you have checked, run this command with your own copy and the same --text.

The proposal requires protocol version 4.`,
		Example: "  coffer vote settle order.json --text 'paid by the guardians' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, false, func(_ string, a []string) (client.Proposal, error) {
		order, err := insurance.ReadOrder(a[0])
		if err != nil {
			return client.Proposal{}, err
		}
		paid, err := order.Settlement()
		if err != nil {
			return client.Proposal{}, fmt.Errorf("%s: %w", a[0], err)
		}
		settle := &client.Settlement{TxID: paid.TxID}
		for _, asset := range slices.Sorted(maps.Keys(paid.Prices)) {
			settle.Prices = append(settle.Prices, client.ClosingPrice{Asset: asset, Price: paid.Prices[asset].String()})
		}
		for _, p := range paid.Payments {
			settle.Payments = append(settle.Payments, client.Compensation{Account: p.Account, Sats: p.Sats})
		}
		return client.Proposal{Kind: "settle", Settle: settle}, nil
	})
}

package operation

import (
	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newVoteDebitCmd() *cobra.Command {
	var txid string
	cmd := proposeCmd(&cobra.Command{
		Use: "debit ACCOUNT ASSET UNITS", Short: "Propose to charge an account for a payout whose request was lost in a disaster",
		Long: `After a disaster recovery, an account can still have a balance that the lost history paid out, or
lack the debt that it borrowed there. This proposal debits the account by UNITS base units of ASSET
for the transaction --txid. It takes the account's suspended balance first, then its supply, and the
rest becomes debt. Debt without collateral is booked as a loss of the pool.

The members must approve the proposal twice, at least a day apart, and it takes effect a day after
the second vote. The account's payouts wait from the moment that more than f members support it.

An account can be debited once for each transaction, until 30 days after the end of the recovery.
The proposal needs protocol version 4. If the ledger still has the payout as QUEUED, use
"coffer vote leave-hold 0 paid" instead.`,
		Example: "  coffer vote debit 5c1e… btc 10000000 --txid 9f2c… --text 'a lost withdrawal' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(3)),
	}, false, func(_ string, a []string) (client.Proposal, error) {
		if txid == "" {
			return client.Proposal{}, cli.Usagef("--txid is required: name the transaction that made the payout")
		}
		return client.Proposal{Kind: "debit", Account: a[0], Asset: a[1], Amount: a[2], TxID: txid}, nil
	})
	cmd.Flags().StringVar(&txid, "txid", "", "ID of the transaction that made the payout")
	return cmd
}

package operation

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/insurance"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// This file has the operators' proposals about payouts and coins (spec: committee §9).

func newVoteHoldCmd() *cobra.Command {
	var p client.Proposal
	cmd := proposeCmd(&cobra.Command{
		Use: "leave-hold BATCH paid|refund|requeue|resume", Short: "Propose how to resolve a batch of payouts that is on hold",
		Long: `A batch in the HOLD state stays there until a quorum of members agrees on its outcome. The
decision takes effect after an hour.

  paid      The batch was paid by the transaction --txid. If that is one of the batch's own
            transactions, also pass its number with --body and its block with --height.
  refund    The batch was not paid and never can be, because the transaction --txid consumed its
            anchor. The payouts are refunded.
  requeue   As for refund, but the payouts are queued again with a new anchor.
  resume    The outcome is unknown. The batch continues with its current anchor.

The anchor is the coin or nonce that every attempt of the batch consumes. The ledger rejects
an outcome that does not fit the reason for the hold.

If the anchor is a deposit that a reorganization removed, refund and requeue need a final
transaction that conflicts with the deposit. The members attest that transaction, and the ledger
accepts no other --txid. In all other cases the ledger does not check --txid. Vote refund or requeue
only if no transaction has made the payouts, and none still can. Otherwise they are paid twice.

After a disaster recovery, a payout that the lost history made can still be QUEUED. To record it,
give 0 as the batch, with the outcome paid, --outflow and --txid.`,
		Example: "  coffer vote leave-hold 17 requeue --txid 9f2c… --text 'see the incident report' --dir ./n1\n" +
			"  coffer vote leave-hold 0 paid --outflow 412 --txid 9f2c… --text 'paid before' --dir ./n1",
		Args: cli.Args(cobra.ExactArgs(2)),
	}, false, func(_ string, a []string) (client.Proposal, error) {
		p.Kind, p.Outcome = "leave-hold", a[1]
		if a[0] == "0" && p.Outflow != 0 {
			return p, nil
		}
		return batchOf(p, a[0])
	})
	f := cmd.Flags()
	f.Uint64Var(&p.Outflow, "outflow", 0, "apply the outcome only to this payout of the batch; with batch 0, the queued payout")
	f.StringVar(&p.TxID, "txid", "", "ID of the transaction that decides the outcome")
	f.Uint64Var(&p.Body, "body", 0, "for paid, which of the batch's transactions paid: 0 is the first, and each replacement adds 1")
	f.Uint64Var(&p.Height, "height", 0, "for paid on Bitcoin or Litecoin, the height of the block that contains the transaction")
	f.StringVar(&p.Fee, "fee", "", "on Ethereum, the fee in wei that the cluster's sending address paid")
	return cmd
}

func newVoteCancelCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "cancel BATCH refund|requeue", Short: "Propose to cancel a batch of payouts",
		Long: `Proposes a transaction that spends the batch's anchor back to the vault. The cancellation and the
payout spend the same coin, so only one of them can confirm.

If the cancellation confirms, the payouts are refunded or queued again, as you choose. If the
original transaction confirms, they are paid.`,
		Example: "  coffer vote cancel 17 refund --text 'the payee cannot be paid' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}, false, func(_ string, a []string) (client.Proposal, error) {
		return batchOf(client.Proposal{Kind: "cancel", Outcome: a[1]}, a[0])
	})
}

func batchOf(p client.Proposal, text string) (client.Proposal, error) {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || n == 0 {
		return p, cli.Usagef("batch %q: expected a number greater than 0", text)
	}
	p.Batch = n
	return p, nil
}

func newVoteTopUpCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "top-up SATS", Short: "Propose to move Bitcoin from the main vault to the pool vault",
		Long: `The pool vault makes small Bitcoin payouts from the operators' float, and the main (minter) vault
reimburses it afterwards. This proposal moves SATS satoshis to the pool vault in advance, as
reimbursement for its next payouts. The coins stay in the cluster's custody.`,
		Example: "  coffer vote top-up 2000000 --text 'small payouts are delayed' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, false, func(_ string, a []string) (client.Proposal, error) {
		return client.Proposal{Kind: "top-up", Amount: a[0]}, nil
	})
}

func newVoteFloatCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "float btc TXID:VOUT SATS | float gas ADDRESS UNITS", Short: "Propose to record coins that operators sent as a float",
		Long: `To add to the Bitcoin float, send a coin to the pool vault's address, then name that coin and its
amount in satoshis. It becomes part of the float once a quorum of members sees it as final. The
coin must be less than a week old.

To refill a gas float, send ETH or SOL to the vault's address, then name that address and the
amount in wei or lamports. Wait until "coffer status" shows the coins as unattributed, which means
that the members have seen them in a final block. An earlier vote is rejected with NOT_ARRIVED.

Fees refill the gas floats as long as someone fills the float offers.
Before you send coins, check "coffer treasury" for unfilled offers, which "coffer liquidator" fills.`,
		Example: "  coffer vote float btc 3b1f…:0 5000000 --text 'float for May' --dir ./n1\n  coffer vote float gas 0x71C7… 1000000000000000000 --text 'gas for May' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(3)),
	}, false, func(_ string, a []string) (client.Proposal, error) {
		switch a[0] {
		case "btc":
			return client.Proposal{Kind: "btc-float", Coin: a[1], Amount: a[2]}, nil
		case "gas":
			return client.Proposal{Kind: "gas-float", Address: a[1], Amount: a[2]}, nil
		}
		return client.Proposal{}, cli.Usagef("%q: expected btc or gas", a[0])
	})
}

func newVoteBookCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "book TXID:VOUT SATS | book ASSET UNITS", Short: "Propose to credit unattributed coins in a vault to the treasury",
		Long: `Credits coins that someone sent directly to a vault to the treasury. The members must approve the
proposal twice, at least a day apart, and it takes effect a day after the second vote.

On Bitcoin, name the coin and its amount in satoshis. A quorum of members must see it as final at
a vault's address. On Litecoin, write the coin as ltc:TXID:VOUT, and its amount in litoshis.

On an EVM network, name the asset of a pool and the amount in base units. It cannot exceed the
unattributed balance that "coffer status" shows. For ETH in the gas vault, use "coffer vote float"
instead.`,
		Example: "  coffer vote book 3b1f…:1 120000 --text 'sent by mistake, unclaimed for a month' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}, false, func(_ string, a []string) (client.Proposal, error) {
		if !strings.Contains(a[0], ":") {
			return client.Proposal{Kind: "book", Asset: a[0], Amount: a[1]}, nil
		}
		return client.Proposal{Kind: "book", Coin: a[0], Amount: a[1]}, nil
	})
}

func newVoteAbandonCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "abandon ADDRESS", Short: "Propose that a disaster recovery ends without a retired Ethereum vault",
		Long: `A disaster recovery uses up the nonces with which a lost history may have signed payouts, even if
a key rotation has retired their vault. A thief who has the retired key can prevent that by taking
the vault's gas. This proposal lets the recovery end without those nonces.

Vote for it only if somebody else has the key. A lost payout stays valid, and can spend any coins
that the vault holds or receives later. Transactions of the vault that Coffer did not plan do not
halt payouts after this vote.

You can also name a vault on a further EVM network that was never used or is not going to resume.
That vote applies only to the recovery in progress.`,
		Example: "  coffer vote abandon 0x71C7… --text 'a thief takes the gas' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, false, func(_ string, a []string) (client.Proposal, error) {
		return client.Proposal{Kind: "abandon", Address: a[0]}, nil
	})
}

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
If the ledger still has the payout as QUEUED, use "coffer vote leave-hold 0 paid" instead.`,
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
that you have checked, run this command with your own copy and the same --text.`,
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

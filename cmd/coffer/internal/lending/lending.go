// Package lending holds the commands of lenders and borrowers: wallets, accounts, deposit addresses,
// loans, withdrawals and repayments.
package lending

import "github.com/spf13/cobra"

// Commands returns the top-level commands of this group.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		newWalletCmd(), newAccountCmd(), newDepositAddressCmd(), newBorrowCmd(), newWithdrawCmd(), newClaimCmd(), newReturnTokenCmd(),
		newRepayCmd(), newRepayFromSupplyCmd(), newRepayWithCollateralCmd(), newCancelOfferCmd(), newOpenLoanCmd(),
		newCancelCmd(), newPayoutListCmd(), newObjectCmd(),
	}
}

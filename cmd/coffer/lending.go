package main

import "github.com/spf13/cobra"

// lendingCommands returns the commands of the group.
func lendingCommands() []*cobra.Command {
	return []*cobra.Command{
		newWalletCmd(), newAccountCmd(), newDepositAddressCmd(), newBorrowCmd(), newWithdrawCmd(), newClaimCmd(),
		newRepayCmd(), newRepayFromSupplyCmd(), newRepayWithCollateralCmd(), newCancelOfferCmd(), newOpenLoanCmd(),
		newCancelCmd(), newPayoutListCmd(), newObjectCmd(),
	}
}

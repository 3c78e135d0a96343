// Package lending holds the commands of lenders and borrowers: wallets, accounts, deposit addresses,
// loans, withdrawals and repayments.
package lending

import (
	"github.com/coffer-network/coffer/cmd/coffer/internal/escrowloan"
	"github.com/spf13/cobra"
)

// Commands returns the top-level commands of this group.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		newWalletCmd(), newAccountCmd(), newDepositAddressCmd(), newBorrowCmd(), newWithdrawCmd(), newClaimCmd(), newReturnTokenCmd(),
		newRepayCmd(), newRepayFromSupplyCmd(), newRepayWithCollateralCmd(), newCancelOfferCmd(), newOpenLoanCmd(), escrowloan.Command(),
		newReceiptCmd(), newCancelCmd(), newPayoutListCmd(), newObjectCmd(),
	}
}

// Package lending holds the commands of lenders and borrowers: wallets, accounts, balances, deposit addresses,
// loans, withdrawals and repayments.
package lending

import (
	"github.com/coffer-network/coffer/cmd/coffer/internal/custody"
	"github.com/coffer-network/coffer/cmd/coffer/internal/escrowloan"
	"github.com/spf13/cobra"
)

// Commands returns the top-level commands of this group.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		newLoanCmd(), newTopUpCmd(), newRepayCmd(), newSupplyCmd(), newBorrowCmd(), newWithdrawCmd(), newBalanceCmd(), newWalletCmd(),
		newAccountCmd(), newDepositAddressCmd(), newClaimCmd(), newReturnTokenCmd(), newRepayFromSupplyCmd(), newRepayWithCollateralCmd(),
		newCancelOfferCmd(), newOpenLoanCmd(), escrowloan.Command(), newReceiptCmd(), newCancelCmd(), newPayoutListCmd(), newObjectCmd(),
		custody.Command(),
	}
}

package wallets

import (
	"slices"
	"strings"

	"github.com/coffer-network/coffer/node/api/client"
)

// accountLoan has the owner open an account, deposit, borrow USDT and withdraw. The payee receives and repays the loan.
func (u *user) accountLoan(owner wallet, collateral asset, payee wallet) {
	signer := "--signer=" + owner.address
	payOut := func(args ...string) uint64 {
		return decode[client.Outflow](u, u.signedBy(owner, append(args, "--until-paid", "--json")...)).ID
	}
	u.signedBy(owner, "account", "open")
	txid := owner.send(collateral, u.coffer("deposit-address", collateral.id, signer), collateral.collateral)
	u.coffer("position", "--deposit", txid, signer, patiently)
	u.expectPayout(usdt, payee.address, usdt.loan, func() uint64 {
		return payOut("borrow", usdt.loan, usdt.id, "--to", payee.address)
	})
	u.repay(payee, usdt, signer)
	u.expectPayout(collateral, owner.address, collateral.collateral, func() uint64 {
		return payOut("withdraw", "max", collateral.id, "--to", owner.address)
	})
}

// unsignedLoan completes a loan in which the wallets only send and receive.
func (u *user) unsignedLoan(owner wallet, collateral asset, payee wallet, borrowed asset) {
	loan := decode[struct {
		Account       string
		Supply, Repay client.Address
	}](u, u.coffer("open-loan", borrowed.loan, borrowed.id, "--no-wallet", "--collateral", collateral.collateral,
		"--collateral-asset", collateral.id, "--to", payee.address, "--return-to", owner.address, "--receipt", "receipt.txt", "--json", patiently))
	quote := u.awaitAccount(loan.Account, "a quote", func(a *client.Account) bool { return a.Loan.Deposit != nil }).Loan.Deposit
	var txid string
	u.expectPayout(borrowed, payee.address, borrowed.loan, func() uint64 {
		txid = owner.send(collateral, loan.Supply.Pay(), u.coins(collateral, quote.Amount))
		return u.awaitAccount(loan.Account, "the grant", func(a *client.Account) bool { return a.Loan.Outflow != 0 }).Loan.Outflow
	})

	elsewhere := newUser(u.ctx, u.T, u.net) // The transaction ID must suffice on a machine without the receipt.
	for _, shown := range []string{u.coffer("receipt", "receipt.txt"), elsewhere.coffer("receipt", txid)} {
		if !strings.Contains(shown, loan.Account) || !strings.Contains(shown, loan.Repay.Pay()) {
			u.Fatalf("the receipt lacks the account %s or its repayment address:\n%s", loan.Account, shown)
		}
	}

	u.expectPayout(collateral, owner.address, collateral.collateral, func() uint64 {
		u.repay(payee, borrowed, "--account="+loan.Account)
		return u.awaitAccount(loan.Account, "the collateral's return", func(a *client.Account) bool {
			return a.Loan.AutoReturn.Collateral.State == client.ReturnComplete
		}).Loan.AutoReturn.Collateral.Outflow
	})
}

// repay sends what "coffer repay" quotes for the account that the flags select, and waits until no debt remains.
func (u *user) repay(from wallet, borrowed asset, flags ...string) {
	quote := decode[struct {
		Account, Send string
		Address       client.Address
	}](u, u.coffer(append([]string{"repay", borrowed.id, "--json"}, flags...)...))
	from.send(borrowed, quote.Address.Pay(), u.coins(borrowed, quote.Send))
	u.awaitAccount(quote.Account, "the repayment", func(a *client.Account) bool {
		return !slices.ContainsFunc(a.Health.Positions, func(p client.Position) bool { return p.Owed != "0" })
	})
}

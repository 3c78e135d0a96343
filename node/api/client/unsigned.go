package client

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/ledger/address"
)

// UnsignedLoanNotice is what the borrower of an unsigned loan must know before the deposit.
const UnsignedLoanNotice = "Use a return address of your own wallet, never that of an exchange: the holder of its key controls the loan. " +
	"A wallet that cannot sign messages cannot claim insurance. Send only the two assets of the loan, because no other is returned automatically"

// UnsignedLoanNoticeFor is UnsignedLoanNotice for a loan with this return address. If its wallet cannot sign, nobody
// controls the loan.
func UnsignedLoanNoticeFor(returnTo address.CAIP10) string {
	chain := returnTo.Family()
	if !chain.NoSigners {
		return UnsignedLoanNotice
	}
	return "Use a return address of your own wallet, never that of an exchange. " + address.NetworkTitle(chain.Name, "") +
		" wallets cannot sign, so nobody can change this loan's addresses or claim insurance for it. Send only the two assets of the loan, because any other is lost"
}

var (
	// ErrNoUnsignedLoans is never returned.
	//
	// Deprecated: Every cluster offers unsigned loans.
	ErrNoUnsignedLoans = errors.New("this cluster does not offer loans without a signature")
	// ErrNoReceipt is the error of a text that contains neither a receipt nor its link.
	ErrNoReceipt = errors.New("the text contains no link to a receipt")
)

// PrepareUnsignedLoan prepares a simple loan that needs no signature, with a random salt and the
// automatic return. Keep its Text, which is the loan's receipt.
func (c *Client) PrepareUnsignedLoan(ctx context.Context, t LoanTerms) (Action, error) {
	cmd := address.Command{Action: address.ActionOpenLoan, Unsigned: true, CollateralPool: t.CollateralPool}
	_, _ = rand.Read(cmd.Salt[:]) // It never fails.
	t.AutoReturn = true
	return c.prepareLoan(ctx, cmd, t)
}

// SubmitUnsigned opens an unsigned loan and returns its account. Repeating the call is harmless. Once the
// text has expired, the call restores a pruned loan only to refund it, so check that the loan's phase
// is WAITING before you send collateral.
func (c *Client) SubmitUnsigned(ctx context.Context, a Action) (*Account, error) {
	consent, err := c.consent(&a.Command)
	if err != nil {
		return nil, err
	}
	id := hex.EncodeToString(a.Command.Account[:])
	if _, err := c.SubmitText(ctx, Submission{Text: a.Text, AllowDoubtfulPayee: consent}, id); err != nil && !IsCode(err, "ACCOUNT_EXISTS") {
		return nil, err
	}
	return c.Account(ctx, id)
}

// IsUnsignedLoan reports whether the account is that of a loan that was opened without a signature.
func (a *Account) IsUnsignedLoan() bool { return a.Loan != nil && a.Loan.Receipt != "" }

// ReceiptOf fetches the text of an unsigned loan, and verifies that the account's ID commits to it.
func (c *Client) ReceiptOf(ctx context.Context, account string) (Action, error) {
	id, err := ParseAccount(account)
	if err != nil {
		return Action{}, err
	}
	found, err := c.Account(ctx, account)
	switch {
	case IsCode(err, "UNKNOWN_ACCOUNT"), err == nil && len(found.Controllers) == 0:
		return Action{}, fmt.Errorf("the cluster has no terms for account %x: if it is a loan that was not funded in time, use the receipt that you saved, "+
			"or wait until its deposit is credited, which restores the loan if the cluster has kept its terms", id)
	case err != nil:
		return Action{}, err
	}
	return c.TermsOf(ctx, found)
}

// TermsOf returns the text of an unsigned loan, after verifying it against the account's ID, and against the
// terms that the node reports.
func (c *Client) TermsOf(ctx context.Context, account *Account) (Action, error) {
	if !account.IsUnsignedLoan() {
		return Action{}, fmt.Errorf("account %s is not an unsigned loan", account.ID)
	}
	a, err := c.verifyReceipt(ctx, account.Loan.Receipt)
	if err == nil && (hex.EncodeToString(a.Command.Account[:]) != account.ID || !account.Loan.hasTerms(a.Command)) {
		return Action{}, fmt.Errorf("the node reports other terms than account %s commits to: use another node", account.ID)
	}
	return a, err
}

func (l *Loan) hasTerms(t address.Command) bool {
	r := l.AutoReturn
	return l.CollateralPool == t.CollateralPool && l.Collateral == t.Collateral.Units && l.Pool == t.Pool && l.Amount == t.Amount.Units &&
		l.MaxFee == t.MaxFee.Units && l.To == t.To.String() && l.RefundTo == t.RefundTo.String() &&
		r != nil && r.Collateral.To == l.RefundTo && (r.Overpayment == nil || r.Overpayment.To == t.OverpaymentTo.String())
}

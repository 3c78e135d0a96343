package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func TestLateDepositRevivesAPrunedLoan(t *testing.T) {
	u := openUnsigned(t)
	u.prune()
	u.fund("100000000")
	u.expectReturned()
	u.submit(OK) // Programs that post the receipt still succeed.
	if u.Rounds(2); u.State.Receipt(u.id) != u.text || u.State.PrunedLoans.Len() > 0 {
		t.Errorf("the revived loan has the receipt %q", u.State.Receipt(u.id))
	}
	u.expectReturned()
}

func TestOnlyALoanOfVersion6KeepsAGrowingFeeLimitWhenItIsRestored(t *testing.T) {
	u := openUnsigned(t)
	u.prune()
	if u.submit(OK); !u.Loan(u.id).FeeGrows {
		t.Error("posting the receipt has fixed the fee limit")
	}

	old := draftUnsigned(t, NewestRules) // The ledger cannot tell when this text was made.
	old.prune()
	if old.submit(OK); old.Loan(old.id).FeeGrows {
		t.Error("the fee limit of an unknown receipt grows")
	}
}

func TestReopeningAPrunedLoanReplacesItsTerms(t *testing.T) {
	c, _, _ := Lent(t, UnderRules(NewestRules))
	u := unsignedLoan{returningLoan: returningLoan{Cluster: c, owner: BTCWallet(50)}}
	u.id = LoanOf(c, u.owner, 0)
	for _, to := range []address.CAIP10{BitcoinPayee(3), u.owner.ID} {
		c.Refresh()
		if code := c.Run(Command{Intent: u.owner.Sign(c.LoanText(u.owner, 0, func(a *address.Command) { a.RefundTo = to }))}); code != OK {
			t.Fatalf("open the loan: %s", code)
		}
		u.prune()
	}
	u.fund("100000000")
	u.expectReturned()
}

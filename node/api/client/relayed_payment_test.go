package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

// following prepares a loan of 200 with the nonce after the due one.
func (a hostileAccount) following() client.Action {
	loan := smallLoan
	loan.Amount = "200000000"
	next := orPanic(a.PreparePayout(a.t.Context(), address.ActionBorrow, a.signer.ID(), a.id, loan))
	next.Command.Nonce++
	next.Text = orPanic(a.Grammar(a.t.Context())).Render(&next.Command)
	next.ID = client.TextID(next.Text)
	return next
}

// The node is honest. A proxy fails one call, and forwards its message late. Nobody reports a rejection.
func TestTheClientsOwnNonceIsNoRejection(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	second := a.following()
	keyed := client.WithIdempotencyKey(t.Context(), "invoice")
	a.nodes.behave(conduct{Holds: true, Answer: "INTERNAL"}, nil)
	if _, err := a.Borrow(keyed, a.signer, a.id, smallLoan); err == nil {
		t.Fatal("the call did not fail")
	}
	late := a.nodes.messages()[0]
	a.nodes.behave(conduct{}, nil)
	_, _ = a.Post(t.Context(), orPanic(a.Sign(a.signer, nil, second)))
	a.nodes.deliver(late)
	_, _ = a.Submit(t.Context(), a.signer, second)
	_, _ = a.Borrow(keyed, a.signer, a.id, smallLoan)
	paid := 0
	for _, o := range orPanic(a.Outflows(t.Context(), a.id)).Outflows {
		if o.Gross == smallLoan.Amount {
			paid++
		}
	}
	if paid != 1 {
		t.Errorf("the key was paid %d times", paid)
	}
}

// The node is honest. The later of two messages arrives first, and the program follows the advice for BAD_NONCE.
func TestMessagesThatAreSentOutOfOrderAreExecuted(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	first := orPanic(a.PreparePayout(t.Context(), address.ActionBorrow, a.signer.ID(), a.id, smallLoan))
	second := a.following()
	if _, err := a.Post(t.Context(), orPanic(a.Sign(a.signer, nil, second))); !client.Retryable(err) {
		t.Fatal(err)
	}
	for _, m := range []client.Action{first, second} {
		if _, err := a.Post(t.Context(), orPanic(a.Sign(a.signer, nil, m))); err != nil {
			t.Errorf("nonce %d: %v", m.Command.Nonce, err)
		}
	}
	if _, err := a.PreparePayout(t.Context(), address.ActionBorrow, a.signer.ID(), a.id, smallLoan); err != nil {
		t.Errorf("preparing again: %v", err)
	}
	a.expectLoans(2)
}

// A program stores an unsettled submission, restarts, and finishes it with its job's context.
func TestAStoredSubmissionIsFinishedWithItsKey(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	job := client.WithIdempotencyKey(t.Context(), "invoice")
	a.nodes.behave(conduct{Answer: "INTERNAL"}, nil)
	_, err := a.Borrow(job, a.signer, a.id, smallLoan)
	u, ok := errors.AsType[*client.Unsettled](err)
	if !ok {
		t.Fatal(err)
	}
	var stored client.Submission
	orPanic(0, json.Unmarshal(orPanic(json.Marshal(u.Submission)), &stored))
	a.nodes.behave(conduct{}, nil)
	restarted := a.clientOf(a.nodes, a.Pin())
	if _, err := restarted.SubmitText(job, stored, u.Account); err != nil {
		t.Errorf("finishing it: %v", err)
	}
	_, _ = restarted.Borrow(job, a.signer, a.id, smallLoan)
	a.expectLoans(1)
}

// A program signs and stores a message, and restarts before it sends it. Its record is in a file.
func TestAKeySurvivesARestartBetweenSigningAndSending(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	file := client.PaymentFile(filepath.Join(t.TempDir(), "payments"))
	a.KeepPayments(client.NewPayments(file))
	job := client.WithIdempotencyKey(t.Context(), "invoice")
	signed := orPanic(a.Sign(a.signer, nil, orPanic(a.PreparePayout(job, address.ActionBorrow, a.signer.ID(), a.id, smallLoan))))
	var stored client.Submission
	orPanic(0, json.Unmarshal(orPanic(json.Marshal(signed)), &stored))
	restarted := a.clientOf(a.nodes, a.Pin())
	restarted.KeepPayments(client.NewPayments(file))
	orPanic(restarted.SubmitText(job, stored, a.id))
	_, _ = restarted.Borrow(job, a.signer, a.id, smallLoan)
	a.expectLoans(1)
}

// One command waits at its prompt with a false loan number. The same command is executed and fails in another terminal.
func TestALoanOpeningIsCheckedAgainWhenItIsSent(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	terms := client.LoanTerms{Collateral: "10000000", CollateralPool: "btc", Amount: "100000000", Pool: "usdt.eth", To: loanPayee,
		RefundTo: "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080"}
	prepare := func(ctx context.Context) client.Action { return orPanic(a.PrepareLoan(ctx, a.signer.ID(), terms)) }
	a.nodes.behave(conduct{Loans: "invented"}, nil)
	waiting := prepare(t.Context())
	a.nodes.behave(conduct{Answer: "HEALTH_FACTOR"}, nil)
	other := prepare(t.Context())
	if _, err := a.Submit(t.Context(), a.signer, other); err == nil {
		t.Fatal("the node did not lie")
	}
	a.nodes.behave(conduct{}, nil)
	if _, err := a.Submit(t.Context(), a.signer, waiting); err == nil {
		t.Errorf("loan %d was opened while the record of loan %d was open", waiting.Command.Nonce, other.Command.Nonce)
	}
}

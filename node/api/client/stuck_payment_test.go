package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

const farAhead = 1_000_000_000

// paysAtAnHonestNode expects the account to borrow, in three attempts at most.
func (a hostileAccount) paysAtAnHonestNode() {
	a.t.Helper()
	a.nodes.behave(conduct{}, nil)
	var err error
	for range 3 {
		if _, err = a.Borrow(a.t.Context(), a.signer, a.id, smallLoan); err == nil {
			return
		}
	}
	a.t.Errorf("the account cannot pay after %d Cancel requests: %v", orPanic(a.Account(a.t.Context(), a.id)).NextNonce-1, err)
}

func TestARepaymentDoesNotLiftTheBoundOnNonces(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	lie := conduct{Nonce: farAhead, Holds: true, Answer: "BAD_NONCE"}
	a.nodes.behave(lie, nil)
	g := orPanic(a.Grammar(t.Context()))
	repay := address.Command{Action: address.ActionRepayFromSupply, Signer: a.signer.ID(), Pool: "btc", Amount: g.MaxAmount("btc")}
	_, _ = a.Submit(t.Context(), a.signer, orPanic(a.Prepare(t.Context(), repay)))
	_, _ = a.borrow(lie, 100)
	a.paysAtAnHonestNode()
}

// The record is one that a release before 0.7.0 could leave behind at a lying node.
func TestAFarNonceIsExplainedInsteadOfFilled(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	action := orPanic(a.PreparePayout(t.Context(), address.ActionBorrow, a.signer.ID(), a.id, smallLoan))
	stuck := client.Submission{Text: strings.Replace(action.Text, "Nonce: 1\n", fmt.Sprintf("Nonce: %d\n", farAhead), 1)}
	file := filepath.Join(t.TempDir(), "payments")
	if err := os.WriteFile(file, orPanic(json.Marshal([]client.Submission{stuck})), 0o600); err != nil {
		t.Fatal(err)
	}
	a.KeepPayments(client.NewPayments(client.PaymentFile(file)))
	_, err := a.borrow(conduct{}, 100)
	for _, want := range []string{"use another node", strconv.Itoa(farAhead), time.Unix(action.Command.Expires, 0).UTC().Format(time.RFC3339)} {
		if err == nil || !strings.Contains(err.Error(), want) || len(a.nodes.messages()) > 0 {
			t.Errorf("%d messages were signed, and the error must contain %q: %v", len(a.nodes.messages()), want, err)
		}
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	a.paysAtAnHonestNode()
}

// A service of 0.5.0 relays its users' messages. Every node is honest.
func TestARelayedMessageWithoutASignatureDoesNotBlockPayments(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	action := orPanic(a.PreparePayout(t.Context(), address.ActionBorrow, a.signer.ID(), a.id, smallLoan))
	text := strings.Replace(action.Text, "Nonce: 1\n", fmt.Sprintf("Nonce: %d\n", farAhead), 1)
	_, err := a.SubmitText(t.Context(), client.Submission{Text: text, Signed: client.Signed{Scheme: a.signer.Scheme(), Signature: "00"}}, a.id)
	if err == nil || text == action.Text {
		t.Fatal("the message was not rejected")
	}
	a.paysAtAnHonestNode()
}

// The node is honest, and 17 requests fall between two state roots.
func TestARejectedKeyCanBeRepeatedAfterABurstOfPayments(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	c := a.clientOf(a.nodes.honest, a.Pin())
	pay := func(ctx context.Context, key string, usdt int) error {
		_, err := c.Borrow(client.WithIdempotencyKey(ctx, key), a.signer, a.id, client.Payout{Pool: "usdt.eth", Amount: strconv.Itoa(usdt * 1_000_000), To: loanPayee})
		return err
	}
	a.nodes.log.tick()
	if err := pay(t.Context(), "invoice", tooMuch); err == nil {
		t.Fatal("the loan was granted")
	}
	for i := range 16 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		err := pay(ctx, fmt.Sprint("other ", i), 100)
		if cancel(); errors.Is(err, client.ErrUncertified) { // A client may wait for a root instead.
			a.nodes.log.tick()
		} else if err != nil {
			t.Fatal(i, err)
		}
	}
	a.nodes.log.tick()
	for range 2 {
		if err := pay(t.Context(), "invoice", 100); err != nil {
			t.Errorf("the payment was never executed, and its repetition yields: %v", err)
		}
	}
}

func (a hostileAccount) cancel() {
	orPanic(a.Submit(a.t.Context(), a.signer, orPanic(a.Prepare(a.t.Context(), address.Command{Action: address.ActionCancel, Signer: a.signer.ID()}))))
}

func (a hostileAccount) borrowUnder(key string, c conduct) (*client.Request, error) {
	ctx, cancel := context.WithCancel(client.WithIdempotencyKey(a.t.Context(), key))
	defer cancel()
	if a.nodes.behave(c, nil); c.Nonce < -1 { // The client waits for a current nonce.
		defer time.AfterFunc(time.Second, cancel).Stop()
	}
	return a.Borrow(ctx, a.signer, a.id, smallLoan)
}

// The node reports the nonce of an earlier payment with the same terms, so the new message equals the old one.
func TestAKeyDoesNotAdoptAnEarlierPayment(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	orPanic(a.borrowUnder("", conduct{}))
	_, _ = a.borrowUnder("invoice", conduct{Nonce: -1})
	orPanic(a.borrowUnder("invoice", conduct{}))
	a.expectLoans(2)
}

func TestAnOldNonceDoesNotSpoilAKey(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	for range 20 {
		a.cancel()
	}
	orPanic(a.borrow(conduct{}, 200)) // The client has now verified a row with nonce 21.
	_, _ = a.borrowUnder("invoice", conduct{Nonce: -20, Holds: true, Answer: "OK"})
	orPanic(a.borrowUnder("invoice", conduct{}))
	a.expectLoans(2)
}

package client_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

// The only node is honest. One of its responses is slow, while the program makes other requests.
func TestASlowResponseDoesNotEraseAKey(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	var slow atomic.Bool
	read, arrive, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	a.Client = a.clientOf(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/v1/accounts/"+a.id) || !slow.CompareAndSwap(true, false) {
			a.nodes.ServeHTTP(w, r)
			return
		}
		answer := httptest.NewRecorder()
		a.nodes.ServeHTTP(answer, r)
		close(read)
		<-arrive
		_, _ = w.Write(answer.Body.Bytes())
	}), a.Pin())
	g := orPanic(a.Grammar(t.Context()))
	slow.Store(true)
	go func() {
		defer close(done)
		_, _ = a.Prepare(t.Context(), address.Command{Action: address.ActionRepayFromSupply, Signer: a.signer.ID(), Pool: "btc", Amount: g.MaxAmount("btc")})
	}()
	<-read
	for range 17 {
		a.cancel()
	}
	orPanic(a.borrowUnder("invoice", conduct{}))
	close(arrive)
	<-done
	_, _ = a.borrowUnder("invoice", conduct{})
	a.expectLoans(1)
}

// The key is paid while the node is honest.
func TestALowNonceDoesNotEraseAnEarlierKey(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	for range 20 {
		a.cancel()
	}
	orPanic(a.borrowUnder("invoice", conduct{}))
	a.ConfirmWith(a.clientOf(a.nodes.honest, a.Pin()), a.clientOf(a.nodes.honest, a.Pin()))
	a.nodes.behave(conduct{Nonce: -20}, nil)
	brief, cancel := context.WithTimeout(t.Context(), time.Second) // The client waits for a current nonce.
	defer cancel()
	_, _ = a.PreparePayout(brief, address.ActionBorrow, a.signer.ID(), a.id, smallLoan) // It is only a quote.
	_, _ = a.borrowUnder("invoice", conduct{})
	a.expectLoans(1)
}

// The repayment is prepared without a key, so its nonce has no bound.
func TestAKeyGivenOnlyAtSubmissionIsRefused(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	a.nodes.behave(conduct{Nonce: farAhead, Holds: true, Answer: "BAD_NONCE"}, nil)
	g := orPanic(a.Grammar(t.Context()))
	repay := orPanic(a.Prepare(t.Context(), address.Command{Action: address.ActionRepayFromSupply, Signer: a.signer.ID(), Pool: "btc", Amount: g.MaxAmount("btc")}))
	if _, err := a.Submit(client.WithIdempotencyKey(t.Context(), "repayment"), a.signer, repay); err == nil || len(a.nodes.messages()) > 0 {
		t.Fatalf("the message was sent: %v", err)
	}
	a.paysAtAnHonestNode()
}

// A service relays its users' messages, each under a key. Every node is honest.
func TestARelayedMessageWithAKeyDoesNotBlockPayments(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	action := orPanic(a.PreparePayout(t.Context(), address.ActionBorrow, a.signer.ID(), a.id, smallLoan))
	text := strings.Replace(action.Text, "Nonce: 1\n", "Nonce: 1000000000\n", 1)
	unsigned := client.Submission{Text: text, Signed: client.Signed{Scheme: a.signer.Scheme(), Signature: "00"}}
	if _, err := a.SubmitText(client.WithIdempotencyKey(t.Context(), "order"), unsigned, a.id); err == nil {
		t.Fatal("the message was accepted")
	}
	a.paysAtAnHonestNode()
}

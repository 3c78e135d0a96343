package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
)

// fundedCLI returns the command line of an account with 1 BTC.
func fundedCLI(t *testing.T) (*borrower, payeeCLI) {
	t.Helper()
	b := newBorrower(t)
	c := payeeCLI{Cluster: b.Cluster, t: t, account: b.openAccount()}
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	return b, c
}

func TestWithdrawalIsPaidOnceAfterAFalseRejection(t *testing.T) {
	b, c := fundedCLI(t)
	lie := func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/requests" {
			return false
		}
		api.New(b.Cluster, api.Config{History: b.History()}).ServeHTTP(httptest.NewRecorder(), r)
		w.WriteHeader(http.StatusConflict)
		_, _ = io.WriteString(w, `{"status":409,"code":"BAD_NONCE","retryable":false}`)
		return true
	}
	b.intercept.Store(&lie)
	line := "withdraw 0.1 btc --yes --to " + btcPayee
	c.fails(line, "Run the same command again")
	first := newestPayout(c.Cluster)
	c.prints(line, "was executed once") // The node still lies, but its proof cannot.

	c.fails(line, "BAD_NONCE")
	c.fails(strings.Replace(line, "0.1", "0.2", 1), "was executed, so nothing new was signed")
	if last := newestPayout(c.Cluster); last.ID != first.ID+1 {
		t.Errorf("two withdrawals made the payouts %d to %d", first.ID, last.ID)
	}
}

// Releases up to 0.5.0 saved a bare list of submissions.
func TestSentFileOfAnEarlierReleaseIsHonored(t *testing.T) {
	_, c := fundedCLI(t)
	file := os.Getenv("COFFER_WALLET")
	wallet := must(client.LoadWallet(file))
	node, signer := must(client.New(os.Getenv("COFFER_API"), wallet.Pin())), wallet.SignerBTC()
	action := must(node.PreparePayout(t.Context(), address.ActionWithdraw, signer.ID(), "", client.Payout{Pool: "btc", Amount: "10000000", To: btcPayee}))
	signed := must(node.Sign(signer, nil, action))
	writeFile(t, file+".sent", string(must(json.Marshal([]client.Submission{signed}))))
	first := must(node.SubmitText(t.Context(), signed, c.account))

	c.prints("withdraw 0.1 btc --yes --to "+btcPayee, "was executed once")
	if last := newestPayout(c.Cluster); last.ID != first.Outflow || fileExists(file+".sent") {
		t.Errorf("the payouts are %d and %d, or the record is still open", first.Outflow, last.ID)
	}
}

// An opening is rejected, and succeeds with other terms. Once the ledger has forgotten that escrow, the next one must
// not get its account, whose kit is still in the store.
func TestEscrowAfterARejectedOpeningGetsAnUnusedAccount(t *testing.T) {
	c := newEscrowCLI(t)
	node := api.New(c.Cluster, api.Config{History: c.History()})
	rejecting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/requests" {
			node.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(http.StatusConflict)
		_, _ = io.WriteString(w, `{"status":409,"code":"EXPIRED","retryable":false}`)
	}))
	defer rejecting.Close()
	c.fails(strings.Replace(c.openLine(), "10000", "9000", 1)+" --api "+rejecting.URL, "EXPIRED")
	first := c.accountOf(c.openLine())
	c.Wait(72 * time.Hour)
	c.Mine(ledger.Bitcoin, 20_000)
	for range 4 {
		c.Wait(25 * time.Hour)
	}
	if c.View().Escrows.Len() != 0 {
		t.Fatal("the ledger still has the escrow")
	}
	for try := range 2 {
		stdout, _, err := c.run(c.openLine())
		if err != nil || strings.Contains(stdout, first) {
			t.Errorf("attempt %d at the next escrow (the first was %s): %v", try+1, first, err)
		}
	}
}

// The node executes a withdrawal, and sends its false rejection with status 200. The user reads the rejection and repeats.
func TestRejectionWithStatus200IsPaidOnce(t *testing.T) {
	b, c := fundedCLI(t)
	lied := false
	lie := func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/requests" || lied {
			return false
		}
		lied = true
		api.New(b.Cluster, api.Config{History: b.History()}).ServeHTTP(httptest.NewRecorder(), r)
		_, _ = io.WriteString(w, `{"phase":"applied","code":"BAD_NONCE","logIndex":1}`)
		return true
	}
	b.intercept.Store(&lie)
	line := "withdraw 0.1 btc --yes --to " + btcPayee
	stdout, _, err := c.run(line)
	if err == nil && !strings.Contains(stdout, "BAD_NONCE") {
		t.Fatalf("no rejection was shown: %s", stdout)
	}
	first := newestPayout(c.Cluster)
	_, _, _ = c.run(line)
	if last := newestPayout(c.Cluster); last.ID != first.ID {
		t.Errorf("one withdrawal made the payouts %d and %d. The first command ended with %v, and printed:\n%s", first.ID, last.ID, err, stdout)
	}
}

package main

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/queries"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
)

// accrueBitcoinInterest makes a later deposit of BTC lose a satoshi to the rounding of shares.
func accrueBitcoinInterest(c payeeCLI) {
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 300_000_000)
	c.succeeds("borrow 0.5 btc --with eth --to " + btcPayee)
	c.Settle()
	c.Wait(10 * time.Minute)
}

func TestTypedAmountIsNeverExceeded(t *testing.T) {
	b := newBorrower(t)
	c := payeeCLI{Cluster: b.Cluster, t: t, account: b.openAccount()}
	c.Deposit(c.accountOf("account open --with eth"), "usdt.eth", ledger.PurposeSupply, 100_000_000_000)
	accrueBitcoinInterest(c)
	own := c.accountOf("account open --with p2tr")
	c.Deposit(own, "btc", ledger.PurposeSupply, 60_000_000)
	c.prints("position --with p2tr --json", `"supplied":"59999999"`)
	var once sync.Once
	credit := func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/v1/requests" { // Another deposit is credited while the user reads the prompt.
			once.Do(func() { c.Deposit(own, "btc", ledger.PurposeSupply, 100_000_000) })
		}
		return false
	}
	b.intercept.Store(&credit)
	_, _, _ = c.run("withdraw 0.6 btc --with p2tr --yes --to " + btcPayee) // A rejection is as good as 0.6 BTC.
	if o := newestPayout(c.Cluster); fixed.New(60_000_000).Less(o.Gross) {
		t.Errorf("withdraw 0.6 btc pays out %s satoshis", o.Gross)
	}
}

// A node's answer must not turn a typed amount into the whole balance.
func TestWrongBalanceDoesNotChangeATypedAmount(t *testing.T) {
	b := newBorrower(t)
	id := b.openAccount()
	b.Deposit(id, "btc", ledger.PurposeSupply, 100_000_000)
	wrong := func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/accounts/"+id {
			return false
		}
		answer := httptest.NewRecorder()
		api.New(b.Cluster, api.Config{History: b.History()}).ServeHTTP(answer, r)
		maps.Copy(w.Header(), answer.Header())
		w.Header().Del("Content-Length")
		_, _ = io.WriteString(w, strings.ReplaceAll(answer.Body.String(), `"100000000"`, `"999999"`))
		return true
	}
	b.intercept.Store(&wrong)
	b.run("withdraw", "0.01", "btc", "--yes", "--json", "--to", btcPayee)
	if o := newestPayout(b.Cluster); fixed.New(1_000_000).Less(o.Gross) {
		t.Errorf("withdraw 0.01 btc pays out %s satoshis", o.Gross)
	}
}

func TestRepeatedWithdrawalNearTheShownBalance(t *testing.T) {
	for name, deposit := range map[string]uint64{"nearly all of it": 60_000_100, "half of it": 120_000_000} {
		t.Run(name, func(t *testing.T) {
			c, lose := newLendingCLI(t)
			accrueBitcoinInterest(c)
			c.Deposit(c.accountOf("account open --with p2tr"), "btc", ledger.PurposeSupply, deposit)
			line := "withdraw 0.6 btc --with p2tr --yes --to " + btcPayee
			lose.Store(true)
			c.fails(line, "The outcome is not known")
			first := newestPayout(c.Cluster)
			if _, _, err := c.run(line); err != nil {
				t.Errorf("the same command is not recognized: %v", err)
				_, _, _ = c.run(line) // The error says to run it again.
			}
			if second := newestPayout(c.Cluster); second.ID != first.ID {
				t.Errorf("paid twice: %s and %s satoshis", first.Gross, second.Gross)
			}
		})
	}
}

func TestLoanToALinkWithAutomaticReturn(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	c.succeeds("open-loan 0.01 btc --collateral 5000 --collateral-asset usdt.eth --yes --return-to " + ethPayee + " --to bitcoin:" + btcPayee + "?amount=0.01")
}

func TestLinkWithAMaximumFeeNeedsNoQuote(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	c.Tick(24 * time.Hour)
	c.fails("withdraw 0.01 btc --to "+btcPayee, "set --max-fee")
	_, _, plain := c.run("withdraw 0.01 btc --max-fee 0.00001 --to " + btcPayee)
	_, _, err := c.run("withdraw 0.01 btc --max-fee 0.00001 --to bitcoin:" + btcPayee + "?amount=0.01")
	if err != nil && strings.Contains(err.Error(), "set --max-fee") {
		t.Errorf("the error asks for the flag that was given: %v (with a plain address: %v)", err, plain)
	}
}

// Without --max-fee, the same loan is refused because of its surplus.
func TestGenerousMaxFeeDoesNotOverpayALoansLink(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	c.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "btc", Rate: 2_000}})
	stdout, _, err := c.run("open-loan 0.0001 btc --max-fee 0.001 --collateral 5000 --collateral-asset usdt.eth --yes --refund-to " + ethPayee + " --to bitcoin:" + btcPayee + "?amount=0.0001")
	if err != nil {
		t.Log(err)
		return // Refusing is sound.
	}
	_, account, _ := strings.Cut(stdout, "\naccount ")
	c.Deposit(strings.Fields(account)[0], "usdt.eth", ledger.PurposeSupply, 5_100_000_000)
	c.Tick(20 * time.Second)
	c.Settle()
	if o := newestPayout(c.Cluster); fixed.New(10_500).Less(o.Net) {
		t.Errorf("a link for 10000 satoshis was paid %s, at a fee of %s", o.Net, o.Fee)
	}
}

func TestBalanceAboveTheFeeIsNotCalledTooSmall(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 2_000_000)
	c.succeeds("withdraw 0.019991 btc --to " + btcPayee)
	c.Deposit(c.accountOf("account open --with p2tr"), "btc", ledger.PurposeSupply, 2_000_000)
	c.Settle()
	text := c.prints("position")
	_, _, err := c.run("withdraw max btc --max-fee 0.000003 --to " + btcPayee)
	c.Settle()
	if o := newestPayout(c.Cluster); err == nil && o.State == ledger.Paid && strings.Contains(text, "would not cover the payout fee") && !strings.Contains(text, "--max-fee") {
		t.Errorf("%s satoshis were paid at a fee of %s, but position said: %s", o.Net, o.Fee, text)
	}
}

func TestWaitingForADepositThatIsSuspended(t *testing.T) {
	defer func(d time.Duration) { queries.DepositPoll = d }(queries.DepositPoll)
	queries.DepositPoll = time.Millisecond
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	c.set("btc", "supply_cap", "110000000")
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 50_000_000)
	for id, in := range c.View().Inflows.All() {
		if in.Account == c.account && in.Amount == fixed.New(50_000_000) {
			if stdout, stderr, err := c.run("position --deposit " + ledger.DepositTransaction(id)); err == nil {
				t.Errorf("the wait succeeds although the deposit was not supplied:\n%s%s", stdout, stderr)
			}
			return
		}
	}
	t.Fatal("the deposit is unknown")
}

package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

const (
	ethPayee = "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"
	btcPayee = "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080"
)

// newLendingCLI is newPayeeCLI with 100,000 USDT to lend. If lose is set, the node applies the
// next request and its answer does not arrive.
func newLendingCLI(t *testing.T) (_ payeeCLI, lose *atomic.Bool) {
	c, lose := payeeCLI{Cluster: apitest.NewWithKeys(t), t: t}, new(atomic.Bool)
	node := api.New(c.Cluster, api.Config{History: c.History()})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/requests" && lose.CompareAndSwap(true, false) {
			node.ServeHTTP(httptest.NewRecorder(), r)
			_, _ = io.WriteString(w, "{")
			return
		}
		node.ServeHTTP(w, r)
	}))
	t.Cleanup(srv.Close)
	t.Setenv("COFFER_API", srv.URL)
	t.Setenv("COFFER_WALLET", t.TempDir()+"/wallet.json")
	c.succeeds("wallet new")
	c.Deposit(c.accountOf("account open --with eth"), "usdt.eth", ledger.PurposeSupply, 100_000_000_000)
	c.account = c.accountOf("account open")
	return c, lose
}

// accountOf runs a command and returns the account that it prints.
func (c payeeCLI) accountOf(line string) string {
	c.t.Helper()
	stdout, _ := c.succeeds(line)
	return regexp.MustCompile(`(?m)^account +(\w+)`).FindStringSubmatch(stdout)[1]
}

func (c payeeCLI) openLoan() string {
	c.t.Helper()
	return c.accountOf("open-loan 1000 usdt.eth --collateral 0.5 --to " + ethPayee + " --return-to " + btcPayee)
}

func (c payeeCLI) grantedLoan() string {
	c.t.Helper()
	loan := c.openLoan()
	c.Deposit(loan, "btc", ledger.PurposeSupply, 50_000_000)
	c.Tick(20 * time.Second)
	return loan
}

func TestAddressesAreNotPrintedWithoutAWarning(t *testing.T) {
	c, _ := newLendingCLI(t)
	if _, stderr := c.succeeds("account"); !strings.Contains(stderr, "network and token") {
		t.Errorf("an account's addresses are printed without a warning: %q", stderr)
	}
	if stdout, stderr := c.succeeds("position --account " + c.openLoan()); !strings.Contains(stderr, "Bitcoin regtest") {
		t.Errorf("an address is printed without its network:\n%s%s", stdout, stderr)
	}
}

func TestNextStepDoesNotAskForCollateralThatWouldBeSetAside(t *testing.T) {
	c, _ := newLendingCLI(t)
	loan := c.openLoan()
	c.Stop("btc", ledger.FlagFrozen)
	if stdout, _ := c.succeeds("position --account " + loan); strings.Contains(stdout, "Next: send") {
		t.Errorf("the pool is frozen:\n%s", stdout)
	}
}

func TestNextStepDoesNotAskForARepaymentTwice(t *testing.T) {
	c, _ := newLendingCLI(t)
	loan := c.grantedLoan()
	to, _ := c.View().AddressOf(loan, ledger.Ethereum, ledger.PurposeRepay)
	c.Note(nil, nil, map[ledger.AccountID][]client.Sighting{
		loan: {{Chain: ledger.Ethereum, Address: to.Address, Asset: "usdt.eth", TxID: "0xab:0", Amount: "1100000000"}},
	})
	for _, line := range []string{"repay usdt.eth", "position"} {
		if stdout, _ := c.succeeds(line + " --account " + loan); !strings.Contains(stdout, "Next: wait") {
			t.Errorf("%s, with enough on its way:\n%s", line, stdout)
		}
	}
}

func TestNextStepOfALoanThatWasNeverPaidIsToWait(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Say(ledger.KindPause, ledger.Pause{Seconds: 70})
	loan := c.grantedLoan()
	c.Tick(40 * time.Second)
	c.succeeds(fmt.Sprintf("cancel %d --account %s", newestPayout(c.Cluster).ID, loan))
	if stdout, _ := c.succeeds("position --account " + loan); !strings.Contains(stdout, "You need not send anything") {
		t.Errorf("with the interest of the wait left:\n%s", stdout)
	}
	for range 3 {
		c.Prices(map[string]uint64{"btc": 50_000, "eth": 2_500, "usdt.eth": 1})
		c.Settle()
		c.Settle()
	}
	stdout, _ := c.succeeds("position --account " + loan)
	if !strings.Contains(stdout, "not paid out") || strings.Contains(stdout, "Next:") {
		t.Errorf("after the return:\n%s", stdout)
	}
}

func TestPrintedCommandCancelsTheOfferOfASimpleLoan(t *testing.T) {
	c, _ := newLendingCLI(t)
	stdout, _ := c.succeeds("repay-with-collateral max usdt.eth --below 1.15 --restore 1.4 --account " + c.grantedLoan())
	c.succeeds(regexp.MustCompile(`cancel-offer \d+( --\S+ \S+)*`).FindString(stdout))
}

func TestMinimumDepositIsPromisedOnlyIfItWouldBeCredited(t *testing.T) {
	c, _ := newLendingCLI(t)
	promised := func(asset string) bool {
		_, stderr := c.succeeds("deposit-address " + asset)
		return strings.Contains(stderr, "includes fees")
	}
	if !promised("btc") || !promised("usdt.eth") {
		t.Fatal("no minimum is shown")
	}
	if c.Stop("btc", ledger.FlagFrozen); promised("btc") {
		t.Error("a minimum is promised although the pool is frozen")
	}
	c.Tick(3 * time.Hour)
	if _, code := c.View().DepositFee("", "usdt.eth"); code == ledger.OK {
		t.Fatal("the fee is still known")
	}
	if promised("usdt.eth") {
		t.Error("a minimum is promised although the fee is unknown")
	}
}

func TestMaxCountsOnceAfterALostAnswer(t *testing.T) {
	for name, sats := range map[string]uint64{"some is left to borrow": 100_000_000, "none is left": 1_000_000_000} {
		t.Run(name, func(t *testing.T) {
			c, lose := newLendingCLI(t)
			c.Deposit(c.account, "btc", ledger.PurposeSupply, sats)
			line := "borrow max usdt.eth --to " + ethPayee
			lose.Store(true)
			c.fails(line, "Run the same command again")
			before := newestPayout(c.Cluster)
			if stdout, _ := c.succeeds(line); !strings.Contains(stdout, "was executed once") {
				t.Errorf("the same command again:\n%s", stdout)
			}
			if after := newestPayout(c.Cluster); after.ID != before.ID || after.Kind != ledger.OutflowBorrow {
				t.Errorf("the payouts are %+v and %+v", before, after)
			}
		})
	}
}

func TestMaxIsNotTakenForAnEarlierAmount(t *testing.T) {
	c, lose := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	lose.Store(true)
	c.fails("borrow 1000 usdt.eth --to "+ethPayee, "Run the same command again")
	c.fails("borrow max usdt.eth --to "+ethPayee, "was executed, so nothing new was signed")
}

package main

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// newestPayout returns the payout that was created last.
func newestPayout(c *apitest.Cluster) (newest ledger.Outflow) {
	for _, o := range c.View().Outflows.All() {
		if o.Account != "" && o.ID > newest.ID {
			newest = o
		}
	}
	return newest
}

func TestPayeeReceivesTheFullAmount(t *testing.T) {
	b := newBorrower(t)
	b.Deposit(b.openAccount(), "btc", ledger.PurposeSupply, 100_000_000)
	for _, tc := range []struct {
		line  string
		units uint64
	}{
		{"withdraw 0.01 btc --to bitcoin:" + btcPayee + "?amount=0.01", 1_000_000},
		{"withdraw 0.02 btc --fee-on-top --max-fee 0.0001 --to " + btcPayee, 2_000_000},
		{"borrow 500 usdt.eth --fee-on-top --to " + ethPayee, 500_000_000},
	} {
		out := b.run(strings.Fields(tc.line)...)
		if !strings.Contains(out, "Payee receives") || !strings.Contains(out, "Fee on top") {
			t.Errorf("%s does not show the fee on top:\n%s", tc.line, out)
		}
		b.Settle()
		o, asked := newestPayout(b.Cluster), fixed.New(tc.units)
		if least, _ := fixed.Sub(o.Gross, o.MaxFee); o.State != ledger.Paid || o.Net.Less(asked) || least != asked {
			t.Errorf("%s: %s, with %s of %s paid at a maximum fee of %s", tc.line, o.State, o.Net, o.Gross, o.MaxFee)
		}
	}
	out := b.run("open-loan", "1000", "usdt.eth", "--collateral", "0.5", "--to", ethPayee, "--refund-to", btcPayee, "--fee-on-top", "--max-fee", "30")
	if !strings.Contains(out, "Amount: 1030.000000 USDT") {
		t.Errorf("open-loan did not add the fee:\n%s", out)
	}
}

func TestPaymentThatCouldFallShortIsRejected(t *testing.T) {
	c := newPayeeCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 1_000_000)
	link := "bitcoin:" + btcPayee + "?amount=0.01"
	c.fails("withdraw 0.01 btc --fee-on-top --max-fee 0.00001 --to "+link, "0.01 BTC for the payee plus a maximum fee of 0.00001 BTC")
	c.fails("withdraw max btc --fee-on-top --to "+btcPayee, "only to a fixed amount")
	loan := "open-loan 100 usdt.eth --collateral 0.01 --to " + ethPayee
	for _, line := range []string{"claim btc --to ", loan + " --refund-to ", loan + " --return-to ", "liquidate max usdt.eth btc " + c.account + " --to "} {
		c.fails(line+link, "minus the payout fee")
	}
	c.succeeds("payout-list add " + link)
}

// interrupt runs a command and cancels it when it posts its request, which therefore stays pending.
func (b *borrower) interrupt(line ...string) {
	b.t.Helper()
	ctx, cancel := context.WithCancel(b.t.Context())
	defer cancel()
	interrupt := func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/requests" {
			return false
		}
		cancel()
		return true
	}
	b.intercept.Store(&interrupt)
	if out, _ := runCoffer(ctx, line...); !strings.Contains(out, "The outcome is not known") {
		b.t.Fatal(out)
	}
	b.intercept.Store(nil)
}

// The repeated command adds another fee, and must still recognize the request that it signed before.
func TestFeeOnTopIsPaidOnceAfterALostAnswer(t *testing.T) {
	b := newBorrower(t)
	b.Deposit(b.openAccount(), "btc", ledger.PurposeSupply, 100_000_000)
	line := strings.Fields("withdraw 0.01 btc --fee-on-top --to " + btcPayee)
	b.interrupt(line...)
	if out := b.run(append(line, "--max-fee", "0.0001")...); !strings.Contains(out, "executed once") {
		t.Error(out)
	}
}

// Earlier releases did not add the fee to a payment link's amount. They saved the same request as for a plain address.
func TestPaymentLinkIsPaidOnceAfterAnUpgrade(t *testing.T) {
	c, lose := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	lose.Store(true)
	c.fails("withdraw 0.01 btc --to "+btcPayee, "The outcome is not known")
	first := newestPayout(c.Cluster)
	c.fails("withdraw 0.01 btc --to bitcoin:"+btcPayee+"?amount=0.01", "your earlier Withdraw request")
	if second := newestPayout(c.Cluster); second.ID != first.ID {
		t.Errorf("payouts %d and %d were made", first.ID, second.ID)
	}
}

// The user interrupts a payment, and repeats it with --fee-on-top. The pending request deducts the fee from the
// amount, so the second command must not succeed as if the payee received the amount in full.
func TestFeeOnTopIsNotSatisfiedByARequestWithoutIt(t *testing.T) {
	b := newBorrower(t)
	b.Deposit(b.openAccount(), "btc", ledger.PurposeSupply, 100_000_000)
	line := strings.Fields("withdraw 0.01 btc --to " + btcPayee)
	b.interrupt(line...)
	out, code := runCoffer(t.Context(), append(line, "--fee-on-top")...)
	b.Settle()
	if o := newestPayout(b.Cluster); code == 0 && o.Net.Less(fixed.New(1_000_000)) {
		t.Errorf("exit code 0, but the payee receives %s of 1000000 satoshis:\n%s", o.Net, out)
	}
}

// A script repeats the payment of a link, and finds a pending request that deducts the fee. It must not succeed
// unless the invoice is paid in full.
func TestScriptDoesNotPayALinkShort(t *testing.T) {
	b := newBorrower(t)
	b.Deposit(b.openAccount(), "btc", ledger.PurposeSupply, 100_000_000)
	b.interrupt("withdraw", "0.01", "btc", "--to", btcPayee)
	out, code := runCoffer(t.Context(), "withdraw", "0.01", "btc", "--to", "bitcoin:"+btcPayee+"?amount=0.01", "--json")
	b.Settle()
	if o := newestPayout(b.Cluster); code == 0 && o.Net.Less(fixed.New(1_000_000)) {
		t.Errorf("exit code 0, but the payee receives %s of 1000000 satoshis:\n%s", o.Net, out)
	}
}

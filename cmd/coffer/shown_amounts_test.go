package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Before the fee on top, --max-fee was only a ceiling, so a generous one cost nothing.
func TestGenerousMaxFeeIsNotGivenToTheLinksPayee(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	_, stderr, err := c.run("withdraw 0.002 btc --max-fee 0.001 --yes --json --to bitcoin:" + btcPayee + "?amount=0.002")
	if err != nil {
		return // Refusing is sound.
	}
	c.Settle()
	if o := newestPayout(c.Cluster); fixed.New(210_000).Less(o.Net) {
		t.Errorf("a link for 200000 satoshis was paid %s, at a fee of %s; standard error: %q", o.Net, o.Fee, stderr)
	}
}

// The SDK rejects this loan with FEE_DOUBTFUL.
func TestLoanDoesNotOverpayALink(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	c.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "btc", Rate: 2_000}})
	stdout, _, err := c.run("open-loan 0.0001 btc --collateral 5000 --collateral-asset usdt.eth --yes --refund-to " + ethPayee + " --to bitcoin:" + btcPayee + "?amount=0.0001")
	if err != nil {
		t.Log(err)
		return // Refusing is sound.
	}
	c.Deposit(regexp.MustCompile(`(?m)^account +(\w+)`).FindStringSubmatch(stdout)[1], "usdt.eth", ledger.PurposeSupply, 5_100_000_000)
	c.Tick(20 * time.Second)
	c.Settle()
	if o := newestPayout(c.Cluster); o.Net.IsZero() || fixed.New(10_500).Less(o.Net) {
		t.Errorf("a link for 10000 satoshis was paid %s %s (%s), at a fee of %s", o.Net, o.Asset, o.State, o.Fee)
	}
}

// The command never changes a typed amount, so it points to max instead.
func TestBalanceThatIsShownRoundedUpIsWithdrawnWithMax(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	c.succeeds("borrow 0.5 btc --with eth --to " + btcPayee)
	c.Settle()
	c.Wait(10 * time.Minute)
	c.Deposit(c.accountOf("account open --with p2tr"), "btc", ledger.PurposeSupply, 60_000_000)
	c.prints("position --with p2tr", "btc 0.60 BTC all (max)")
	c.fails("withdraw 0.60 btc --with p2tr --to "+btcPayee, "max")
	c.succeeds("withdraw max btc --with p2tr --to " + btcPayee)
}

func TestAllMaxCanBeWithdrawn(t *testing.T) {
	for _, left := range []int{300, 500, 1_000, 1_500, 3_000} {
		c, _ := newLendingCLI(t)
		c.Deposit(c.account, "btc", ledger.PurposeSupply, 2_000_000)
		c.succeeds(fmt.Sprintf("withdraw 0.0%d btc --to %s", 2_000_000-left, btcPayee))
		c.Deposit(c.accountOf("account open --with p2tr"), "btc", ledger.PurposeSupply, 2_000_000)
		c.Settle()
		if !strings.Contains(c.prints("position"), "all (max)") {
			continue
		}
		if _, _, err := c.run("withdraw max btc --to " + btcPayee); err != nil {
			t.Errorf("position calls all %d satoshis withdrawable, but: %v", left, err)
		}
	}
}

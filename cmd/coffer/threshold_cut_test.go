package main

import (
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

func TestThresholdCutIsShown(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	p := ledger.Proposal{Kind: ledger.ProposeSet, Text: "test", Changes: []ledger.Change{
		{Pool: "btc", Name: "lt", Value: "4500"}, {Pool: "btc", Name: "ltv", Value: "4000"},
	}}
	c.Say(ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true, Proposal: &p})
	first := time.UnixMilli(int64(c.View().Millis)).UTC().AddDate(0, 0, 7)
	schedule := "to 45% in steps from " + first.Format(time.RFC3339) + " to " + first.AddDate(0, 0, 34).Format(time.RFC3339)

	c.prints("markets", schedule)
	for _, line := range []string{"borrow 30000 usdt.eth --to " + ethPayee, "position", "show " + c.account, "account"} { // The last one waits for a proof, so interest accrues.
		c.prints(line, schedule, "health factor would then be 0.75", "can be liquidated as soon as")
	}

	// A simple loan is valued by its terms, however much of its collateral has arrived.
	c.prints("open-loan 15000 usdt.eth --collateral 1 --refund-to "+btcPayee+" --to "+ethPayee, schedule, "would then be 1.50")
	for id := range c.View().Loans.All() {
		c.Deposit(id, "btc", ledger.PurposeSupply, 10_000_000)
		c.prints("show "+id, schedule, "would then be 1.50")
	}
}

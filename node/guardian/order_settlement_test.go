package guardian

import (
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// settleOrder has the members deduct an order's payments, and the guardians accept the result.
func (c *bondedCluster) settleOrder(o *Order) {
	c.t.Helper()
	paid, err := c.throughFile(o).Settlement()
	c.ok(err)
	p := ledger.Proposal{Kind: ledger.ProposeSettle, Text: "paid", Settle: &ledger.Settlement{TxID: paid.TxID}}
	for _, pay := range paid.Payments {
		p.Settle.Payments = append(p.Settle.Payments, ledger.Compensation{Account: pay.Account, Sats: pay.Sats})
	}
	c.Stop("", ledger.FlagHalt)
	for range 2 {
		for member := range 3 {
			_, err := c.Member(member).Say(c.t.Context(), ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true, Proposal: &p})
			c.ok(err)
		}
		c.Tick(25 * time.Hour)
	}
	if _, ok := c.View().Settled.Get(paid.TxID); !ok {
		c.t.Fatalf("the order is not settled: %+v", c.View().Decided)
	}
	c.Mine(ledger.Bitcoin, 1+less(c.chain.height(), bitcoinTip(c.View())))
	c.snapshot()
}

func TestSettledPaymentIsNotDeductedAgain(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	c.file(0, who)
	o := c.newSlash(0)
	c.execute(o, 0, 1)
	c.settleOrder(o)
	c.look()
	c.nothingToPay(0)

	c.Deposit(who.account, "btc", ledger.PurposeSupply, wholeCoin/2)
	c.lose()
	c.execute(c.newSlash(0), 0, 1)
	c.received(who, wholeCoin+wholeCoin/2, 0)
}

func TestSettlementChangesNobodysShare(t *testing.T) {
	c := newBondedCluster(t, 3*wholeCoin/8)
	one, two, three := c.supply(wholeCoin), c.supply(wholeCoin), c.supply(wholeCoin)
	c.lose()
	c.file(0, one)
	o := c.newSlash(0)
	c.execute(o, 0, 1)
	c.settleOrder(o)
	c.lose()
	for _, who := range []claimant{two, three} {
		c.file(0, who)
		c.execute(c.newSlash(0), 0, 1)
	}
	for _, who := range []claimant{one, two, three} {
		c.received(who, wholeCoin/2, 2000)
	}
}

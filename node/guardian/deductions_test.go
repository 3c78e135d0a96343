package guardian

import (
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// replay gives a guardian the cluster's newest state, and what its chain node shows of a batch.
// An outcome of 0 means that the node shows no spend of the batch's anchor.
func (c *bondedCluster) replay(g *Guardian, b ledger.Batch, outcome ledger.Outcome) {
	c.t.Helper()
	g.replayed, g.observed = c.View(), nil
	if outcome != 0 {
		spend := chains.SeenSpend{Anchor: b.Anchor, Batch: b.ID, Final: true, Outcome: outcome}
		g.observed = map[string]chains.Observations{b.Chain: {Spends: []chains.SeenSpend{spend}}}
	}
	c.ok(g.recordPayouts())
}

func (c *bondedCluster) replayAll(b ledger.Batch, outcome ledger.Outcome) {
	c.t.Helper()
	for _, g := range c.guardians {
		c.replay(g, b, outcome)
	}
}

func TestPaidWithdrawalIsDeducted(t *testing.T) {
	for name, openInSnapshot := range map[string]bool{"requested before the snapshot": true, "requested after it": false} {
		t.Run(name, func(t *testing.T) {
			c := newBondedCluster(t, wholeCoin)
			who := c.supply(wholeCoin)
			if !openInSnapshot {
				c.lose()
			}
			b := c.withdraw(who, 4_000_000)
			if openInSnapshot {
				c.lose()
			}
			c.replayAll(b, ledger.OutcomePaid)
			c.replayAll(b, 0) // The chain node fails afterwards.
			if claims, err := c.guardians[0].Claims(); err != nil || claims[who.account] != 96_000_000 {
				t.Errorf("claims %v, %v", claims, err)
			}
			c.chain.mine(10)
			c.refuses(1, c.forge(0, func(*Order, *estate) {}, who), "deducts 0 sats")
			c.file(0, who)
			c.execute(c.newSlash(0), 0, 1)
			c.received(who, 96_000_000, 0)

			// A later deposit makes up for the withdrawal, but does not raise the claim.
			c.Deposit(who.account, "btc", ledger.PurposeSupply, wholeCoin)
			c.replayAll(b, 0)
			c.execute(c.newSlash(0), 0, 1)
			c.received(who, wholeCoin, 0)
		})
	}
}

func TestUndecidedWithdrawalIsWithheld(t *testing.T) {
	for name, end := range map[string]func(*bondedCluster, *Guardian, ledger.Batch){
		"until it is cancelled": func(c *bondedCluster, g *Guardian, b ledger.Batch) { c.replay(g, b, ledger.OutcomeSelf) },
		"for 30 days": func(c *bondedCluster, g *Guardian, b ledger.Batch) {
			r, err := g.knownPayouts()
			c.ok(err)
			r.Since[b.Outflows[0]] = time.Now().Add(-withholdFor)
			c.ok(writeJSON(g.at(payoutsFile), r))
			c.replay(g, b, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newBondedCluster(t, wholeCoin)
			who := c.supply(wholeCoin)
			c.lose()
			b := c.withdraw(who, 4_000_000)
			c.Settle() // Thieves attest that it was paid, which no chain node shows.
			if o, _ := c.View().Outflows.Get(b.Outflows[0]); o.State != ledger.Paid {
				t.Fatalf("the payout is %s", o.State)
			}
			c.replayAll(b, 0)
			c.file(0, who)

			// A signer who already knows the result accepts an order that still withholds.
			end(c, c.guardians[1], b)
			c.execute(c.newSlash(0), 0, 1)
			c.received(who, 96_000_000, 0)
			c.nothingToPay(0)

			end(c, c.guardians[0], b)
			c.execute(c.newSlash(0), 0, 1)
			c.received(who, wholeCoin, 0)
			c.nothingToPay(0)
		})
	}
}

// borrower has 50,000 USDT as collateral, which is worth one bitcoin, and some supply in BTC.
func (c *bondedCluster) borrower(sats uint64) claimant {
	c.t.Helper()
	c.supply(2 * wholeCoin)
	who := c.supply(sats)
	c.Deposit(who.account, "usdt.eth", ledger.PurposeSupply, 50_000_000_000)
	return who
}

func (c *bondedCluster) borrow(who claimant, sats uint64) uint64 {
	c.t.Helper()
	c.Tick(time.Minute)
	c.Prices(map[string]uint64{"btc": 50_000, "usdt.eth": 1})
	return c.request(who, address.ActionBorrow, sats)
}

func (c *bondedCluster) owes(who claimant, sats uint64) {
	c.t.Helper()
	claims, err := c.guardians[0].Claims()
	if got := claims[who.account]; err != nil || got > sats || got+2000 < sats {
		c.t.Errorf("the claim is %d sats, expected %d less fees: %v", got, sats, err)
	}
}

// The excess of a repayment is suspended, and the account can take it back without a deduction.
func TestSuspendedPartOfARepaymentOffsetsNoDeduction(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.borrower(4_000_000)
	c.lose()
	c.replayAll(c.withdraw(who, 4_000_000), ledger.OutcomePaid)
	c.Settle()
	c.replayAll(c.planned(c.borrow(who, 100_000)), ledger.OutcomePaid)
	c.Stop("btc", ledger.FlagFrozen)
	c.Deposit(who.account, "btc", ledger.PurposeRepay, 4_100_000)
	c.replayAll(ledger.Batch{}, 0)
	c.owes(who, wholeCoin)

	to, err := address.SplitCAIP10(apitest.BitcoinCAIP2 + ":" + c.newAddress())
	c.ok(err)
	c.submit(who, address.Command{Action: address.ActionClaim, Pool: "btc", To: to, MaxFee: c.View().Grammar().Amount("btc", "10000")})
	c.replayAll(ledger.Batch{}, 0)
	c.owes(who, wholeCoin)
}

// The cover limit does not bound open loans, so thieves could borrow and repay again and again.
func TestRepaidLoanThatIsStillOpenHasNoClaim(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.borrower(4_000_000)
	c.withdraw(who, 4_000_000)
	c.Settle()
	loan := c.borrow(who, 4_000_000)
	c.Deposit(who.account, "btc", ledger.PurposeRepay, 3_000_000)
	c.lose()
	c.owes(who, wholeCoin)

	// If the loan arrives, only the part that was not repaid is deducted.
	c.replayAll(c.planned(loan), ledger.OutcomePaid)
	c.owes(who, wholeCoin-1_000_000)
}

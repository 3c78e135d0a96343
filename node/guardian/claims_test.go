package guardian

import (
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// replayAll gives the guardians the cluster's newest state.
func (c *bondedCluster) replayAll() {
	for _, g := range c.guardians {
		g.replayed = c.View()
	}
}

// The guardians also lack the payout's record, which the ledger has archived.
func TestALaterPayoutNeitherReducesNorDelaysAClaim(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	b := c.withdraw(who, 4_000_000)
	c.Settle()
	c.Tick(26 * time.Hour)
	if _, kept := c.View().Batches.Get(b.ID); kept {
		t.Fatal("the batch was not archived")
	}
	c.replayAll()
	c.file(0, who)
	c.execute(c.newSlash(0), 0, 1)
	c.received(who, wholeCoin, 0)
	c.nothingToPay(0)
}

func TestAnOrderWithADeductionOfRelease4StaysValid(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	c.execute(c.forge(0, func(o *Order, _ *estate) { o.Deducted = map[ledger.AccountID]uint64{who.account: 4_000_000} }, who), 0, 1)
	c.received(who, 96_000_000, 0)
	c.file(0, who)
	c.execute(c.newSlash(0), 0, 1)
	c.received(who, wholeCoin, 0)
	c.nothingToPay(0)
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

// The cover limit does not bound open loans, so thieves could borrow and repay again and again.
func TestRepaidLoanThatIsStillOpenHasNoClaim(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.borrower(4_000_000)
	c.withdraw(who, 4_000_000)
	c.Settle()
	c.borrow(who, 4_000_000)
	c.Deposit(who.account, "btc", ledger.PurposeRepay, 3_000_000)
	c.lose()
	c.owes(who, wholeCoin)
}

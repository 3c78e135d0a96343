package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// dailyFee is 0.5% of 5,000 USD for 144 of 52,560 blocks, in base units of USDT.
const dailyFee = 68_493

type custodianFees struct{ paid, lapsed fixed.Int }

func (c custodyCluster) feesOf(w Wallet) (f custodianFees) {
	for _, e := range c.eventsOf(w, EventCustodianFee) {
		f.paid, f.lapsed = AddCapped(f.paid, Num(e.Amount)), AddCapped(f.lapsed, Num(e.Note))
	}
	return f
}

// earned fails unless a wallet's fees so far are these, apart from rounding.
func (c custodyCluster) earned(w Wallet, paid, lapsed uint64) {
	c.T.Helper()
	f := c.feesOf(w)
	c.within("the paid fees", unitsOf(f.paid), paid, paid+paid/10_000)
	c.within("the lapsed fees", unitsOf(f.lapsed), lapsed, lapsed+lapsed/10_000)
}

func TestCustodianFee(t *testing.T) {
	base := newCustodyCluster(t, func(g *Genesis) { g.Params.DeviationBps = 3_000 })
	base.keep(base.kim)
	for name, test := range map[string]func(c custodyCluster){
		"is paid as supply after each period": func(c custodyCluster) {
			supply, treasury := c.supplied(c.kim, "usdt.eth"), unitsOf(c.State.Treasury("usdt.eth").Balance)
			c.mine(PlacementFeeBlocks - 1)
			c.earned(c.kim, 0, 0)
			c.mine(1)
			c.accrue()
			c.earned(c.kim, dailyFee, 0)
			c.within("the custodian's gain", c.supplied(c.kim, "usdt.eth")-supply, dailyFee, dailyFee)
			c.within("the treasury's cost", treasury-unitsOf(c.State.Treasury("usdt.eth").Balance), dailyFee, dailyFee)
			c.mine(3*PlacementFeeBlocks - 1)
			c.earned(c.kim, 3*dailyFee, 0)
			c.mine(1)
			c.earned(c.kim, 4*dailyFee, 0)
			if events := c.eventsOf(c.kim, EventTreasuryPaid); len(events) > 0 {
				c.T.Errorf("the fee looks like a vote's payment: %+v", events)
			}
		},
		"follows the debt and the price": func(c custodyCluster) {
			c.repay(c.kim, coinSats/2)
			c.btcAt(60_000)
			c.mine(PlacementFeeBlocks)
			c.earned(c.kim, dailyFee*6/10, 0)
		},
		"does not rise when the stablecoin falls": func(c custodyCluster) {
			c.Prices("5000000000000", "250000000000", "80000000")
			c.mine(PlacementFeeBlocks)
			c.earned(c.kim, dailyFee, 0)
		},
		"waits for a stale price": func(c custodyCluster) {
			c.Later(1_000_000)
			c.Mine(Bitcoin, PlacementFeeBlocks)
			c.accrue()
			c.earned(c.kim, 0, 0)
			c.mine(1)
			c.earned(c.kim, dailyFee, 0)
		},
		"waits while the treasury's loans cannot be valued": func(c custodyCluster) {
			c.Accepts(c.alice, c.BorrowUSDT("100000000"))
			c.Settle()
			c.btcAt(30_000)
			c.Mine(Bitcoin, PlacementFeeBlocks)
			c.accrue()
			c.earned(c.kim, 0, 0)
			for range 8 {
				c.btcAt(50_000)
			}
			c.earned(c.kim, dailyFee, 0)
		},
		"lapses during a halt": func(c custodyCluster) {
			c.Voted(StopProposal("", FlagHalt))
			c.mine(PlacementFeeBlocks)
			c.Unhalt()
			c.mine(1)
			c.earned(c.kim, 0, dailyFee)
		},
		"stops at a recall": func(c custodyCluster) {
			c.spend(c.kim)
			c.mine(PlacementFeeBlocks)
			c.earned(c.kim, 0, 0)
		},
		"is paid for the whole term": func(c custodyCluster) {
			c.mine(PlacementTermBlocks - 1)
			c.inPhase(c.kim, PlacementKept, "")
			c.mine(1)
			c.inPhase(c.kim, PlacementDue, RecallTerm)
			c.earned(c.kim, 90*dailyFee, 0)
		},
		"is not paid beyond the term": func(c custodyCluster) {
			c.mine(PlacementTermBlocks + 3*PlacementFeeBlocks)
			c.inPhase(c.kim, PlacementDue, RecallTerm)
			c.earned(c.kim, 90*dailyFee, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := base.fork(t)
			c.fundTreasury(100_000_000)
			test(c)
		})
	}
}

func TestOnlyTheFeeLapsesWhenTheTreasuryIsEmpty(t *testing.T) {
	c := newCustodyCluster(t)
	c.keep(c.kim)
	p := At(&c.State.Pools, "usdt.eth")
	p.Treasury.Paid = c.State.Treasury("usdt.eth").Payable // The deposits' fees were its only income.
	LendingOf(c.State).Pools.Put("usdt.eth", p)
	debt := c.owed(c.kim)
	c.mine(PlacementFeeBlocks)
	c.earned(c.kim, 0, dailyFee)

	c.fundTreasury(50_000)
	c.accrue()
	c.earned(c.kim, 0, dailyFee)
	c.mine(PlacementFeeBlocks)
	c.earned(c.kim, 50_000, 2*dailyFee-50_000)
	c.inPhase(c.kim, PlacementKept, "")
	c.within("the debt", c.owed(c.kim), debt, debt)
}

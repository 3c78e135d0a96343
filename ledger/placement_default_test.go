package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// These tests cover the deadline of a placement, and what follows a default.

// untilDeadline lets time pass until some seconds before a wallet's deadline.
func (c custodyCluster) untilDeadline(w Wallet, seconds uint64) {
	c.T.Helper()
	end := c.placement(w).Deadline - seconds*1000
	c.RunFor((end-c.State.Millis)/1000 - 60)
	c.Tick(end - c.State.Millis)
}

func TestOneOfTwoCustodiansDefaults(t *testing.T) {
	base := newCustodyCluster(t)
	base.keep(base.mallory)
	base.mine(100)
	base.keep(base.kim)
	for why, recall := range map[RecallReason]func(c custodyCluster){
		RecallSpent: func(c custodyCluster) { c.spend(c.mallory) },
		RecallTerm:  func(c custodyCluster) { c.mine(PlacementTermBlocks - 100) }, // She has vanished.
	} {
		t.Run(string(why), func(t *testing.T) {
			c := base.fork(t)
			index, collateral := At(&c.State.Pools, "btc").SupplyIndex, c.supplied(c.mallory, "usdt.eth")
			recall(c)
			c.inPhase(c.mallory, PlacementDue, why)
			c.untilDeadline(c.mallory, 1)
			c.inPhase(c.mallory, PlacementDue, why)
			c.rejects(c.bob, c.liquidation(c.mallory), Healthy)
			c.Tick(16_000)
			c.inPhase(c.mallory, PlacementDefaulted, why)

			// Her positions alone are healthy, so the risk index would not find her.
			if risks := c.State.AtRisk("", 10); len(risks) != 1 || risks[0].Account != c.id(c.mallory) || risks[0].Code != OK {
				t.Errorf("the accounts at risk are %+v", risks)
			}
			c.rejects(c.mallory, c.Payout(address.ActionWithdraw, "usdt.eth", "100000000", PayeeETH, "10000000"), HealthFactor)
			c.liquidate(c.mallory)
			c.inPhase(c.mallory, PlacementEnded, "")
			c.within("her loss of collateral", collateral-c.supplied(c.mallory, "usdt.eth"), 5_250_000_000, 5_250_020_000)
			c.accrue()
			c.inPhase(c.kim, PlacementKept, "")
			if p := At(&c.State.Pools, "btc"); p.SupplyIndex.Less(index) || !p.Deficit.IsZero() || c.State.Stopped() != "" || c.State.Dips.Len() > 0 {
				t.Errorf("the pool is left as %+v, with the halt %q", p, c.State.Stopped())
			}
			c.Backed()
		})
	}
}

func TestDepositorIsReimbursedWithoutPoolCash(t *testing.T) {
	c := newCustodyCluster(t)
	c.keep(c.mallory)
	c.steal(c.mallory)
	c.WithdrawBTC(c.alice, "80000000")
	c.WithdrawBTC(c.bob, At(&c.State.Pools, "btc").Cash.String())
	c.within("the pool's cash", unitsOf(At(&c.State.Pools, "btc").Cash), 0, 0)
	supply, treasury := c.supplied(c.bob, "btc"), unitsOf(c.State.Treasury("usdt.eth").Balance)
	part := c.liquidation(c.mallory)
	part.Amount = c.State.Grammar().Amount("btc", "6000000") // 3,000 USD
	c.Accepts(c.bob, part)
	c.within("the supply that Bob gave", supply-c.supplied(c.bob, "btc"), 6_000_000, 6_000_002)
	c.within("his reimbursement", c.supplied(c.bob, "usdt.eth"), 3_135_000_000, 3_135_000_000)
	c.within("the treasury's part", unitsOf(c.State.Treasury("usdt.eth").Balance)-treasury, 15_000_000, 15_000_000)
	c.inPhase(c.mallory, PlacementDefaulted, RecallSpent)
}

func TestCoinThatReturnsAfterTheLiquidationBecomesSupply(t *testing.T) {
	c := newCustodyCluster(t)
	c.keep(c.mallory)
	c.steal(c.mallory)
	c.liquidate(c.mallory)
	f := c.repay(c.mallory, coinSats)
	c.All(KindInflow, f)
	c.within("her supply", c.supplied(c.mallory, "btc"), coinSats-2, coinSats)
	c.inPhase(c.mallory, PlacementEnded, "")
	c.Backed()
}

func TestPriceJumpBeyondACustodiansCollateralIsBooked(t *testing.T) {
	c := newCustodyCluster(t)
	c.keep(c.mallory)
	c.keep(c.kim)
	c.btcAt(90_000)
	c.btcAt(140_000)
	c.RunFor(60)
	if r := c.liquidate(c.mallory); len(r.BadDebt) != 1 {
		t.Fatalf("the liquidation is %+v", r)
	}
	c.inPhase(c.mallory, PlacementEnded, "")
	c.within("her debt", c.owed(c.mallory), 0, 0)
	if c.accrue(); !Has(&c.State.Dips, c.id(c.kim)) {
		t.Error("an unhealthy account with a kept coin is not at risk")
	}
}

func TestNobodyDefaultsDuringAnOutage(t *testing.T) {
	base := newCustodyCluster(t)
	base.keep(base.kim)
	base.spend(base.kim)
	base.untilDeadline(base.kim, 120)
	stop := func(pool string, flag Flag, seconds uint64) func(custodyCluster) {
		return func(c custodyCluster) {
			c.Voted(StopProposal(pool, flag))
			c.RunFor(seconds)
			lift := LiftProposal(pool, flag)
			if flag == FlagHalt {
				lift.Halt = c.State.HaltCause(pool)
			}
			c.Voted(lift)
		}
	}
	for name, outage := range map[string]func(custodyCluster){
		"a halt":                     stop("", FlagHalt, 2*returnSeconds),
		"a halt that ends before it": stop("", FlagHalt, 30),
		"a pause":                    stop("btc", FlagPaused, 2*returnSeconds),
	} {
		t.Run(name, func(t *testing.T) {
			c := base.fork(t)
			outage(c)
			c.inPhase(c.kim, PlacementDue, RecallSpent)
			c.within("the time that is left", (c.placement(c.kim).Deadline-c.State.Millis)/1000, returnSeconds-600, returnSeconds)
			c.untilDeadline(c.kim, 0)
			c.accrue()
			c.inPhase(c.kim, PlacementDefaulted, RecallSpent)
		})
	}
	for name, outage := range map[string]func(custodyCluster){
		"members who cannot see Bitcoin": func(c custodyCluster) { c.Later(1_000_000); c.RefreshFees() },
		"a cluster that catches up":      func(c custodyCluster) { c.Pass(3_600) },
	} {
		t.Run(name, func(t *testing.T) {
			c := base.fork(t)
			outage(c)
			c.inPhase(c.kim, PlacementDue, RecallSpent)
			c.within("the time that is left", (c.placement(c.kim).Deadline-c.State.Millis)/1000, 60, 135)
			c.untilDeadline(c.kim, 0)
			c.accrue()
			c.inPhase(c.kim, PlacementDefaulted, RecallSpent)
		})
	}
}

func TestEitherRepayAddressMeetsTheDeadline(t *testing.T) {
	base := newCustodyCluster(t)
	base.keep(base.kim)
	rekeyAccounts(base.Cluster)
	base.Rounds(6)
	base.inPhase(base.kim, PlacementKept, "")
	base.spend(base.kim)
	base.untilDeadline(base.kim, 30)
	t.Run("the new address", func(t *testing.T) {
		c := base.fork(t)
		c.repay(c.kim, coinSats)
		c.inPhase(c.kim, PlacementEnded, "")
	})
	t.Run("the retired address", func(t *testing.T) {
		c := base.fork(t)
		sendToRetired(c.Cluster, c.id(c.kim), "btc", PurposeRepay, Decimal(coinSats-5_000))
		c.RunFor(120)
		c.inPhase(c.kim, PlacementDue, RecallSpent)
		c.rejects(c.bob, c.liquidation(c.kim), Healthy)
		c.Mine(Bitcoin, 6)
		c.Rounds(8)
		c.inPhase(c.kim, PlacementEnded, "")
	})
	t.Run("too little at the retired address", func(t *testing.T) {
		c := base.fork(t)
		sendToRetired(c.Cluster, c.id(c.kim), "btc", PurposeRepay, Decimal(coinSats-500_000))
		c.RunFor(120)
		c.inPhase(c.kim, PlacementDefaulted, RecallSpent)
	})
	t.Run("another asset in transit", func(t *testing.T) {
		c := base.fork(t)
		c.All(KindInflow, c.InflowTo(c.id(c.kim), "usdt.eth", PurposeRepay, "9000000000"))
		c.RunFor(120)
		c.inPhase(c.kim, PlacementDefaulted, RecallSpent)
	})
}

func TestCollateralDoesNotCureADefault(t *testing.T) {
	c := newCustodyCluster(t)
	c.keep(c.mallory)
	c.steal(c.mallory)
	if quote, ok := c.State.QuoteTopUp(c.id(c.mallory), "usdt.eth", 15_000, nil); ok {
		t.Errorf("a top-up is quoted: %+v", quote)
	}
	if _, health := c.State.PositionOf(c.id(c.mallory)); health.Code != OK || health.Healthy || !health.HF.IsZero() {
		t.Errorf("the account is shown as %+v", health)
	}
	if quote := c.State.QuoteRepayment(c.id(c.mallory), "btc", nil); quote.Code != OK || quote.Send.Less(fixed.New(coinSats)) {
		t.Errorf("the repayment is quoted as %+v", quote)
	}
	c.All(KindInflow, c.InflowTo(c.id(c.mallory), "usdt.eth", PurposeSupply, "50000000000"))
	c.liquidate(c.mallory)
}

// A defaulted account has no collateral with a threshold, but its liquidation is possible, so its delay has a limit.
func TestDelayOfADefaultIsLimited(t *testing.T) {
	c := newCustodyCluster(t, func(g *Genesis) { g.Params.OutageGraceSeconds = 86_400 })
	c.keep(c.mallory)
	c.steal(c.mallory)
	for start := c.State.Millis; c.State.Millis < start+MaxDelayMillis; c.RunFor(3_600) {
		c.State.ExtendGrace("btc")
		c.rejects(c.bob, c.liquidation(c.mallory), Grace)
	}
	c.RunFor(1_200)
	c.liquidate(c.mallory)
}

package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// These tests follow a placement from its payout to its recall and its end. placement_default_test.go continues
// with its deadline.

func (c custodyCluster) phasesOf(w Wallet) (notes []string) {
	for _, e := range c.eventsOf(w, EventPlacement) {
		notes = append(notes, e.Note)
	}
	return notes
}

// bearsInterest fails unless a wallet's debt grows with time, or does not.
func (c custodyCluster) bearsInterest(w Wallet, want bool) {
	c.T.Helper()
	later := c.State.View()
	later.Millis += 365 * core.DayMillis
	if now, then := c.owed(w), unitsOf(LendingOf(later).OwedIn(c.id(w), "btc")); (then > now) != want {
		c.T.Errorf("a debt of %d sat becomes %d sat in a year", now, then)
	}
}

// inflate raises the pool's borrow index well above 1, so that shares and satoshis differ.
func (c custodyCluster) inflate() {
	c.T.Helper()
	c.Accepts(c.mallory, c.Payout(address.ActionBorrow, "btc", "10000000", PayeeBTC(1), "10000"))
	c.Settle()
	waitForDelay(c.Cluster, 10*365*86_400)
	c.repay(c.mallory, c.owed(c.mallory)+10)
	c.RunFor(120)
	if index := At(&c.State.Pools, "btc").BorrowIndex; index.Less(Num("1050000000000000000000000000")) {
		c.T.Fatalf("the borrow index is only %s", index)
	}
}

func TestCustodianJoinsEarnsAndLeaves(t *testing.T) {
	c := newCustodyCluster(t)
	c.fundTreasury(1_000_000)
	c.Deposit(c.id(c.kim), "btc", PurposeSupply, "100000") // It pays the network fees.
	collateral := c.supplied(c.kim, "usdt.eth")
	c.Accepts(c.kim, c.request(c.kim, coinSats))
	c.bearsInterest(c.kim, true)
	c.Tick(1000)
	b := c.Payment()
	c.All(KindSpent, c.SpentFact(b))
	c.inPhase(c.kim, PlacementSending, "")
	c.Pay(b)

	p, tx := c.placement(c.kim), b.Newest().Bitcoin
	i := slices.IndexFunc(tx.Outputs, func(out batches.BitcoinOut) bool { return out.Address == c.kim.ID.Address })
	if p.Phase != PlacementKept || p.Outpoint != custody.Outpoint(tx.TxID(), i) || p.Sats != tx.Outputs[i].Sats {
		t.Fatalf("the placement is %+v, and its transaction %+v", p, tx)
	}
	c.bearsInterest(c.kim, false)
	debt := c.owed(c.kim)
	c.mine(PlacementFeeBlocks)
	c.within("the debt after a day", c.owed(c.kim), debt, debt)
	if quote, code := c.State.FullRepay(c.id(c.kim), "btc", 86_400); code != OK || unitsOf(quote) != debt {
		t.Errorf("repaying %d sat is quoted as %s: %s", debt, quote, code)
	}

	c.repay(c.kim, p.Sats-500)
	if a := At(&c.State.Accounts, c.id(c.kim)); a.Indebted() || len(c.State.Decided) > 0 {
		t.Errorf("the account is left with %+v, after %d votes", a.Positions, len(c.State.Decided))
	}
	c.within("the earnings", c.supplied(c.kim, "usdt.eth")-collateral, dailyFee*99/100-1, dailyFee)
	all := c.Payout(address.ActionWithdraw, "usdt.eth", "0", PayeeETH, "10000000")
	all.Amount = c.State.Grammar().MaxAmount("usdt.eth")
	c.Accepts(c.kim, all)
	if got := c.phasesOf(c.kim); !slices.Equal(got, []string{"SENDING", "KEPT", "ENDED"}) {
		t.Errorf("the phases were %q", got)
	}
	c.Backed()
}

func TestEachCustodianGetsTheirOwnOutput(t *testing.T) {
	c := newCustodyCluster(t)
	c.Accepts(c.alice, c.Payout(address.ActionWithdraw, "btc", "2000000", c.kim.ID.Address, "10000")) // A gift to the same address.
	c.Accepts(c.kim, c.request(c.kim, coinSats))
	c.Accepts(c.mallory, c.request(c.mallory, coinSats/2))
	c.Settle()
	c.Settle()
	c.within("Kim's coin", c.placement(c.kim).Sats, coinSats-10_000, coinSats)
	c.within("Mallory's coin", c.placement(c.mallory).Sats, coinSats/2-10_000, coinSats/2)
}

func TestRefundEndsAPlacement(t *testing.T) {
	c := newCustodyCluster(t)
	c.Accepts(c.kim, c.request(c.kim, coinSats))
	c.Accepts(c.kim, address.Command{Action: address.ActionCancelOutflow, Outflow: c.placement(c.kim).Outflow})
	c.inPhase(c.kim, PlacementEnded, "")
	c.within("the debt", c.owed(c.kim), 0, 0)
	c.keep(c.kim)
}

func TestSpendNeedsAQuorumOnTheKeptCoin(t *testing.T) {
	c := newCustodyCluster(t)
	c.Accepts(c.kim, c.request(c.kim, coinSats))
	c.All(KindPlacementSpent, c.spentFact(c.kim))
	c.inPhase(c.kim, PlacementSending, "")
	c.Settle()
	c.keep(c.mallory)
	tallies := c.State.Tally.Len()
	c.All(KindPlacementSpent, PlacementSpent{Account: c.id(c.kim), Outpoint: c.placement(c.mallory).Outpoint})
	c.All(KindPlacementSpent, PlacementSpent{Account: c.id(c.alice)})
	if c.State.Tally.Len() != tallies {
		t.Error("the ledger counts attestations of coins that are not kept")
	}
	c.Some(2, KindPlacementSpent, c.spentFact(c.kim))
	c.Some(2, KindPlacementSpent, c.spentFact(c.kim))
	c.inPhase(c.kim, PlacementKept, "")
	c.Say(2, KindPlacementSpent, c.spentFact(c.kim))
	c.inPhase(c.kim, PlacementDue, RecallSpent)

	deadline := c.placement(c.kim).Deadline
	c.accrue()
	c.All(KindPlacementSpent, c.spentFact(c.kim))
	c.within("the deadline after further attestations", c.placement(c.kim).Deadline, deadline, deadline)
	c.inPhase(c.mallory, PlacementKept, "")
}

// The attestation names no block, so a member who has joined long after the spend completes its quorum.
func TestReplacedMemberAttestsAnOldSpend(t *testing.T) {
	c := newCustodyCluster(t)
	c.keep(c.kim)
	c.mine(200)
	dead, in := c.members()[1], newcomer(7)
	live := c.members(dead)
	c.wait(20_000, dead)
	c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: dead, Row: c.State.Epoch().Row(), Urgent: true}), live)
	c.wait(6_000, dead)
	c.reshare()
	c.inForce(live)
	c.proveTests()
	c.each(live[:2], KindPlacementSpent, c.spentFact(c.kim))
	c.by(dead, KindPlacementSpent, c.spentFact(c.kim))
	c.inPhase(c.kim, PlacementKept, "")
	c.by(in.ID, KindPlacementSpent, c.spentFact(c.kim))
	c.inPhase(c.kim, PlacementDue, RecallSpent)
}

func TestGiftsToACustodianCountForNothing(t *testing.T) {
	c := newCustodyCluster(t)
	c.keep(c.kim)
	if _, watched := c.State.WatchedAt(Bitcoin, c.kim.ID.Address); watched || Has(&c.State.Coins, c.placement(c.kim).Outpoint) {
		t.Fatal("the cluster counts the custodian's address or coin as its own")
	}
	debt, gift := c.owed(c.kim), c.InflowTo(c.id(c.kim), "btc", PurposeRepay, "10000000")
	gift.Address = c.kim.ID.Address
	for i := range c.Keys {
		c.Say(i, KindInflow, gift)
	}
	c.Accepts(c.bob, c.Payout(address.ActionWithdraw, "btc", "1000000", c.kim.ID.Address, "10000"))
	c.Settle()
	c.inPhase(c.kim, PlacementKept, "")
	c.within("the debt", c.owed(c.kim), debt, debt)

	c.spend(c.kim)
	if c.accrue(); c.State.Stopped() != "" || c.State.HaltOf("btc") != "" || !At(&c.State.Pools, "btc").Deficit.IsZero() {
		t.Errorf("the spend has halted %q and %q", c.State.Stopped(), c.State.HaltOf("btc"))
	}
	c.Backed()
}

func TestTimelyRepaymentCostsOnlyInterest(t *testing.T) {
	c := newCustodyCluster(t)
	c.inflate()
	c.keep(c.kim)
	collateral, debt := c.supplied(c.kim, "usdt.eth"), c.owed(c.kim)
	c.within("the debt at the zero rate", debt, coinSats, coinSats+3)
	c.spend(c.kim)
	c.within("the debt at the recall", c.owed(c.kim), debt, debt+2)
	c.bearsInterest(c.kim, true)
	c.RunFor(returnSeconds - 120)
	c.rejects(c.bob, c.liquidation(c.kim), Healthy)
	c.within("the debt with interest", c.owed(c.kim), debt+3, debt+10) // The rate is 0.8% a year.
	c.repay(c.kim, c.owed(c.kim))
	c.RunFor(240)
	c.inPhase(c.kim, PlacementEnded, "")
	c.within("the collateral", c.supplied(c.kim, "usdt.eth"), collateral, collateral)
}

func TestSmallRestOfAPlacementIsAnOrdinaryLoan(t *testing.T) {
	base := newCustodyCluster(t)
	base.keep(base.kim)
	for phase, reach := range map[PlacementPhase]func(custodyCluster, Wallet){
		PlacementKept: func(custodyCluster, Wallet) {}, PlacementDue: custodyCluster.spend, PlacementDefaulted: custodyCluster.steal,
	} {
		t.Run(string(phase), func(t *testing.T) {
			c := base.fork(t)
			reach(c, c.kim)
			c.repay(c.kim, c.owed(c.kim)-coinSats/20)
			c.inPhase(c.kim, phase, c.placement(c.kim).Reason)
			c.repay(c.kim, 1_000)
			c.inPhase(c.kim, PlacementEnded, "")
			c.within("the rest", c.owed(c.kim), 499_000, 499_003)
			c.bearsInterest(c.kim, true)
			c.RunFor(returnSeconds + 15)
			c.rejects(c.bob, c.liquidation(c.kim), Healthy)
		})
	}
	t.Run("the smallest coin", func(t *testing.T) {
		c := base.fork(t)
		c.Accepts(c.mallory, c.request(c.mallory, MinPlacementSats))
		c.Settle()
		c.repay(c.mallory, c.owed(c.mallory)-100_000)
		c.inPhase(c.mallory, PlacementKept, "")
		c.repay(c.mallory, 1_000)
		c.inPhase(c.mallory, PlacementEnded, "")
	})
}

func TestHighUtilizationRecallsAllCoins(t *testing.T) {
	c := newCustodyCluster(t)
	c.keep(c.kim)
	c.keep(c.mallory)
	c.WithdrawBTC(c.alice, "43300000") // The utilization becomes 29.99%.
	c.accrue()
	c.inPhase(c.kim, PlacementKept, "")
	c.WithdrawBTC(c.alice, "100000")
	c.accrue()
	for _, w := range []Wallet{c.kim, c.mallory} {
		c.inPhase(w, PlacementDue, RecallUtilization)
		c.bearsInterest(w, true)
	}
}

func TestUtilizationAboveTheOptimumRecallsACoin(t *testing.T) {
	c := newCustodyCluster(t)
	c.keep(c.kim)
	c.Voted(SetProposal("btc", "opt", "900"))
	c.accrue()
	c.inPhase(c.kim, PlacementDue, RecallUtilization)
}

func TestInflatingThePoolGivesNoFreeLoan(t *testing.T) {
	c := newCustodyCluster(t)
	c.Deposit(c.id(c.kim), "usdt.eth", PurposeSupply, "100000000000")
	accomplice := BTCWallet(9)
	c.Deposit(c.Open(accomplice), "btc", PurposeSupply, "400000000")
	c.RefreshFees()
	c.Accepts(c.kim, c.request(c.kim, 100_000_000))
	c.Settle()
	c.accrue()
	c.inPhase(c.kim, PlacementKept, "")
	c.WithdrawBTC(accomplice, "400000000")
	c.accrue()
	c.inPhase(c.kim, PlacementDue, RecallUtilization)
}

// A settlement from supply is computed at the pool's borrow index, so it must end the zero rate first.
func TestSettlementRecallsAKeptCoin(t *testing.T) {
	base := newCustodyCluster(t, func(g *Genesis) { g.Pools[0].SameAsset = true })
	base.inflate()
	base.keep(base.kim)
	sats := func(units string) address.Amount { return base.State.Grammar().Amount("btc", units) }
	for name, settle := range map[string]func(c custodyCluster){
		"a liquidation": func(c custodyCluster) {
			c.rejects(c.bob, c.liquidation(c.kim), Healthy)
			c.btcAt(90_000)
			c.RunFor(60)
			part := c.liquidation(c.kim)
			part.Amount = sats("4000000")
			c.Accepts(c.bob, part)
			e, _ := c.Event(EventLiquidated)
			if _, err := ExplainLiquidation(Must(ParseLiquidation(e.Note))); err != nil {
				c.T.Error(err)
			}
		},
		"a filled offer": func(c custodyCluster) {
			terms := address.OfferTerms{DiscountBps: 100, MinPrice: sats("0"), Until: int64(c.State.Time() + 3600)}
			c.Accepts(c.kim, address.Command{Action: address.ActionRepayWithCollateral, Amount: sats("4000000"), Pool: "btc", CollateralPool: "usdt.eth", Terms: terms})
			c.inPhase(c.kim, PlacementKept, "")
			offer := c.State.OffersOf(c.id(c.kim))[0]
			if offer.Code != OK || offer.Repaid != fixed.New(4_000_000) {
				c.T.Errorf("the offer is shown as %+v", offer)
			}
			fill := c.liquidation(c.kim)
			fill.Action, fill.Offer = address.ActionFillOffer, offer.ID
			c.Accepts(c.bob, fill)
		},
		"a repayment from supply": func(c custodyCluster) {
			repay := address.Command{Action: address.ActionRepayFromSupply, Pool: "btc", Amount: sats("4000000")}
			c.rejects(c.kim, repay, InsufficientBalance)
			c.Deposit(c.id(c.kim), "btc", PurposeSupply, "5000000")
			c.inPhase(c.kim, PlacementKept, "")
			c.Accepts(c.kim, repay)
		},
		"a rescue": func(c custodyCluster) {
			c.Deposit(c.id(c.kim), "btc", PurposeSupply, "4000000")
			c.btcAt(100_000)
			c.inPhase(c.kim, PlacementKept, "")
			c.btcAt(135_000)
			c.RunFor(30)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := base.fork(t)
			settle(c)
			c.inPhase(c.kim, PlacementDue, RecallSettlement)
			c.within("the debt", c.owed(c.kim), 6_000_000, 6_000_010)
			c.Restart()
		})
	}
}

func TestSupplyCannotSettleADebtAtTheZeroRate(t *testing.T) {
	c := newCustodyCluster(t, func(g *Genesis) { g.Pools[0].SameAsset = true })
	c.keep(c.kim)
	c.keep(c.mallory)
	c.Deposit(c.id(c.mallory), "btc", PurposeSupply, "4000000")
	c.btcAt(95_000)
	c.RunFor(60)
	if _, code := LendingOf(c.State.View()).Liquidate(c.id(c.bob), c.id(c.kim), "btc", "usdt.eth", fixed.Max); code != NotAllowed {
		t.Errorf("a liquidation without a recall is %s", code)
	}
	if _, code := LendingOf(c.State.View()).RepayFromSupply(c.id(c.mallory), "btc", fixed.Int{}, true); code != NotAllowed {
		t.Errorf("a repayment from supply without a recall is %s", code)
	}
}

func TestReversedReturnIsOwedOnce(t *testing.T) {
	base := newCustodyCluster(t)
	base.keep(base.kim)
	debt := base.owed(base.kim)
	reverse := func(c custodyCluster, sats uint64, meanwhile PlacementPhase) {
		f := c.InflowTo(c.id(c.kim), "btc", PurposeRepay, Decimal(sats))
		c.All(KindInflow, f)
		c.inPhase(c.kim, meanwhile, "")
		for range 2 {
			for i := range c.Keys {
				c.Say(i, KindReversed, ReversedFact{ID: f.ID, Block: f.Block})
			}
		}
		c.within("the debt", c.owed(c.kim), debt, debt+1)
	}
	t.Run("the whole coin", func(t *testing.T) {
		c := base.fork(t)
		reverse(c, debt, PlacementEnded)
		c.inPhase(c.kim, PlacementEnded, "")
		c.bearsInterest(c.kim, true)
	})
	t.Run("a stranger's gift", func(t *testing.T) { // It must not cost the custodian their placement.
		c := base.fork(t)
		reverse(c, 20_000, PlacementKept)
		c.inPhase(c.kim, PlacementKept, "")
	})
}

// recovering returns the cluster in a disaster recovery.
func (c custodyCluster) recovering() custodyCluster {
	c.quenched()
	c.refreshed()
	return c
}

func (c custodyCluster) debit(w Wallet, sats uint64) {
	c.T.Helper()
	debited(c.Cluster, OutflowAct{Account: c.id(w), Asset: "btc", Amount: fixed.New(sats), TxID: "lost"})
}

func TestLostRequestForCustodyIsAnOrdinaryDebt(t *testing.T) {
	c := newCustodyCluster(t).recovering()
	c.debit(c.kim, coinSats)
	c.inPhase(c.kim, PlacementEnded, "")
	c.within("the debt", c.owed(c.kim), coinSats, coinSats+1)
	c.bearsInterest(c.kim, true)
}

func TestRecordedPayoutOfACustodianIsDue(t *testing.T) {
	c := newCustodyCluster(t)
	c.Accepts(c.kim, c.request(c.kim, coinSats))
	c.recovering().Agreed(ProposeLeaveHold, recordPaid(At(&c.State.Outflows, c.placement(c.kim).Outflow)))
	c.inPhase(c.kim, PlacementDue, RecallUnbacked)
	c.bearsInterest(c.kim, true)
}

// The lost history has lent the account further bitcoin, for which the ledger knows no coin.
func TestNewDebtOfACustodianIsNotFree(t *testing.T) {
	base := newCustodyCluster(t)
	for name, take := range map[string]func(custodyCluster){
		"while the coin is kept": func(c custodyCluster) { c.keep(c.kim) },
		"while the coin is sent": func(c custodyCluster) {
			c.Accepts(c.kim, c.request(c.kim, coinSats))
			c.Tick(1000)
			c.All(KindSpent, c.SpentFact(c.Payment()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := base.fork(t)
			take(c)
			c.recovering().debit(c.kim, 2_000_000)
			if p := c.placement(c.kim); p.Phase == PlacementSending {
				c.Pay(c.BatchOf(p.Outflow))
			}
			c.inPhase(c.kim, PlacementDue, RecallUnbacked)
			c.within("the debt", c.owed(c.kim), 12_000_000, 12_000_010)
			c.bearsInterest(c.kim, true)
		})
	}
}

// A replica that is restored in any phase computes the same results as one that has kept running.
func TestPlacementSurvivesASnapshot(t *testing.T) {
	c := newCustodyCluster(t)
	c.inflate()
	c.Accepts(c.kim, c.request(c.kim, coinSats))
	for _, step := range []struct {
		from PlacementPhase
		next func()
	}{
		{PlacementSending, c.Settle},
		{PlacementKept, func() { c.mine(PlacementFeeBlocks); c.spend(c.kim) }},
		{PlacementDue, func() { c.Live(returnSeconds*1000 + 15_000) }},
		{PlacementDefaulted, func() { c.liquidate(c.kim) }},
	} {
		c.inPhase(c.kim, step.from, c.placement(c.kim).Reason)
		replica, applied := Restored(t, c.State), len(c.Log)
		step.next()
		for _, entry := range c.Log[applied:] {
			replica.Execute(entry)
		}
		if replica.Head != c.State.Head || RootOf(replica) != RootOf(c.State.View()) {
			t.Fatalf("a replica that was restored in the phase %s has diverged", step.from)
		}
	}
	c.inPhase(c.kim, PlacementEnded, "")
}

func TestCheckFindsInvalidPlacements(t *testing.T) {
	c := newCustodyCluster(t)
	c.keep(c.kim)
	c.keep(c.mallory)
	c.spend(c.mallory)
	for name, tc := range map[string]struct {
		from, to Wallet
		change   func(*Placement)
	}{
		"no coin":                {c.kim, c.kim, func(p *Placement) { p.Outpoint = "" }},
		"debt above the coin's":  {c.kim, c.kim, func(p *Placement) { p.Principal = fixed.New(coinSats / 2) }},
		"the wrong rate":         {c.kim, c.mallory, func(*Placement) {}},
		"no deadline":            {c.mallory, c.mallory, func(p *Placement) { p.Deadline = 0 }},
		"no debt":                {c.mallory, c.bob, func(*Placement) {}},
		"a payout that was paid": {c.mallory, c.mallory, func(p *Placement) { p.Phase = PlacementSending }},
		"an ended one":           {c.mallory, c.mallory, func(p *Placement) { p.Phase = PlacementEnded }},
	} {
		s, p := c.State.View(), c.placement(tc.from)
		tc.change(&p)
		if PlacementRows(&s.Placements).Put(c.id(tc.to), p); s.Check() == nil {
			t.Errorf("Check accepts a placement with %s", name)
		}
	}
}

package ledger

import (
	"fmt"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// These tests follow borrowers and depositors through a key rotation in which nobody is faulty and no
// key has leaked.

// rotatedLoan is dipped with a pool of ether, after a rotation whose moves are final.
func rotatedLoan(t *testing.T) (c *cluster, lender, borrower wallet) {
	t.Helper()
	c, lender, borrower = dipped(t, btcSound, underRules(4), soon, withEtherPool)
	c.rekeyAccounts()
	c.rounds(6)
	return c, lender, borrower
}

func withEtherPool(g *Genesis) {
	ether := g.Pools[0]
	ether.Asset = "eth"
	g.Pools = slices.Insert(g.Pools, 1, ether)
}

// sendToRetired has a deposit to an account's address under the first keys attested.
func (c *cluster) sendToRetired(id AccountID, asset string, purpose Purpose, units string) InflowFact {
	c.t.Helper()
	c.mine(c.s.Pools.at(asset).Chain, 1)
	f := c.inflowTo(id, asset, purpose, units)
	f.Address = custodyOf(c.s).AddressesUnder(1, id, f.Chain, purpose)[0].Address
	if asset == "eth" {
		f.ID = NativeID(f.Address, f.Height)
	}
	c.all(KindInflow, f)
	return f
}

// protectedUntilCredited pays all batches, and fails if the loan can be liquidated meanwhile.
func (c *cluster) protectedUntilCredited(f InflowFact, lender, borrower wallet) {
	c.t.Helper()
	for range 8 {
		for _, step := range []func(){func() { c.mine(f.Chain, 6) }, c.refreshFees, c.settle} {
			if step(); c.wouldLiquidate(lender, borrower) == OK {
				c.t.Fatalf("the loan can be liquidated while its deposit is %+v", c.s.Inflows.at(f.ID))
			}
		}
	}
	if in := c.s.Inflows.at(f.ID); in.State != InflowCredited {
		c.t.Errorf("the deposit is %+v", in)
	}
}

func TestDepositToARetiredAddressProtectsALoan(t *testing.T) {
	for asset, deposit := range map[string]struct {
		units   string
		purpose Purpose
	}{"btc": {"20000000", PurposeSupply}, "eth": {"4000000000000000000", PurposeSupply}, "usdt.eth": {"10000000000", PurposeRepay}} {
		t.Run(asset, func(t *testing.T) {
			c, lender, borrower := rotatedLoan(t)
			f := c.sendToRetired(accountOf(c, borrower), asset, deposit.purpose, deposit.units)
			c.btcAt(btcLow)
			c.protectedUntilCredited(f, lender, borrower)
		})
	}
}

// The deposit would raise the health factor to 0.985, at which only half of the debt can be closed.
// At the account's newest address, it does so as soon as it is final.
func TestCollateralAtARetiredAddressLimitsALiquidation(t *testing.T) {
	c, lender, borrower := rotatedLoan(t)
	id := accountOf(c, borrower)
	seized := func(c *cluster, generation uint64) uint64 {
		c.sendUnder(generation, id, "btc", PurposeSupply, n("6000000"))
		c.mine(Bitcoin, 6)
		c.btcAt(btcLow)
		for range 6 {
			c.refreshFees()
		}
		after, code := c.largestLiquidation(lender, id)
		if code == Grace { // The liquidation waits for the move, but no longer.
			c.rounds(8)
			c.mine(Bitcoin, 6)
			c.btcAt(btcLow)
			after, code = c.largestLiquidation(lender, id)
		}
		if code != OK {
			t.Fatalf("generation %d: the liquidation is rejected with %s", generation, code)
		}
		return unitsOf(lendingOf(c.s).SuppliedIn(id, "btc")) - unitsOf(lendingOf(after).SuppliedIn(id, "btc"))
	}
	if newest, retired := seized(c.apart(), 2), seized(c, 1); retired > newest+newest/100 {
		t.Errorf("%d sat are seized after a deposit to the retired address, and %d after one to the newest", retired, newest)
	}
}

// The borrower repays in full to the address that the cluster shows. The rotation cancels its sweep.
func TestRepaymentProtectsALoanWhenARotationCancelsItsSweep(t *testing.T) {
	c, lender, borrower := dipped(t, btcSound, underRules(4), soon)
	f := c.inflowTo(accountOf(c, borrower), "usdt.eth", PurposeRepay, "37100000000")
	c.all(KindInflow, f)
	c.mine(Ethereum, 12)
	sweep := func() Outflow { return c.s.Outflows.at(c.s.Inflows.at(f.ID).Outflow) }
	for range 4 {
		if c.tick(1000); sweep().Batch == 0 {
			for _, gas := range c.payments() {
				c.pay(gas)
			}
		}
	}
	c.rekeyAccounts()
	c.btcAt(btcLow)
	c.wantLiquidation("while the sweep is open", Grace, lender, borrower)
	b := c.s.Batches.at(sweep().Batch)
	if !b.Newest().Cancels() {
		t.Fatalf("the sweep is not being cancelled: %+v", b)
	}
	spent, final := c.spentFact(b), c.finalFact(b, OutcomeSelf)
	c.all(KindSpent, spent)
	c.mine(Ethereum, 12)
	c.all(KindFinal, final)
	c.wantLiquidation("when the cancellation is final", Grace, lender, borrower)
}

// numberedLoan has a loan of 37,000 USDT against 1 BTC after a rotation.
type numberedLoan struct {
	*numberedChains
	borrower wallet
}

func newNumberedLoan(t *testing.T) numberedLoan {
	t.Helper()
	c := numberedLoan{newNumberedChains(t), btcWallet(2)}
	c.refreshFees()
	c.accepts(c.borrower, c.borrowUSDT("37000000000"))
	c.settle()
	c.account = accountOf(c.cluster, c.borrower)
	c.rekey()
	c.rest()
	return c
}

// curableAtLowPrice reports whether the coins held for the borrower would save the loan at btcLow.
func (c numberedLoan) curableAtLowPrice() bool {
	s := c.s.View()
	p := s.Prices.at("btc")
	p.Low, p.High = n(btcLow), n(btcLow)
	s.Prices.put("btc", p)
	why, _ := s.LiquidationDelay(c.account)
	h, _ := s.Health(c.account)
	return why == DelayDeposit || h.Healthy()
}

var numberedTopUps = map[string]uint64{"sol": 100_000_000_000, "usdc.sol": 15_000_000_000, "icp": 300_000_000_000, "usdc.icp": 15_000_000_000}

// The chain drops the first sweep's transactions, as it does when it is congested.
func TestDepositAtARetiredAddressProtectsALoanAfterItsSweepHasExpired(t *testing.T) {
	t.Parallel()
	for _, asset := range numberedAssets {
		t.Run(asset, func(t *testing.T) {
			c := newNumberedLoan(t)
			if c.curableAtLowPrice() {
				t.Fatal("the loan needs no deposit")
			}
			c.withhold()
			f := c.depositUnder(1, asset, numberedTopUps[asset])
			batch := func() Batch { return c.s.Batches.at(c.s.Outflows.at(c.s.Inflows.at(f.ID).Outflow).Batch) }
			c.until("the sweep is open", func() bool { return batch().ID != 0 })
			for c.s.Millis <= batch().Newest().Deadline {
				c.time(5_000)
			}
			if !c.curableAtLowPrice() {
				t.Fatal("the deposit does not protect the loan while its sweep is open")
			}
			c.some(3, KindFinal, FinalFact{Batch: batch().ID, Body: batch().Newest().Body, Outcome: OutcomeExpired})
			if !c.curableAtLowPrice() {
				t.Errorf("the deposit no longer protects the loan: %+v", c.s.Inflows.at(f.ID))
			}
		})
	}
}

// For 40 minutes, no transaction of the cluster reaches its chain. That must not raise the minimum of
// the next sweep, or a longer outage would strand the deposits.
func TestDepositAtARetiredAddressIsCreditedAfterAnOutage(t *testing.T) {
	t.Parallel()
	c := newNumberedChains(t)
	c.rekey()
	c.rest()
	c.withhold()
	var deposits []InflowFact
	for i, units := range []uint64{300_000_000, 100_000_000, 15_000_000, 15_000_000} {
		deposits = append(deposits, c.depositUnder(1, numberedAssets[i], units))
	}
	for end := c.s.Millis + 40*60_000; c.s.Millis < end; {
		c.step()
	}
	c.deliver()
	for _, f := range deposits {
		if in := c.s.Inflows.at(f.ID); in.Reverts != 0 {
			t.Errorf("%d expired sweeps of %s count as reverted", in.Reverts, f.Asset)
		}
		c.untilCredited(f)
	}
}

// untilCredited allows for the longest pause after an expired sweep.
func (c *numberedChains) untilCredited(f InflowFact) {
	c.t.Helper()
	for end := c.s.Millis + 75*60_000; !c.credited(f); c.step() {
		if c.s.Millis > end {
			c.t.Fatalf("the deposit is stranded: %+v", c.s.Inflows.at(f.ID))
		}
	}
}

// On the other chains, a deposit waits until it is worth SweepMultiple times the fee of its sweep.
func TestFeeSpikeDoesNotConsumeADepositAtARetiredBitcoinAddress(t *testing.T) {
	const sats = 30_000
	for _, planned := range []bool{false, true} {
		t.Run(fmt.Sprint("the move is planned before the spike: ", planned), func(t *testing.T) {
			w := newBitcoinWorld(t, func(g *Genesis) { g.Chains[0].MaxRate = 200_000 })
			w.rotate()
			w.drain()
			f := w.receive(w.supplyAddresses()[0], sats)
			if planned {
				w.mine(Bitcoin, 6)
				if w.plan(1000); len(w.payments()) != 1 {
					t.Fatalf("%d moves are open", len(w.payments()))
				}
			}
			w.rate = 200_000
			w.plan(1000)
			w.mine(Bitcoin, 14)
			w.plan(1000)
			w.plan(1000)
			w.rate = 2_000
			w.drain()
			if in := w.s.Inflows.at(f.ID); in.Incoming() || fixed.New(sats/w.s.Params.SweepMultiple).Less(in.Fee) {
				t.Errorf("a deposit of %d sat has paid %s sat for its move; still uncredited: %v", sats, in.Fee, in.Incoming())
			}
		})
	}
}

func TestSimpleLoanIsFundedAfterARotation(t *testing.T) {
	for asset, units := range map[string]string{"btc": "100000000", "eth": "20000000000000000000", "usdt.eth": "50000000000"} {
		for _, late := range []bool{false, true} {
			t.Run(fmt.Sprint(asset, ", window ends before the sweep: ", late), func(t *testing.T) {
				c, _, _ := lent(t, underRules(4), soon, withEtherPool, func(g *Genesis) { g.Params.LoanWindowSeconds = 3_600 })
				owner := btcWallet(50)
				text := c.loanText(owner, 0, func(a *address.Command) {
					if asset == "usdt.eth" {
						bitcoinLoan(c, a)
					} else if asset == "eth" {
						a.RefundTo = a.To
					}
					a.CollateralPool, a.Collateral = asset, c.s.Grammar().Amount(asset, units)
				})
				if code := c.run(Command{Intent: owner.sign(text)}); code != OK {
					t.Fatalf("open loan: %s", code)
				}
				id := loanOf(c, owner, 0)
				c.rekeyAccounts()
				c.rounds(6)
				c.sendToRetired(id, asset, PurposeSupply, units)
				if late {
					c.runFor(c.s.Params.LoanWindowSeconds)
				}
				c.mine(c.s.Pools.at(asset).Chain, 12)
				c.rounds(10)
				l, paid := c.loan(id), 0
				for _, o := range c.s.Outflows.All() {
					if o.Account == id && o.State == Paid && (o.Kind == OutflowBorrow) != late {
						paid++
					}
				}
				if want := map[bool]LoanPhase{false: LoanGranted, true: LoanReturned}[late]; l.Phase != want || paid != 1 {
					t.Errorf("%d payouts are paid; loan %+v", paid, l)
				}
			})
		}
	}
}

// Dust must not buy a borrower time, whether or not one liquidation can close all of the debt.
func TestDustAtARetiredAddressDelaysNoLiquidation(t *testing.T) {
	for _, price := range []string{btcLow, "4550000000000"} {
		c, lender, borrower := rotatedLoan(t)
		id := accountOf(c, borrower)
		c.sendUnder(1, id, "btc", PurposeSupply, n("50000"))
		c.btcAt(price)
		for range 6 {
			c.refreshFees()
		}
		if _, code := c.largestLiquidation(lender, id); code != OK || len(c.s.incomingFor(id)) != 1 {
			t.Errorf("at a price of %s, with %d deposits on their way: %s", price, len(c.s.incomingFor(id)), code)
		}
	}
}

// The suspended balance would raise the health factor to 0.985, which delays nothing. The dust is
// never worth its move, so it stays on its way.
func TestDustAtARetiredAddressDoesNotTurnSuspenseIntoADelay(t *testing.T) {
	c, lender, borrower := rotatedLoan(t)
	id := accountOf(c, borrower)
	c.voted(stop("btc", FlagFrozen))
	c.deposit(id, "btc", PurposeSupply, "6000000")
	c.mine(Bitcoin, 6)
	outcome := func(c *cluster) Code {
		c.btcAt(btcLow)
		for range 6 {
			c.refreshFees()
		}
		c.rounds(8)
		c.btcAt(btcLow)
		_, code := c.largestLiquidation(lender, id)
		return code
	}
	if code := outcome(c.apart()); code != OK {
		t.Fatalf("without dust: %s", code)
	}
	c.sendUnder(1, id, "btc", PurposeSupply, n("1000"))
	c.mine(Bitcoin, 6)
	if code := outcome(c); code != OK {
		why, until := c.s.LiquidationDelay(id)
		t.Errorf("1,000 sat have the liquidation rejected with %s (%s), for %d more minutes", code, why, (until-c.s.Millis)/60_000)
	}
}

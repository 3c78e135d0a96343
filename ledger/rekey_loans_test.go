package ledger_test

import (
	"fmt"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// These tests follow borrowers and depositors through a key rotation in which nobody is faulty and no
// key has leaked.

// rotatedLoan is dipped with a pool of ether, after a rotation whose moves are final.
func rotatedLoan(t *testing.T) (c *Cluster, lender, borrower Wallet) {
	t.Helper()
	c, lender, borrower = dipped(t, btcSound, UnderRules(NewestRules), Soon, withEtherPool)
	rekeyAccounts(c)
	c.Rounds(6)
	return c, lender, borrower
}

func withEtherPool(g *Genesis) {
	ether := g.Pools[0]
	ether.Asset = "eth"
	g.Pools = slices.Insert(g.Pools, 1, ether)
}

// sendToRetired has a deposit to an account's address under the first keys attested.
func sendToRetired(c *Cluster, id AccountID, asset string, purpose Purpose, units string) InflowFact {
	c.T.Helper()
	c.Mine(At(&c.State.Pools, asset).Chain, 1)
	f := c.InflowTo(id, asset, purpose, units)
	f.Address = CustodyOf(c.State).AddressesUnder(1, id, f.Chain, purpose)[0].Address
	if asset == "eth" {
		f.ID = NativeID(f.Address, f.Height)
	}
	c.All(KindInflow, f)
	return f
}

// protectedUntilCredited pays all batches, and fails if the loan can be liquidated meanwhile.
func protectedUntilCredited(c *Cluster, f InflowFact, lender, borrower Wallet) {
	c.T.Helper()
	for range 8 {
		for _, step := range []func(){func() { c.Mine(f.Chain, 6) }, c.RefreshFees, c.Settle} {
			if step(); wouldLiquidate(c, lender, borrower) == OK {
				c.T.Fatalf("the loan can be liquidated while its deposit is %+v", At(&c.State.Inflows, f.ID))
			}
		}
	}
	if in := At(&c.State.Inflows, f.ID); in.State != InflowCredited {
		c.T.Errorf("the deposit is %+v", in)
	}
}

func TestDepositToARetiredAddressProtectsALoan(t *testing.T) {
	for asset, deposit := range map[string]struct {
		units   string
		purpose Purpose
	}{"btc": {"20000000", PurposeSupply}, "eth": {"4000000000000000000", PurposeSupply}, "usdt.eth": {"10000000000", PurposeRepay}} {
		t.Run(asset, func(t *testing.T) {
			c, lender, borrower := rotatedLoan(t)
			f := sendToRetired(c, AccountOf(c, borrower), asset, deposit.purpose, deposit.units)
			btcAt(c, btcLow)
			protectedUntilCredited(c, f, lender, borrower)
		})
	}
}

// The deposit would raise the health factor to 0.985, at which only half of the debt can be closed.
// At the account's newest address, it does so as soon as it is final.
func TestCollateralAtARetiredAddressLimitsALiquidation(t *testing.T) {
	c, lender, borrower := rotatedLoan(t)
	id := AccountOf(c, borrower)
	seized := func(c *Cluster, generation uint64) uint64 {
		sendUnder(c, generation, id, "btc", PurposeSupply, Num("6000000"))
		c.Mine(Bitcoin, 6)
		btcAt(c, btcLow)
		for range 6 {
			c.RefreshFees()
		}
		after, code := largestLiquidation(c, lender, id)
		if code == Grace { // The liquidation waits for the move, but no longer.
			c.Rounds(8)
			c.Mine(Bitcoin, 6)
			btcAt(c, btcLow)
			after, code = largestLiquidation(c, lender, id)
		}
		if code != OK {
			t.Fatalf("generation %d: the liquidation is rejected with %s", generation, code)
		}
		return unitsOf(LendingOf(c.State).SuppliedIn(id, "btc")) - unitsOf(LendingOf(after).SuppliedIn(id, "btc"))
	}
	if newest, retired := seized(c.Apart(), 2), seized(c, 1); retired > newest+newest/100 {
		t.Errorf("%d sat are seized after a deposit to the retired address, and %d after one to the newest", retired, newest)
	}
}

// The borrower repays in full to the address that the cluster shows. The rotation cancels its sweep.
func TestRepaymentProtectsALoanWhenARotationCancelsItsSweep(t *testing.T) {
	c, lender, borrower := dipped(t, btcSound, UnderRules(NewestRules), Soon)
	f := c.InflowTo(AccountOf(c, borrower), "usdt.eth", PurposeRepay, "37100000000")
	c.All(KindInflow, f)
	c.Mine(Ethereum, 12)
	sweep := func() Outflow { return At(&c.State.Outflows, At(&c.State.Inflows, f.ID).Outflow) }
	for range 4 {
		if c.Tick(1000); sweep().Batch == 0 {
			for _, gas := range c.Payments() {
				c.Pay(gas)
			}
		}
	}
	rekeyAccounts(c)
	btcAt(c, btcLow)
	wantLiquidation(c, "while the sweep is open", Grace, lender, borrower)
	b := At(&c.State.Batches, sweep().Batch)
	if !b.Newest().Cancels() {
		t.Fatalf("the sweep is not being cancelled: %+v", b)
	}
	spent, final := c.SpentFact(b), c.FinalFact(b, OutcomeSelf)
	c.All(KindSpent, spent)
	c.Mine(Ethereum, 12)
	c.All(KindFinal, final)
	wantLiquidation(c, "when the cancellation is final", Grace, lender, borrower)
}

// numberedLoan has a loan of 37,000 USDT against 1 BTC after a rotation.
type numberedLoan struct {
	*numberedChains
	borrower Wallet
}

func newNumberedLoan(t *testing.T) numberedLoan {
	t.Helper()
	c := numberedLoan{newNumberedChains(t), BTCWallet(2)}
	c.RefreshFees()
	c.Accepts(c.borrower, c.BorrowUSDT("37000000000"))
	c.Settle()
	c.account = AccountOf(c.Cluster, c.borrower)
	c.Rekey()
	c.rest()
	return c
}

// curableAtLowPrice reports whether the coins held for the borrower would save the loan at btcLow.
func (c numberedLoan) curableAtLowPrice() bool {
	s := c.State.View()
	p := At(&s.Prices, "btc")
	p.Low, p.High = Num(btcLow), Num(btcLow)
	LendingOf(s).Prices.Put("btc", p)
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
			batch := func() Batch {
				return At(&c.State.Batches, At(&c.State.Outflows, At(&c.State.Inflows, f.ID).Outflow).Batch)
			}
			c.until("the sweep is open", func() bool { return batch().ID != 0 })
			for c.State.Millis <= batch().Newest().Deadline {
				c.Time(5_000)
			}
			if !c.curableAtLowPrice() {
				t.Fatal("the deposit does not protect the loan while its sweep is open")
			}
			c.Some(3, KindFinal, FinalFact{Batch: batch().ID, Body: batch().Newest().Body, Outcome: OutcomeExpired})
			if !c.curableAtLowPrice() {
				t.Errorf("the deposit no longer protects the loan: %+v", At(&c.State.Inflows, f.ID))
			}
		})
	}
}

// For 40 minutes, no transaction of the cluster reaches its chain. That must not raise the minimum of
// the next sweep, or a longer outage would strand the deposits.
func TestDepositAtARetiredAddressIsCreditedAfterAnOutage(t *testing.T) {
	t.Parallel()
	c := newNumberedChains(t)
	c.Rekey()
	c.rest()
	c.withhold()
	var deposits []InflowFact
	for i, units := range []uint64{300_000_000, 100_000_000, 15_000_000, 15_000_000} {
		deposits = append(deposits, c.depositUnder(1, numberedAssets[i], units))
	}
	for end := c.State.Millis + 40*60_000; c.State.Millis < end; {
		c.step()
	}
	c.deliver()
	for _, f := range deposits {
		if in := At(&c.State.Inflows, f.ID); in.Reverts != 0 {
			t.Errorf("%d expired sweeps of %s count as reverted", in.Reverts, f.Asset)
		}
		c.untilCredited(f)
	}
}

// untilCredited allows for the longest pause after an expired sweep.
func (c *numberedChains) untilCredited(f InflowFact) {
	c.T.Helper()
	for end := c.State.Millis + 75*60_000; !c.credited(f); c.step() {
		if c.State.Millis > end {
			c.T.Fatalf("the deposit is stranded: %+v", At(&c.State.Inflows, f.ID))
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
				w.Mine(Bitcoin, 6)
				if w.plan(1000); len(w.payments()) != 1 {
					t.Fatalf("%d moves are open", len(w.payments()))
				}
			}
			w.rate = 200_000
			w.plan(1000)
			w.Mine(Bitcoin, 14)
			w.plan(1000)
			w.plan(1000)
			w.rate = 2_000
			w.drain()
			if in := At(&w.State.Inflows, f.ID); in.Incoming() || fixed.New(sats/w.State.Params.SweepMultiple).Less(in.Fee) {
				t.Errorf("a deposit of %d sat has paid %s sat for its move; still uncredited: %v", sats, in.Fee, in.Incoming())
			}
		})
	}
}

func TestSimpleLoanIsFundedAfterARotation(t *testing.T) {
	for asset, units := range map[string]string{"btc": "100000000", "eth": "20000000000000000000", "usdt.eth": "50000000000"} {
		for _, late := range []bool{false, true} {
			t.Run(fmt.Sprint(asset, ", window ends before the sweep: ", late), func(t *testing.T) {
				c, _, _ := Lent(t, UnderRules(NewestRules), Soon, withEtherPool, func(g *Genesis) { g.Params.LoanWindowSeconds = 3_600 })
				owner := BTCWallet(50)
				text := c.LoanText(owner, 0, func(a *address.Command) {
					if asset == "usdt.eth" {
						bitcoinLoan(c, a)
					} else if asset == "eth" {
						a.RefundTo = a.To
					}
					a.CollateralPool, a.Collateral = asset, c.State.Grammar().Amount(asset, units)
				})
				if code := c.Run(Command{Intent: owner.Sign(text)}); code != OK {
					t.Fatalf("open loan: %s", code)
				}
				id := LoanOf(c, owner, 0)
				rekeyAccounts(c)
				c.Rounds(6)
				sendToRetired(c, id, asset, PurposeSupply, units)
				if late {
					c.RunFor(c.State.Params.LoanWindowSeconds)
				}
				c.Mine(At(&c.State.Pools, asset).Chain, 12)
				c.Rounds(10)
				l, paid := c.Loan(id), 0
				for _, o := range c.State.Outflows.All() {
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
		id := AccountOf(c, borrower)
		sendUnder(c, 1, id, "btc", PurposeSupply, Num("50000"))
		btcAt(c, price)
		for range 6 {
			c.RefreshFees()
		}
		if _, code := largestLiquidation(c, lender, id); code != OK || len(c.State.IncomingFor(id)) != 1 {
			t.Errorf("at a price of %s, with %d deposits on their way: %s", price, len(c.State.IncomingFor(id)), code)
		}
	}
}

// The suspended balance would raise the health factor to 0.985, which delays nothing. The dust is
// never worth its move, so it stays on its way.
func TestDustAtARetiredAddressDoesNotTurnSuspenseIntoADelay(t *testing.T) {
	c, lender, borrower := rotatedLoan(t)
	id := AccountOf(c, borrower)
	c.Voted(StopProposal("btc", FlagFrozen))
	c.Deposit(id, "btc", PurposeSupply, "6000000")
	c.Mine(Bitcoin, 6)
	outcome := func(c *Cluster) Code {
		btcAt(c, btcLow)
		for range 6 {
			c.RefreshFees()
		}
		c.Rounds(8)
		btcAt(c, btcLow)
		_, code := largestLiquidation(c, lender, id)
		return code
	}
	if code := outcome(c.Apart()); code != OK {
		t.Fatalf("without dust: %s", code)
	}
	sendUnder(c, 1, id, "btc", PurposeSupply, Num("1000"))
	c.Mine(Bitcoin, 6)
	if code := outcome(c); code != OK {
		why, until := c.State.LiquidationDelay(id)
		t.Errorf("1,000 sat have the liquidation rejected with %s (%s), for %d more minutes", code, why, (until-c.State.Millis)/60_000)
	}
}

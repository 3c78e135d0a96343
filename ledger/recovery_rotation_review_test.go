package ledger

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// operate makes the usual votes until a condition holds, and reports whether it does.
func (w *evmWorld) operate(rounds int, holds func() bool) bool {
	for range rounds {
		w.mine(Bitcoin, 6)
		w.step()
		if w.resumePayouts(); holds() {
			return true
		}
	}
	return false
}

func (w *evmWorld) recovered() bool { return !w.s.quenching() }

// The issuer has frozen the token at the retired vault. Each empty transaction of the thief costs
// 21,000 gas.
func TestThiefCannotHaltPayoutsAfterTheVaultIsAbandoned(t *testing.T) {
	w, hot, _ := emptiedVault(t)
	w.agreed(ProposeAbandon, OutflowAct{Address: hot})
	if !w.operate(25, w.recovered) {
		t.Fatal("the recovery has not ended")
	}
	halts := 0
	for range 5 {
		w.steal(hot, "eth", fixed.Int{})
		if w.steps(2); w.s.OutflowsHalt != "" {
			halts++
		}
		w.resumePayouts()
	}
	if halts > 1 {
		t.Errorf("5 empty transactions of the abandoned vault have halted all payouts %d times", halts)
	}
}

// The tokens have reached the new vault. The thief takes the ether once the empty transfers are
// planned, and the members follow docs/recovery.md.
func TestPayoutsResumeAfterAVaultWithOpenTransfersIsAbandoned(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	end := w.nonces[hot] + maxHidden
	w.s.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.rekey()
	w.until("the transfers are planned", func() bool { return w.s.Senders.at(hot).Next >= end })
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.wantRecoveryToWait()
	w.agreed(ProposeAbandon, OutflowAct{Address: hot})
	if !w.operate(25, w.recovered) {
		t.Fatal("the recovery has not ended")
	}
	newest := w.vault(address.RoleHot)
	w.add(newest, "eth", n("20000000000000000000")) // This replaces the loss, and leaves a new float.
	w.operate(10, func() bool { return false })
	if code := w.propose(0, act(ProposeGasFloat, OutflowAct{Address: newest, Amount: n("100000000000000000")})); code != OK {
		t.Errorf("the vote on the float is rejected with %s; the float is %s wei, and %d transfers of the abandoned vault are open",
			code, w.s.Senders.at(newest).Float, w.s.Senders.at(hot).Open)
		payout := w.withdraw(evmToken, thousandUSDT)
		if !w.operate(10, func() bool { return w.state(payout) == Paid }) {
			t.Errorf("payout %d is %s, although the new vault holds %s USDT", payout, w.state(payout), w.holds(newest, evmToken))
		}
	}
}

// The hot vault asks for its balance in every tick, and each reconciliation reads only one vault.
func TestVaultWithoutGasDoesNotBlockTheRecountOfAnother(t *testing.T) {
	w := newEVMWorld(t)
	hot, gas := w.vault(address.RoleHot), w.vault(address.RoleGas)
	w.s.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.voteRekey()
	w.tick(1000)
	w.activateNext()
	w.steal(hot, evmToken, w.holds(hot, evmToken))
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.attestThefts()
	w.proveKeys()
	w.steal(gas, "eth", fixed.Int{})
	w.attestThefts()
	if !w.operate(40, func() bool { return w.holds(gas, "eth").Less(evmDust) }) {
		t.Errorf("the retired gas vault still holds %s wei; it waits for a recount: %t", w.holds(gas, "eth"), w.s.Senders.at(gas).Holding("eth").Recount)
	}
}

// Both retired vaults have lost their ether, and the token can move. The operators send ether to
// whichever vault the status names, as docs/recovery.md says.
func TestRecoveryEndsWhenTheNamedVaultGetsGas(t *testing.T) {
	w := newEVMWorld(t)
	hot, gas := w.vault(address.RoleHot), w.vault(address.RoleGas)
	w.s.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.steal(gas, "eth", w.holds(gas, "eth"))
	w.voteRekey()
	w.tick(1000)
	w.activateNext()
	w.attestThefts()
	w.steps(4)
	w.proveKeys()
	for range 4 {
		if w.operate(12, w.recovered) {
			return
		}
		for _, vault := range []string{hot, gas} {
			if strings.Contains(w.s.QuenchWaits(), vault) {
				w.add(vault, "eth", n("100000000000000000"))
			}
		}
	}
	t.Errorf("the hot vault %s holds %s wei, of which %s are booked, and %s USDT; status: %s",
		hot, w.holds(hot, "eth"), w.s.Senders.at(hot).Float, w.holds(hot, evmToken), w.s.QuenchWaits())
}

// Nodes that were put back to an old state see the later payouts as a theft, and rotate the keys.
// Only then do the operators begin a disaster recovery, before anything has moved.
func TestRecoveryThatBeginsDuringARotationUsesUpTheOldNonces(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	signedUpTo := w.nonces[hot] + maxHidden
	w.rekey()
	w.beginRecovery()
	w.endRecovery(hot, signedUpTo)
}

// A suspended balance has one reason, which is that of the latest deposit. Anybody can send dust to
// a borrower's address.
func TestDustDoesNotHideCollateralThatTheCoverLimitSuspended(t *testing.T) {
	coveredLoans(t, func(t *testing.T, c *cluster, lender wallet, id AccountID) {
		c.fillCoverLimit()
		c.deposit(id, "btc", PurposeSupply, "6000000")
		outcome := func(c *cluster) (firstDip Code, seized fixed.Int) {
			c.btcAt(btcLow)
			_, firstDip = c.largestLiquidation(lender, id)
			for range 6 {
				c.refreshFees()
			}
			after, code := c.largestLiquidation(lender, id)
			if code != OK {
				t.Fatalf("the liquidation is rejected with %s", code)
			}
			return firstDip, must(fixed.Sub(c.s.lending().SuppliedIn(id, "btc"), after.lending().SuppliedIn(id, "btc")))
		}
		wantDip, wantSeized := outcome(c.apart())
		dust := must(fixed.Sub(c.s.Pools.at("btc").Param.MinSupply, fixed.New(1)))
		c.deposit(id, "btc", PurposeSupply, dust.String())
		reason := c.s.Suspense.at(id + "/btc").Reason
		if dip, seized := outcome(c); dip != wantDip || unitsOf(seized) > unitsOf(wantSeized)+unitsOf(wantSeized)/100 {
			t.Errorf("after a gift of %s sat (reason %s), the first dip is answered with %s and %s sat are seized; without it, %s and %s sat",
				dust, reason, dip, seized, wantDip, wantSeized)
		}
	})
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

// The float can pay for the empty transfers, except while the base fee is briefly twice as high.
func TestRecoveryWithoutListedETHSurvivesAFeeSpike(t *testing.T) {
	for _, spike := range []bool{false, true} {
		t.Run(fmt.Sprint("spike: ", spike), func(t *testing.T) {
			w := &evmWorld{cluster: running(t, underRules(4), soon, func(g *Genesis) {
				g.Assets = slices.DeleteFunc(slices.Clone(g.Assets), func(a AssetParam) bool { return a.ID == "eth" })
			})}
			hot := w.vault(address.RoleHot)
			from := w.s.Senders.at(hot)
			from.Float = n("1200000000000000")
			w.s.Senders.put(hot, from)
			w.s.OutflowsHalt = "a precaution"
			w.beginRecovery()
			w.voteRekey()
			w.tick(1000)
			w.activateNext()
			if w.refreshFees(); spike {
				w.tick(60_000)
				w.all(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: 2 * gweiCore, Tip: gweiCore}})
			}
			w.proveKeys()
			w.tick(1000)
			for range 10 {
				w.refreshFees()
				w.tick(60_000)
			}
			if from = w.s.Senders.at(hot); from.Next < maxHidden {
				t.Errorf("%d of %d transfers are planned after the spike; the vault waits for %+v", from.Next, maxHidden, from.Holdings)
			}
			w.restart()
		})
	}
}

// The state is encoded and loaded after every block of a recovery that a rotation overlaps.
func TestOverlapOfRecoveryAndRotationSurvivesRestarts(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	signedUpTo := w.nonces[hot] + maxHidden
	w.s.OutflowsHalt = "a precaution"
	for _, event := range []func(){w.beginRecovery, w.rekey, w.step, w.rekey, w.beginRecovery} {
		event()
		w.restart()
	}
	if !w.operate(40, func() bool { w.restart(); return w.recovered() }) || w.nonces[hot] < signedUpTo {
		t.Errorf("%d of %d nonces are used; status: %q", w.nonces[hot], signedUpTo, w.s.QuenchWaits())
	}
}

package ledger

import (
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

// The tokens have reached the new vault. The thief takes the ether during the empty
// transfers, and the members follow docs/recovery.md.
func TestPayoutsResumeAfterAVaultWithOpenTransfersIsAbandoned(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	half := w.nonces[hot] + maxHidden/2
	w.s.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.rekey()
	w.until("half of the nonces are used", func() bool { return w.nonces[hot] >= half })
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.wantRecoveryToWait()
	w.agreed(ProposeAbandon, OutflowAct{Address: hot})
	if !w.operate(25, w.recovered) {
		t.Fatal("the recovery has not ended")
	}
	if w.until("the rotation is complete", w.moved); w.s.Senders.at(hot).Open == 0 {
		t.Fatal("no transfer of the abandoned vault is open")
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

// The empty transfer of the hot vault cannot be mined, and each reconciliation reads only one vault.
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
	for _, v := range custodyOf(w.s).AllRetiredVaults(Ethereum) {
		w.add(v.Address, "eth", evmDust) // No float has reached the vaults of the second keys.
	}
	if !w.operate(60, func() bool { w.restart(); return w.recovered() }) || w.nonces[hot] < signedUpTo {
		t.Errorf("%d of %d nonces are used; status: %q", w.nonces[hot], signedUpTo, w.s.QuenchWaits())
	}
}

// No reconciliation reads the balance of ether that is not an asset.
func TestRecoveryUsesUpNoncesWithoutListedETH(t *testing.T) {
	w := &evmWorld{cluster: running(t, underRules(4), soon, func(g *Genesis) {
		g.Assets = slices.DeleteFunc(slices.Clone(g.Assets), func(a AssetParam) bool { return a.ID == "eth" })
	})}
	w.s.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.rekey()
	for range maxHidden + 1 {
		w.refreshFees()
		w.tick(1000)
		for _, b := range w.payments() {
			w.all(KindFinal, w.finalFact(b, OutcomeSelf))
		}
	}
	if w.tick(1000); w.s.AwaitedVaults() != nil {
		t.Errorf("the recovery waits for %+v", w.s.AwaitedVaults())
	}
	w.restart()
}

package ledger_test

import (
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// operate makes the usual votes until a condition holds, and reports whether it does.
func (w *evmWorld) operate(rounds int, holds func() bool) bool {
	for range rounds {
		w.Mine(Bitcoin, 6)
		w.step()
		if w.resumePayouts(); holds() {
			return true
		}
	}
	return false
}

func (w *evmWorld) recovered() bool { return !w.State.Quenching() }

// The issuer has frozen the token at the retired vault. Each empty transaction of the thief costs
// 21,000 gas.
func TestThiefCannotHaltPayoutsAfterTheVaultIsAbandoned(t *testing.T) {
	w, hot, _ := emptiedVault(t)
	w.Agreed(ProposeAbandon, OutflowAct{Address: hot})
	if !w.operate(25, w.recovered) {
		t.Fatal("the recovery has not ended")
	}
	halts := 0
	for range 5 {
		w.steal(hot, "eth", fixed.Int{})
		if w.steps(2); w.State.OutflowsHalt != "" {
			halts++
		}
		w.resumePayouts()
	}
	if halts > 1 {
		t.Errorf("5 empty transactions of the abandoned vault have halted all payouts %d times", halts)
	}
}

// The tokens have reached the new vault. The thief takes the ether during the empty
// transfers, and the members follow docs/operate/disaster-recovery.md.
func TestPayoutsResumeAfterAVaultWithOpenTransfersIsAbandoned(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	half := w.nonces[hot] + MaxHidden/2
	w.State.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.Rekey()
	w.until("half of the nonces are used", func() bool { return w.nonces[hot] >= half })
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.wantRecoveryToWait()
	w.Agreed(ProposeAbandon, OutflowAct{Address: hot})
	if !w.operate(25, w.recovered) {
		t.Fatal("the recovery has not ended")
	}
	if w.until("the rotation is complete", w.moved); CustodyOf(w.State).Senders.At(hot).Open == 0 {
		t.Fatal("no transfer of the abandoned vault is open")
	}
	newest := w.vault(address.RoleHot)
	w.add(newest, "eth", Num("20000000000000000000")) // This replaces the loss, and leaves a new float.
	w.operate(10, func() bool { return false })
	if code := w.Propose(0, ActProposal(ProposeGasFloat, OutflowAct{Address: newest, Amount: Num("100000000000000000")})); code != OK {
		t.Errorf("the vote on the float is rejected with %s; the float is %s wei, and %d transfers of the abandoned vault are open",
			code, CustodyOf(w.State).Senders.At(newest).Float, CustodyOf(w.State).Senders.At(hot).Open)
		payout := w.withdraw(evmToken, thousandUSDT)
		if !w.operate(10, func() bool { return w.StateOf(payout) == Paid }) {
			t.Errorf("payout %d is %s, although the new vault holds %s USDT", payout, w.StateOf(payout), w.holds(newest, evmToken))
		}
	}
}

// The empty transfer of the hot vault cannot be mined, and each reconciliation reads only one vault.
func TestVaultWithoutGasDoesNotBlockTheRecountOfAnother(t *testing.T) {
	w := newEVMWorld(t)
	hot, gas := w.vault(address.RoleHot), w.vault(address.RoleGas)
	w.State.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.VoteRekey()
	w.Tick(1000)
	w.ActivateNext()
	w.steal(hot, evmToken, w.holds(hot, evmToken))
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.attestThefts()
	w.ProveKeys()
	w.steal(gas, "eth", fixed.Int{})
	w.attestThefts()
	if !w.operate(40, func() bool { return w.holds(gas, "eth").Less(evmDust) }) {
		t.Errorf("the retired gas vault still holds %s wei; it waits for a recount: %t", w.holds(gas, "eth"), CustodyOf(w.State).Senders.At(gas).Holding("eth").Recount)
	}
}

// Both retired vaults have lost their ether, and the token can move. The operators send ether to
// whichever vault the status names, as docs/operate/disaster-recovery.md says.
func TestRecoveryEndsWhenTheNamedVaultGetsGas(t *testing.T) {
	w := newEVMWorld(t)
	hot, gas := w.vault(address.RoleHot), w.vault(address.RoleGas)
	w.State.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.steal(gas, "eth", w.holds(gas, "eth"))
	w.VoteRekey()
	w.Tick(1000)
	w.ActivateNext()
	w.attestThefts()
	w.steps(4)
	w.ProveKeys()
	for range 4 {
		if w.operate(12, w.recovered) {
			return
		}
		for _, vault := range []string{hot, gas} {
			if strings.Contains(w.State.QuenchWaits(), vault) {
				w.add(vault, "eth", Num("100000000000000000"))
			}
		}
	}
	t.Errorf("the hot vault %s holds %s wei, of which %s are booked, and %s USDT; status: %s",
		hot, w.holds(hot, "eth"), CustodyOf(w.State).Senders.At(hot).Float, w.holds(hot, evmToken), w.State.QuenchWaits())
}

// Nodes that were put back to an old state see the later payouts as a theft, and rotate the keys.
// Only then do the operators begin a disaster recovery, before anything has moved.
func TestRecoveryThatBeginsDuringARotationUsesUpTheOldNonces(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	signedUpTo := w.nonces[hot] + MaxHidden
	w.Rekey()
	w.beginRecovery()
	w.endRecovery(hot, signedUpTo)
}

// The state is encoded and loaded after every block of a recovery that a rotation overlaps.
func TestOverlapOfRecoveryAndRotationSurvivesRestarts(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	signedUpTo := w.nonces[hot] + MaxHidden
	w.State.OutflowsHalt = "a precaution"
	for _, event := range []func(){w.beginRecovery, w.Rekey, w.step, w.Rekey, w.beginRecovery} {
		event()
		w.Restart()
	}
	for _, v := range CustodyOf(w.State).AllRetiredVaults(Ethereum) {
		w.add(v.Address, "eth", evmDust) // No float has reached the vaults of the second keys.
	}
	if !w.operate(60, func() bool { w.Restart(); return w.recovered() }) || w.nonces[hot] < signedUpTo {
		t.Errorf("%d of %d nonces are used; status: %q", w.nonces[hot], signedUpTo, w.State.QuenchWaits())
	}
}

// No reconciliation reads the balance of ether that is not an asset.
func TestRecoveryUsesUpNoncesWithoutListedETH(t *testing.T) {
	w := &evmWorld{Cluster: Running(t, UnderRules(NewestRules), Soon, func(g *Genesis) {
		g.Assets = slices.DeleteFunc(slices.Clone(g.Assets), func(a AssetParam) bool { return a.ID == "eth" })
	})}
	w.State.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.Rekey()
	for range MaxHidden + 1 {
		w.RefreshFees()
		w.Tick(1000)
		for _, b := range w.Payments() {
			w.All(KindFinal, w.FinalFact(b, OutcomeSelf))
		}
	}
	if w.Tick(1000); w.State.AwaitedVaults() != nil {
		t.Errorf("the recovery waits for %+v", w.State.AwaitedVaults())
	}
	w.Restart()
}

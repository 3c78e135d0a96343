package ledger

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// beginRecovery begins a disaster recovery and makes its new key shares.
func (w *evmWorld) beginRecovery() {
	(&seats{cluster: w.cluster}).quenched()
	w.tick(6_000)
	w.activateNext()
	w.proveKeys()
	w.refreshFees()
	w.tick(1000)
}

// landLostPayouts has token payouts of the lost history confirm. The operators replace the tokens.
func (w *evmWorld) landLostPayouts(vault string, count int) {
	for range count {
		w.steal(vault, evmToken, n(thousandUSDT))
		w.add(vault, evmToken, n(thousandUSDT))
	}
	w.attestThefts()
	for _, id := range w.s.OnHold.keys() {
		w.agreed(ProposeLeaveHold, OutflowAct{Batch: id, Outcome: VoteRequeue, TxID: "lost", Fee: fixed.New(1_000_000 * gweiCore)})
	}
}

// endRecovery lifts the halt. It fails if the recovery ends while a payout that the lost history has
// signed is still valid, because that would spend whatever arrives at the vault.
func (w *evmWorld) endRecovery(vault string, signedUpTo uint64) {
	w.t.Helper()
	if w.s.OutflowsHalt != "" {
		w.unhalt()
	}
	w.until("the recovery is over", func() bool {
		w.mine(Bitcoin, 6)
		return !w.s.quenching()
	})
	if w.nonces[vault] < signedUpTo {
		w.t.Errorf("the nonces %d to %d can still pay", w.nonces[vault], signedUpTo-1)
	}
}

// wantRecoveryToWait makes the usual votes for a while, and fails if the recovery ends.
func (w *evmWorld) wantRecoveryToWait() {
	w.t.Helper()
	for range maxHidden + 8 {
		w.mine(Bitcoin, 6)
		w.step()
		w.resumePayouts()
	}
	if !w.s.quenching() {
		w.t.Fatal("the recovery has ended without help")
	}
}

// A payout of the lost history would confirm as soon as a frozen token is released or coins arrive at
// the retired vault, unless its nonce is used up.
func TestRotationLeavesNoLostPayoutValid(t *testing.T) {
	t.Parallel()
	base := newEVMWorld(t)
	hot := base.vault(address.RoleHot)
	for _, c := range []struct {
		name   string
		landed uint64
		play   func(w *evmWorld)
	}{
		{"halted from the start", 0, func(w *evmWorld) {
			w.s.OutflowsHalt = "a precaution"
			w.beginRecovery()
			w.rekey()
			w.steps(8)
		}},
		{"payouts land before the rotation", 6, func(w *evmWorld) {
			w.beginRecovery()
			w.landLostPayouts(hot, 6)
			w.rekey()
			w.steps(8)
		}},
		{"payouts land after the rotation", 6, func(w *evmWorld) {
			w.beginRecovery()
			w.mine(Bitcoin, 1) // Bitcoin's part is done first, so that it does not delay the end.
			w.tick(1000)
			w.mine(Bitcoin, 30)
			w.rekey()
			w.landLostPayouts(hot, 6)
		}},
		{"payouts land at nonces without a batch", maxHidden + 4, func(w *evmWorld) {
			w.beginRecovery()
			w.rekey()
			w.landLostPayouts(hot, maxHidden+4)
		}},
	} {
		for _, frozen := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, frozen: %t", c.name, frozen), func(t *testing.T) {
				w := base.copy(t)
				w.frozen[hot] = frozen
				c.play(w)
				w.endRecovery(hot, base.nonces[hot]+c.landed+maxHidden)
				w.frozen[hot] = false
				w.until("everything has moved", w.moved)
				w.wantRetiredVaultsEmpty()
				w.wantExactBooks()
			})
		}
	}
}

// emptiedVault returns a world whose recovery waits for a retired vault, from which a thief has
// taken all ether, and the first nonce that the lost history cannot have signed.
func emptiedVault(t *testing.T) (w *evmWorld, hot string, signedUpTo uint64) {
	w = newEVMWorld(t)
	hot = w.vault(address.RoleHot)
	payout := w.withdraw("eth", "5000000000000000000")
	w.until("the pool has no ether", func() bool { return w.state(payout) == Paid })
	w.s.OutflowsHalt, w.frozen[hot] = "a precaution", true
	w.beginRecovery()
	w.rekey()
	w.steal(hot, "eth", w.holds(hot, "eth"))
	signedUpTo = w.nonces[hot] + maxHidden
	w.wantRecoveryToWait()
	if !w.holds(hot, "eth").IsZero() {
		t.Errorf("the floats have sent %s wei for the thief to take", w.holds(hot, "eth"))
	}
	if !strings.Contains(w.s.QuenchWaits(), hot) {
		t.Errorf("the status does not name the vault: %s", w.s.QuenchWaits())
	}
	return w, hot, signedUpTo
}

func TestRecoveryAtARetiredVaultWithoutGas(t *testing.T) {
	base, hot, signedUpTo := emptiedVault(t)
	t.Run("operators send gas", func(t *testing.T) {
		w := base.copy(t)
		w.add(hot, "eth", evmDust)
		w.endRecovery(hot, signedUpTo)
		w.frozen[hot] = false
		w.until("everything has moved", w.moved)
		w.wantRetiredVaultsEmpty()
		w.steps(2)
		if extra := w.s.Solvency.at("eth").AtHot(); !extra.IsZero() { // The operators have replaced a fee that the float bore.
			w.agreed(ProposeGasFloat, OutflowAct{Address: w.vault(address.RoleHot), Amount: extra})
		}
		w.wantExactBooks()
	})
	t.Run("a lost payout spends coins that are not in the books", func(t *testing.T) {
		w := base.copy(t)
		w.frozen[hot] = false
		w.s.Senders.put(hot, w.s.Senders.at(hot).WithHolding(custody.Holding{Asset: evmToken}))
		w.steal(hot, evmToken, n(thousandUSDT))
		if w.attestThefts(); w.s.OutflowsHalt == "" {
			t.Error("payouts are not halted, so nobody looks whether it has paid a user")
		}
	})
	t.Run("members abandon it", func(t *testing.T) {
		w := base.copy(t)
		for _, other := range []string{w.vault(address.RoleHot), w.depositAddress(), payeeETH} {
			if code := w.propose(0, act(ProposeAbandon, OutflowAct{Address: other})); code != BadParam {
				t.Errorf("abandoning %s: %s", other, code)
			}
		}
		w.agreed(ProposeAbandon, OutflowAct{Address: hot})
		w.steal(hot, "eth", fixed.Int{}) // The thief cannot make the recovery wait again.
		w.until("the recovery is over", func() bool {
			w.mine(Bitcoin, 6)
			w.resumePayouts()
			return !w.s.quenching()
		})
		w.restart()
	})
}

// Earlier releases reject the kind as unknown.
func TestAbandonNeedsVersion4(t *testing.T) {
	if code := seated(t, underRules(3)).propose(0, act(ProposeAbandon, OutflowAct{Address: payeeETH})); code != Malformed {
		t.Error(code)
	}
}

// The payouts that the first lost history has signed are still valid after a second disaster.
func TestSecondDisasterKeepsTheFirstRecoverysVault(t *testing.T) {
	base := newEVMWorld(t)
	hot := base.vault(address.RoleHot)
	for _, landed := range []int{0, 6} {
		t.Run(fmt.Sprint("lost payouts: ", landed), func(t *testing.T) {
			w := base.copy(t)
			if landed == 0 { // The first recovery has not even noted its nonces.
				w.s.OutflowsHalt = "a precaution"
			}
			w.beginRecovery()
			w.landLostPayouts(hot, landed)
			w.frozen[hot] = true
			w.rekey()
			w.steps(8)
			w.beginRecovery()
			w.endRecovery(hot, base.nonces[hot]+uint64(landed)+maxHidden)
		})
	}
}

// If the lost history has made the moves, the ledger does not know that the new vaults have gas.
func TestRecoveryAfterLostMovesNeedsAVoteOnTheFloats(t *testing.T) {
	w := newEVMWorld(t)
	w.rekey()
	lost := w.copy(t)
	lost.until("everything has moved", lost.moved)
	for _, v := range custodyOf(w.s).AllRetiredVaults(Ethereum) {
		for w.nonces[v.Address] < lost.nonces[v.Address] {
			w.steal(v.Address, "eth", fixed.Int{})
		}
	}
	w.balances = lost.balances
	w.beginRecovery()
	for _, v := range custodyOf(w.s).AllRetiredVaults(Ethereum) {
		w.add(v.Address, "eth", evmDust) // for the empty transfers
	}
	for range 30 {
		w.mine(Bitcoin, 6)
		w.step()
		w.resumePayouts()
	}
	if !w.s.quenching() {
		t.Fatal("the recovery has ended without a vote, so docs/recovery.md is outdated")
	}
	row := w.s.Solvency.at("eth")
	w.agreed(ProposeGasFloat, OutflowAct{Address: w.vault(address.RoleHot), Amount: row.AtHot()})
	w.agreed(ProposeGasFloat, OutflowAct{Address: w.vault(address.RoleGas), Amount: row.AtGas})
	w.until("the recovery is over", func() bool { return !w.s.quenching() })
	payout := w.withdraw(evmToken, thousandUSDT)
	w.until("a payout is made", func() bool { return w.state(payout) == Paid })
}

// Lost payouts can take the gas of a retired vault after the transfers that use up its nonces have
// been planned. The operators then have to send ether there.
func TestRecoveryResumesWhenARetiredVaultGetsItsGasBack(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	signedUpTo := w.nonces[hot] + maxHidden
	w.s.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.rekey()
	w.until("half of the nonces are used", func() bool { return w.nonces[hot] >= signedUpTo-maxHidden/2 })
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.wantRecoveryToWait()
	w.add(hot, "eth", n("10000000000000000"))
	w.until("the recovery is over", func() bool {
		w.mine(Bitcoin, 6)
		w.resumePayouts()
		return !w.s.quenching()
	})
	if w.nonces[hot] < signedUpTo {
		t.Errorf("the vault has used %d of %d nonces", w.nonces[hot], signedUpTo)
	}
}

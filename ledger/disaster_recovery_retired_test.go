package ledger_test

import (
	"fmt"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// beginRecovery begins a disaster recovery and makes its new key shares.
func (w *evmWorld) beginRecovery() {
	(&seats{Cluster: w.Cluster}).quenched()
	w.Tick(6_000)
	w.ActivateNext()
	w.ProveKeys()
	w.RefreshFees()
	w.Tick(1000)
}

// landLostPayouts has token payouts of the lost history confirm. The operators replace the tokens.
func (w *evmWorld) landLostPayouts(vault string, count int) {
	for range count {
		w.steal(vault, evmToken, Num(thousandUSDT))
		w.add(vault, evmToken, Num(thousandUSDT))
	}
	w.attestThefts()
	for _, id := range Keys(&w.State.OnHold) {
		w.Agreed(ProposeLeaveHold, OutflowAct{Batch: id, Outcome: VoteRequeue, TxID: "lost", Fee: fixed.New(1_000_000 * Gwei)})
	}
}

// endRecovery lifts the halt. It fails if the recovery ends while a payout that the lost history has
// signed is still valid, because that would spend whatever arrives at the vault.
func (w *evmWorld) endRecovery(vault string, signedUpTo uint64) {
	w.T.Helper()
	if w.State.OutflowsHalt != "" {
		w.Unhalt()
	}
	w.until("the recovery is over", func() bool {
		w.Mine(Bitcoin, 6)
		return !w.State.Quenching()
	})
	if w.nonces[vault] < signedUpTo {
		w.T.Errorf("the nonces %d to %d can still pay", w.nonces[vault], signedUpTo-1)
	}
}

// wantRecoveryToWait makes the usual votes for a while, and fails if the recovery ends.
func (w *evmWorld) wantRecoveryToWait() {
	w.T.Helper()
	for range MaxHidden + 8 {
		w.Mine(Bitcoin, 6)
		w.step()
		w.resumePayouts()
	}
	if !w.State.Quenching() {
		w.T.Fatal("the recovery has ended without help")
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
			w.State.OutflowsHalt = "a precaution"
			w.beginRecovery()
			w.Rekey()
			w.steps(8)
		}},
		{"payouts land before the rotation", 6, func(w *evmWorld) {
			w.beginRecovery()
			w.landLostPayouts(hot, 6)
			w.Rekey()
			w.steps(8)
		}},
		{"payouts land after the rotation", 6, func(w *evmWorld) {
			w.beginRecovery()
			w.Mine(Bitcoin, 1) // Bitcoin's part is done first, so that it does not delay the end.
			w.Tick(1000)
			w.Mine(Bitcoin, 30)
			w.Rekey()
			w.landLostPayouts(hot, 6)
		}},
		{"payouts land at nonces without a batch", MaxHidden + 4, func(w *evmWorld) {
			w.beginRecovery()
			w.Rekey()
			w.landLostPayouts(hot, MaxHidden+4)
		}},
	} {
		for _, frozen := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, frozen: %t", c.name, frozen), func(t *testing.T) {
				w := base.copy(t)
				w.frozen[hot] = frozen
				c.play(w)
				w.endRecovery(hot, base.nonces[hot]+c.landed+MaxHidden)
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
	w.until("the pool has no ether", func() bool { return w.StateOf(payout) == Paid })
	w.State.OutflowsHalt, w.frozen[hot] = "a precaution", true
	w.beginRecovery()
	w.Rekey()
	w.steal(hot, "eth", w.holds(hot, "eth"))
	signedUpTo = w.nonces[hot] + MaxHidden
	w.wantRecoveryToWait()
	if !w.holds(hot, "eth").IsZero() {
		t.Errorf("the floats have sent %s wei for the thief to take", w.holds(hot, "eth"))
	}
	if !strings.Contains(w.State.QuenchWaits(), hot) {
		t.Errorf("the status does not name the vault: %s", w.State.QuenchWaits())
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
		if extra := At(&w.State.Solvency, "eth").AtHot(); !extra.IsZero() { // The operators have replaced a fee that the float bore.
			w.Agreed(ProposeGasFloat, OutflowAct{Address: w.vault(address.RoleHot), Amount: extra})
		}
		w.wantExactBooks()
	})
	t.Run("a lost payout spends coins that are not in the books", func(t *testing.T) {
		w := base.copy(t)
		w.frozen[hot] = false
		CustodyOf(w.State).Senders.Put(hot, CustodyOf(w.State).Senders.At(hot).WithHolding(custody.Holding{Asset: evmToken}))
		w.steal(hot, evmToken, Num(thousandUSDT))
		if w.attestThefts(); w.State.OutflowsHalt == "" {
			t.Error("payouts are not halted, so nobody looks whether it has paid a user")
		}
	})
	t.Run("members abandon it", func(t *testing.T) {
		w := base.copy(t)
		for _, other := range []string{w.vault(address.RoleHot), w.depositAddress(), PayeeETH} {
			if code := w.Propose(0, ActProposal(ProposeAbandon, OutflowAct{Address: other})); code != BadParam {
				t.Errorf("abandoning %s: %s", other, code)
			}
		}
		w.Agreed(ProposeAbandon, OutflowAct{Address: hot})
		w.steal(hot, "eth", fixed.Int{}) // The thief cannot make the recovery wait again.
		w.until("the recovery is over", func() bool {
			w.Mine(Bitcoin, 6)
			w.resumePayouts()
			return !w.State.Quenching()
		})
		w.Restart()
	})
}

// Earlier releases reject the kind as unknown.
func TestAbandonNeedsVersion4(t *testing.T) {
	if code := seated(t, UnderRules(3)).Propose(0, ActProposal(ProposeAbandon, OutflowAct{Address: PayeeETH})); code != Malformed {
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
				w.State.OutflowsHalt = "a precaution"
			}
			w.beginRecovery()
			w.landLostPayouts(hot, landed)
			w.frozen[hot] = true
			w.Rekey()
			w.steps(8)
			w.beginRecovery()
			w.endRecovery(hot, base.nonces[hot]+uint64(landed)+MaxHidden)
		})
	}
}

// If the lost history has made the moves, the ledger does not know that the new vaults have gas.
func TestRecoveryAfterLostMovesNeedsAVoteOnTheFloats(t *testing.T) {
	w := newEVMWorld(t)
	w.Rekey()
	lost := w.copy(t)
	lost.until("everything has moved", lost.moved)
	for _, v := range CustodyOf(w.State).AllRetiredVaults(Ethereum) {
		for w.nonces[v.Address] < lost.nonces[v.Address] {
			w.steal(v.Address, "eth", fixed.Int{})
		}
	}
	w.balances = lost.balances
	w.beginRecovery()
	for _, v := range CustodyOf(w.State).AllRetiredVaults(Ethereum) {
		w.add(v.Address, "eth", evmDust) // for the empty transfers
	}
	for range 30 {
		w.Mine(Bitcoin, 6)
		w.step()
		w.resumePayouts()
	}
	if !w.State.Quenching() {
		t.Fatal("the recovery has ended without a vote, so docs/recovery.md is outdated")
	}
	row := At(&w.State.Solvency, "eth")
	w.Agreed(ProposeGasFloat, OutflowAct{Address: w.vault(address.RoleHot), Amount: row.AtHot()})
	w.Agreed(ProposeGasFloat, OutflowAct{Address: w.vault(address.RoleGas), Amount: row.AtGas})
	w.until("the recovery is over", func() bool { return !w.State.Quenching() })
	payout := w.withdraw(evmToken, thousandUSDT)
	w.until("a payout is made", func() bool { return w.StateOf(payout) == Paid })
}

// Lost payouts can take the gas of a retired vault after the transfers that use up its nonces have
// been planned. The operators then have to send ether there.
func TestRecoveryResumesWhenARetiredVaultGetsItsGasBack(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	signedUpTo := w.nonces[hot] + MaxHidden
	w.State.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.Rekey()
	w.until("half of the nonces are used", func() bool { return w.nonces[hot] >= signedUpTo-MaxHidden/2 })
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.wantRecoveryToWait()
	w.add(hot, "eth", Num("10000000000000000"))
	w.until("the recovery is over", func() bool {
		w.Mine(Bitcoin, 6)
		w.resumePayouts()
		return !w.State.Quenching()
	})
	if w.nonces[hot] < signedUpTo {
		t.Errorf("the vault has used %d of %d nonces", w.nonces[hot], signedUpTo)
	}
}

package ledger_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Two histories share the empty transfers of a first recovery. The lost one ends that recovery and
// signs payouts with the following nonces. The other rotates the keys, and a second recovery chooses it.
func TestSecondRecoveryExtendsTheRangeOfAnAwaitedVault(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	signedUpTo := w.nonces[hot] + 2*MaxHidden
	w.beginRecovery()
	w.signAll()
	w.Rekey()
	w.beginRecovery()
	if !w.operate(80, w.recovered) {
		t.Fatal(w.State.QuenchWaits())
	}
	if w.nonces[hot] < signedUpTo {
		t.Errorf("the recovery has ended, but the nonces %d to %d can still pay", w.nonces[hot], signedUpTo-1)
	}
}

// abandonedWithOpenTransfers returns a world whose hot vault was retired after its empty transfers had
// been planned. A thief has taken a part of its float, and the members have abandoned it.
func abandonedWithOpenTransfers(t *testing.T) (w *evmWorld, hot string) {
	w = newEVMWorld(t)
	hot = w.vault(address.RoleHot)
	w.beginRecovery()
	w.signAll()
	w.Rekey()
	for range 3 {
		w.steal(hot, "eth", fixed.Int{})
	}
	w.steal(hot, "eth", Must(fixed.Sub(w.holds(hot, "eth").Min(CustodyOf(w.State).Senders.At(hot).Float), Num("20000000000000000"))))
	w.attestThefts()
	w.Agreed(ProposeAbandon, OutflowAct{Address: hot})
	return w, hot
}

// The transfers have earlier nonces than the move of the ether, and take their fees first.
func TestEtherLeavesAnAbandonedVaultWithOpenTransfers(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	w.beginRecovery()
	w.signAll()
	w.frozen[hot] = true
	w.Rekey()
	w.steal(hot, "eth", fixed.Int{})
	w.attestThefts()
	w.Agreed(ProposeAbandon, OutflowAct{Address: hot})
	mine := w.choose
	w.choose = func(count int) int { return count }
	w.steps(8)
	w.choose, w.frozen[hot] = mine, false
	if !w.operate(60, w.moved) {
		for _, b := range w.Payments() {
			tx := b.Newest().Ethereum
			t.Logf("nonce %d of %s sends %s wei", tx.Sequence, tx.From, tx.Value)
		}
		t.Errorf("the rotation does not end: the vault holds %s wei and %s USDT", w.holds(hot, "eth"), w.holds(hot, evmToken))
	}
}

// A reconciliation reads the vault between the block of its transfers and the facts that they are final.
func TestTransfersOfAnAbandonedVaultAreChargedOnce(t *testing.T) {
	t.Parallel()
	base, hot := abandonedWithOpenTransfers(t)
	for _, offset := range []uint64{1, 30_000} {
		for delay := range 3 {
			w := base.copy(t)
			w.Tick(offset)
			w.choose = func(count int) int { return count }
			w.steps(delay)
			w.choose = base.choose
			w.operate(25, func() bool { return false })
			if row := At(&w.State.Solvency, "eth"); row.Halt != "" || !row.Newest.Missing().IsZero() || evmDust.Less(w.holds(hot, "eth")) {
				t.Errorf("offset %d ms, delay %d: %s wei are missing, and the vault holds %s; halt: %q", offset, delay, row.Newest.Missing(), w.holds(hot, "eth"), row.Halt)
			}
		}
	}
}

// The ledger records more tokens at the vault than it has, so only a recount lets the rest move.
func TestTokensDoNotWaitForAllEmptyTransfers(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	w.State.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.take(hot, evmToken, Num(thousandUSDT)) // The issuer seizes them, which uses no nonce.
	first := w.nonces[hot]
	w.Rekey()
	w.until("the tokens have moved", func() bool { return w.holds(hot, evmToken).IsZero() })
	if used := w.nonces[hot] - first; used > MaxHidden {
		t.Errorf("the tokens moved only with transaction %d", used)
	}
}

func TestRecoverySkipsTheVaultOfACompletedRotation(t *testing.T) {
	w := newEVMWorld(t)
	w.Rekey()
	w.until("the rotation is complete", func() bool { r, _ := w.State.Rotation(); return r.Moved != 0 })
	second := w.vault(address.RoleHot)
	w.Rekey()
	w.beginRecovery()
	if ends := w.State.AwaitedVaults(); len(ends) != 1 || ends[0].Address != second {
		t.Errorf("the recovery waits for %+v", ends)
	}
	if !w.operate(60, w.recovered) {
		t.Fatal(w.State.QuenchWaits())
	}
	w.until("everything has moved", w.moved)
	w.wantExactBooks()
}

// Payouts of the lost history halt a disaster recovery, and add to the nonces that it has to use up.
// The members take them for a theft and rotate the keys, so the vault is emptied during the halt.
func TestRotationDuringAHaltedDisasterRecovery(t *testing.T) {
	base := newEVMWorld(t)
	hot := base.vault(address.RoleHot)
	base.beginRecovery()
	base.landLostPayouts(hot, 6)
	base.Rekey()
	for _, moveIsFinal := range []bool{false, true} {
		t.Run(fmt.Sprint("the move of ether is final: ", moveIsFinal), func(t *testing.T) {
			w := base.copy(t)
			w.until("the token has moved", func() bool { return w.holds(hot, evmToken).IsZero() })
			if moveIsFinal {
				w.until("everything has moved", w.moved)
			}
			w.Unhalt()
			w.until("the recovery is over", func() bool {
				w.Mine(Bitcoin, 6)
				return !w.State.Quenching()
			})
			w.until("everything has moved", w.moved)
			w.wantRetiredVaultsEmpty()
			payout := w.withdraw(evmToken, thousandUSDT)
			w.until("a payout is made", func() bool { return w.StateOf(payout) == Paid })
			w.wantExactBooks()
		})
	}
}

// Before version 4, dropping a rollback stored an empty batch 0, which every later resharing took for
// its own. The recovery then never got new key shares.
func TestRecoveryDuringARollback(t *testing.T) {
	c := seated(t)
	first := c.State.Epoch()
	c.Carried(Proposal{Kind: ProposeRefresh, Text: "because", Seats: &Seats{Row: first.Row()}})
	c.refreshed()
	c.Carried(Proposal{Kind: ProposeRollback, Text: "because", Seats: &Seats{Row: first.Row(), Epoch: first.Number}})
	if c.State.Opening == nil {
		t.Fatal("the rollback is not being activated")
	}
	c.quenched()
	c.refreshed()
	if Has(&c.State.Batches, 0) || c.State.KeepsQuenchedShares() {
		t.Errorf("the recovery has no new key shares, and batch 0 is %+v", At(&c.State.Batches, 0))
	}
}

package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// lowFloatWorld returns a world whose hot vault holds no ether but a float of the given size.
func lowFloatWorld(t *testing.T, floatGwei uint64) (w *evmWorld, hot string) {
	w = newEVMWorld(t)
	hot = w.vault(address.RoleHot)
	payout := w.withdraw("eth", "5000000000000000000")
	w.until("the pool has no ether", func() bool { return w.StateOf(payout) == Paid })
	from := CustodyOf(w.State).Senders.At(hot)
	spent := Must(fixed.Sub(from.Float, fixed.New(floatGwei*Gwei))) // the fees of earlier payouts
	CustodyOf(w.State).Senders.Put(hot, from.Spend(spent))
	w.take(hot, "eth", spent)
	w.steps(2)
	return w, hot
}

// planTokenPayouts plans payouts that nobody has signed yet.
func (w *evmWorld) planTokenPayouts(count int) {
	w.T.Helper()
	for range count {
		payout := w.withdraw(evmToken, thousandUSDT)
		for left := 10; w.StateOf(payout) != Planned; left-- {
			if left == 0 {
				w.T.Fatalf("payout %d is %s", payout, w.StateOf(payout))
			}
			w.Tick(1000)
		}
	}
}

func (w *evmWorld) logOpenBatches() {
	w.T.Helper()
	for _, b := range w.Payments() {
		tx := b.Newest().Ethereum
		w.T.Logf("%s at nonce %d of %s: %d wei per gas, %d bodies, cancels: %t, superseded: %t",
			At(&w.State.Outflows, b.Outflows[0]).Kind, tx.Sequence, tx.From, tx.FeeCap, b.Bodies(), b.Newest().Cancels(), w.State.Superseded(b.Newest()))
	}
}

// A lost payout takes the nonce of one open payout, and its fee uses up the float. The other payout
// has to be cancelled with the ether that the operators send. No key is stolen, and the gas price is constant.
func TestPayoutAtARetiredVaultIsCancelledWithUnbookedEther(t *testing.T) {
	w, hot := lowFloatWorld(t, 1_000_000)
	w.planTokenPayouts(2)
	w.landLostPayouts(hot, 1)
	w.beginRecovery()
	w.Rekey()
	w.add(hot, "eth", Num(OneEther))
	if !w.operate(60, w.recovered) {
		w.logOpenBatches()
		t.Errorf("the vault holds %s wei; status: %s", w.holds(hot, "eth"), w.State.QuenchWaits())
	}
}

// The float pays for the first cancellation, but not for one at the higher gas price.
func TestCancellationAtARetiredVaultFollowsARisingGasPrice(t *testing.T) {
	base, hot := lowFloatWorld(t, 250_000)
	base.planTokenPayouts(1)
	base.beginRecovery()
	base.Rekey()
	for name, gwei := range map[string]uint64{"unchanged": 1, "risen": 9} {
		t.Run(name, func(t *testing.T) {
			w := base.copy(t)
			w.FeeRate(Ethereum, gwei*Gwei, Gwei)
			w.add(hot, "eth", Num(OneEther))
			if !w.recoversAt(gwei, 80) {
				w.logOpenBatches()
				t.Errorf("the vault holds %s wei at a base fee of %d gwei; status: %s", w.holds(hot, "eth"), gwei, w.State.QuenchWaits())
			}
		})
	}
}

// The recovery begins while the move of the ether is open. That move leaves twice its fee cap behind.
func TestMoveAtAnAwaitedVaultFollowsARisingGasPrice(t *testing.T) {
	base := newEVMWorld(t)
	hot := base.vault(address.RoleHot)
	base.Rekey()
	base.until("the move of the ether is planned", func() bool {
		return slices.ContainsFunc(base.Payments(), func(b Batch) bool {
			return b.Newest().Ethereum.From == hot && !b.Newest().Ethereum.Value.IsZero()
		})
	})
	base.beginRecovery()
	for name, gwei := range map[string]uint64{"unchanged": 1, "risen": 7} {
		t.Run(name, func(t *testing.T) {
			w := base.copy(t)
			w.FeeRate(Ethereum, gwei*Gwei, Gwei)
			w.add(hot, "eth", Num(OneEther))
			if !w.recoversAt(gwei, 80) {
				w.logOpenBatches()
				t.Errorf("the vault holds %s wei at a base fee of %d gwei; status: %s", w.holds(hot, "eth"), gwei, w.State.QuenchWaits())
			}
		})
	}
}

// A lost payout causes a recount of the old hot vault, which waits for an open sweep into that vault. If a
// thief keeps the sweep open, members can abandon the vault (spec: outflows §11.5).
func TestOpenSweepDoesNotStopARecoveryForEver(t *testing.T) {
	base := newEVMWorld(t)
	hot, deposit := base.vault(address.RoleHot), base.depositAddress()
	base.receive(deposit, evmToken, "100000000000")
	base.until("the sweep is planned", func() bool {
		return slices.ContainsFunc(base.Payments(), func(b Batch) bool { return b.Newest().Ethereum.From == deposit })
	})
	base.State.OutflowsHalt = "a precaution"
	base.beginRecovery()
	base.Rekey()
	base.steal(hot, evmToken, Num(thousandUSDT)) // A lost payout confirms.
	base.attestThefts()
	for name, hiddenNonces := range map[string]uint64{"the sweep is cancelled": 0, "a thief has delegated the deposit address": 1} {
		t.Run(name, func(t *testing.T) {
			w := base.copy(t)
			w.nonces[deposit] += hiddenNonces
			if hiddenNonces > 0 && !w.operate(20, w.recovered) {
				w.Agreed(ProposeAbandon, OutflowAct{Address: hot})
			}
			if !w.operate(80, w.recovered) {
				w.logOpenBatches()
				t.Errorf("the vault holds %s wei and %s USDT; it waits for a recount: %t; status: %s",
					w.holds(hot, "eth"), w.holds(hot, evmToken), CustodyOf(w.State).Senders.At(hot).Holding("eth").Recount, w.State.QuenchWaits())
			}
		})
	}
}

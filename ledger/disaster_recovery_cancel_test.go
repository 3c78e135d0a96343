package ledger_test

import (
	"maps"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// The keys are rotated during a short spike of the gas price, without a recovery or a thief. The float
// covers every transaction at the usual price, so the rotation has to end when that price is back.
func TestRotationEndsAfterAGasSpike(t *testing.T) {
	base, hot := lowFloatWorld(t, 250_000)
	base.planTokenPayouts(1)
	for name, gwei := range map[string]uint64{"no spike": 1, "spike": 9} {
		t.Run(name, func(t *testing.T) {
			w := base.copy(t)
			w.VoteRekey()
			w.Tick(1000)
			w.ActivateNext()
			w.FeeRate(Ethereum, gwei*Gwei, Gwei)
			w.ProveKeys()
			w.Tick(1000)
			for range 60 {
				if w.stepAt(1); w.moved() {
					return
				}
			}
			w.logOpenBatches()
			t.Errorf("the rotation does not end: the vault holds %s wei and %s USDT", w.holds(hot, "eth"), w.holds(hot, evmToken))
		})
	}
}

// A sweep brings ether to a retired vault that lacks gas, and that ether pays the fee of an empty
// transfer. The ledger must not depend on which of the two is attested as final first.
func TestFeePaidFromAnIncomingSweepIsBooked(t *testing.T) {
	base, hot := lowFloatWorld(t, 0)
	deposit := base.depositAddress()
	base.receive(deposit, "eth", OneEther)
	base.until("the sweep is planned", func() bool { return base.batchFrom(deposit) >= 0 })
	base.signAll()
	base.beginRecovery()
	base.Rekey()
	base.RefreshFees()
	base.Tick(1000)
	for name, reversed := range map[string]bool{"in the order of mining": false, "the fee first": true} {
		t.Run(name, func(t *testing.T) {
			w := base.copy(t)
			w.signAll()
			height := At(&w.State.Tips, Ethereum).Height + 1
			var finals []FinalFact
			for _, sender := range []string{deposit, hot} {
				b := w.Payments()[w.batchFrom(sender)]
				f, mined := w.execute(b, w.signed[b.ID][0])
				if !mined {
					t.Fatalf("the transaction of %s cannot be mined", sender)
				}
				f.Height = height
				finals = append(finals, f)
				w.Some(3, KindSpent, SpentFact{Batch: b.ID, Body: f.Body, Height: height, Block: f.Block})
			}
			w.history[height] = maps.Clone(w.balances)
			w.Mine(Ethereum, 1)
			if reversed {
				slices.Reverse(finals)
			}
			for _, f := range finals {
				w.Some(3, KindFinal, f)
			}
			vault := CustodyOf(w.State).Senders.At(hot)
			if booked := Must(fixed.Sub(Must(fixed.Add(vault.Holding("eth").Amount, vault.Float)), vault.Due)); booked != w.holds(hot, "eth") {
				t.Errorf("the vault holds %s wei, and the books have %s", w.holds(hot, "eth"), booked)
			}
			w.steps(30)
			if row := At(&w.State.Solvency, "eth"); row.Halt != "" || !row.Newest.Missing().IsZero() {
				t.Errorf("ETH has a shortage; halt: %q", row.Halt)
			}
		})
	}
}

// The base fee passes the fee cap of a token move. The vault has ample gas and a bump is within the
// budget, so the tokens need not wait for a cancellation to become final while a thief may have the key.
func TestAffordableMoveAtAnAwaitedVaultIsBumped(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	w.State.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.Rekey()
	var move uint64
	w.until("the move is planned", func() bool {
		for _, b := range w.Payments() {
			if tx := b.Newest().Ethereum; tx.From == hot && len(tx.Data) > 0 {
				move = b.Outflows[0]
			}
		}
		return move != 0
	})
	w.FeeRate(Ethereum, 4*Gwei, Gwei)
	for range 12 {
		w.stepAt(4)
	}
	if w.paid[move] != 1 {
		t.Errorf("the move is %s; the vault holds %s wei and %s USDT", w.StateOf(move), w.holds(hot, "eth"), w.holds(hot, evmToken))
	}
}

func (w *evmWorld) batchFrom(sender string) int {
	return slices.IndexFunc(w.Payments(), func(b Batch) bool { return b.Newest().Ethereum.From == sender })
}

// drainedBesideASweep returns a world in which a foreign transaction has taken the ether of an
// awaited vault. A sweep into that vault is open, and its cancellation confirms in the next block.
func drainedBesideASweep(t *testing.T) (w *evmWorld, hot string) {
	w = newEVMWorld(t)
	hot = w.vault(address.RoleHot)
	payout := w.withdraw("eth", At(&w.State.Pools, "eth").Cash.String())
	w.until("the pool has no ether", func() bool { return w.StateOf(payout) == Paid })
	deposit := w.depositAddress()
	w.receive(deposit, evmToken, thousandUSDT)
	w.until("the sweep is planned", func() bool { return w.batchFrom(deposit) >= 0 })
	w.add(deposit, "eth", evmDust)
	w.State.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.Rekey()
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.attestThefts()
	w.Tick(1000)
	return w, hot
}

// The gas price is constant, so an empty transfer that lacks gas has no reason to become more expensive.
func TestEmptyTransferIsNotBumpedWithMissingEther(t *testing.T) {
	t.Parallel()
	w, hot := drainedBesideASweep(t)
	w.frozen[hot] = true
	w.operate(140, w.recovered) // about the two hours after which the operators look
	for _, b := range w.Payments() {
		if tx := b.Newest().Ethereum; tx.From == hot && tx.FeeCap > 6*Gwei {
			t.Errorf("the transfer offers %d wei per gas with a tip of %d, in body %d", tx.FeeCap, tx.Tip, b.Bodies())
		}
	}
}

// The keys are rotated during a recovery and a spike of the gas price. An unsigned payout is open, and
// the float covers its cancellation at the usual price. Nobody sends ether to an abandoned vault.
func TestRotationEndsAfterAGasSpikeAtAnAbandonedVault(t *testing.T) {
	base, hot := lowFloatWorld(t, 250_000)
	base.planTokenPayouts(1)
	base.State.OutflowsHalt = "a precaution"
	base.beginRecovery()
	base.VoteRekey()
	base.Tick(1000)
	base.ActivateNext()
	base.FeeRate(Ethereum, 9*Gwei, Gwei)
	base.ProveKeys()
	base.Tick(1000)
	for name, blocks := range map[string]int{"a short spike": 1, "a long spike": 12} {
		t.Run(name, func(t *testing.T) {
			w := base.copy(t)
			for range blocks {
				w.stepAt(9)
			}
			w.FeeRate(Ethereum, Gwei, Gwei)
			w.Agreed(ProposeAbandon, OutflowAct{Address: hot})
			for range 80 {
				if w.recoversAt(1, 1); w.moved() {
					return
				}
			}
			w.logOpenBatches()
			t.Errorf("the vault holds %s wei and %s USDT; status: %q", w.holds(hot, "eth"), w.holds(hot, evmToken), w.State.QuenchWaits())
		})
	}
}

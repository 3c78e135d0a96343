package ledger_test

import (
	"maps"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// lowFloatWorld returns a world whose hot vault holds no ether but a float of the given size.
func lowFloatWorld(t *testing.T, floatGwei uint64) (w *evmWorld, hot string) {
	w = newEVMWorld(t)
	hot = w.vault(address.RoleHot)
	payout := w.withdraw("eth", At(&w.State.Pools, "eth").Cash.String())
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

// stepAt is step at a base fee, in gwei. The chain mines no transaction whose fee cap is lower.
func (w *evmWorld) stepAt(baseGwei uint64) {
	w.signAll()
	height := At(&w.State.Tips, Ethereum).Height + 1
	var finals []FinalFact
	for _, b := range w.Payments() {
		for _, a := range slices.Backward(w.signed[b.ID]) {
			if a.Ethereum.FeeCap < baseGwei*Gwei {
				continue
			}
			if f, mined := w.execute(b, a); mined {
				f.Height = height
				finals = append(finals, f)
				w.Some(3, KindSpent, SpentFact{Batch: b.ID, Body: f.Body, Height: height, Block: f.Block})
			}
		}
	}
	w.history[height] = maps.Clone(w.balances)
	w.Mine(Ethereum, 1)
	for _, f := range finals {
		w.Some(3, KindFinal, f)
	}
	w.attestThefts()
	w.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: baseGwei * Gwei, Tip: Gwei}})
	w.Refresh()
	w.Tick(50_000)
	w.attestBalances()
}

func (w *evmWorld) recoversAt(baseGwei uint64, steps int) bool {
	for range steps {
		w.Mine(Bitcoin, 6)
		w.stepAt(baseGwei)
		if w.resumePayouts(); w.recovered() {
			return true
		}
	}
	return false
}

func (w *evmWorld) openFeeCaps(vault string) (gwei []uint64) {
	for _, b := range w.Payments() {
		if tx := b.Newest().Ethereum; tx.From == vault {
			gwei = append(gwei, tx.FeeCap/Gwei)
		}
	}
	return gwei
}

// The base fee rises while an empty transfer lacks gas. The operators send far more than the manual asks for.
func TestEmptyTransferFollowsARisingGasPrice(t *testing.T) {
	base, hot, _ := emptiedVault(t)
	for name, gwei := range map[string]uint64{"unchanged": 1, "risen": 5} {
		t.Run(name, func(t *testing.T) {
			w := base.copy(t)
			w.recoversAt(gwei, 3)
			w.add(hot, "eth", Num("1000000000000000000"))
			if !w.recoversAt(gwei, 150) {
				t.Errorf("the vault holds %s wei, but its transfer offers %v gwei at a base fee of %d; status: %s",
					w.holds(hot, "eth"), w.openFeeCaps(hot), gwei, w.State.QuenchWaits())
			}
		})
	}
}

// A transaction of the lost history may wait in the mempools with the same nonce and a higher tip.
func TestEmptyTransferIsBumpedAtAConstantGasPrice(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	w.beginRecovery()
	w.Tick(payouts.BumpMillis)
	w.RefreshFees()
	if b := w.Payments()[w.batchFrom(hot)]; b.Bodies() != 2 {
		t.Errorf("the transfer has %d transactions, want 2", b.Bodies())
	}
}

// The transfer is planned during a spike. The operators send what the manual asks for after it.
func TestEmptyTransferFollowsAFallingGasPrice(t *testing.T) {
	w, hot, _ := emptiedVault(t)
	w.recoversAt(40, 3)
	w.steal(hot, "eth", fixed.Int{})
	w.recoversAt(40, 3)
	w.recoversAt(1, 10)
	w.add(hot, "eth", fixed.New(MaxHidden*payouts.TransferGas*2*2*Gwei))
	before := w.nonces[hot]
	if !w.recoversAt(1, 100) {
		t.Errorf("%d nonces were used; the vault holds %s wei, and its transfer offers %v gwei", w.nonces[hot]-before, w.holds(hot, "eth"), w.openFeeCaps(hot))
	}
}

// Neither rotation is complete, so the exception in docs/operate/disaster-recovery.md does not apply.
func TestRecoveryAfterTwoUnfinishedRotationsUsesUpTheOldestNonces(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	signedUpTo := w.nonces[hot] + MaxHidden
	w.Rekey()
	w.Rekey()
	w.beginRecovery()
	for _, v := range CustodyOf(w.State).AllRetiredVaults(Ethereum) {
		w.add(v.Address, "eth", evmDust)
	}
	if !w.operate(60, w.recovered) {
		t.Fatal(w.State.QuenchWaits())
	}
	if w.nonces[hot] < signedUpTo {
		t.Errorf("the recovery has ended, but the nonces %d to %d can still pay", w.nonces[hot], signedUpTo-1)
	}
}

// Lost payouts have spent the float of the hot vault, and none of the pool's ether. A recount can
// then read the vault between the block of an empty transfer and the fact that it is final.
func TestRecountDuringAnEmptyTransferLosesNoEther(t *testing.T) {
	base := newEVMWorld(t)
	hot := base.vault(address.RoleHot)
	for _, offset := range []uint64{1, 30_000} {
		w := base.copy(t)
		w.State.OutflowsHalt = "a precaution"
		w.beginRecovery()
		w.Rekey()
		w.steal(hot, "eth", Must(fixed.Sub(CustodyOf(w.State).Senders.At(hot).Float, evmDust)))
		w.attestThefts()
		w.Tick(offset)
		w.steps(50)
		if row := At(&w.State.Solvency, "eth"); row.Halt != "" || !row.Newest.Missing().IsZero() || !row.Unattributed.IsZero() {
			t.Errorf("offset %d ms: %s wei are missing and %s are unattributed; halt: %q", offset, row.Newest.Missing(), row.Unattributed, row.Halt)
		}
	}
}

// Nothing is stolen, so no recount may report a loss.
func TestEmptyTransfersAreNotReportedAsALoss(t *testing.T) {
	base := newEVMWorld(t)
	hot := base.vault(address.RoleHot)
	for _, offset := range []uint64{1, 30_000} {
		w := base.copy(t)
		w.State.OutflowsHalt = "a precaution"
		w.beginRecovery()
		w.Rekey()
		w.Tick(offset)
		for range 14 {
			w.step()
			from := CustodyOf(w.State).Senders.At(hot)
			if booked := Must(fixed.Add(from.Float, from.Holding("eth").Amount)); booked != w.holds(hot, "eth") {
				t.Errorf("offset %d ms: the vault holds %s wei, and the books have %s", offset, w.holds(hot, "eth"), booked)
				break
			}
		}
	}
}

// The members abandon a vault whose transfer is too cheap. The token has the next nonce.
func TestTokenLeavesAnAbandonedVaultAfterTheGasPriceHasRisen(t *testing.T) {
	w, hot, _ := emptiedVault(t)
	w.recoversAt(5, 3)
	w.Agreed(ProposeAbandon, OutflowAct{Address: hot})
	w.frozen[hot] = false
	for left := 100; left > 0 && !w.holds(hot, evmToken).IsZero(); left-- {
		w.recoversAt(5, 1)
	}
	if !w.holds(hot, evmToken).IsZero() {
		t.Errorf("the vault still holds %s USDT; its transactions offer %v gwei", w.holds(hot, evmToken), w.openFeeCaps(hot))
	}
}

// The recovery begins under protocol version 3, with and without its list of nonces.
func TestRecoveryUsesUpNoncesAcrossTheVoteForVersion4(t *testing.T) {
	for _, halt := range []string{"", "a precaution"} {
		w := &evmWorld{Cluster: Running(t, UnderRules(3), Soon)}
		hot := w.vault(address.RoleHot)
		signedUpTo := CustodyOf(w.State).Senders.At(hot).Next + MaxHidden
		w.State.OutflowsHalt = halt
		w.beginRecovery()
		w.VoteRules(LatestRules())
		w.Tick(1000)
		w.Rekey()
		if !slices.Contains(w.State.AwaitedVaults(), SequenceEnd{hot, signedUpTo}) {
			t.Errorf("halt %q: the recovery waits for %+v", halt, w.State.AwaitedVaults())
		}
	}
}

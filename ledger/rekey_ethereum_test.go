package ledger_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

const thousandUSDT = "1000000000"

func TestEthereumRotation(t *testing.T) {
	t.Parallel()
	base := newEVMWorld(t)
	for _, test := range []struct {
		name string
		run  func(*testing.T, *evmWorld)
	}{
		{"tokens move first and the gas vault last", evmMovesInOrder},
		{"funds move during a halt and a pause", evmMovesDuringHalt},
		{"open payouts are cancelled or paid once", evmOpenPayouts},
		{"sweeps towards the old vault arrive once", evmOpenSweeps},
		{"a frozen token keeps its gas and stops nothing else", evmFrozenToken},
		{"a vault without gas gets some", evmVaultWithoutGas},
		{"what a thief leaves is moved", evmLostRace},
		{"a late deposit is credited when its sweep is final", evmLateDeposits},
		{"a stolen late deposit halts nothing", evmStolenDeposits},
		{"stolen ether that was credited halts payouts", evmStolenCreditedEther},
		{"coins that pass through a retired vault halt nothing", evmGiftToRetiredVault},
		{"a second rotation overtakes the first", evmSecondRotation},
		{"what a thief left before the rotation is moved", evmTheftBeforeRotation},
		{"a payout at its fee limit does not block the moves", evmPayoutAtFeeLimit},
		{"a payout above the attested height is no shortage", evmPayoutAboveTip},
		{"ether that is not worth a move halts nothing", evmDustAtRetiredVault},
		{"a thief cannot collect a vault's gas for ever", evmStolenGas},
		{"one wei joins a late deposit after fees have risen", evmWeiJoinsLateDeposit},
		{"stuck sweeps of retired addresses delay no others", evmStuckRetiredSweeps},
		{"a payout at the chain's fee limit does not block the moves", evmPayoutAtMaxRate},
		{"a halt of ether without a shortage delays no token", evmHaltWithoutShortage},
		{"deposits to retired addresses delay no disaster recovery", evmDepositsDuringRecovery},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, base.copy(t)) })
	}
}

func evmMovesInOrder(t *testing.T, w *evmWorld) {
	hot, gas, tokens := w.vault(address.RoleHot), w.vault(address.RoleGas), w.State.Books(evmToken)
	w.Rekey()
	payouts := []uint64{w.withdraw(evmToken, thousandUSDT), w.withdraw("eth", OneEther)}
	w.Tick(1000)
	for _, id := range payouts {
		if wait := w.State.WaitsForPlan(At(&w.State.Outflows, id)); w.StateOf(id) != Queued || wait.Code != NoLiquidity {
			t.Errorf("before the move, payout %d is %s and waits for %+v", id, w.StateOf(id), wait)
		}
	}
	w.until("everything has moved", func() bool { return w.moved() && w.idle() })
	var order []string
	for _, o := range w.State.Outflows.All() {
		if o.Kind == OutflowMove && o.State == Paid {
			order = append(order, o.From+"/"+o.Asset)
			if o.Asset == evmToken && o.Gross != tokens {
				t.Errorf("%s of %s USDT moved", o.Gross, tokens)
			}
		}
	}
	if want := []string{hot + "/" + evmToken, hot + "/eth", gas + "/eth"}; !slices.Equal(order, want) {
		t.Errorf("the moves were %v, want %v", order, want)
	}
	for _, id := range payouts {
		if o := At(&w.State.Outflows, id); o.State != Paid || o.Binding != 0 {
			t.Errorf("payout %d is %s after %d failures", id, o.State, o.Binding)
		}
	}
	float := CustodyOf(w.State).Senders.At(w.vault(address.RoleHot)).Float
	w.All(KindFloat, FloatFact{Chain: Ethereum, Address: w.vault(address.RoleHot), Amount: TenEther})
	if now := CustodyOf(w.State).Senders.At(w.vault(address.RoleHot)).Float; now != float || !now.Less(TenEther) {
		t.Errorf("the float was %s after the move, and is %s", float, now)
	}
	if r, _ := w.State.Rotation(); r.Moved == 0 {
		t.Error("the rotation is not complete")
	}
	w.wantRetiredVaultsEmpty()
	w.wantExactBooks()
}

func evmMovesDuringHalt(t *testing.T, w *evmWorld) {
	old, credited := w.depositAddress(), At(&w.State.Pools, evmToken).Credited
	payout := w.withdraw(evmToken, thousandUSDT)
	w.Tick(1000)
	w.State.OutflowsHalt = "HALT: a test"
	CustodyOf(w.State).SetHalt("eth", "a test")
	w.Some(1, KindPause, Pause{Seconds: 3600})
	w.receive(old, evmToken, thousandUSDT)
	w.receive(old, "eth", OneEther)
	w.step()
	w.Rekey()
	w.until("everything has moved", func() bool {
		return w.moved() && len(w.Payments())+w.State.Waiting.Len() == 0 && w.State.Queue.Len() == 1
	})
	if w.StateOf(payout) != Queued || !credited.Less(At(&w.State.Pools, evmToken).Credited) || evmDust.Less(w.holds(old, "eth")) {
		t.Errorf("the payout is %s, and the old address holds %s USDT and %s wei", w.StateOf(payout), w.holds(old, evmToken), w.holds(old, "eth"))
	}
	w.wantRetiredVaultsEmpty()
}

func evmOpenPayouts(t *testing.T, base *evmWorld) {
	for _, cancelWins := range []bool{true, false} {
		w := base.copy(t)
		payouts := []uint64{w.withdraw(evmToken, thousandUSDT), w.withdraw("eth", OneEther)}
		w.Tick(1000)
		w.signAll()
		w.Rekey()
		w.Tick(1000)
		if !cancelWins {
			w.choose = func(int) int { return 0 }
		}
		w.until("everything has moved", func() bool { return w.moved() && w.idle() })
		for _, id := range payouts {
			if o := At(&w.State.Outflows, id); o.State != Paid || w.State.Retired(w.BatchOf(id).Key) == cancelWins || w.holds(PayeeETH, o.Asset) != o.Net {
				t.Errorf("the cancel wins: %v; the payee has %s of %+v", cancelWins, w.holds(PayeeETH, o.Asset), o)
			}
		}
		w.wantRetiredVaultsEmpty()
		w.wantExactBooks()
	}
}

func evmOpenSweeps(t *testing.T, base *evmWorld) {
	for stage := range 4 {
		w := base.copy(t)
		tokens, ether := w.depositAddress(), w.State.AllAddressesOf(w.account, Ethereum, PurposeRepay)[0].Address
		w.receive(tokens, evmToken, thousandUSDT)
		w.receive(ether, "eth", OneEther)
		w.Tick(1000)
		w.steps(min(stage, 1))
		w.signAll()
		if stage == 2 { // The sweeps win against their cancels.
			w.choose = func(int) int { return 0 }
		}
		w.Rekey()
		w.Tick(1000)
		if stage == 3 { // The cancels are overtaken by another rotation.
			w.Rekey()
		}
		w.until("everything has moved", func() bool { return w.moved() && w.idle() })
		if !w.holds(tokens, evmToken).IsZero() || evmDust.Less(w.holds(ether, "eth")) {
			t.Errorf("stage %d: %s USDT and %s wei were not swept", stage, w.holds(tokens, evmToken), w.holds(ether, "eth"))
		}
		w.wantRetiredVaultsEmpty()
		w.wantExactBooks()
	}
}

func evmFrozenToken(t *testing.T, w *evmWorld) {
	hot, gas := w.vault(address.RoleHot), w.vault(address.RoleGas)
	w.frozen[hot] = true
	w.Rekey()
	tokens, ether := w.withdraw(evmToken, thousandUSDT), w.withdraw("eth", OneEther)
	w.until("the ether has moved", func() bool { return w.StateOf(ether) == Paid && w.holds(gas, "eth").Less(evmDust) })
	if left := w.holds(hot, "eth"); w.moved() || w.StateOf(tokens) != Queued || left.Less(evmDust) || Num("10000000000000000").Less(left) {
		t.Errorf("the token payout is %s, and %s wei are left for gas", w.StateOf(tokens), left)
	}
	w.wantExactBooks()
	w.frozen[hot] = false
	w.until("the token has moved", func() bool { return w.moved() && w.StateOf(tokens) == Paid })
	w.wantRetiredVaultsEmpty()
	w.wantExactBooks()
}

// emptyHotVaultOfEther returns the address of the hot vault, which then holds only tokens.
func (w *evmWorld) emptyHotVaultOfEther() string {
	hot := w.vault(address.RoleHot)
	w.withdraw("eth", At(&w.State.Pools, "eth").Cash.String())
	w.until("the pool is empty", w.idle)
	w.take(hot, "eth", CustodyOf(w.State).Senders.At(hot).Float)
	CustodyOf(w.State).Senders.Put(hot, CustodyOf(w.State).Senders.At(hot).Spend(CustodyOf(w.State).Senders.At(hot).Float))
	w.step()
	return hot
}

func evmVaultWithoutGas(t *testing.T, w *evmWorld) {
	hot := w.emptyHotVaultOfEther()
	w.Rekey()
	w.until("everything has moved", func() bool { return w.moved() && w.idle() })
	if CustodyOf(w.State).Senders.At(hot).Gas.IsZero() {
		t.Error("the vault needed no gas")
	}
	w.wantRetiredVaultsEmpty()
	w.wantExactBooks()
}

func evmLostRace(t *testing.T, base *evmWorld) {
	for _, planned := range []bool{false, true} {
		w := base.copy(t)
		hot, loot := w.vault(address.RoleHot), Num("30000000000")
		w.steal(hot, evmToken, loot)
		w.steal(hot, "eth", Num(OneEther))
		w.Rekey()
		if planned {
			w.Tick(1000)
		} else {
			w.attestThefts()
		}
		w.until("the rest has moved", func() bool { return w.moved() && w.idle() })
		w.wantRetiredVaultsEmpty()
		w.steps(2)
		if row := At(&w.State.Solvency, evmToken); w.State.OutflowsHalt == "" || row.Halt == "" || row.Newest.Missing() != loot {
			t.Errorf("the halt is %q, and the token's solvency %+v", w.State.OutflowsHalt, row)
		}
	}
}

func evmLateDeposits(t *testing.T, w *evmWorld) {
	old := w.depositAddress()
	w.Rekey()
	w.until("everything has moved", w.moved)
	for _, deposit := range []struct{ asset, units string }{{"eth", OneEther}, {evmToken, thousandUSDT}} {
		before := At(&w.State.Pools, deposit.asset).Credited
		w.receive(old, deposit.asset, deposit.units)
		w.until("the sweep is planned", func() bool { return len(w.Payments()) > 0 })
		if At(&w.State.Pools, deposit.asset).Credited != before || !w.moved() {
			t.Errorf("%s was credited before its sweep, or reopened the rotation", deposit.asset)
		}
		w.until("the sweep is final", w.idle)
		w.steps(1)
		got := Must(fixed.Sub(At(&w.State.Pools, deposit.asset).Credited, before))
		if least := Must(fixed.MulDivFloor(Num(deposit.units), fixed.New(99), fixed.New(100))); got.Less(least) || Num(deposit.units).Less(got) {
			t.Errorf("%s of %s %s were credited", got, deposit.units, deposit.asset)
		}
	}
	w.wantExactBooks()
}

func evmStolenDeposits(t *testing.T, w *evmWorld) {
	old, other := w.depositAddress(), w.State.AllAddressesOf(w.account, Ethereum, PurposeRepay)[0].Address
	w.Rekey()
	w.until("everything has moved", w.moved)
	credited := At(&w.State.Pools, "eth").Credited
	w.receive(old, "eth", OneEther)
	w.step()
	sweep := At(&w.State.Outflows, w.Payment().Outflows[0])
	w.steal(old, "eth", w.holds(old, "eth"))
	w.step()
	if in := At(&w.State.Inflows, sweep.Carries[0]); in.State != InflowLost || At(&w.State.Pools, "eth").Credited != credited {
		t.Errorf("the stolen deposit is %+v", in)
	}

	// The float sends no more gas, so a token stays where the thief can take it.
	float := w.holds(w.vault(address.RoleGas), "eth")
	w.receive(other, evmToken, thousandUSDT)
	w.steps(2)
	w.steal(other, evmToken, Num(thousandUSDT))

	// Ether pays for its own sweep, and is credited in full despite the earlier theft.
	w.receive(old, "eth", OneEther)
	w.steps(3)
	got := Must(fixed.Sub(At(&w.State.Pools, "eth").Credited, credited))
	if got.Less(Num("999000000000000000")) || Num(OneEther).Less(got) || w.holds(w.vault(address.RoleGas), "eth") != float || w.State.OutflowsHalt != "" {
		t.Errorf("%s wei were credited, the gas vault holds %s of %s, and the halt is %q", got, w.holds(w.vault(address.RoleGas), "eth"), float, w.State.OutflowsHalt)
	}
	w.wantExactBooks()
}

func evmStolenCreditedEther(t *testing.T, w *evmWorld) {
	old := w.depositAddress()
	w.receive(old, "eth", OneEther)
	w.step()
	w.steal(old, "eth", w.holds(old, "eth"))
	w.Rekey()
	w.steps(5)
	w.wantRetiredVaultsEmpty()
	if w.State.OutflowsHalt == "" || w.moved() {
		t.Errorf("the halt is %q, and %v are unmoved", w.State.OutflowsHalt, w.State.Unmoved())
	}
	w.add(old, "eth", Num(OneEther))
	w.until("the refill is swept", func() bool { return w.moved() && w.idle() })
	w.wantExactBooks()
}

func evmGiftToRetiredVault(t *testing.T, w *evmWorld) {
	hot := w.vault(address.RoleHot)
	w.Rekey()
	w.until("everything has moved", w.moved)
	w.add(hot, evmToken, Num(thousandUSDT))
	w.add(hot, "eth", Num(OneEther))
	w.steps(2)
	w.steal(hot, evmToken, Num(thousandUSDT))
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.wantExactBooks()
	if w.State.OutflowsHalt != "" || !w.moved() {
		t.Errorf("the halt is %q, and %v are unmoved", w.State.OutflowsHalt, w.State.Unmoved())
	}

	// Ether that operators send to the new gas vault can be booked by a vote, as before.
	w.add(w.vault(address.RoleGas), "eth", Num(OneEther))
	w.steps(2)
	if row := At(&w.State.Solvency, "eth"); row.AtGas != Num(OneEther) || row.Unattributed != Num(OneEther) {
		t.Errorf("%s wei are unattributed, %s of them at the gas vault", row.Unattributed, row.AtGas)
	}
}

func evmSecondRotation(t *testing.T, base *evmWorld) {
	for stage := range 3 {
		w := base.copy(t)
		w.choose = func(int) int { return 0 } // The first move wins against its cancel.
		w.Rekey()
		w.Tick(1000)
		w.steps(stage)
		w.signAll()
		w.Rekey()
		w.until("everything has moved", func() bool { return w.moved() && w.idle() })
		w.wantRetiredVaultsEmpty()
		w.wantExactBooks()
	}
}

// The thief takes the nonce of an open payout, so no foreign nonce is left to report afterwards.
func evmTheftBeforeRotation(t *testing.T, base *evmWorld) {
	for _, loot := range []string{"500000000000000000", "3000000000000000000"} { // less and more than the payout
		w := base.copy(t)
		hot, payout := w.vault(address.RoleHot), w.withdraw("eth", OneEther)
		w.Tick(1000)
		w.steal(hot, "eth", Num(loot))
		w.steps(3)
		w.Rekey()
		w.until("the rest has moved", w.moved)
		w.wantRetiredVaultsEmpty()
		if w.StateOf(payout) != Hold {
			t.Errorf("the payout is %s", w.StateOf(payout))
		}
	}
}

// bumpToLimit keeps the market's tip above that of an unsigned payout for an hour, and then lets it fall back.
// It reports whether the payout reached its fee limit.
func (w *evmWorld) bumpToLimit(payout uint64) (stuck bool) {
	for range 20 {
		w.All(KindFee, []FeeReport{{Chain: Ethereum, Rate: Gwei, Tip: w.BatchOf(payout).Newest().Ethereum.Tip + 1}})
		w.Tick(payouts.BumpMillis)
		w.Refresh()
	}
	stuck = w.BatchOf(payout).Stuck != 0
	for range 3 { // The agreed tip can only halve in a minute.
		w.Tick(60_000)
		w.RefreshFees()
	}
	return stuck
}

func evmPayoutAtFeeLimit(t *testing.T, w *evmWorld) {
	payout := w.withdraw(evmToken, thousandUSDT)
	w.Tick(1000)
	if !w.bumpToLimit(payout) {
		t.Fatal("the payout is below its fee limit")
	}
	w.State.OutflowsHalt = "HALT: a test"
	w.Rekey()
	w.until("everything has moved", w.moved)
	w.wantRetiredVaultsEmpty()
}

func evmPayoutAtMaxRate(t *testing.T, base *evmWorld) {
	for _, signed := range []bool{false, true} {
		w := base.copy(t)
		fees := []FeeReport{{Chain: Ethereum, Rate: 2 * Gwei, Tip: Gwei}}
		w.All(KindFee, fees)
		payout := w.withdraw(evmToken, thousandUSDT)
		w.Tick(1000)
		w.bumpToLimit(payout)
		chain, _ := w.State.Chain(Ethereum)
		if feeCap := w.BatchOf(payout).Newest().Ethereum.FeeCap; (feeCap*110 <= chain.MaxRate*100) != w.State.Has(core.GasWindow) {
			t.Fatalf("the fee cap of %d wei must leave room for a cancel from protocol version 5 on, and not before", feeCap)
		}
		want := Queued
		if signed { // The payment wins against its cancel.
			w.attestBalances()
			w.signAll()
			w.choose, want = func(int) int { return 0 }, Paid
		}
		w.State.OutflowsHalt = "HALT: a test"
		w.Rekey()
		w.until("everything has moved", w.moved)
		w.wantRetiredVaultsEmpty()
		if w.StateOf(payout) != want {
			t.Errorf("the payout is %s, want %s", w.StateOf(payout), want)
		}
	}
}

// The payout on HOLD keeps the vault from being recounted until members have voted.
func evmHaltWithoutShortage(t *testing.T, w *evmWorld) {
	w.withdraw(evmToken, thousandUSDT)
	w.Tick(1000)
	b := w.Payment()
	f, _ := w.execute(b, b.Newest())
	f.Outcome, f.Height = OutcomeUnclear, At(&w.State.Tips, Ethereum).Height+1
	w.Some(3, KindFinal, f)
	w.steps(2)
	CustodyOf(w.State).SetHalt("eth", "a precaution")
	w.Rekey()
	w.until("the token has moved", func() bool { return !w.holds(w.vault(address.RoleHot), evmToken).IsZero() })
}

func evmDepositsDuringRecovery(t *testing.T, base *evmWorld) {
	old := []string{base.depositAddress(), base.State.AllAddressesOf(base.account, Ethereum, PurposeRepay)[0].Address}
	base.Rekey()
	base.until("everything has moved", func() bool { return base.moved() && base.idle() })
	for _, stuck := range []bool{false, true} {
		t.Run(fmt.Sprint("stuck sweep: ", stuck), func(t *testing.T) {
			w, blocks := base.copy(t), 0
			if stuck { // as in evmStuckRetiredSweeps
				w.receive(old[0], "eth", OneEther)
				w.step()
				w.take(old[0], "eth", Num(OneEther))
			}
			(&seats{Cluster: w.Cluster}).quenched()
			w.Tick(6_000)
			w.ActivateNext()
			w.ProveKeys()
			w.until("the recovery is over", func() bool {
				if blocks++; !stuck {
					w.receive(old[blocks%2], evmToken, thousandUSDT)
				}
				w.Mine(Bitcoin, 6)
				return !w.State.Quenching()
			})
			for _, end := range w.State.Quenched.Senders {
				if w.nonces[end.Address] < end.End {
					t.Errorf("%s has used %d of %d nonces", end.Address, w.nonces[end.Address], end.End)
				}
			}
		})
	}
}

func evmPayoutAboveTip(t *testing.T, w *evmWorld) {
	w.withdraw(evmToken, thousandUSDT)
	w.Tick(1000)
	b := w.Payment()
	f, _ := w.execute(b, b.Newest())
	f.Height = At(&w.State.Tips, Ethereum).Height + 1
	w.Some(3, KindFinal, f)
	w.VoteRekey()
	w.Tick(1000)
	w.ActivateNext()
	w.Tick(BalanceIntervalSeconds * 1000)
	w.attestBalances()
	if halt := At(&w.State.Solvency, evmToken).Halt; halt != "" {
		t.Fatal(halt)
	}
	w.ProveKeys()
	w.until("everything has moved", func() bool { return w.moved() && w.idle() })
	w.wantExactBooks()
}

func evmDustAtRetiredVault(t *testing.T, w *evmWorld) {
	hot := w.emptyHotVaultOfEther()
	w.Rekey()
	w.until("everything has moved", func() bool { return w.moved() && w.idle() })
	w.steps(2)
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.wantExactBooks()
	if w.State.OutflowsHalt != "" {
		t.Error(w.State.OutflowsHalt)
	}
}

// The thief takes the gas of a vault as soon as it arrives, but leaves some of its tokens.
func evmStolenGas(t *testing.T, base *evmWorld) {
	for _, test := range []struct {
		left         string
		thefts       int
		beforeFinal  bool // members count the theft before the transfer of the gas
		tokensArrive bool
	}{{"1", 100, false, false}, {thousandUSDT, 2, false, true}, {thousandUSDT, 1, true, true}} {
		w := base.copy(t)
		hot := w.emptyHotVaultOfEther()
		w.steal(hot, evmToken, Must(fixed.Sub(w.holds(hot, evmToken), Num(test.left))))
		w.Rekey()
		w.attestThefts()
		w.afterMining = func() {
			if wei := w.holds(hot, "eth"); !wei.IsZero() && len(w.stolen) <= test.thefts {
				if w.steal(hot, "eth", wei); test.beforeFinal {
					w.attestThefts()
				}
			}
		}
		w.until("the rest has moved", func() bool { return w.moved() && w.idle() })
		if arrived := w.holds(w.vault(address.RoleHot), evmToken); len(w.stolen) > 3 || (arrived == Num(test.left)) != test.tokensArrive {
			t.Errorf("%+v: %s tokens have arrived after %d thefts", test, arrived, len(w.stolen))
		}
	}
}

func evmWeiJoinsLateDeposit(t *testing.T, w *evmWorld) {
	old, before := w.depositAddress(), At(&w.State.Pools, "eth").Credited
	w.VoteRekey()
	w.Tick(1000)
	w.ActivateNext() // Nothing is swept until the new keys have signed.
	w.receive(old, "eth", OneEther)
	w.step()
	w.All(KindFee, []FeeReport{{Chain: Ethereum, Rate: 2 * Gwei, Tip: Gwei}})
	w.receive(old, "eth", "1")
	w.step()
	w.ProveKeys()
	w.until("everything has moved", func() bool { return w.moved() && w.idle() })
	if got := Must(fixed.Sub(At(&w.State.Pools, "eth").Credited, before)); got.Less(Num("999000000000000000")) || Num("1000000000000000001").Less(got) {
		t.Errorf("%s wei were credited", got)
	}
	w.wantExactBooks()
}

// Code that a thief has delegated an address to (EIP-7702) empties it without using a nonce.
func evmStuckRetiredSweeps(t *testing.T, w *evmWorld) {
	var retired []string
	for i := range payouts.MaxSweepsStarting {
		retired = append(retired, w.State.AllAddressesOf(w.Open(ETHWallet(10+i)), Ethereum, PurposeSupply)[0].Address)
	}
	w.Rekey()
	w.until("everything has moved", func() bool { return w.moved() && w.idle() })
	for _, at := range retired {
		w.receive(at, "eth", OneEther)
	}
	w.step()
	for _, at := range retired {
		w.take(at, "eth", Num(OneEther))
	}
	w.receive(w.depositAddress(), "eth", OneEther)
	w.steps(3)
	if left := w.holds(w.depositAddress(), "eth"); evmDust.Less(left) {
		t.Errorf("%s wei were not swept", left)
	}
}

func TestEthereumFloatIsUnmovedUntilETHIsListed(t *testing.T) {
	c := Running(t, UnderRules(NewestRules), Soon, func(g *Genesis) {
		g.Assets = slices.DeleteFunc(slices.Clone(g.Assets), func(a AssetParam) bool { return a.ID == "eth" })
	})
	c.Rekey()
	c.RefreshFees()
	c.Tick(1000)
	if c.State.Queue.Len() > 0 || !slices.Contains(c.State.Unmoved(), Ethereum) {
		t.Errorf("%d moves without an asset are queued, and %v are unmoved", c.State.Queue.Len(), c.State.Unmoved())
	}
}

// Keys are rotated at random moments among payouts, deposits, halts, freezes, restarts and thefts.
// The model fails the test if an outflow is paid twice, and the cluster if State.Check fails.
func TestEthereumRotationAtRandom(t *testing.T) {
	t.Parallel()
	base := newEVMWorld(t)
	for seed := range series.Of[uint64](4, 12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w, rng := base.copy(t), rand.New(rand.NewPCG(seed, 38))
			thief, rotateAt := seed%3 == 0, rng.IntN(5)
			w.choose = func(count int) int { return rng.IntN(count + 1) }
			var payouts []uint64
			for round := range 10 {
				for range 2 {
					if id := w.randomAction(rng, thief); id != 0 {
						payouts = append(payouts, id)
					}
				}
				w.Tick(1000)
				w.signAll()
				if round == rotateAt || round > rotateAt && w.State.KeyGeneration() < 3 && rng.IntN(8) == 0 {
					w.Rekey()
				}
				w.step()
				w.Restart()
			}
			clear(w.frozen)
			w.choose = func(count int) int { return count - 1 }
			if len(w.stolen) > 0 {
				w.until("the rest has moved", w.moved)
				w.wantRetiredVaultsEmpty()
				return
			}
			w.State.OutflowsHalt = ""
			w.until("everything has moved", func() bool { return w.moved() && w.idle() })
			for _, id := range payouts {
				if w.StateOf(id) != Paid || w.paid[id] != 1 {
					t.Errorf("payout %d is %s, and was executed %d times", id, w.StateOf(id), w.paid[id])
				}
			}
			w.wantRetiredVaultsEmpty()
			w.wantExactBooks()
		})
	}
}

// randomAction returns the ID of the payout that it has requested, if any.
func (w *evmWorld) randomAction(rng *rand.Rand, thief bool) uint64 {
	addresses := slices.Concat(w.State.AllAddressesOf(w.account, Ethereum, PurposeSupply), w.State.AllAddressesOf(w.account, Ethereum, PurposeRepay))
	at := addresses[rng.IntN(len(addresses))].Address
	retired := CustodyOf(w.State).AllRetiredVaults(Ethereum)
	switch action := rng.IntN(8); {
	case action == 0:
		return w.withdraw(evmToken, thousandUSDT)
	case action == 1:
		return w.withdraw("eth", "100000000000000000")
	case action == 2:
		w.receive(at, evmToken, thousandUSDT)
	case action == 3:
		w.receive(at, "eth", OneEther)
	case action == 4 && w.State.OutflowsHalt == "":
		w.State.OutflowsHalt = "HALT: a test"
	case action == 4:
		w.State.OutflowsHalt = ""
	case action == 5 && len(retired) > 0:
		w.frozen[retired[0].Address] = !w.frozen[retired[0].Address]
	case action > 5 && thief && len(retired) > 0:
		// A third is taken, so that the transactions in flight can still be mined. Credited ether at
		// a deposit address is spared, because its sweep would wait for a refill (evmStolenCreditedEther).
		if rng.IntN(2) == 0 {
			at = retired[rng.IntN(len(retired))].Address
		}
		if asset := []string{"eth", evmToken}[rng.IntN(2)]; w.State.RetiredAt(Ethereum, at) && CustodyOf(w.State).Senders.At(at).Unswept.IsZero() {
			w.steal(at, asset, Must(fixed.DivFloor(w.holds(at, asset), fixed.New(3))))
		}
	}
	return 0
}

package ledger

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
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
	hot, gas, tokens := w.vault(address.RoleHot), w.vault(address.RoleGas), w.s.Books(evmToken)
	w.rekey()
	payouts := []uint64{w.withdraw(evmToken, thousandUSDT), w.withdraw("eth", oneEther)}
	w.tick(1000)
	for _, id := range payouts {
		if wait := w.s.WaitsForPlan(w.s.Outflows.at(id)); w.state(id) != Queued || wait.Code != NoLiquidity {
			t.Errorf("before the move, payout %d is %s and waits for %+v", id, w.state(id), wait)
		}
	}
	w.until("everything has moved", func() bool { return w.moved() && w.idle() })
	var order []string
	for _, o := range w.s.Outflows.All() {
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
		if o := w.s.Outflows.at(id); o.State != Paid || o.Binding != 0 {
			t.Errorf("payout %d is %s after %d failures", id, o.State, o.Binding)
		}
	}
	float := w.s.Senders.at(w.vault(address.RoleHot)).Float
	w.all(KindFloat, FloatFact{Chain: Ethereum, Address: w.vault(address.RoleHot), Amount: etherCore})
	if now := w.s.Senders.at(w.vault(address.RoleHot)).Float; now != float || !now.Less(etherCore) {
		t.Errorf("the float was %s after the move, and is %s", float, now)
	}
	if r, _ := w.s.Rotation(); r.Moved == 0 {
		t.Error("the rotation is not complete")
	}
	w.wantRetiredVaultsEmpty()
	w.wantExactBooks()
}

func evmMovesDuringHalt(t *testing.T, w *evmWorld) {
	old, credited := w.depositAddress(), w.s.Pools.at(evmToken).Credited
	payout := w.withdraw(evmToken, thousandUSDT)
	w.tick(1000)
	w.s.OutflowsHalt = "HALT: a test"
	custodyOf(w.s).SetHalt("eth", "a test")
	w.some(1, KindPause, Pause{Seconds: 3600})
	w.receive(old, evmToken, thousandUSDT)
	w.receive(old, "eth", oneEther)
	w.step()
	w.rekey()
	w.until("everything has moved", func() bool { return w.moved() && len(w.payments())+w.s.Waiting.len() == 0 && w.s.Queue.len() == 1 })
	if w.state(payout) != Queued || !credited.Less(w.s.Pools.at(evmToken).Credited) || evmDust.Less(w.holds(old, "eth")) {
		t.Errorf("the payout is %s, and the old address holds %s USDT and %s wei", w.state(payout), w.holds(old, evmToken), w.holds(old, "eth"))
	}
	w.wantRetiredVaultsEmpty()
}

func evmOpenPayouts(t *testing.T, base *evmWorld) {
	for _, cancelWins := range []bool{true, false} {
		w := base.copy(t)
		payouts := []uint64{w.withdraw(evmToken, thousandUSDT), w.withdraw("eth", oneEther)}
		w.tick(1000)
		w.signAll()
		w.rekey()
		w.tick(1000)
		if !cancelWins {
			w.choose = func(int) int { return 0 }
		}
		w.until("everything has moved", func() bool { return w.moved() && w.idle() })
		for _, id := range payouts {
			if o := w.s.Outflows.at(id); o.State != Paid || w.s.Retired(w.batchOf(id).Key) == cancelWins || w.holds(payeeETH, o.Asset) != o.Net {
				t.Errorf("the cancel wins: %v; the payee has %s of %+v", cancelWins, w.holds(payeeETH, o.Asset), o)
			}
		}
		w.wantRetiredVaultsEmpty()
		w.wantExactBooks()
	}
}

func evmOpenSweeps(t *testing.T, base *evmWorld) {
	for stage := range 4 {
		w := base.copy(t)
		tokens, ether := w.depositAddress(), w.s.AllAddressesOf(w.account, Ethereum, PurposeRepay)[0].Address
		w.receive(tokens, evmToken, thousandUSDT)
		w.receive(ether, "eth", oneEther)
		w.tick(1000)
		w.steps(min(stage, 1))
		w.signAll()
		if stage == 2 { // The sweeps win against their cancels.
			w.choose = func(int) int { return 0 }
		}
		w.rekey()
		w.tick(1000)
		if stage == 3 { // The cancels are overtaken by another rotation.
			w.rekey()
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
	w.rekey()
	tokens, ether := w.withdraw(evmToken, thousandUSDT), w.withdraw("eth", oneEther)
	w.until("the ether has moved", func() bool { return w.state(ether) == Paid && w.holds(gas, "eth").Less(evmDust) })
	if left := w.holds(hot, "eth"); w.moved() || w.state(tokens) != Queued || left.Less(evmDust) || n("10000000000000000").Less(left) {
		t.Errorf("the token payout is %s, and %s wei are left for gas", w.state(tokens), left)
	}
	w.wantExactBooks()
	w.frozen[hot] = false
	w.until("the token has moved", func() bool { return w.moved() && w.state(tokens) == Paid })
	w.wantRetiredVaultsEmpty()
	w.wantExactBooks()
}

// emptyHotVaultOfEther returns the address of the hot vault, which then holds only tokens.
func (w *evmWorld) emptyHotVaultOfEther() string {
	hot := w.vault(address.RoleHot)
	w.withdraw("eth", w.s.Pools.at("eth").Cash.String())
	w.until("the pool is empty", w.idle)
	w.take(hot, "eth", w.s.Senders.at(hot).Float)
	w.s.Senders.put(hot, w.s.Senders.at(hot).Spend(w.s.Senders.at(hot).Float))
	w.step()
	return hot
}

func evmVaultWithoutGas(t *testing.T, w *evmWorld) {
	hot := w.emptyHotVaultOfEther()
	w.rekey()
	w.until("everything has moved", func() bool { return w.moved() && w.idle() })
	if w.s.Senders.at(hot).Gas.IsZero() {
		t.Error("the vault needed no gas")
	}
	w.wantRetiredVaultsEmpty()
	w.wantExactBooks()
}

func evmLostRace(t *testing.T, base *evmWorld) {
	for _, planned := range []bool{false, true} {
		w := base.copy(t)
		hot, loot := w.vault(address.RoleHot), n("30000000000")
		w.steal(hot, evmToken, loot)
		w.steal(hot, "eth", n(oneEther))
		w.rekey()
		if planned {
			w.tick(1000)
		} else {
			w.attestThefts()
		}
		w.until("the rest has moved", func() bool { return w.moved() && w.idle() })
		w.wantRetiredVaultsEmpty()
		w.steps(2)
		if row := w.s.Solvency.at(evmToken); w.s.OutflowsHalt == "" || row.Halt == "" || row.Newest.Missing() != loot {
			t.Errorf("the halt is %q, and the token's solvency %+v", w.s.OutflowsHalt, row)
		}
	}
}

func evmLateDeposits(t *testing.T, w *evmWorld) {
	old := w.depositAddress()
	w.rekey()
	w.until("everything has moved", w.moved)
	for _, deposit := range []struct{ asset, units string }{{"eth", oneEther}, {evmToken, thousandUSDT}} {
		before := w.s.Pools.at(deposit.asset).Credited
		w.receive(old, deposit.asset, deposit.units)
		w.until("the sweep is planned", func() bool { return len(w.payments()) > 0 })
		if w.s.Pools.at(deposit.asset).Credited != before || !w.moved() {
			t.Errorf("%s was credited before its sweep, or reopened the rotation", deposit.asset)
		}
		w.until("the sweep is final", w.idle)
		w.steps(1)
		got := must(fixed.Sub(w.s.Pools.at(deposit.asset).Credited, before))
		if least := must(fixed.MulDivFloor(n(deposit.units), fixed.New(99), fixed.New(100))); got.Less(least) || n(deposit.units).Less(got) {
			t.Errorf("%s of %s %s were credited", got, deposit.units, deposit.asset)
		}
	}
	w.wantExactBooks()
}

func evmStolenDeposits(t *testing.T, w *evmWorld) {
	old, other := w.depositAddress(), w.s.AllAddressesOf(w.account, Ethereum, PurposeRepay)[0].Address
	w.rekey()
	w.until("everything has moved", w.moved)
	credited := w.s.Pools.at("eth").Credited
	w.receive(old, "eth", oneEther)
	w.step()
	sweep := w.s.Outflows.at(w.payment().Outflows[0])
	w.steal(old, "eth", w.holds(old, "eth"))
	w.step()
	if in := w.s.Inflows.at(sweep.Carries[0]); in.State != InflowLost || w.s.Pools.at("eth").Credited != credited {
		t.Errorf("the stolen deposit is %+v", in)
	}

	// The float sends no more gas, so a token stays where the thief can take it.
	float := w.holds(w.vault(address.RoleGas), "eth")
	w.receive(other, evmToken, thousandUSDT)
	w.steps(2)
	w.steal(other, evmToken, n(thousandUSDT))

	// Ether pays for its own sweep, and is credited in full despite the earlier theft.
	w.receive(old, "eth", oneEther)
	w.steps(3)
	got := must(fixed.Sub(w.s.Pools.at("eth").Credited, credited))
	if got.Less(n("999000000000000000")) || n(oneEther).Less(got) || w.holds(w.vault(address.RoleGas), "eth") != float || w.s.OutflowsHalt != "" {
		t.Errorf("%s wei were credited, the gas vault holds %s of %s, and the halt is %q", got, w.holds(w.vault(address.RoleGas), "eth"), float, w.s.OutflowsHalt)
	}
	w.wantExactBooks()
}

func evmStolenCreditedEther(t *testing.T, w *evmWorld) {
	old := w.depositAddress()
	w.receive(old, "eth", oneEther)
	w.step()
	w.steal(old, "eth", w.holds(old, "eth"))
	w.rekey()
	w.steps(5)
	w.wantRetiredVaultsEmpty()
	if w.s.OutflowsHalt == "" || w.moved() {
		t.Errorf("the halt is %q, and %v are unmoved", w.s.OutflowsHalt, w.s.Unmoved())
	}
	w.add(old, "eth", n(oneEther))
	w.until("the refill is swept", func() bool { return w.moved() && w.idle() })
	w.wantExactBooks()
}

func evmGiftToRetiredVault(t *testing.T, w *evmWorld) {
	hot := w.vault(address.RoleHot)
	w.rekey()
	w.until("everything has moved", w.moved)
	w.add(hot, evmToken, n(thousandUSDT))
	w.add(hot, "eth", n(oneEther))
	w.steps(2)
	w.steal(hot, evmToken, n(thousandUSDT))
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.wantExactBooks()
	if w.s.OutflowsHalt != "" || !w.moved() {
		t.Errorf("the halt is %q, and %v are unmoved", w.s.OutflowsHalt, w.s.Unmoved())
	}

	// What operators send to the new gas vault can be booked by a vote, as before.
	w.add(w.vault(address.RoleGas), "eth", n(oneEther))
	w.steps(2)
	if row := w.s.Solvency.at("eth"); row.AtGas != n(oneEther) || row.Unattributed != n(oneEther) {
		t.Errorf("%s wei are unattributed, %s of them at the gas vault", row.Unattributed, row.AtGas)
	}
}

func evmSecondRotation(t *testing.T, base *evmWorld) {
	for stage := range 3 {
		w := base.copy(t)
		w.choose = func(int) int { return 0 } // The first move wins against its cancel.
		w.rekey()
		w.tick(1000)
		w.steps(stage)
		w.signAll()
		w.rekey()
		w.until("everything has moved", func() bool { return w.moved() && w.idle() })
		w.wantRetiredVaultsEmpty()
		w.wantExactBooks()
	}
}

// The thief takes the nonce of an open payout, so no foreign nonce is left to report afterwards.
func evmTheftBeforeRotation(t *testing.T, base *evmWorld) {
	for _, loot := range []string{"500000000000000000", "3000000000000000000"} { // less and more than the payout
		w := base.copy(t)
		hot, payout := w.vault(address.RoleHot), w.withdraw("eth", oneEther)
		w.tick(1000)
		w.steal(hot, "eth", n(loot))
		w.steps(3)
		w.rekey()
		w.until("the rest has moved", w.moved)
		w.wantRetiredVaultsEmpty()
		if w.state(payout) != Hold {
			t.Errorf("the payout is %s", w.state(payout))
		}
	}
}

func evmPayoutAtFeeLimit(t *testing.T, w *evmWorld) {
	payout := w.withdraw(evmToken, thousandUSDT)
	w.tick(1000)
	for range 20 { // Nothing is signed meanwhile.
		w.tick(payouts.BumpMillis)
		w.refreshFees()
	}
	if w.batchOf(payout).Stuck == 0 {
		t.Fatal("the payout is below its fee limit")
	}
	w.s.OutflowsHalt = "HALT: a test"
	w.rekey()
	w.until("everything has moved", w.moved)
	w.wantRetiredVaultsEmpty()
}

func evmPayoutAtMaxRate(t *testing.T, base *evmWorld) {
	for _, signed := range []bool{false, true} {
		w := base.copy(t)
		fees := []FeeReport{{Chain: Ethereum, Rate: 2 * gweiCore, Tip: gweiCore}}
		w.all(KindFee, fees)
		payout := w.withdraw(evmToken, thousandUSDT)
		w.tick(1000)
		for range 20 {
			w.tick(payouts.BumpMillis)
			w.refreshFees()
		}
		chain, _ := w.s.Chain(Ethereum)
		if feeCap := w.batchOf(payout).Newest().Ethereum.FeeCap; feeCap*110 <= chain.MaxRate*100 {
			t.Fatalf("a cancel can outbid the fee cap of %d wei", feeCap)
		}
		want := Queued
		if signed { // The payment wins against its cancel.
			w.attestBalances()
			w.signAll()
			w.choose, want = func(int) int { return 0 }, Paid
		}
		w.s.OutflowsHalt = "HALT: a test"
		w.rekey()
		w.until("everything has moved", w.moved)
		w.wantRetiredVaultsEmpty()
		if w.state(payout) != want {
			t.Errorf("the payout is %s, want %s", w.state(payout), want)
		}
	}
}

// The payout on HOLD keeps the vault from being recounted until members have voted.
func evmHaltWithoutShortage(t *testing.T, w *evmWorld) {
	w.withdraw(evmToken, thousandUSDT)
	w.tick(1000)
	b := w.payment()
	f, _ := w.execute(b, b.Newest())
	f.Outcome, f.Height = OutcomeUnclear, w.s.Tips.at(Ethereum).Height+1
	w.some(3, KindFinal, f)
	w.steps(2)
	custodyOf(w.s).SetHalt("eth", "a precaution")
	w.rekey()
	w.until("the token has moved", func() bool { return !w.holds(w.vault(address.RoleHot), evmToken).IsZero() })
}

func evmDepositsDuringRecovery(t *testing.T, base *evmWorld) {
	old := []string{base.depositAddress(), base.s.AllAddressesOf(base.account, Ethereum, PurposeRepay)[0].Address}
	base.rekey()
	base.until("everything has moved", func() bool { return base.moved() && base.idle() })
	for _, stuck := range []bool{false, true} {
		t.Run(fmt.Sprint("stuck sweep: ", stuck), func(t *testing.T) {
			w, blocks := base.copy(t), 0
			if stuck { // as in evmStuckRetiredSweeps
				w.receive(old[0], "eth", oneEther)
				w.step()
				w.take(old[0], "eth", n(oneEther))
			}
			(&seats{cluster: w.cluster}).quenched()
			w.tick(6_000)
			w.activateNext()
			w.proveKeys()
			w.until("the recovery is over", func() bool {
				if blocks++; !stuck {
					w.receive(old[blocks%2], evmToken, thousandUSDT)
				}
				w.mine(Bitcoin, 6)
				return !w.s.quenching()
			})
			for _, end := range w.s.Quenched.Senders {
				if w.nonces[end.Address] < end.End {
					t.Errorf("%s has used %d of %d nonces", end.Address, w.nonces[end.Address], end.End)
				}
			}
		})
	}
}

func evmPayoutAboveTip(t *testing.T, w *evmWorld) {
	w.withdraw(evmToken, thousandUSDT)
	w.tick(1000)
	b := w.payment()
	f, _ := w.execute(b, b.Newest())
	f.Height = w.s.Tips.at(Ethereum).Height + 1
	w.some(3, KindFinal, f)
	w.voteRekey()
	w.tick(1000)
	w.activateNext()
	w.tick(solvencySeconds * 1000)
	w.attestBalances()
	if halt := w.s.Solvency.at(evmToken).Halt; halt != "" {
		t.Fatal(halt)
	}
	w.proveKeys()
	w.until("everything has moved", func() bool { return w.moved() && w.idle() })
	w.wantExactBooks()
}

func evmDustAtRetiredVault(t *testing.T, w *evmWorld) {
	hot := w.emptyHotVaultOfEther()
	w.rekey()
	w.until("everything has moved", func() bool { return w.moved() && w.idle() })
	w.steps(2)
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.wantExactBooks()
	if w.s.OutflowsHalt != "" {
		t.Error(w.s.OutflowsHalt)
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
		w.steal(hot, evmToken, must(fixed.Sub(w.holds(hot, evmToken), n(test.left))))
		w.rekey()
		w.attestThefts()
		w.afterMining = func() {
			if wei := w.holds(hot, "eth"); !wei.IsZero() && len(w.stolen) <= test.thefts {
				if w.steal(hot, "eth", wei); test.beforeFinal {
					w.attestThefts()
				}
			}
		}
		w.until("the rest has moved", func() bool { return w.moved() && w.idle() })
		if arrived := w.holds(w.vault(address.RoleHot), evmToken); len(w.stolen) > 3 || (arrived == n(test.left)) != test.tokensArrive {
			t.Errorf("%+v: %s tokens have arrived after %d thefts", test, arrived, len(w.stolen))
		}
	}
}

func evmWeiJoinsLateDeposit(t *testing.T, w *evmWorld) {
	old, before := w.depositAddress(), w.s.Pools.at("eth").Credited
	w.voteRekey()
	w.tick(1000)
	w.activateNext() // Nothing is swept until the new keys have signed.
	w.receive(old, "eth", oneEther)
	w.step()
	w.all(KindFee, []FeeReport{{Chain: Ethereum, Rate: 2 * gweiCore, Tip: gweiCore}})
	w.receive(old, "eth", "1")
	w.step()
	w.proveKeys()
	w.until("everything has moved", func() bool { return w.moved() && w.idle() })
	if got := must(fixed.Sub(w.s.Pools.at("eth").Credited, before)); got.Less(n("999000000000000000")) || n("1000000000000000001").Less(got) {
		t.Errorf("%s wei were credited", got)
	}
	w.wantExactBooks()
}

// Code that a thief has delegated an address to (EIP-7702) empties it without using a nonce.
func evmStuckRetiredSweeps(t *testing.T, w *evmWorld) {
	var retired []string
	for i := range payouts.MaxSweepsStarting {
		retired = append(retired, w.s.AllAddressesOf(w.open(ethWallet(10+i)), Ethereum, PurposeSupply)[0].Address)
	}
	w.rekey()
	w.until("everything has moved", func() bool { return w.moved() && w.idle() })
	for _, at := range retired {
		w.receive(at, "eth", oneEther)
	}
	w.step()
	for _, at := range retired {
		w.take(at, "eth", n(oneEther))
	}
	w.receive(w.depositAddress(), "eth", oneEther)
	w.steps(3)
	if left := w.holds(w.depositAddress(), "eth"); evmDust.Less(left) {
		t.Errorf("%s wei were not swept", left)
	}
}

func TestEthereumFloatIsUnmovedUntilETHIsListed(t *testing.T) {
	c := running(t, underRules(4), soon, func(g *Genesis) {
		g.Assets = slices.DeleteFunc(slices.Clone(g.Assets), func(a AssetParam) bool { return a.ID == "eth" })
	})
	c.rekey()
	c.refreshFees()
	c.tick(1000)
	if c.s.Queue.len() > 0 || !slices.Contains(c.s.Unmoved(), Ethereum) {
		t.Errorf("%d moves without an asset are queued, and %v are unmoved", c.s.Queue.len(), c.s.Unmoved())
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
				w.tick(1000)
				w.signAll()
				if round == rotateAt || round > rotateAt && w.s.KeyGeneration() < 3 && rng.IntN(8) == 0 {
					w.rekey()
				}
				w.step()
				w.restart()
			}
			clear(w.frozen)
			w.choose = func(count int) int { return count - 1 }
			if len(w.stolen) > 0 {
				w.until("the rest has moved", w.moved)
				w.wantRetiredVaultsEmpty()
				return
			}
			w.s.OutflowsHalt = ""
			w.until("everything has moved", func() bool { return w.moved() && w.idle() })
			for _, id := range payouts {
				if w.state(id) != Paid || w.paid[id] != 1 {
					t.Errorf("payout %d is %s, and was executed %d times", id, w.state(id), w.paid[id])
				}
			}
			w.wantRetiredVaultsEmpty()
			w.wantExactBooks()
		})
	}
}

// randomAction returns the ID of the payout that it has requested, if any.
func (w *evmWorld) randomAction(rng *rand.Rand, thief bool) uint64 {
	addresses := slices.Concat(w.s.AllAddressesOf(w.account, Ethereum, PurposeSupply), w.s.AllAddressesOf(w.account, Ethereum, PurposeRepay))
	at := addresses[rng.IntN(len(addresses))].Address
	retired := custodyOf(w.s).AllRetiredVaults(Ethereum)
	switch action := rng.IntN(8); {
	case action == 0:
		return w.withdraw(evmToken, thousandUSDT)
	case action == 1:
		return w.withdraw("eth", "100000000000000000")
	case action == 2:
		w.receive(at, evmToken, thousandUSDT)
	case action == 3:
		w.receive(at, "eth", oneEther)
	case action == 4 && w.s.OutflowsHalt == "":
		w.s.OutflowsHalt = "HALT: a test"
	case action == 4:
		w.s.OutflowsHalt = ""
	case action == 5 && len(retired) > 0:
		w.frozen[retired[0].Address] = !w.frozen[retired[0].Address]
	case action > 5 && thief && len(retired) > 0:
		// A third is taken, so that the transactions in flight can still be mined. Credited ether at
		// a deposit address is spared, because its sweep would wait for a refill (evmStolenCreditedEther).
		if rng.IntN(2) == 0 {
			at = retired[rng.IntN(len(retired))].Address
		}
		if asset := []string{"eth", evmToken}[rng.IntN(2)]; w.s.RetiredAt(Ethereum, at) && w.s.Senders.at(at).Unswept.IsZero() {
			w.steal(at, asset, must(fixed.DivFloor(w.holds(at, asset), fixed.New(3))))
		}
	}
	return 0
}

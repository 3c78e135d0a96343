package ledger

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
	"pgregory.net/rapid"
)

func needsRules3(t *testing.T) {
	t.Helper()
	needsRules(t, 3)
}

// needsRules skips a test under earlier rules. A transcript wants its log entries all the same.
func needsRules(t *testing.T, version uint64) {
	t.Helper()
	if *rules < version && !transcribing() {
		t.Skipf("this holds from rules version %d on", version)
	}
}

// rounds lets so many oracle rounds pass, and pays whatever is planned in them.
func (c *cluster) rounds(count int) {
	c.t.Helper()
	for range count {
		c.refreshFees()
		c.settle()
	}
}

// tinySweep plans the sweep of deposits of 1, 50,000 and 50,000 e8s and returns its final fact.
// Its fee of 10,000 splits into 0, 4,999 and 4,999, and leaves 2, more than the first deposit.
func (c *numbered) tinySweep() (AccountID, FinalFact) {
	c.t.Helper()
	id := c.open(ethWallet(7))
	for _, units := range []string{"1", "50000", "50000"} {
		c.all(KindInflow, c.inflowTo(id, "icp", PurposeSupply, units))
		c.time(1000)
	}
	return id, FinalFact{Batch: c.payment().ID, Outcome: OutcomePaid, TxID: "tx", Fee: fixed.New(icpFee), Height: c.block + 1, Block: "x"}
}

func TestSweepFeeIsSplitOverTinyDeposits(t *testing.T) {
	needsRules3(t)
	c := onFourChains(t)
	id, final := c.tinySweep()
	if c.s.FinalBreaks(final) {
		t.Error("nodes would keep the fact back")
	}
	c.some(3, KindFinal, final)
	if got := c.s.Suspense.at(id + "/icp").Amount; got != n("90001") || c.s.Panics.Count != 0 {
		t.Errorf("%s credited of 100,001 less the fee; %d panics", got, c.s.Panics.Count)
	}
}

// Under rules version 2 that sweep halts all payouts, again after every lift. The cluster votes
// for version 3, lifts the halt and pays again.
func TestClusterHaltedByTinyDepositsRecovers(t *testing.T) {
	c := onFourChains(t, underRules(2))
	id, final := c.tinySweep()
	if !c.s.FinalBreaks(final) {
		t.Error("nodes would not keep the fact back")
	}
	unhalt := func() {
		p := lift("", FlagHalt)
		p.Halt = c.s.OutflowsHalt
		c.voted(p)
	}
	c.some(2, KindFinal, final)
	for range 2 {
		if code := c.say(2, KindFinal, final); code != Broken || c.s.OutflowsHalt == "" {
			t.Fatalf("under rules 2: %s, halt %q", code, c.s.OutflowsHalt)
		}
		unhalt()
	}
	c.say(2, KindFinal, final)
	c.restart()
	c.voteRules(3)
	if code := c.say(2, KindFinal, final); code != OK || c.s.Suspense.at(id+"/icp").Amount != n("90001") {
		t.Fatalf("under rules 3: %s, credited %+v", code, c.s.Suspense.at(id+"/icp"))
	}
	unhalt()
	c.refreshFees()
	o := c.withdrawBTC(btcWallet(2), "1000000")
	if c.settle(); c.state(o.ID) != Paid {
		t.Errorf("after the recovery a payout is %s", c.state(o.ID))
	}
}

// Whatever the amounts and the fee, the deposits of a sweep together pay exactly the fee.
func TestSweepFeeSplitIsExact(t *testing.T) {
	needsRules3(t)
	base := onFourChains(t)
	id := base.open(ethWallet(7))
	rapid.Check(t, func(r *rapid.T) {
		x := &execution{s: base.s.View()}
		o := Outflow{Asset: "icp"}
		for i, units := range rapid.SliceOfN(rapid.OneOf(rapid.Uint64Range(1, 3), rapid.Uint64Range(1, 100_000)), 1, 12).Draw(r, "deposits") {
			in := Inflow{ID: fmt.Sprint("in-", i), Chain: ICP, Asset: "icp", Account: id, Purpose: PurposeSupply, Amount: fixed.New(units)}
			x.s.Inflows.put(in.ID, in)
			o.Carries = append(o.Carries, in.ID)
		}
		o.Gross = payoutsOf(x.s).Sum(o.Carries)
		gross, _ := o.Gross.Uint64()
		fee := rapid.Uint64Range(0, gross).Draw(r, "fee")
		x.swept(o, true, fixed.New(fee))
		if got := x.s.Pools.at("icp").Credited; got != fixed.New(gross-fee) {
			r.Fatalf("%s credited of %d less %d", got, gross, fee)
		}
	})
}

// A stranger has sent dust to a repayment address, and an estimate fails while the token is
// paused. All repayments are credited after the pause, also in a cluster in which rules version
// 2 had blocked the address.
func TestPauseOfATokenHoldsNoDeposit(t *testing.T) {
	for _, version := range []uint64{2, 3} {
		paused := false
		c, _, w := lent(t, underRules(version), soon)
		c.gas = func(a GasAsk) uint64 {
			if a.To == coreToken && paused {
				return 0
			}
			return 60_000
		}
		id := accountOf(c, w)
		c.accepts(w, c.borrowUSDT("30000000000"))
		c.settle()
		dust := c.inflowTo(id, "usdt.eth", PurposeRepay, "1")
		c.all(KindInflow, dust)
		paused = true
		first := c.inflowTo(id, "usdt.eth", PurposeRepay, "10000000000")
		c.all(KindInflow, first)
		c.rounds(2)
		paused = false
		c.rounds(8)
		second := c.inflowTo(id, "usdt.eth", PurposeRepay, "20000000000")
		c.all(KindInflow, second)
		if version == 2 {
			if c.rounds(8); c.s.Inflows.at(second.ID).State != InflowWaiting {
				t.Fatal("rules 2 no longer block the address")
			}
			c.voteRules(3)
		}
		c.rounds(8)
		for _, f := range []InflowFact{first, second} {
			if in := c.s.Inflows.at(f.ID); in.State != InflowCredited {
				t.Errorf("from rules %d: the repayment of %s is in state %d", version, f.Amount, in.State)
			}
		}
	}
}

// One deposit of an address is gone, because its block was reorganized. The others are credited,
// and solvency checks do not miss the one that is gone.
func TestVanishedDepositHoldsUpNoOther(t *testing.T) {
	needsRules3(t)
	for _, gone := range []string{"1", "150000000", "900000000"} {
		c := running(t)
		id := c.open(ethWallet(5))
		there := n("300000000")
		c.gas = func(a GasAsk) uint64 {
			if len(a.Data) > 0 && there.Less(must(fixed.FromBytes(bytes.TrimLeft(a.Data[36:], "\x00")))) {
				return 0
			}
			return 60_000
		}
		var real []string
		for _, units := range []string{"100000000", "200000000"} {
			f := c.inflowTo(id, "usdt.eth", PurposeSupply, units)
			c.all(KindInflow, f)
			real = append(real, f.ID)
		}
		phantom := c.inflowTo(id, "usdt.eth", PurposeSupply, gone)
		c.all(KindInflow, phantom)
		for range 60 {
			c.rounds(1)
			there = fixed.Int{}
			for _, in := range real {
				if in := c.s.Inflows.at(in); in.State != InflowCredited {
					there = must(fixed.Add(there, in.Amount))
				}
			}
			if there.IsZero() {
				break
			}
		}
		if !there.IsZero() || c.s.Inflows.at(phantom.ID).State != InflowWaiting {
			t.Errorf("beside a vanished deposit of %s, %s is not credited; it is in state %d", gone, there, c.s.Inflows.at(phantom.ID).State)
		}
		if k := c.asked("usdt.eth"); !k.Owed.IsZero() {
			t.Errorf("a solvency check expects %s at %v", k.Owed, k.At)
		}
	}
}

// A token reverts every sweep although the estimates succeed. The float pays for a few, and the
// deposit is credited along with a later one.
func TestRevertedSweepsEnd(t *testing.T) {
	needsRules3(t)
	c := running(t)
	id := c.open(ethWallet(5))
	f := c.inflowTo(id, "usdt.eth", PurposeSupply, "50000000")
	c.all(KindInflow, f)
	reverted := 0
	for range 20 {
		c.refreshFees()
		for _, b := range c.payments() {
			if c.s.Outflows.at(b.Outflows[0]).Kind == OutflowGas {
				c.pay(b)
				continue
			}
			reverted++
			c.some(3, KindFinal, c.finalFact(b, OutcomeReverted))
		}
	}
	if reverted != 4 { // 50 USDT are at least 1, 1, 2 and 4 times the minimum of 9.075, but not 8 times
		t.Errorf("%d sweeps were reverted", reverted)
	}
	c.deposit(id, "usdt.eth", PurposeSupply, "50000000")
	if got := c.s.Inflows.at(f.ID).State; got != InflowCredited {
		t.Errorf("the first deposit is in state %d", got)
	}
}

// Any number of deposits to one address makes a sweep of bounded size, and all of it is credited.
func TestManyDepositsToOneAddressAreMerged(t *testing.T) {
	needsRules3(t)
	c := onFourChains(t)
	id := c.open(ethWallet(7))
	for range 3 * payouts.MaxWaitingAtAddress {
		c.some(3, KindInflow, c.inflowTo(id, "icp", PurposeSupply, "7"))
	}
	f := c.inflowTo(id, "icp", PurposeSupply, "100000000")
	c.some(3, KindInflow, f)
	c.time(1000)
	b := c.payment()
	if got := len(c.s.Outflows.at(b.Outflows[0]).Carries); got != payouts.MaxWaitingAtAddress {
		t.Errorf("the sweep carries %d deposits", got)
	}
	c.lands(b, icpFee)
	if got := c.s.Pools.at("icp").Credited; got != fixed.New(100_000_000+3*payouts.MaxWaitingAtAddress*7-icpFee) || c.s.Inflows.at(f.ID).State != InflowCredited {
		t.Errorf("%s credited, the large deposit is in state %d", got, c.s.Inflows.at(f.ID).State)
	}
}

// Dust at more addresses than a tick looks at is never estimated. Deposits just above the minimum
// take all the slots of their size, and never complete. Neither delays a real deposit or a payout.
func TestSmallDepositsDelayNobody(t *testing.T) {
	needsRules3(t)
	c := onFourChains(t)
	honest := ethWallet(7)
	id := c.supplied(honest, "icp", "100000000000", icpFee)
	c.broken = true // Check after each of a thousand commands is slow
	send := func(from, count int, units string) {
		for i := range count {
			c.some(3, KindInflow, c.inflowTo(c.open(ethWallet(from+i)), "icp", PurposeSupply, units))
		}
	}
	send(1000, payouts.MaxSweepsLooked+10, "1")
	c.estimating = true
	c.time(1000)
	if c.time(1000); len(c.s.GasAsks()) != 0 || c.s.SweepsPending() {
		t.Errorf("%d estimates are requested for dust; more to look at: %v", len(c.s.GasAsks()), c.s.SweepsPending())
	}
	c.estimating = false
	send(2000, 3*payouts.MaxSweepsStarting, "100000")
	c.broken = false
	if c.time(5000); len(c.payments()) != payouts.MaxSweepsStarting {
		t.Fatalf("%d small sweeps are in flight", len(c.payments()))
	}
	f := c.inflowTo(id, "icp", PurposeSupply, "100000000")
	c.all(KindInflow, f)
	o := c.withdraws(honest, "icp", "1000000000", payeeICP, "20000")
	if sweep := c.s.Inflows.at(f.ID).Outflow; o.State != Planned || c.state(sweep) != Planned {
		t.Errorf("a second later the payout is %s and the sweep is %s", o.State, c.state(sweep))
	}
	for range 4 {
		for _, b := range c.payments() {
			c.lands(b, icpFee)
		}
		c.time(1000)
	}
	if got := c.s.Waiting.len(); got != payouts.MaxSweepsLooked+10 {
		t.Errorf("%d addresses still wait, want only those with dust", got)
	}
}

// A deposit that was too small is swept when fees have fallen, without a further deposit.
func TestDepositIsSweptWhenFeesFall(t *testing.T) {
	needsRules3(t)
	c := running(t)
	c.feeRate(Ethereum, 4*gweiCore, gweiCore)
	f := c.inflowTo(c.open(ethWallet(5)), "usdt.eth", PurposeSupply, "10000000")
	c.all(KindInflow, f)
	if c.tick(20_000); c.s.Inflows.at(f.ID).State != InflowWaiting {
		t.Fatal("it is swept at a cost of more than a tenth")
	}
	c.feeRate(Ethereum, gweiCore, gweiCore)
	if c.tick(20_000); c.s.Inflows.at(f.ID).State != InflowSweeping {
		t.Errorf("it is in state %d", c.s.Inflows.at(f.ID).State)
	}
}

// Without gas in the float no sweep is queued, so none piles up; a refill lets them go on.
func TestEmptyFloatQueuesNoSweep(t *testing.T) {
	needsRules3(t)
	c := running(t)
	gas, _ := c.s.Vault(Ethereum, address.RoleGas)
	vault := c.s.Senders.at(gas.Address)
	vault.Float = fixed.New(500_000 * gweiCore) // one sweep needs 363,000 gwei
	c.s.Senders.put(gas.Address, vault)
	hot := c.s.Senders.at(c.hot().Address)
	hot.Float = fixed.Int{} // Otherwise it refills the gas vault.
	c.s.Senders.put(hot.Address, hot)
	var at string
	for i := range 3 {
		f := c.inflowTo(c.open(ethWallet(20+i)), "usdt.eth", PurposeSupply, "500000000")
		c.all(KindInflow, f)
		at = f.Address
	}
	if c.rounds(4); c.s.Waiting.len() != 2 || c.s.Queue.len() != 0 {
		t.Fatalf("%d addresses wait, %d outflows are queued", c.s.Waiting.len(), c.s.Queue.len())
	}
	for key := range c.s.Waiting.All() {
		at = key[:len(at)]
	}
	if _, _, _, short := c.s.SweepLacksFloat(at, "usdt.eth"); !short {
		t.Error("the depositor is not told why")
	}
	c.s.Senders.put(gas.Address, c.s.Senders.at(gas.Address).Receive(etherCore))
	if c.rounds(4); c.s.Waiting.len() != 0 {
		t.Errorf("after the refill %d addresses wait", c.s.Waiting.len())
	}
}

// mineAll has every open transaction mined, and none of them final.
func (c *cluster) mineAll() {
	for _, b := range c.payments() {
		if b.Spent == nil {
			c.some(3, KindSpent, c.spentFact(b))
		}
	}
}

// ethereumEpoch lets one period of finality pass: whatever is planned is mined within seconds,
// and becomes final at the end.
func (c *cluster) ethereumEpoch() {
	c.refreshFees()
	for range 4 {
		c.tick(1000)
		c.mineAll()
	}
	c.mine(Ethereum, 64)
	for _, b := range c.payments() {
		if b.Spent != nil {
			c.some(3, KindFinal, c.finalFact(b, OutcomePaid))
		}
	}
}

func TestSmallDepositsDoNotHoldUpGasForALargeOne(t *testing.T) {
	needsRules3(t)
	epochs := func(small int) (count int) {
		c, _, w := lent(t)
		c.accepts(w, c.borrowUSDT("30000000000"))
		c.settle()
		c.broken = true // Check after each command is slow
		for i := range small {
			units := fmt.Sprint(10_000_000 << (i / 16)) // 16 each of 10, 20, 40 and 80 USDT
			c.some(3, KindInflow, c.inflowTo(c.open(ethWallet(100+i)), "usdt.eth", PurposeSupply, units))
			if i%16 == 15 {
				c.tick(1000)
			}
		}
		repay := c.inflowTo(accountOf(c, w), "usdt.eth", PurposeRepay, "30000000000")
		c.some(3, KindInflow, repay)
		for ; c.s.Inflows.at(repay.ID).State != InflowCredited && count < 12; count++ {
			c.ethereumEpoch()
		}
		return count
	}
	alone := epochs(0)
	for _, small := range []int{16, 64} {
		if got := epochs(small); got != alone {
			t.Errorf("behind %d deposits of at most 80 USDT, a repayment of 30,000 USDT takes %d periods of finality instead of %d", small, got, alone)
		}
	}
}

// A stranger sends the least amount of a token that is swept to a repayment address, once in each
// period of finality. The borrower's ether at that address is counted all the same.
func TestTokenGiftsDoNotKeepEtherUncounted(t *testing.T) {
	needsRules3(t)
	e := newEthers(t)
	id := e.open(ethWallet(5))
	addr := e.at(id, PurposeRepay)
	gift := func() { e.all(KindInflow, e.inflowTo(id, "usdt.eth", PurposeRepay, "9075000")) }
	gift()
	e.tick(1000)
	e.give(addr, oneEther)
	for range 12 {
		e.refreshFees()
		gift()
		for _, b := range e.payments() {
			e.lands(b, OutcomePaid)
		}
		e.tick(1000)
		if _, word := e.word(addr); word == NativeMore {
			return
		}
	}
	t.Error("after twelve sweeps and gas transfers, 1 ETH at the address still cannot be attested")
}

func TestDepositBelowTheMinimumIsNotEstimated(t *testing.T) {
	needsRules3(t)
	c := running(t)
	asked := 0
	c.gas = func(a GasAsk) uint64 {
		if len(a.Data) == 0 {
			return payouts.TransferGas
		}
		asked++
		return 80_000
	}
	c.all(KindInflow, c.inflowTo(c.open(ethWallet(5)), "usdt.eth", PurposeSupply, "3200000"))
	for range 10 {
		c.later(payouts.GasGoodMillis)
		c.refreshFees()
		c.tick(15_000)
	}
	if least, _ := c.s.SweepLeast("", "usdt.eth"); asked > 1 {
		t.Errorf("3,200,000 units, where %s are swept, were estimated %d times in 100 minutes", least, asked)
	}
}

package payouts_test

import (
	"bytes"
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
	"pgregory.net/rapid"
)

// tinySweep plans the sweep of deposits of 1, 50,000 and 50,000 e8s and returns its final fact.
// Its fee of 10,000 splits into 0, 4,999 and 4,999, and leaves 2, more than the first deposit.
func tinySweep(c *NumberedCluster) (AccountID, FinalFact) {
	c.T.Helper()
	id := c.Open(ETHWallet(7))
	for _, units := range []string{"1", "50000", "50000"} {
		c.All(KindInflow, c.InflowTo(id, "icp", PurposeSupply, units))
		c.Time(1000)
	}
	return id, FinalFact{Batch: c.Payment().ID, Outcome: OutcomePaid, TxID: "tx", Fee: fixed.New(ICPFee), Height: c.Block + 1, Block: "x"}
}

func TestSweepFeeIsSplitOverTinyDeposits(t *testing.T) {
	NeedsRules3(t)
	c := OnFourChains(t)
	id, final := tinySweep(&c)
	c.Some(3, KindFinal, final)
	if got := At(&c.State.Suspense, id+"/icp").Amount; got != Num("90001") || c.State.Panics.Count != 0 {
		t.Errorf("%s credited of 100,001 less the fee; %d panics", got, c.State.Panics.Count)
	}
}

// Under rules version 2 that sweep halts all payouts, again after every lift. The cluster votes
// for version 3, lifts the halt and pays again.
func TestClusterHaltedByTinyDepositsRecovers(t *testing.T) {
	c := OnFourChains(t, UnderRules(2))
	id, final := tinySweep(&c)
	unhalt := func() {
		p := LiftProposal("", FlagHalt)
		p.Halt = c.State.OutflowsHalt
		c.Voted(p)
	}
	c.Some(2, KindFinal, final)
	for range 2 {
		if code := c.Say(2, KindFinal, final); code != Broken || c.State.OutflowsHalt == "" {
			t.Fatalf("under rules 2: %s, halt %q", code, c.State.OutflowsHalt)
		}
		unhalt()
	}
	c.Say(2, KindFinal, final)
	c.Restart()
	c.VoteRules(3)
	if code := c.Say(2, KindFinal, final); code != OK || At(&c.State.Suspense, id+"/icp").Amount != Num("90001") {
		t.Fatalf("under rules 3: %s, credited %+v", code, At(&c.State.Suspense, id+"/icp"))
	}
	unhalt()
	c.RefreshFees()
	o := c.WithdrawBTC(BTCWallet(2), "1000000")
	if c.Settle(); c.StateOf(o.ID) != Paid {
		t.Errorf("after the recovery a payout is %s", c.StateOf(o.ID))
	}
}

// Whatever the amounts and the fee, the deposits of a sweep together pay exactly the fee.
func TestSweepFeeSplitIsExact(t *testing.T) {
	NeedsRules3(t)
	base := OnFourChains(t)
	id := base.Open(ETHWallet(7))
	rapid.Check(t, func(r *rapid.T) {
		view := base.State.View()
		o := Outflow{Asset: "icp"}
		for i, units := range rapid.SliceOfN(rapid.OneOf(rapid.Uint64Range(1, 3), rapid.Uint64Range(1, 100_000)), 1, 12).Draw(r, "deposits") {
			in := Inflow{ID: fmt.Sprint("in-", i), Chain: ICP, Asset: "icp", Account: id, Purpose: PurposeSupply, Amount: fixed.New(units)}
			CustodyOf(view).Inflows.Put(in.ID, in)
			o.Carries = append(o.Carries, in.ID)
		}
		o.Gross = PayoutsOf(view).Sum(o.Carries)
		gross, _ := o.Gross.Uint64()
		fee := rapid.Uint64Range(0, gross).Draw(r, "fee")
		ExecutionOf(view).Host.Swept(o, true, fixed.New(fee))
		if got := At(&view.Pools, "icp").Credited; got != fixed.New(gross-fee) {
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
		c, _, w := Lent(t, UnderRules(version), Soon)
		c.Gas = func(a GasAsk) uint64 {
			if a.To == TokenContract && paused {
				return 0
			}
			return 60_000
		}
		id := AccountOf(c, w)
		c.Accepts(w, c.BorrowUSDT("30000000000"))
		c.Settle()
		dust := c.InflowTo(id, "usdt.eth", PurposeRepay, "1")
		c.All(KindInflow, dust)
		paused = true
		first := c.InflowTo(id, "usdt.eth", PurposeRepay, "10000000000")
		c.All(KindInflow, first)
		c.Rounds(2)
		paused = false
		c.Rounds(8)
		second := c.InflowTo(id, "usdt.eth", PurposeRepay, "20000000000")
		c.All(KindInflow, second)
		if version == 2 {
			if c.Rounds(8); At(&c.State.Inflows, second.ID).State != InflowWaiting {
				t.Fatal("rules 2 no longer block the address")
			}
			c.VoteRules(3)
		}
		c.Rounds(8)
		for _, f := range []InflowFact{first, second} {
			if in := At(&c.State.Inflows, f.ID); in.State != InflowCredited {
				t.Errorf("from rules %d: the repayment of %s is in state %d", version, f.Amount, in.State)
			}
		}
	}
}

// One deposit of an address is gone, because its block was reorganized. The others are credited,
// and solvency checks do not miss the one that is gone.
func TestVanishedDepositHoldsUpNoOther(t *testing.T) {
	NeedsRules3(t)
	for _, gone := range []string{"1", "150000000", "900000000"} {
		c := Running(t)
		id := c.Open(ETHWallet(5))
		there := Num("300000000")
		c.Gas = func(a GasAsk) uint64 {
			if len(a.Data) > 0 && there.Less(Must(fixed.FromBytes(bytes.TrimLeft(a.Data[36:], "\x00")))) {
				return 0
			}
			return 60_000
		}
		var real []string
		for _, units := range []string{"100000000", "200000000"} {
			f := c.InflowTo(id, "usdt.eth", PurposeSupply, units)
			c.All(KindInflow, f)
			real = append(real, f.ID)
		}
		phantom := c.InflowTo(id, "usdt.eth", PurposeSupply, gone)
		c.All(KindInflow, phantom)
		for range 60 {
			c.Rounds(1)
			there = fixed.Int{}
			for _, in := range real {
				if in := At(&c.State.Inflows, in); in.State != InflowCredited {
					there = Must(fixed.Add(there, in.Amount))
				}
			}
			if there.IsZero() {
				break
			}
		}
		if !there.IsZero() || At(&c.State.Inflows, phantom.ID).State != InflowWaiting {
			t.Errorf("beside a vanished deposit of %s, %s is not credited; it is in state %d", gone, there, At(&c.State.Inflows, phantom.ID).State)
		}
		if k := c.Asked("usdt.eth"); !k.Owed.IsZero() {
			t.Errorf("a solvency check expects %s at %v", k.Owed, k.At)
		}
	}
}

// A token reverts every sweep although the estimates succeed. The float pays for a few, and the
// deposit is credited along with a later one.
func TestRevertedSweepsEnd(t *testing.T) {
	NeedsRules3(t)
	c := Running(t)
	id := c.Open(ETHWallet(5))
	f := c.InflowTo(id, "usdt.eth", PurposeSupply, "50000000")
	c.All(KindInflow, f)
	reverted := 0
	for range 20 {
		c.RefreshFees()
		for _, b := range c.Payments() {
			if At(&c.State.Outflows, b.Outflows[0]).Kind == OutflowGas {
				c.Pay(b)
				continue
			}
			reverted++
			c.Some(3, KindFinal, c.FinalFact(b, OutcomeReverted))
		}
	}
	if reverted != 4 { // 50 USDT are at least 1, 1, 2 and 4 times the minimum of 9.075, but not 8 times
		t.Errorf("%d sweeps were reverted", reverted)
	}
	c.Deposit(id, "usdt.eth", PurposeSupply, "50000000")
	if got := At(&c.State.Inflows, f.ID).State; got != InflowCredited {
		t.Errorf("the first deposit is in state %d", got)
	}
}

// Any number of deposits to one address makes a sweep of bounded size, and all of it is credited.
func TestManyDepositsToOneAddressAreMerged(t *testing.T) {
	NeedsRules3(t)
	c := OnFourChains(t)
	id := c.Open(ETHWallet(7))
	for range 3 * payouts.MaxWaitingAtAddress {
		c.Some(3, KindInflow, c.InflowTo(id, "icp", PurposeSupply, "7"))
	}
	f := c.InflowTo(id, "icp", PurposeSupply, "100000000")
	c.Some(3, KindInflow, f)
	c.Time(1000)
	b := c.Payment()
	if got := len(At(&c.State.Outflows, b.Outflows[0]).Carries); got != payouts.MaxWaitingAtAddress {
		t.Errorf("the sweep carries %d deposits", got)
	}
	c.Lands(b, ICPFee)
	if got := At(&c.State.Pools, "icp").Credited; got != fixed.New(100_000_000+3*payouts.MaxWaitingAtAddress*7-ICPFee) || At(&c.State.Inflows, f.ID).State != InflowCredited {
		t.Errorf("%s credited, the large deposit is in state %d", got, At(&c.State.Inflows, f.ID).State)
	}
}

// Dust at more addresses than a tick looks at is never estimated. Deposits just above the minimum
// take all the slots of their size, and never complete. Neither delays a real deposit or a payout.
func TestSmallDepositsDelayNobody(t *testing.T) {
	NeedsRules3(t)
	c := OnFourChains(t)
	honest := ETHWallet(7)
	id := c.Supplied(honest, "icp", "100000000000", ICPFee)
	c.Broken = true // Check after each of a thousand commands is slow
	send := func(from, count int, units string) {
		for i := range count {
			c.Some(3, KindInflow, c.InflowTo(c.Open(ETHWallet(from+i)), "icp", PurposeSupply, units))
		}
	}
	send(1000, payouts.MaxSweepsLooked+10, "1")
	c.Estimating = true
	c.Time(1000)
	if c.Time(1000); len(c.State.GasAsks()) != 0 || c.State.SweepsPending() {
		t.Errorf("%d estimates are requested for dust; more to look at: %v", len(c.State.GasAsks()), c.State.SweepsPending())
	}
	c.Estimating = false
	send(2000, 3*payouts.MaxSweepsStarting, "100000")
	c.Broken = false
	if c.Time(5000); len(c.Payments()) != payouts.MaxSweepsStarting {
		t.Fatalf("%d small sweeps are in flight", len(c.Payments()))
	}
	f := c.InflowTo(id, "icp", PurposeSupply, "100000000")
	c.All(KindInflow, f)
	o := c.Withdraws(honest, "icp", "1000000000", PayeeICP, "20000")
	if sweep := At(&c.State.Inflows, f.ID).Outflow; o.State != Planned || c.StateOf(sweep) != Planned {
		t.Errorf("a second later the payout is %s and the sweep is %s", o.State, c.StateOf(sweep))
	}
	for range 4 {
		for _, b := range c.Payments() {
			c.Lands(b, ICPFee)
		}
		c.Time(1000)
	}
	if got := c.State.Waiting.Len(); got != payouts.MaxSweepsLooked+10 {
		t.Errorf("%d addresses still wait, want only those with dust", got)
	}
}

// A deposit that was too small is swept when fees have fallen, without a further deposit.
func TestDepositIsSweptWhenFeesFall(t *testing.T) {
	NeedsRules3(t)
	c := Running(t)
	c.FeeRate(Ethereum, 4*Gwei, Gwei)
	f := c.InflowTo(c.Open(ETHWallet(5)), "usdt.eth", PurposeSupply, "10000000")
	c.All(KindInflow, f)
	if c.Tick(20_000); At(&c.State.Inflows, f.ID).State != InflowWaiting {
		t.Fatal("it is swept at a cost of more than a tenth")
	}
	c.FeeRate(Ethereum, Gwei, Gwei)
	if c.Tick(20_000); At(&c.State.Inflows, f.ID).State != InflowSweeping {
		t.Errorf("it is in state %d", At(&c.State.Inflows, f.ID).State)
	}
}

// Without gas in the float no sweep is queued, so none piles up; a refill lets sweeps resume.
func TestEmptyFloatQueuesNoSweep(t *testing.T) {
	NeedsRules3(t)
	c := Running(t)
	gas, _ := c.State.Vault(Ethereum, address.RoleGas)
	vault := CustodyOf(c.State).Senders.At(gas.Address)
	vault.Float = fixed.New(500_000 * Gwei) // one sweep needs 363,000 gwei
	CustodyOf(c.State).Senders.Put(gas.Address, vault)
	hot := CustodyOf(c.State).Senders.At(c.Hot().Address)
	hot.Float = fixed.Int{} // Otherwise it refills the gas vault.
	CustodyOf(c.State).Senders.Put(hot.Address, hot)
	var at string
	for i := range 3 {
		f := c.InflowTo(c.Open(ETHWallet(20+i)), "usdt.eth", PurposeSupply, "500000000")
		c.All(KindInflow, f)
		at = f.Address
	}
	if c.Rounds(4); c.State.Waiting.Len() != 2 || c.State.Queue.Len() != 0 {
		t.Fatalf("%d addresses wait, %d outflows are queued", c.State.Waiting.Len(), c.State.Queue.Len())
	}
	for key := range c.State.Waiting.All() {
		at = key[:len(at)]
	}
	if _, _, _, short := c.State.SweepLacksFloat(at, "usdt.eth"); !short {
		t.Error("the depositor is not told why")
	}
	CustodyOf(c.State).Senders.Put(gas.Address, CustodyOf(c.State).Senders.At(gas.Address).Receive(TenEther))
	if c.Rounds(4); c.State.Waiting.Len() != 0 {
		t.Errorf("after the refill %d addresses wait", c.State.Waiting.Len())
	}
}

// mineAll has every open transaction mined, and none of them final.
func mineAll(c *Cluster) {
	for _, b := range c.Payments() {
		if b.Spent == nil {
			c.Some(3, KindSpent, c.SpentFact(b))
		}
	}
}

// ethereumEpoch lets one period of finality pass: whatever is planned is mined within seconds,
// and becomes final at the end.
func ethereumEpoch(c *Cluster) {
	c.RefreshFees()
	for range 4 {
		c.Tick(1000)
		mineAll(c)
	}
	c.Mine(Ethereum, 64)
	for _, b := range c.Payments() {
		if b.Spent != nil {
			c.Some(3, KindFinal, c.FinalFact(b, OutcomePaid))
		}
	}
}

func TestSmallDepositsDoNotHoldUpGasForALargeOne(t *testing.T) {
	NeedsRules3(t)
	epochs := func(small int) (count int) {
		c, _, w := Lent(t)
		c.Accepts(w, c.BorrowUSDT("30000000000"))
		c.Settle()
		c.Broken = true // Check after each command is slow
		for i := range small {
			units := fmt.Sprint(10_000_000 << (i / 16)) // 16 each of 10, 20, 40 and 80 USDT
			c.Some(3, KindInflow, c.InflowTo(c.Open(ETHWallet(100+i)), "usdt.eth", PurposeSupply, units))
			if i%16 == 15 {
				c.Tick(1000)
			}
		}
		repay := c.InflowTo(AccountOf(c, w), "usdt.eth", PurposeRepay, "30000000000")
		c.Some(3, KindInflow, repay)
		for ; At(&c.State.Inflows, repay.ID).State != InflowCredited && count < 12; count++ {
			ethereumEpoch(c)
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
	NeedsRules3(t)
	e := NewEthers(t)
	id := e.Open(ETHWallet(5))
	addr := e.At(id, PurposeRepay)
	gift := func() { e.All(KindInflow, e.InflowTo(id, "usdt.eth", PurposeRepay, "9075000")) }
	gift()
	e.Tick(1000)
	e.Give(addr, OneEther)
	for range 12 {
		e.RefreshFees()
		gift()
		for _, b := range e.Payments() {
			lands(e, b, OutcomePaid)
		}
		e.Tick(1000)
		if _, word := e.Word(addr); word == NativeMore {
			return
		}
	}
	t.Error("after twelve sweeps and gas transfers, 1 ETH at the address still cannot be attested")
}

func TestDepositBelowTheMinimumIsNotEstimated(t *testing.T) {
	NeedsRules3(t)
	c := Running(t)
	asked := 0
	c.Gas = func(a GasAsk) uint64 {
		if len(a.Data) == 0 {
			return payouts.TransferGas
		}
		asked++
		return 80_000
	}
	c.All(KindInflow, c.InflowTo(c.Open(ETHWallet(5)), "usdt.eth", PurposeSupply, "3200000"))
	for range 10 {
		c.Later(payouts.GasGoodMillis)
		c.RefreshFees()
		c.Tick(15_000)
	}
	if least, _ := c.State.SweepLeast("", "usdt.eth"); asked > 1 {
		t.Errorf("3,200,000 units, where %s are swept, were estimated %d times in 100 minutes", least, asked)
	}
}

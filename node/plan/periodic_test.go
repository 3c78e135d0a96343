package plan

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// toBoundary advances ledger time to the next multiple of the idle interval.
func (c cluster) toBoundary() { c.Tick(ClockIdleMillis - c.State.Millis%ClockIdleMillis) }

func bitcoinAt(height uint64, inflows ...chains.Seen) map[string]chains.Observations {
	return map[string]chains.Observations{ledger.Bitcoin: {Tip: ledger.HeightReport{Chain: ledger.Bitcoin, Height: height}, Inflows: inflows}}
}

func TestIdleClocksCoincide(t *testing.T) {
	c := running(t)
	c.toBoundary()
	boundary := c.State.Millis + ClockIdleMillis
	c.Tick(1_700)
	expect(t, "before the boundary", c.plan(World{Clock: boundary - 1}))
	expect(t, "at the boundary", c.plan(World{Clock: boundary}), ledger.KindClock)

	// The other members stay silent, so ledger time does not advance.
	c.Say(0, ledger.KindClock, ledger.Clock{Millis: boundary})
	expect(t, "within the lag", c.plan(World{Clock: c.State.Millis + idleLagMillis}))
	expect(t, "beyond the lag", c.plan(World{Clock: c.State.Millis + idleLagMillis + 1}), ledger.KindClock)
}

func TestIdleClocksWhileAwaitingFinality(t *testing.T) {
	c, b := paying(t)
	c.toBoundary()
	w := World{Clock: c.State.Millis + clockBusyMillis}
	expect(t, "before the payment is in a block", c.plan(w), ledger.KindClock)
	c.Some(3, ledger.KindSpent, ledger.SpentFact{Batch: b.ID, Height: 213, Block: "block-2"})
	expect(t, "afterward", c.plan(w))
}

func TestHeightsAwaitTheClockOnlyWhenNothingNeedsThem(t *testing.T) {
	c := running(t)
	account := c.Open(plantest.WalletOf(t, plantest.HolderSeed))
	c.toBoundary()
	soon, tip := c.State.Millis+100, c.Height(ledger.Bitcoin)
	expect(t, "idle", c.plan(World{Clock: soon, Seen: bitcoinAt(tip + 1)}))
	expect(t, "with the clock", c.plan(World{Clock: soon + ClockIdleMillis, Seen: bitcoinAt(tip + 1)}), ledger.KindClock, ledger.KindHeight)
	expect(t, "a member that attests no clock", c.plan(World{Seen: bitcoinAt(tip + 1)}), ledger.KindHeight)

	// The deposit is in block tip, and is final in block tip+5.
	deposit := chains.Seen{Fact: c.Inflow(account, "btc", "100000", "block-1"), Depth: 4}
	expect(t, "before a fact", c.plan(World{Clock: soon, Seen: bitcoinAt(tip+3, deposit)}), ledger.KindHeight, ledger.KindInflow)
	c.All(ledger.KindInflow, deposit.Fact)
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: tip + 4}})
	expect(t, "making a deposit final", c.plan(World{Clock: soon, Seen: bitcoinAt(tip+5, deposit)}), ledger.KindHeight)
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: tip + 5}})
	expect(t, "after that", c.plan(World{Clock: soon, Seen: bitcoinAt(tip+6, deposit)}))

	c.Tick(15_000)
	prices := map[string]ledger.PriceReport{"btc": {Asset: "btc", Price: fixed.New(7), Observed: c.State.Millis}}
	expect(t, "with a new round's price", c.plan(World{Clock: c.State.Millis, Prices: prices, Seen: bitcoinAt(tip + 6)}), ledger.KindPrice, ledger.KindHeight)

	c, _ = paying(t)
	expect(t, "during a payout", c.plan(World{Clock: c.State.Millis, Seen: bitcoinAt(300)}), ledger.KindHeight)
}

func TestBundle(t *testing.T) {
	c := running(t)
	clock := Statement{ledger.KindClock, ledger.Clock{Millis: c.State.Millis + 1}}
	height := Statement{ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: 300}}}
	scanned := Statement{ledger.KindScanned, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: 290}}}
	fact := Statement{ledger.KindBalance, ledger.BalanceFact{Asset: "btc"}}
	list := []Statement{clock, fact, height, scanned}

	entries := Bundle(c.State, list)
	expect(t, "with a fact", entries, ledger.KindBundle, ledger.KindBalance)
	c.Say(0, entries[0].Kind, entries[0].Body)
	self := plantest.IDOf(c.Keys[0])
	if seat, _ := c.State.Seats.Get(self.String()); seat.Millis != c.State.Millis+1 || heightOf(seat, ledger.Bitcoin) != 300 || c.State.ScannedBy(self, ledger.Bitcoin) != 290 {
		t.Errorf("the ledger recorded %+v", seat)
	}

	expect(t, "one periodic statement", Bundle(c.State, []Statement{clock, fact}), ledger.KindClock, ledger.KindBalance)
	expect(t, "two clocks", Bundle(c.State, []Statement{clock, clock, height}), ledger.KindBundle, ledger.KindClock)
	expect(t, "too many parts", Bundle(c.State, slices.Repeat([]Statement{height}, ledger.MaxBundleParts+1)), ledger.KindBundle, ledger.KindHeight)
}

// rest runs the members' attestors for two minutes in which blocks arrive every second, and returns the number
// of log entries. It fails if a running member could not approve, or if a price round is missed.
func (c cluster) rest(members int, skew []uint64) (entries int) {
	c.T.Helper()
	start := c.State.Millis
	rounds := map[uint64]bool{}
	for now := start; now < start+120_000; now += 100 {
		for i := range members {
			w := World{
				Self: plantest.IDOf(c.Keys[i]), Clock: now + skew[i], Seen: bitcoinAt(1_000 + (now-start)/1_000), FeeEveryMillis: 60_000,
				Prices: map[string]ledger.PriceReport{"btc": {Asset: "btc", Price: fixed.New(50_000_0000_0000), Observed: c.State.Millis}},
			}
			if err := CheckClock(c.State, time.UnixMilli(int64(w.Clock))); err != nil {
				c.T.Fatalf("member %d after %d ms: %v", i, now-start, err)
			}
			for _, s := range Bundle(c.State, c.plan(w)) {
				c.Say(i, s.Kind, s.Body)
				entries++
			}
		}
		price, _ := c.State.Prices.Get("btc")
		rounds[price.Round] = true
	}
	if len(rounds) < 8 {
		c.T.Errorf("%d price rounds were closed in two minutes", len(rounds))
	}
	return entries
}

func TestClusterAtRest(t *testing.T) {
	for _, members := range []int{4, 3} {
		for _, skew := range [][]uint64{{0, 0, 0, 0}, {0, 30, 150, 400}, {1_900, 0, 0, 0}} {
			t.Run(fmt.Sprint(members, " members, ahead by ", skew), func(t *testing.T) {
				// Each member sends 24 clocks and 8 prices, and more clocks if it is far ahead.
				if entries := running(t).rest(members, skew); entries > 75*members {
					t.Errorf("%d log entries in two minutes", entries)
				}
			})
		}
	}
}

func TestMemberThreeSecondsAheadApprovesAtRest(t *testing.T) {
	running(t).rest(3, []uint64{3_000, 0, 0})
}

func TestMembersAdvanceTimeForAnExtraRoot(t *testing.T) {
	c := running(t)
	c.Tick(60_000 - c.State.Millis%60_000)
	start, regular := c.State.Millis, c.State.RootHeight
	c.Open(plantest.WalletOf(t, plantest.HolderSeed))
	attest := func(from, to uint64) (entries int) {
		for now := start + from; now <= start+to; now += 100 {
			for i, key := range c.Keys {
				for _, s := range c.plan(World{Self: plantest.IDOf(key), Clock: now}) {
					c.Say(i, s.Kind, s.Body)
					entries++
				}
			}
		}
		return entries
	}
	if attest(0, 2_000); c.State.RootHeight == regular {
		t.Fatal("no root followed the request within two seconds")
	}
	if entries := attest(2_100, ClockIdleMillis-1); entries != 0 {
		t.Errorf("%d log entries followed the root in an idle cluster", entries)
	}
}

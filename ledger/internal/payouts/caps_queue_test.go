package payouts_test

import (
	"fmt"
	"math/big"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
	"pgregory.net/rapid"
)

// capped is a cluster with lenders of 25,000 USDT each, of which 10 % may leave
// in an hour and 20 % in a day: 10,000 and 20,000 USDT of four lenders' custody.
func capped(t testing.TB, lenders int, change ...func(*PoolParam)) (c *Cluster, ws []Wallet) {
	t.Helper()
	c = Running(t, Soon, func(g *Genesis) {
		for i := range g.Pools {
			if g.Pools[i].Asset == "usdt.eth" {
				g.Pools[i].CapHourBps, g.Pools[i].CapDayBps = 1_000, 2_000
				for _, f := range change {
					f(&g.Pools[i])
				}
			}
		}
	})
	for i := range lenders {
		w := ETHWallet(50 + i)
		id := c.Open(w)
		c.Deposit(id, "usdt.eth", PurposeSupply, "25000000000")
		if LendingOf(c.State).SupplyShares(id, "usdt.eth").IsZero() {
			t.Fatal("a deposit was not credited")
		}
		ws = append(ws, w)
	}
	c.Refresh()
	return c, ws
}

// Row 58 of the fault table, its first part: an amount above the hourly capacity
// is refused before anything moves, with both numbers. Planted: affordable
// without overHour. Seen: "OK, want OUTFLOW_CAP".
func TestFault58_AboveTheHourlyCapacity(t *testing.T) {
	c, ws := capped(t, 4)
	hour, day := c.State.Capacities("usdt.eth")
	if hour != Num("10000000000") || day != Num("20000000000") {
		t.Fatalf("capacities %s and %s", hour, day)
	}
	id := AccountOf(c, ws[0])
	before := Frame(c.State, ApartFrom(id))
	if code := c.Ask(ws[0], c.Payout(address.ActionWithdraw, "usdt.eth", "10000000001", PayeeETH, "10000000")); code != OutflowCap {
		t.Fatalf("%s, want OUTFLOW_CAP", code)
	}
	if Frame(c.State, ApartFrom(id)) != before {
		t.Error("a refusal changed more than a nonce")
	}
	note := c.Last.Events[len(c.Last.Events)-1].Note
	if !strings.Contains(note, `"limit":"10000000000","found":"10000000001"`) {
		t.Errorf("refusal %s does not say the numbers", note)
	}
	if code := c.Ask(ws[0], c.Payout(address.ActionWithdraw, "usdt.eth", "0", PayeeETH, "10000000"), func(cmd *address.Command) {
		cmd.Amount = address.Amount{Max: true, Symbol: cmd.Amount.Symbol}
	}); code != OutflowCap {
		t.Errorf("all of 25,000: %s, want OUTFLOW_CAP", code)
	}
	if code := c.Ask(ws[0], c.Payout(address.ActionWithdraw, "usdt.eth", "10000000000", PayeeETH, "10000000")); code != OK {
		t.Errorf("exactly the capacity: %s", code)
	}
}

// What does not fit waits in order, until exactly the time that WaitsForCap says;
// nobody younger passes it, and custody's own movements draw on nothing. Planted:
// capTurn.next without CapsLet. Seen: "outflows are PLANNED and PLANNED".
// Planted: capTurn.next without blocked. Seen: "a younger one passed it".
// Planted: a plan that is not drawn. Seen: "planned and not drawn".
func TestOutflowCapWaitsInOrder(t *testing.T) {
	c, ws := capped(t, 4)
	if c.State.Buckets.Len() != 0 || c.State.Draws.Len() != 0 {
		t.Fatal("sweeps of deposits drew on the caps")
	}
	a := c.Leave(ws[0], 6_000)
	c.Tick(1_000)
	b := c.Leave(ws[1], 5_000)
	small := c.Leave(ws[2], 2_600) // It fits, but is above the allowance for passing.
	c.Tick(1_000)
	if c.StateOf(a) != Planned || c.StateOf(b) != Queued {
		t.Fatalf("outflows are %s and %s", c.StateOf(a), c.StateOf(b))
	}
	w, waits := c.State.WaitsForCap(At(&c.State.Outflows, b))
	if !waits || w.Window != "hour" || w.Share || w.Capacity != Num("10000000000") {
		t.Fatalf("waits %v for %+v", waits, w)
	}
	// 6,000 were drawn, 5,000 must be there: 1,000 of 10,000 an hour is six minutes.
	if got := w.Until - At(&c.State.Outflows, a).Drew; got != 360_000 {
		t.Errorf("until %d ms after the draw, want 360,000", got)
	}
	c.Live(w.Until - c.State.Millis - 1_000)
	if c.StateOf(b) != Queued {
		t.Fatalf("outflow %d is %s before its time", b, c.StateOf(b))
	}
	if c.StateOf(small) != Queued {
		t.Fatal("a younger one passed it")
	}
	c.Tick(1_000)
	if c.StateOf(b) != Planned || At(&c.State.Outflows, b).Drew != w.Until {
		t.Fatalf("outflow %d is %s, drew at %d, want %d", b, c.StateOf(b), At(&c.State.Outflows, b).Drew, w.Until)
	}
	if c.StateOf(small) != Queued {
		t.Error("the bucket is empty, and a payout was planned")
	}
	c.Live(960_000)
	if c.StateOf(small) != Planned {
		t.Errorf("the small one is %s", c.StateOf(small))
	}
	for _, b := range c.Payments() {
		if err := c.State.CapsKept(b.ID); err != nil {
			t.Error(err)
		}
	}
}

// One that waits for its own reason never blocks those behind it, however much it
// wants of the bucket. Planted: next blocks without asking could. Seen: "the
// second is QUEUED".
func TestOutflowCapOwnReasonBlocksNobody(t *testing.T) {
	c, ws := capped(t, 4)
	first := c.Leave(ws[0], 6_000)
	c.Tick(1_000)
	fee, _, code := c.State.Quote("usdt.eth", PayeeETH, Num("9000000000"))
	if code != OK {
		t.Fatal(code)
	}
	dear := c.Leave(ws[1], 9_000, fee.String())
	c.All(KindFee, []FeeReport{{Chain: Ethereum, Rate: 2 * Gwei, Tip: Gwei}})
	second := c.Leave(ws[2], 1_000)
	c.Tick(1_000)
	if c.StateOf(first) != Planned || c.StateOf(dear) != Queued || c.StateOf(second) != Planned {
		t.Errorf("the first is %s, the dear one %s, the second is %s", c.StateOf(first), c.StateOf(dear), c.StateOf(second))
	}
}

// One account takes at most a quarter of a bucket while others wait, and all of
// it when nobody does. Planted: next without share. Seen: "7000 USDT for one
// account while another waits, want 2000 of 10,000".
func TestOutflowCapQuarter(t *testing.T) {
	c, ws := capped(t, 4)
	c.WidenGasWindow()
	var greedy []uint64
	for range 7 {
		greedy = append(greedy, c.Leave(ws[0], 1_000))
	}
	var other []uint64
	for range 4 {
		other = append(other, c.Leave(ws[1], 1_000))
	}
	c.Tick(1_000)
	count := func(ids []uint64) (n int) {
		for _, id := range ids {
			if c.StateOf(id) != Queued {
				n++
			}
		}
		return n
	}
	if got := count(greedy); got != 2 {
		t.Errorf("%d000 USDT for one account while another waits, want 2000 of 10,000", got)
	}
	if got := count(other); got != 2 {
		t.Errorf("the other had %d, want 2", got)
	}
	for _, id := range other[2:] { // it goes away
		if code := c.Ask(ws[1], address.Command{Action: address.ActionCancelOutflow, Outflow: id}); code != OK {
			t.Fatalf("cancel %d: %s", id, code)
		}
	}
	c.Tick(1_000)
	if got := count(greedy); got != 7 {
		t.Errorf("nobody waits, and it had %d of 7", got)
	}
}

// An accepted one fits some day, also when the capacity has shrunk below it since:
// the level goes negative. What no bucket lets through for a day is refunded.
// Planted: lets without min(gross, capacity). Seen: "the large one is QUEUED".
func TestOutflowCapShrinks(t *testing.T) {
	c, ws := capped(t, 4)
	big := c.Leave(ws[0], 9_000)
	p := At(&c.State.Pools, "usdt.eth")
	p.Param.CapHourBps, p.Param.CapDayBps = 500, 2_000 // 5,000 an hour
	LendingOf(c.State).Pools.Put("usdt.eth", p)
	c.Tick(1_000)
	if c.StateOf(big) != Planned {
		t.Fatalf("the large one is %s", c.StateOf(big))
	}
	if hour, _ := PayoutsOf(c.State).Caps("usdt.eth"); hour.Drawn != Num("9000000000") {
		t.Errorf("%s drawn", hour.Drawn)
	}
	next := c.Leave(ws[1], 1_000)
	c.Tick(1_000)
	w, waits := c.State.WaitsForCap(At(&c.State.Outflows, next))
	if !waits || w.Until-At(&c.State.Outflows, big).Drew != 3_600_000 { // 5,000 of them
		t.Errorf("waits %v until %d ms after the draw", waits, w.Until-At(&c.State.Outflows, big).Drew)
	}
	before := LendingOf(c.State).SupplyShares(AccountOf(c, ws[1]), "usdt.eth")
	p = At(&c.State.Pools, "usdt.eth")
	p.Param.CapHourBps, p.Param.CapHour, p.Param.CapDay = 0, Num("1000000"), Num("1000000") // one USDT an hour: it waits for months
	LendingOf(c.State).Pools.Put("usdt.eth", p)
	c.State.Params.QueueSeconds = 600
	c.Live(700_000)
	refunded := c.StateOf(next) == Refunded && before.Less(LendingOf(c.State).SupplyShares(AccountOf(c, ws[1]), "usdt.eth"))
	if refunded == c.State.Has(core.CapFloors) { // From version 4 on, it waits as long as it takes.
		t.Errorf("after its time it is %s", c.StateOf(next))
	}
}

// A signer refuses what the ledger should not have planned: a payout without a
// draw, one that the bucket did not let, and a sum that no bucket can let
// through. Each is planted in a state; each was seen signed ("want a refusal")
// with its check removed from CapsKept.
func TestCapsKept(t *testing.T) {
	c, ws := capped(t, 4)
	for i := range 3 {
		c.Leave(ws[i], 2_500)
	}
	c.Tick(1_000)
	bs := c.Payments()
	if len(bs) != 3 {
		t.Fatalf("%d payouts planned", len(bs))
	}
	last := bs[2]
	o := At(&c.State.Outflows, last.Outflows[0])
	key := payouts.DrawKey(o.Asset, o.Drew, o.ID)
	for name, plant := range map[string]func(*State){
		"not drawn": func(s *State) { PayoutsOf(s).Draws.Delete(key) },
		"another amount": func(s *State) {
			d := At(&s.Draws, key)
			d.Gross = Num("1")
			PayoutsOf(s).Draws.Put(key, d)
		},
		"beyond the level": func(s *State) {
			d := At(&s.Draws, key)
			d.Hour.Drawn = Num("7500000001")
			PayoutsOf(s).Draws.Put(key, d)
		},
		"beyond the day's level": func(s *State) {
			d := At(&s.Draws, key)
			d.Day.Drawn = Num("17500000001")
			PayoutsOf(s).Draws.Put(key, d)
		},
		"more than refills": func(s *State) { // as if buckets had never been drawn on
			for i := range uint64(6) {
				PayoutsOf(s).Draws.Put(payouts.DrawKey(o.Asset, o.Drew-i, 1_000+i), Draw{Outflow: 1_000 + i, Gross: Num("2500000000"), Hour: At(&s.Draws, key).Hour, Day: At(&s.Draws, key).Day})
			}
		},
	} {
		v := c.State.View()
		if err := v.CapsKept(last.ID); err != nil {
			t.Fatal(err)
		}
		plant(v)
		if err := v.CapsKept(last.ID); err == nil {
			t.Errorf("%s: signed, want a refusal", name)
		} else if !strings.Contains(err.Error(), "outflow cap") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A claim takes what the hourly capacity lets leave at once; the rest stays
// claimable. Planted: claim of all. Seen: "OUTFLOW_CAP".
func TestClaimInParts(t *testing.T) {
	c, ws := capped(t, 4)
	id := AccountOf(c, ws[0])
	p := At(&c.State.Pools, "usdt.eth")
	p.Frozen = true
	LendingOf(c.State).Pools.Put("usdt.eth", p)
	suspended := At(&c.State.Inflows, c.Deposit(id, "usdt.eth", PurposeSupply, "25000000000").ID).Amount
	if got := At(&c.State.Suspense, id+"/usdt.eth").Amount; got != suspended || got.Less(Num("24999000000")) {
		t.Fatalf("%s in suspense", got)
	}
	hour, _ := c.State.Capacities("usdt.eth") // of 125,000
	cmd := c.Payout(address.ActionClaim, "usdt.eth", "0", PayeeETH, "10000000")
	cmd.Amount = address.Amount{}
	if code := c.Ask(ws[0], cmd); code != OK {
		t.Fatalf("claim: %s", code)
	}
	o := At(&c.State.Outflows, c.State.NextOutflow-1)
	if left := At(&c.State.Suspense, id+"/usdt.eth").Amount; o.Gross != hour || left != Must(fixed.Sub(suspended, hour)) {
		t.Errorf("%s are claimed of %s an hour, %s left", o.Gross, hour, left)
	}
}

// The buckets against a model in fractions: whatever is drawn, whenever, and
// however capacity moves, a payout is let through exactly when the model's level
// suffices, up to what is less than a base unit, and CapsKept agrees with all
// that was let. Planted: refill at dt+1. Seen: "drawn …, model …". Planted: a
// window of two hours. Seen the same.
func TestOutflowCapModel(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		s := &State{Millis: StartMillis, Version: NewestRules}
		pool := Pool{Param: PoolParam{Asset: "x", CapHourBps: 1_000, CapDayBps: 3_000, MinWithdraw: Num("1")}}
		custody := func() {
			pool.Cash = fixed.New(rapid.Uint64Range(0, 5_000_000).Draw(r, "custody"))
			LendingOf(s).Pools.Put("x", pool)
		}
		custody()
		drawn := []*big.Rat{new(big.Rat), new(big.Rat)}
		spans := []uint64{core.HourMillis, core.DayMillis}
		caps := func() []*big.Rat {
			h, d := s.Capacities("x")
			hv, _ := h.Uint64()
			dv, _ := d.Uint64()
			return []*big.Rat{new(big.Rat).SetUint64(hv), new(big.Rat).SetUint64(dv)}
		}
		one := big.NewRat(1, 1)
		for id := uint64(1); id < 60; id++ {
			dt := rapid.SampledFrom([]uint64{0, 1, 999, 15_000, 300_001, 3_600_000, 40_000_000}).Draw(r, "dt")
			s.Millis += dt
			cs := caps()
			for i, d := range drawn {
				d.Sub(d, new(big.Rat).Mul(cs[i], new(big.Rat).SetFrac(new(big.Int).SetUint64(dt), new(big.Int).SetUint64(spans[i]))))
				if d.Sign() < 0 {
					d.SetInt64(0)
				}
			}
			ExecutionOf(s).RefillCaps()
			hour, day := PayoutsOf(s).Caps("x")
			for i, c := range []Cap{hour, day} {
				got, _ := c.Drawn.Uint64()
				diff := new(big.Rat).Sub(new(big.Rat).SetUint64(got), drawn[i])
				if diff.Sign() < 0 || diff.Cmp(one) >= 0 {
					r.Fatalf("step %d: drawn %s, model %s", id, c.Drawn, drawn[i].FloatString(4))
				}
				if got == 0 {
					drawn[i].SetInt64(0) // what is less than a unit of a full bucket
				}
			}
			gross := rapid.Uint64Range(1, 200_000).Draw(r, "gross")
			o := Outflow{ID: id, Account: fmt.Sprint("a", id%3), Asset: "x", Gross: fixed.New(gross), State: Queued}
			fits := true
			for i := range drawn {
				g := new(big.Rat).SetUint64(gross)
				if cs[i].Cmp(g) < 0 {
					g = cs[i]
				}
				level := new(big.Rat).Sub(cs[i], drawn[i])
				if level.Cmp(g) < 0 {
					fits = false
				}
			}
			if s.CapsLet(o) && !fits {
				r.Fatalf("step %d: %d let through with %v drawn of %v", id, gross, drawn, cs)
			}
			if w, waits := s.WaitsForCap(o); waits != !s.CapsLet(o) && !w.Share {
				r.Fatalf("step %d: waits %v, let %v", id, waits, s.CapsLet(o))
			} else if waits && !w.Share {
				for i, ms := range []uint64{w.Until - 1, w.Until} {
					v := s.View()
					if v.Millis = ms; v.CapsLet(o) != (i == 1) {
						r.Fatalf("step %d: until %d is early or late: at %d let %v", id, w.Until, ms, v.CapsLet(o))
					}
				}
			}
			if s.CapsLet(o) {
				o = PayoutsOf(s).Draw(o)
				o.State, o.Batch = Planned, id
				PayoutsOf(s).Outflows.Put(id, o)
				PayoutsOf(s).Batches.Put(id, Batch{ID: id, Kind: BatchPay, Outflows: []uint64{id}, Attempts: []Attempt{{}}})
				for i := range drawn {
					drawn[i].Add(drawn[i], new(big.Rat).SetUint64(gross))
				}
				if err := s.CapsKept(id); err != nil {
					r.Fatal(err)
				}
			}
			if rapid.Bool().Draw(r, "moves") {
				custody()
			}
		}
	})
}

// Custody that rises and falls between two payouts lets the buckets refill at once, and
// signers know it: rules 1 forgot how much there had been, and refused what was owed.
func TestOutflowCapRemembersItsPeak(t *testing.T) {
	for version := uint64(FirstRules); version <= NewestRules; version++ {
		s := &State{Millis: StartMillis, Version: version}
		custody := func(cash string) {
			LendingOf(s).Pools.Put("x", Pool{Param: PoolParam{Asset: "x", CapHourBps: 1_000, CapDayBps: 3_000, MinWithdraw: Num("1")}, Cash: Num(cash)})
			s.Millis += 300_000
			ExecutionOf(s).RefillCaps()
		}
		var err error
		for id := uint64(1); id <= 3; id++ {
			custody("1000000")
			custody("1000")
			o := Outflow{ID: id, Account: fmt.Sprint("a", id), Asset: "x", Gross: Num("100"), State: Queued}
			if !s.CapsLet(o) {
				t.Fatalf("rules %d: the buckets are not full before payout %d", version, id)
			}
			o = PayoutsOf(s).Draw(o)
			o.State, o.Batch = Planned, id
			PayoutsOf(s).Outflows.Put(id, o)
			PayoutsOf(s).Batches.Put(id, Batch{ID: id, Kind: BatchPay, Outflows: []uint64{id}, Attempts: []Attempt{{}}})
			err = s.CapsKept(id)
		}
		if (err == nil) != (version > FirstRules) {
			t.Errorf("rules %d: signers say %v", version, err)
		}
		s.Millis += core.DayMillis + 1
		if ExecutionOf(s).RefillCaps(); s.Buckets.Len() != 0 {
			t.Errorf("rules %d: kept after a day without payouts: %+v", version, At(&s.Buckets, "x"))
		}
	}
}

package plan

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// kinds are what a plan says, in order.
func kinds(list []Statement) []ledger.Kind {
	out := []ledger.Kind{}
	for _, s := range list {
		out = append(out, s.Kind)
	}
	return out
}

func (c cluster) plan(w World) []Statement {
	c.T.Helper()
	if w.Self == (ledger.MemberID{}) {
		w.Self = plantest.IDOf(c.Keys[0])
	}
	if w.FeeEveryMillis == 0 {
		w.FeeEveryMillis = 60_000
	}
	out := Attestations(c.State, w)
	if again := Attestations(c.State, w); !reflect.DeepEqual(out, again) {
		c.T.Errorf("the same view and world give %v and %v", kinds(out), kinds(again))
	}
	return slices.DeleteFunc(out, func(s Statement) bool { return s.Kind == ledger.KindBalance }) // solvency_test.go has those
}

func expect(t *testing.T, what string, got []Statement, want ...ledger.Kind) {
	t.Helper()
	if want == nil {
		want = []ledger.Kind{}
	}
	if !slices.Equal(kinds(got), want) {
		t.Errorf("%s: says %v, want %v", what, kinds(got), want)
	}
}

// A member attests its clock every 500 ms while anything happens. periodic_test.go covers the idle clocks.
func TestPlanClock(t *testing.T) {
	idle := running(t)
	now := idle.State.Millis
	expect(t, "without a clock", idle.plan(World{}))

	busy, _ := paying(t)
	seat, _ := busy.State.Seats.Get(plantest.IDOf(busy.Keys[0]).String())
	expect(t, "busy, after 499", busy.plan(World{Clock: seat.Millis + 499}))
	expect(t, "busy, after 500", busy.plan(World{Clock: seat.Millis + 500}), ledger.KindClock)
	expect(t, "set back a little", busy.plan(World{Clock: seat.Millis - 2_000}))
	expect(t, "set back", busy.plan(World{Clock: seat.Millis - 2_001}), ledger.KindClock)

	// Who is admitted says it once it has the log and a state that others vouch for: the
	// word gives it its seat. Planted: neither was asked of a newcomer.
	idle.State.Changes = []ledger.SeatChange{{In: &ledger.Member{ID: ledger.MemberID{9}}}}
	newcomer := World{Self: ledger.MemberID{9}, Clock: now + 60_000}
	expect(t, "a newcomer that lags", idle.plan(newcomer))
	newcomer.CaughtUp = true
	expect(t, "a newcomer below its checkpoint", idle.plan(newcomer))
	newcomer.Vouched = true
	expect(t, "a newcomer", idle.plan(newcomer), ledger.KindClock)
	newcomer.CaughtUp = false
	expect(t, "a newcomer that lags again", idle.plan(newcomer))

	before := newCluster(t)
	expect(t, "before keys", before.plan(World{Clock: plantest.Start + 500}), ledger.KindClock)
	expect(t, "not prepared", before.plan(World{}))
}

// Before there are keys a member says nothing that would need them.
func TestPlanBeforeKeys(t *testing.T) {
	c := newCluster(t)
	w := World{
		Clock: plantest.Start + 1000, Prices: map[string]ledger.PriceReport{"btc": {Asset: "btc", Price: fixed.New(1), Observed: plantest.Start}},
		Seen: map[string]chains.Observations{ledger.Bitcoin: {Tip: ledger.HeightReport{Chain: ledger.Bitcoin, Height: 9}}},
	}
	expect(t, "before keys", c.plan(w), ledger.KindClock)
}

// Words about keys are said until they are heard, and only for the try that is.
func TestPlanKeys(t *testing.T) {
	c := newCluster(t)
	c.Tick(1000)
	c.Tick(1000)
	k := c.State.Next.Keys[0]
	mine := c.Ready(k)
	old := mine
	old.Try = 0
	past := mine
	past.Epoch--
	w := World{Ready: []ledger.ShareReady{old, past, mine}}
	expect(t, "a staged share", c.plan(w), ledger.KindShareReady)
	c.Say(0, ledger.KindShareReady, mine)
	expect(t, "heard", c.plan(w))
	expect(t, "another member", c.plan(World{Self: plantest.IDOf(c.Keys[1]), Ready: w.Ready}), ledger.KindShareReady)
	expect(t, "a key nobody plans", c.plan(World{Ready: []ledger.ShareReady{{Key: "ecdsa-9", Try: 1}}}))

	gave := World{GaveUp: []ledger.GaveUp{{Batch: k.Batch, Attempt: k.Try}, {Batch: k.Batch, Attempt: k.Try + 1}, {Batch: 999}}}
	expect(t, "a try given up", c.plan(gave), ledger.KindGaveUp)
	c.Say(0, ledger.KindGaveUp, gave.GaveUp[0])
	expect(t, "heard", c.plan(gave))

	c = newCluster(t)
	c.Tick(1000)
	c.Tick(1000)
	for _, k := range c.State.Next.Keys {
		c.All(ledger.KindShareReady, c.Ready(k))
	}
	id := c.State.Next.Keys[0].Tests[0]
	tests := World{Tests: []ledger.TestSig{c.Test(id), {Batch: 999}}}
	expect(t, "a test signature", c.plan(tests), ledger.KindTestSig)
	c.Say(0, ledger.KindTestSig, c.Test(id))
	expect(t, "heard", c.plan(tests))
	expect(t, "another member", c.plan(World{Self: plantest.IDOf(c.Keys[2]), Tests: tests.Tests}), ledger.KindTestSig)

	c = opened(t)
	cert := c.Flip()
	expect(t, "the flip", c.plan(World{Flip: &cert}), ledger.KindFlip)
	c.Say(1, ledger.KindFlip, cert)
	expect(t, "after the flip", c.plan(World{Flip: &cert}))
}

// A member gives up only the newest attempt, once.
func TestPlanGaveUp(t *testing.T) {
	c, b := paying(t)
	w := World{GaveUp: []ledger.GaveUp{{Batch: b.ID, Attempt: 0}}}
	expect(t, "given up", c.plan(w), ledger.KindGaveUp)
	c.Say(0, ledger.KindGaveUp, w.GaveUp[0])
	expect(t, "heard", c.plan(w))
	c.Say(1, ledger.KindGaveUp, w.GaveUp[0])
	expect(t, "the next attempt is planned", c.plan(w))
	w.GaveUp[0].Attempt = 1
	expect(t, "given up too", c.plan(w), ledger.KindGaveUp)
	c.Some(3, ledger.KindSpent, ledger.SpentFact{Batch: b.ID, Height: 213, Block: "block-2"})
	expect(t, "seen spent", c.plan(w))
}

// One report per asset and round, none older than a minute, none from beyond
// ledger time.
func TestPlanPrices(t *testing.T) {
	c := running(t)
	report := func(asset string, observed uint64) map[string]ledger.PriceReport {
		return map[string]ledger.PriceReport{asset: {Asset: asset, Price: fixed.New(7), Observed: observed}}
	}
	expect(t, "this round is said", c.plan(World{Prices: report("btc", c.State.Millis)}))
	c.Tick(15_000)
	for name, tc := range map[string]struct {
		observed uint64
		says     bool
	}{
		"fresh":              {c.State.Millis, true},
		"almost a minute":    {c.State.Millis - 59_999, true},
		"a minute old":       {c.State.Millis - 60_000, false},
		"seen by a fast app": {c.State.Millis + 5_000, true},
	} {
		got := c.plan(World{Prices: report("btc", tc.observed)})
		if len(got) == 0 != !tc.says {
			t.Errorf("%s: says %v", name, kinds(got))
			continue
		}
		if tc.says {
			r := got[0].Body.([]ledger.PriceReport)
			if len(r) != 1 || r[0].Round != c.State.Time()/15 || r[0].Observed > c.State.Millis || r[0].Observed != min(tc.observed, c.State.Millis) {
				t.Errorf("%s: reports %+v", name, r)
			}
		}
	}
	expect(t, "an asset nobody lists", c.plan(World{Prices: report("doge", c.State.Millis)}))
	// All assets in one statement, and the ledger takes it.
	ps := report("btc", c.State.Millis)
	ps["eth"] = ledger.PriceReport{Asset: "eth", Price: fixed.New(7), Observed: c.State.Millis}
	got := c.plan(World{Prices: ps})
	expect(t, "two assets", got, ledger.KindPrice)
	c.Say(0, ledger.KindPrice, got[0].Body)
	expect(t, "said", c.plan(World{Prices: ps}))
}

// A member says one word for a round, however often and after whatever crash:
// a second one would be evidence against it (spec: committee §7, E1).
func TestPlanPricesSaysNoSecondWord(t *testing.T) {
	c := running(t)
	c.Tick(15_000)
	round := c.State.Time() / 15
	first := ledger.PriceReport{Asset: "btc", Round: round, Price: fixed.New(7), Observed: c.State.Millis - 1}
	w := World{
		Prices: map[string]ledger.PriceReport{"btc": {Asset: "btc", Price: fixed.New(8), Observed: c.State.Millis}},
		Said:   map[string]ledger.PriceReport{"btc": first},
	}
	got := c.plan(w)
	expect(t, "signed and not heard", got, ledger.KindPrice)
	if r := got[0].Body.([]ledger.PriceReport); r[0] != first {
		t.Errorf("said %+v, then %+v", first, r[0])
	}
	first.Round++
	w.Said["btc"] = first
	expect(t, "a view that is behind", c.plan(w))
	first.Round -= 2
	w.Said["btc"] = first
	got = c.plan(w)
	expect(t, "a new round", got, ledger.KindPrice)
	if r := got[0].Body.([]ledger.PriceReport); r[0].Round != round || r[0].Price != fixed.New(8) {
		t.Errorf("a new round: %+v", r[0])
	}
}

func see(chain string, o chains.Observations) World {
	o.Tip.Chain = chain
	return World{Seen: map[string]chains.Observations{chain: o}, CaughtUp: true}
}

func TestPlanHeightsAndFees(t *testing.T) {
	c := running(t)
	tip := func(h uint64) World {
		return see(ledger.Bitcoin, chains.Observations{Tip: ledger.HeightReport{Height: h, Hash: "x"}})
	}
	expect(t, "the same height", c.plan(tip(200)))
	expect(t, "a lower one", c.plan(tip(150)))
	expect(t, "a higher one", c.plan(tip(201)), ledger.KindHeight)
	fee := &ledger.FeeReport{Chain: ledger.Bitcoin, Rate: 3000}
	withFee := func(o chains.Observations) World { o.Tip.Height = 200; return see(ledger.Bitcoin, o) }
	expect(t, "a fee too soon", c.plan(withFee(chains.Observations{Fee: fee})))
	c.Tick(60_000)
	expect(t, "no opinion", c.plan(withFee(chains.Observations{})))
	expect(t, "behind its chain", c.plan(withFee(chains.Observations{Fee: fee, Behind: 1})))
	got := c.plan(withFee(chains.Observations{Fee: fee}))
	expect(t, "a minute later", got, ledger.KindFee)
	c.Say(0, ledger.KindFee, got[0].Body)
	expect(t, "said", c.plan(withFee(chains.Observations{Fee: fee})))
	expect(t, "a chain nobody lists", c.plan(see("doge", chains.Observations{Tip: ledger.HeightReport{Height: 1 << 30}})))
}

// Deposits: ours alone, at the depth that all inflows of their block need
// together, until the ledger has them (spec: outflows §8.2).
func TestPlanInflows(t *testing.T) {
	c := running(t)
	id := c.Open(plantest.WalletOf(t, plantest.HolderSeed))
	seen := func(depth uint64, facts ...ledger.InflowFact) World {
		o := chains.Observations{Tip: ledger.HeightReport{Height: 200}}
		for _, f := range facts {
			o.Inflows = append(o.Inflows, chains.Seen{Fact: f, Depth: depth})
		}
		return see(ledger.Bitcoin, o)
	}
	one := c.Inflow(id, "btc", "100000000", "block-1")
	two := c.Inflow(id, "btc", "100000000", "block-1")
	other := c.Inflow(id, "btc", "100000000", "block-2")
	small := c.Inflow(id, "btc", "99999", "block-3")
	elsewhere, vault, unlisted := one, one, one
	elsewhere.Address = plantest.WalletOf(t, 50).ID.Address
	minter, _ := c.State.Vault(ledger.Bitcoin, "minter")
	vault.Address = minter.Address
	unlisted.Asset = "eth"
	for name, tc := range map[string]struct {
		w    World
		says int
	}{
		"one block deep":                      {seen(1, one), 0},
		"two":                                 {seen(2, one), 1},
		"a small one at once":                 {seen(1, small), 1},
		"two of one block, two deep":          {seen(2, one, two), 0},
		"two of one block, three deep":        {seen(3, one, two), 2},
		"two blocks do not add up":            {seen(2, one, other), 2},
		"a small one rides on the same block": {seen(1, small, func() ledger.InflowFact { f := one; f.Block = small.Block; return f }()), 0},
		"an address of nobody's":              {seen(9, elsewhere), 0},
		"change to the vault":                 {seen(9, vault), 0},
		"an asset without a pool":             {seen(9, unlisted), 0},
		"what is none adds up to nothing":     {seen(2, one, elsewhere, vault), 1},
	} {
		if got := c.plan(tc.w); len(got) != tc.says {
			t.Errorf("%s: says %v, want %d inflows", name, kinds(got), tc.says)
		}
	}
	w := seen(2, one)
	c.Say(0, ledger.KindInflow, one)
	expect(t, "heard from this member", c.plan(w))
	w.Self = plantest.IDOf(c.Keys[1])
	expect(t, "not from that one", c.plan(w), ledger.KindInflow)
	// Mined again elsewhere: another fact, so it is said again.
	again := one
	again.Block = "block-9"
	expect(t, "in another block", c.plan(seen(2, again)), ledger.KindInflow)
	c.Say(1, ledger.KindInflow, one)
	c.Say(2, ledger.KindInflow, one)
	w.Self = plantest.IDOf(c.Keys[3])
	expect(t, "counted", c.plan(w))
	expect(t, "counted, in another block", c.plan(seen(9, again)))
}

// A batch's anchor in the best chain, reorganised, final.
func TestPlanSpends(t *testing.T) {
	c, b := paying(t)
	pic := func(s chains.SeenSpend, blocks map[uint64]string) World {
		o := chains.Observations{Tip: ledger.HeightReport{Height: 212}, Blocks: blocks}
		if s.Height != 0 {
			s.Anchor, s.Batch = b.Anchor, b.ID
			o.Spends = append(o.Spends, s)
		}
		return see(ledger.Bitcoin, o)
	}
	mined := chains.SeenSpend{Height: 213, Block: "block-a", Depth: 1}
	final := chains.SeenSpend{Height: 213, Block: "block-a", Depth: 6, Final: true, Outcome: ledger.OutcomePaid, TxID: "t", Fee: fixed.New(300)}
	foreign := chains.SeenSpend{Height: 213, Block: "block-a", Depth: 6, Final: true, Foreign: true}

	got := c.plan(pic(mined, nil))
	expect(t, "mined", got, ledger.KindSpent)
	if f := got[0].Body.(ledger.SpentFact); f != (ledger.SpentFact{Batch: b.ID, Height: 213, Block: "block-a"}) {
		t.Errorf("says %+v", f)
	}
	got = c.plan(pic(final, nil))
	expect(t, "final at once", got, ledger.KindSpent, ledger.KindFinal)
	if f := got[1].Body.(ledger.FinalFact); f.Outcome != ledger.OutcomePaid || f.TxID != "t" || f.Fee != fixed.New(300) || f.Batch != b.ID {
		t.Errorf("says %+v", f)
	}
	unknown := mined
	unknown.Attempt = 7
	expect(t, "an attempt this replica has not", c.plan(pic(unknown, nil)))

	// Foreign: worth a word only when caught up, and final.
	expect(t, "foreign, caught up and final", c.plan(pic(foreign, nil)), ledger.KindSpent)
	w := pic(foreign, nil)
	w.CaughtUp = false
	expect(t, "foreign, lagging", c.plan(w))
	shallow := foreign
	shallow.Final, shallow.Depth = false, 5
	expect(t, "foreign, not final", c.plan(pic(shallow, nil)))
	deep := foreign
	deep.Final = false
	expect(t, "foreign, deep and not final", c.plan(pic(deep, nil)))
	shallow.Final = true
	expect(t, "foreign, final and not deep", c.plan(pic(shallow, nil)))

	// Retried meanwhile: the picture names attempt 0, whose bytes attempt 1 has.
	c.Some(2, ledger.KindGaveUp, ledger.GaveUp{Batch: b.ID})
	if c.Payment().Newest().K != 1 {
		t.Fatal("no retry")
	}
	expect(t, "the retried bytes", c.plan(pic(mined, nil)), ledger.KindSpent)

	c.Some(3, ledger.KindSpent, ledger.SpentFact{Batch: b.ID, Height: 213, Block: "block-a"})
	expect(t, "counted", c.plan(pic(mined, nil)))
	expect(t, "gone, the height not covered", c.plan(pic(chains.SeenSpend{}, nil)))
	expect(t, "gone, the block still there", c.plan(pic(chains.SeenSpend{}, map[uint64]string{213: "block-a"})))
	expect(t, "reorganised", c.plan(pic(chains.SeenSpend{}, map[uint64]string{213: "block-b"})), ledger.KindUnmined)
	moved := mined
	moved.Height, moved.Block = 214, "block-c"
	got = c.plan(pic(moved, map[uint64]string{213: "block-b", 214: "block-c"}))
	expect(t, "mined again elsewhere", got, ledger.KindUnmined)
	if f := got[0].Body.(ledger.UnminedFact); f.Block != "block-a" {
		t.Errorf("says %+v", f)
	}
	c.Some(3, ledger.KindUnmined, ledger.UnminedFact{Batch: b.ID, Block: "block-a"})
	expect(t, "then mined", c.plan(pic(moved, map[uint64]string{213: "block-b", 214: "block-c"})), ledger.KindSpent)

	f := ledger.FinalFact{Batch: b.ID, Outcome: ledger.OutcomePaid, TxID: "t", Fee: fixed.New(300), Height: 213, Block: "block-a"}
	c.Say(0, ledger.KindFinal, f)
	expect(t, "final and heard", c.plan(pic(final, map[uint64]string{213: "block-a"})), ledger.KindSpent)
	c.Say(1, ledger.KindFinal, f)
	c.Say(2, ledger.KindFinal, f)
	if !c.Batch(b.ID).Done {
		t.Fatal("not settled")
	}
	expect(t, "settled", c.plan(pic(final, nil)))
	expect(t, "settled, reorganised", c.plan(pic(chains.SeenSpend{}, map[uint64]string{213: "block-b"})))
	stray := chains.Observations{Spends: []chains.SeenSpend{{Anchor: "x:0", Height: 1, Block: "y", Foreign: true, Final: true, Depth: 99}}, Tip: ledger.HeightReport{Height: 212}}
	expect(t, "a coin without a batch", c.plan(see(ledger.Bitcoin, stray)))
}

// The vaults' genesis float: until it is booked, and never less than it.
func TestPlanFloats(t *testing.T) {
	c := running(t)
	hot, _ := c.State.Vault(ledger.Ethereum, "hot")
	chain, _ := c.State.Chain(ledger.Ethereum)
	seen := func(addr string, amount fixed.Int) World {
		return see(ledger.Ethereum, chains.Observations{Tip: ledger.HeightReport{Height: 100}, Floats: []ledger.FloatFact{{Chain: ledger.Ethereum, Address: addr, Amount: amount}}})
	}
	less, _ := fixed.Sub(chain.Float, fixed.New(1))
	more, _ := fixed.Add(chain.Float, fixed.New(5))
	expect(t, "too little", c.plan(seen(hot.Address, less)))
	expect(t, "an address of nobody's", c.plan(seen(plantest.Payee, more)))
	got := c.plan(seen(hot.Address, more))
	expect(t, "arrived", got, ledger.KindFloat)
	// Members read at different moments and still say the same.
	if f := got[0].Body.(ledger.FloatFact); f.Amount != chain.Float {
		t.Errorf("says %+v", f)
	}
	c.Some(3, ledger.KindFloat, got[0].Body)
	expect(t, "booked", c.plan(seen(hot.Address, more)))
}

// With one picture in front of all, everybody says everything once and then
// nothing (spec: consensus §7: only what the ledger has not heard).
func TestPlanComesToRest(t *testing.T) {
	c, b := paying(t)
	id := c.Open(plantest.WalletOf(t, plantest.LenderSeed))
	o := chains.Observations{
		Tip:     ledger.HeightReport{Chain: ledger.Bitcoin, Height: 230, Hash: "h"},
		Inflows: []chains.Seen{{Fact: c.Inflow(id, "btc", "200000000", "block-5"), Depth: 12}, {Fact: c.Inflow(id, "btc", "6000", "block-6"), Depth: 12}},
		Spends:  []chains.SeenSpend{{Anchor: b.Anchor, Batch: b.ID, Height: 213, Block: "block-a", Depth: 18, Final: true, Outcome: ledger.OutcomePaid, TxID: "t", Fee: fixed.New(b.Newest().Bitcoin.Fee)}},
	}
	said := 0
	for round := range 8 {
		before := said
		for i, k := range c.Keys {
			for _, s := range c.plan(World{Self: plantest.IDOf(k), Seen: see(ledger.Bitcoin, o).Seen, CaughtUp: true}) {
				c.Say(i, s.Kind, s.Body)
				said++
			}
		}
		if said == before {
			if round == 0 {
				t.Fatal("nothing was said at all")
			}
			break
		}
	}
	for i, k := range c.Keys {
		if got := c.plan(World{Self: plantest.IDOf(k), Seen: see(ledger.Bitcoin, o).Seen, CaughtUp: true}); len(got) != 0 {
			t.Errorf("member %d goes on: %v", i, kinds(got))
		}
	}
	out, _ := c.State.Outflows.Get(b.Outflows[0])
	if out.State != ledger.Paid || c.State.Inflows.Len() != 3 {
		t.Errorf("outflow %s, %d inflows", out.State, c.State.Inflows.Len())
	}
	// Four members, five facts: nobody said one twice.
	if most := 4 * 5; said > most {
		t.Errorf("%d statements, at most %d", said, most)
	}
}

// What strangers send cannot make one round endless.
func TestPlanIsBounded(t *testing.T) {
	c := running(t)
	id := c.Open(plantest.WalletOf(t, plantest.HolderSeed))
	o := chains.Observations{Tip: ledger.HeightReport{Height: 200}}
	for i := range 500 {
		o.Inflows = append(o.Inflows, chains.Seen{Fact: c.Inflow(id, "btc", "6000", fmt.Sprint("block-", i)), Depth: 9})
	}
	if got := c.plan(see(ledger.Bitcoin, o)); len(got) != 64 {
		t.Errorf("%d statements in one round, want %d", len(got), 64)
	}
}

// A member says once that a transaction's fee is nowhere near its own estimate,
// and nothing while it is behind, or about a spend that is seen.
func TestPlanFeeAbsurd(t *testing.T) {
	c, b := paying(t)
	chain, _ := c.State.Chain(b.Chain)
	far := ledger.FeeReport{Chain: b.Chain, Rate: chain.MaxRate, Tip: chain.MaxRate}
	saw := func(f ledger.FeeReport, behind uint64) []Statement {
		w := World{Seen: map[string]chains.Observations{b.Chain: {Fee: &f, Behind: behind}}, FeeEveryMillis: 1 << 50}
		return slices.DeleteFunc(c.plan(w), func(s Statement) bool { return s.Kind != ledger.KindFeeAbsurd })
	}
	expect(t, "far", saw(far, 0), ledger.KindFeeAbsurd)
	expect(t, "far and behind", saw(far, 3))
	now, _ := c.State.Rates.Get(b.Chain)
	expect(t, "the agreed rate", saw(ledger.FeeReport{Chain: b.Chain, Rate: now.Rate, Tip: now.Tip}, 0))
	// Refused as too cheap: said while the market asks for more than it pays, not
	// otherwise. Seen failing without below: it was said at the plan's own rate.
	refused := func(rate uint64) []Statement {
		w := World{
			Seen:           map[string]chains.Observations{b.Chain: {Fee: &ledger.FeeReport{Chain: b.Chain, Rate: rate}}},
			FeeEveryMillis: 1 << 50,
		}
		w.TooCheap = map[ledger.FeeAbsurd]bool{{Batch: b.ID, Body: b.Newest().Body}: true}
		return slices.DeleteFunc(c.plan(w), func(s Statement) bool { return s.Kind != ledger.KindFeeAbsurd })
	}
	expect(t, "refused, and more is asked for", refused(b.Newest().Bitcoin.Rate+1), ledger.KindFeeAbsurd)
	expect(t, "refused at the market's rate", refused(b.Newest().Bitcoin.Rate))
	c.Say(0, ledger.KindFeeAbsurd, ledger.FeeAbsurd{Batch: b.ID, Body: b.Newest().Body})
	expect(t, "said", saw(far, 0))
}

// A final spend of a coin of ours that nobody planned is said by a member that is
// caught up, until the ledger has booked it; so is a fork beyond finality, and a
// counted deposit that is in no block any more.
func TestPlanWhatChainsTakeBack(t *testing.T) {
	c, _ := paying(t)
	coin := ""
	for p := range c.State.Coins.All() {
		coin = p
	}
	stolen := func(final, caughtUp bool) World {
		w := see(ledger.Bitcoin, chains.Observations{
			Spends: []chains.SeenSpend{{Anchor: coin, Height: 1, Block: "y", TxID: "t", Foreign: true, Final: final, Depth: 9}}, Tip: ledger.HeightReport{Height: 212},
		})
		w.CaughtUp = caughtUp
		return w
	}
	expect(t, "stolen", c.plan(stolen(true, true)), ledger.KindForeign)
	expect(t, "not final", c.plan(stolen(false, true)))
	expect(t, "while behind the cluster", c.plan(stolen(true, false)))
	forked := see(ledger.Bitcoin, chains.Observations{Tip: ledger.HeightReport{Height: 212}})
	forked.Forked = map[string]bool{ledger.Bitcoin: true}
	expect(t, "forked", c.plan(forked), ledger.KindDeepFork)

	r := c.State.RecentInflows(ledger.Bitcoin)
	if len(r) != 1 || r[0].Block != "block-1" {
		t.Fatalf("%+v", r)
	}
	undone := func(block string, shown bool, behind uint64) World {
		o := chains.Observations{Tip: ledger.HeightReport{Height: 212}, Blocks: map[uint64]string{r[0].Height: block}, Behind: behind}
		if shown {
			o.Inflows = []chains.Seen{{Fact: ledger.InflowFact{ID: r[0].ID}}}
		}
		return see(ledger.Bitcoin, o)
	}
	got := c.plan(undone("another", false, 0))
	expect(t, "undone", got, ledger.KindReversed)
	if f := got[0].Body.(ledger.ReversedFact); f.ID != r[0].ID || f.Block != "block-1" {
		t.Errorf("says %+v", f)
	}
	expect(t, "in its block", c.plan(undone("block-1", false, 0)))
	expect(t, "in another block", c.plan(undone("another", true, 0)))
	expect(t, "while behind its chain", c.plan(undone("another", false, 1)))
	c.Some(3, ledger.KindForeign, c.plan(stolen(true, true))[0].Body)
	if c.State.OutflowsHalt == "" {
		t.Fatal("no halt")
	}
	expect(t, "booked", c.plan(stolen(true, true)))
	expect(t, "forked during a halt", c.plan(forked), ledger.KindDeepFork)
	c.Some(3, ledger.KindDeepFork, ledger.DeepForkFact{Chain: ledger.Bitcoin})
	expect(t, "the fork is recorded", c.plan(forked))
}

// The operators' coins at the pool's address: at finality, until genesis' float is
// there.
func TestPlanPoolFloat(t *testing.T) {
	c := running(t, func(g *ledger.Genesis) { g.Chains[0].Float = fixed.New(100_000) })
	pool, _ := c.State.Vault(ledger.Bitcoin, "pool")
	f := ledger.InflowFact{Chain: ledger.Bitcoin, ID: fmt.Sprintf("%064x:0", 77), Address: pool.Address, Asset: "btc", Amount: fixed.New(100_000), Height: 200, Block: "b"}
	seen := func(depth uint64) World {
		return see(ledger.Bitcoin, chains.Observations{Tip: ledger.HeightReport{Height: 200}, Inflows: []chains.Seen{{Fact: f, Depth: depth}}})
	}
	expect(t, "not final", c.plan(seen(5)))
	expect(t, "final", c.plan(seen(6)), ledger.KindInflow)
	c.Some(3, ledger.KindInflow, f)
	expect(t, "booked", c.plan(seen(6)))
}

// Plants seventy deposits in one block, more than one round says, and a member that
// applied the account when the others had counted them: all are credited, each
// once, and the late member has nothing to add (spec: outflows §10, 60). Seen
// failing with the plan not passing over what the member has said.
func TestFault60_ManyDepositsInOneBlock(t *testing.T) {
	c := running(t)
	id := c.Open(plantest.WalletOf(t, plantest.HolderSeed))
	o := chains.Observations{Tip: ledger.HeightReport{Height: 200}}
	for range 70 {
		o.Inflows = append(o.Inflows, chains.Seen{Fact: c.Inflow(id, "btc", "10000", "block-1"), Depth: 12})
	}
	w := see(ledger.Bitcoin, o)
	for i := range 3 {
		w.Self = plantest.IDOf(c.Keys[i])
		for rounds := 0; ; rounds++ {
			said := c.plan(w)
			if len(said) == 0 {
				break
			}
			if rounds == 2 {
				t.Fatalf("member %d says %d things in a third round", i, len(said))
			}
			for _, s := range said {
				c.Say(i, s.Kind, s.Body)
			}
		}
	}
	w.Self = plantest.IDOf(c.Keys[3])
	expect(t, "the late member", c.plan(w))
	for i, s := range o.Inflows {
		if in, ok := c.State.Inflows.Get(s.Fact.ID); !ok || in.State != ledger.InflowCredited {
			t.Errorf("deposit %d: %+v", i, in)
		}
	}
	ps, _ := c.State.PositionOf(id)
	if len(ps) != 1 || ps[0].Collateral.String() != "700000" && ps[0].Supplied.String() != "700000" {
		t.Errorf("positions %+v", ps)
	}
}

// cluster is a ledger to plan by.
type cluster struct{ *plantest.Cluster }

func newCluster(t testing.TB, change ...func(*ledger.Genesis)) cluster {
	t.Helper()
	return cluster{plantest.New(t, change...)}
}

func opened(t testing.TB, change ...func(*ledger.Genesis)) cluster {
	t.Helper()
	return cluster{plantest.Opened(t, change...)}
}

func running(t testing.TB, change ...func(*ledger.Genesis)) cluster {
	t.Helper()
	return cluster{plantest.Running(t, change...)}
}

func paying(t testing.TB, change ...func(*ledger.Genesis)) (cluster, ledger.Batch) {
	t.Helper()
	c, b := plantest.Paying(t, change...)
	return cluster{c}, b
}

// A member that looked when the newest block to be named was already another one still has a
// word in common with those who looked before: seen failing with the newest alone, and in
// testnet/sim, where payments on Solana then died unsigned one after the other.
func TestRecentBlocksAreSaidTwice(t *testing.T) {
	g, _ := plantest.Genesis(plantest.Start)
	v, err := ledger.NewState(g)
	if err != nil {
		t.Fatal(err)
	}
	blocks := map[uint64]string{50: "b50", 75: "b75", 100: "b100"}
	said := func(newest uint64) (heights []uint64) {
		o := chains.Observations{Blocks: blocks, Recent: &ledger.RecentFact{Chain: ledger.Solana, Height: newest, Hash: blocks[newest]}}
		for _, s := range planFacts(v, ledger.ChainParam{Name: ledger.Solana}, o, World{}) {
			if f, ok := s.Body.(ledger.RecentFact); ok && f.Hash == blocks[f.Height] {
				heights = append(heights, f.Height)
			}
		}
		return heights
	}
	if early, late := said(75), said(100); !slices.Equal(early, []uint64{50, 75}) || !slices.Equal(late, []uint64{75, 100}) {
		t.Errorf("said %v, and a moment later %v", early, late)
	}
}

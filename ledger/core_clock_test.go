package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"pgregory.net/rapid"
)

// The table of spec consensus §6.4, to the letter.
var relations = []struct {
	n, f, q, c, mLeast, mMost, k int
	stallable                    bool // "prices fresh with c silent: no"
}{
	{3, 0, 2, 1, 2, 2, 2, false},
	{4, 1, 3, 1, 2, 3, 3, false},
	{5, 1, 4, 1, 2, 4, 3, false},
	{5, 2, 4, 1, 3, 4, 3, true},
	{7, 2, 5, 2, 3, 5, 5, false},
	{7, 3, 6, 1, 4, 6, 4, true},
	{9, 3, 7, 2, 4, 7, 6, false},
	{10, 3, 7, 3, 4, 7, 7, false},
}

// clockOf is the rank of spec consensus §7 over an epoch of n and f.
func clockOf(clocks []uint64, now uint64, n, f int) uint64 {
	e := Epoch{Members: make([]Member, n), F: f}
	return LedgerClock(clocks, now, n, f, e.C(), e.Q())
}

// "raw = k-th smallest v of the n seats", k as in the table.
func TestClockRank(t *testing.T) {
	for _, r := range relations {
		clocks := make([]uint64, r.n)
		for i := range clocks {
			clocks[i] = uint64(1000 * (r.n - i)) // descending: the order must not matter
		}
		if got := clockOf(clocks, 0, r.n, r.f); got != uint64(1000*r.k) {
			t.Errorf("n=%d f=%d: rank %d, want %d", r.n, r.f, got/1000, r.k)
		}
		// "It starts by itself: time moves as soon as n−k+1 seats have spoken."
		spoken := make([]uint64, r.n)
		for i := range r.n {
			if got, moved := clockOf(spoken, 0, r.n, r.f), i >= r.n-r.k+1; got != 0 != moved {
				t.Errorf("n=%d f=%d: %d have spoken, time %d", r.n, r.f, i, got)
			}
			spoken[i] = 5000
		}
		// "It advances with c silent."
		silent := make([]uint64, r.n)
		for i := r.c; i < r.n; i++ {
			silent[i] = 7000
		}
		if got := clockOf(silent, 6000, r.n, r.f); got != 7000 {
			t.Errorf("n=%d f=%d: with %d silent time is %d", r.n, r.f, r.c, got)
		}
	}
}

// f liars cannot push time ahead of every honest clock, nor, where the table
// says so, stall it on top of c silent members; and none turns it back.
func TestClockLiars(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := rapid.SampledFrom(relations).Draw(t, "row")
		now := rapid.Uint64Range(1_000_000, 2_000_000).Draw(t, "now")
		honest := rapid.SliceOfN(rapid.Uint64Range(now, now+core.MaxAheadMillis), r.n-r.f, r.n-r.f).Draw(t, "honest")
		lies := rapid.SliceOfN(rapid.OneOf(rapid.Just(uint64(0)), rapid.Just(uint64(core.MaxClockMillis)), rapid.Uint64Range(0, 4_000_000)), r.f, r.f).Draw(t, "lies")
		all := rapid.Permutation(append(slices.Clone(honest), lies...)).Draw(t, "seats")
		if got := clockOf(all, now, r.n, r.f); got > slices.Max(honest) {
			t.Fatalf("time %d, the latest honest clock is %d", got, slices.Max(honest))
		}
		if r.stallable {
			return
		}
		silent := rapid.IntRange(0, r.c).Draw(t, "silent")
		for i := range silent {
			honest[i] = 0
		}
		low := append(slices.Clone(honest), make([]uint64, r.f)...)
		if got, least := clockOf(low, now, r.n, r.f), slices.Min(honest[silent:]); got < least {
			t.Fatalf("time %d with %d silent and %d lying low, the earliest honest clock is %d", got, silent, r.f, least)
		}
	})
}

// "v = min(clock, max(time + 60 s, far)): more than 60 s ahead counts only as
// far as Q seats say so."
func TestClockFarAhead(t *testing.T) {
	const now = 10_000_000
	for name, tc := range map[string]struct {
		clocks []uint64
		want   uint64
	}{
		"two of four far ahead":      {[]uint64{now, now + 10, now + 900_000, now + 900_000}, now + 60_000},
		"two of four a little ahead": {[]uint64{now, now + 10, now + 59_000, now + 59_000}, now + 59_000},
		"three of four far ahead":    {[]uint64{now, now + 700_000, now + 900_000, now + 900_000}, now + 700_000},
		"all far ahead":              {[]uint64{now + 600_000, now + 700_000, now + 800_000, now + 900_000}, now + 700_000},
	} {
		if got := clockOf(tc.clocks, now, 4, 1); got != tc.want {
			t.Errorf("%s: %d, want %d", name, got-now, tc.want-now)
		}
	}
}

// "time = max(time, min(raw, time + MaxStep)), MaxStep = max(10 s, (raw − time)/16)",
// CATCHING_UP while raw − time > 10 s, and then nothing is planned.
func TestClockCatchesUp(t *testing.T) {
	c, _, borrower := Lent(t)
	c.Accepts(borrower, c.BorrowUSDT("1000000000"))
	const outage = 12 * 3_600_000
	start := c.State.Millis
	target := start + outage
	c.Say(0, KindClock, Clock{Millis: target})
	c.Say(1, KindClock, Clock{Millis: target})
	// Two of four, one of whom may lie: not beyond a minute.
	if c.State.Millis > start+60_000 {
		t.Fatalf("two clocks moved time by %d ms", c.State.Millis-start)
	}
	words, was := 0, c.State.Millis
	nonce := At(&c.State.Accounts, AccountOf(c, borrower)).Nonce
	queued := c.State.Queue.Len()
	refusals := 0
	for ; c.State.Millis < target && words < 1000; words++ {
		gap := target - c.State.Millis
		code := c.Say(2+words%2, KindClock, Clock{Millis: target})
		if code != OK {
			t.Fatal(code)
		}
		step := c.State.Millis - was
		if most := max(10_000, gap/16); step > most || step == 0 && words > 0 {
			t.Fatalf("word %d moved %d ms of %d, at most %d", words, step, gap, most)
		}
		if catching := target-c.State.Millis > 10_000; c.State.Catching != catching {
			t.Fatalf("catching up: %v with %d ms to go", c.State.Catching, target-c.State.Millis)
		} else if catching {
			if len(c.Payments()) != 0 || c.State.Queue.Len() != queued {
				t.Fatal("something was planned while time catches up")
			}
			before := Frame(c.State)
			if code := c.Ask(borrower, c.BorrowUSDT("1000000000")); code != CatchingUp {
				t.Fatalf("an intent while catching up: %s", code)
			}
			if Frame(c.State) != before {
				t.Fatal("CATCHING_UP changed something")
			}
			refusals++
		}
		was = c.State.Millis
	}
	// "12 h take about 110 clock attestations, not 4,320."
	if words < 60 || words > 200 || refusals == 0 {
		t.Errorf("%d clock attestations, %d refusals", words, refusals)
	}
	if got := At(&c.State.Accounts, AccountOf(c, borrower)).Nonce; got != nonce {
		t.Errorf("the nonce moved from %d to %d", nonce, got)
	}
	c.Refresh()
	c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
	if code := c.Ask(borrower, c.BorrowUSDT("1000000000")); code != OK {
		t.Errorf("afterwards: %s", code)
	}
}

// Plants one clock that is ages ahead, then far behind, in a running cluster, and
// then silent: ledger time follows the others (spec: outflows §10, 46).
func TestFault46_OneClockFarAhead(t *testing.T) {
	c := Running(t)
	now := c.State.Millis
	c.Say(3, KindClock, Clock{Millis: core.MaxClockMillis})
	if c.State.Millis != now {
		t.Errorf("one liar moved time by %d", c.State.Millis-now)
	}
	for i := range 3 {
		c.Say(i, KindClock, Clock{Millis: now + 1000 + uint64(i)})
	}
	if c.State.Millis != now+1002 {
		t.Errorf("time is %d after genesis, want the second of the three honest clocks from above", c.State.Millis-now)
	}
	for _, lie := range []uint64{0, 1, now - 1_000_000} {
		was := c.State.Millis
		if c.Say(3, KindClock, Clock{Millis: lie}); c.State.Millis < was {
			t.Errorf("time fell by %d", was-c.State.Millis)
		}
	}
	// Silent from now on: the other three carry time.
	for i := range uint64(30) {
		for m := range 3 {
			c.Say(m, KindClock, Clock{Millis: now + 2000 + 1000*i})
		}
	}
	if want := now + 31_000; c.State.Millis != want || c.State.Catching {
		t.Errorf("time is %d after genesis, want %d; catching %v", c.State.Millis-now, want-now, c.State.Catching)
	}
}

// "Until the first epoch with keys is in force nothing accrues, so MaxStep does
// not apply." And no request is taken: there is no address to show.
func TestClockBeforeKeys(t *testing.T) {
	c := NewCluster(t)
	const later = 400 * 86_400_000
	for i := range c.Keys {
		c.Say(i, KindClock, Clock{Millis: StartMillis + later})
	}
	if c.State.Millis != StartMillis+later || c.State.Catching {
		t.Errorf("time %d after genesis, catching %v", c.State.Millis-StartMillis, c.State.Catching)
	}
	if code := c.Ask(BTCWallet(1), address.Command{Action: address.ActionOpenAccount}); code != Halted {
		t.Errorf("open account without keys: %s", code)
	}
	if c.Tick(1); c.State.Next == nil || len(c.State.Next.Keys) != 2 {
		t.Error("no keygen is planned though every member has spoken")
	}
}

// Keygen waits for the clock of every genesis member.
func TestKeygenWaitsForAll(t *testing.T) {
	c := NewCluster(t)
	for range 3 {
		for i := range 3 {
			c.Say(i, KindClock, Clock{Millis: c.State.Millis + 1000})
		}
	}
	if c.State.Next != nil {
		t.Fatal("keygen is planned without the fourth member")
	}
	c.Say(3, KindClock, Clock{Millis: c.State.Millis + 1000})
	c.Tick(1000)
	if c.State.Next == nil {
		t.Fatal("no keygen is planned")
	}
}

// One member stops while its clock is eight hours ahead. Much later, another's clock has the same error.
func TestClockOfASilentMemberIsBounded(t *testing.T) {
	const hours = 8 * 3_600_000
	for _, version := range []uint64{3, NewestRules} {
		c := Running(t, UnderRules(version))
		now := c.State.Millis
		c.Say(3, KindClock, Clock{Millis: now + hours})
		for second := range 150 {
			now += 1000
			for m := range 3 {
				clock := Clock{Millis: now}
				if m == 2 && second >= 120 {
					clock.Millis += hours
				}
				c.Say(m, KindClock, clock)
			}
		}
		if ahead := c.State.Millis - now; (ahead == 0 && !c.State.Catching) != c.State.Has(core.BoundedClocks) {
			t.Errorf("protocol version %d: ledger time is %d ms ahead", c.State.Version, ahead)
		}
	}
}

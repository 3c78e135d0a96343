package polling

import (
	"crypto/sha256"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// tick is how often a node asks its schedule.
const tick = 500 * time.Millisecond

var start = time.Unix(1_800_000_000, 0)

// population is a ledger whose accounts were last used long ago. The first ones have debt. It also
// implements chains.Watched, with two addresses for each account on each of four chains.
type population struct {
	ids      []ledger.AccountID
	debtors  int
	payments Payments
	awaited  ledger.AccountID
}

func idOf(i int) ledger.AccountID { return fmt.Sprintf("%032d", i) }

func newPopulation(accounts, debtors int) *population {
	p := &population{debtors: debtors}
	for i := range accounts {
		p.ids = append(p.ids, idOf(i))
	}
	return p
}

func addressOf(account, purpose int) string {
	key := sha256.Sum256(fmt.Append(nil, account, purpose))
	return address.SolanaAddress(key[:])
}

func (p *population) Accounts() int      { return len(p.ids) }
func (p *population) Numbers() int       { return 8 * len(p.ids) }
func (p *population) Payments() Payments { return p.payments }

func (p *population) All() iter.Seq[Account] {
	return func(yield func(Account) bool) {
		for i, id := range p.ids {
			if !yield(Account{ID: id, Indebted: i < p.debtors, Awaited: id == p.awaited, Quiet: 24 * time.Hour}) {
				return
			}
		}
	}
}

func (p *population) Addresses(id ledger.AccountID) []string {
	i, _ := strconv.Atoi(id)
	return []string{addressOf(i, 0), addressOf(i, 1)}
}

func (p *population) Registered() uint64         { return uint64(p.Numbers()) }
func (p *population) From(string) (uint64, bool) { return 0, true }

func (p *population) Number(n uint64) (string, bool) {
	if n%8 > 1 {
		return "", false
	}
	return addressOf(int(n/8), int(n%8)), true
}

// flood has one caller read as many accounts as the API allows in a tick.
func flood(h *Hints, now time.Time, accounts int) {
	for i := range 25 {
		h.HandedOut(now, "flooder", idOf((int(now.Sub(start)/tick)*25+i)*7919%accounts))
	}
}

// simulate makes every step that is due within a duration, without a chain.
func simulate(s *Schedule, l Ledger, d time.Duration, eachTick func(time.Time), step func(time.Time, *chains.Focus)) {
	for now, end := s.stepped.Add(tick), s.stepped.Add(d); !now.After(end); now = now.Add(tick) {
		eachTick(now)
		if f, due := s.Plan(now, l); due {
			step(now, f)
			s.requests.Add(int64(2 + (len(f.Debtors)+len(f.Expected))/50))
			s.Done(now, chains.Observations{})
		}
	}
}

func TestFloodDoesNotStarveDebtors(t *testing.T) {
	for _, size := range [][2]int{{1_000, 1_000}, {100_000, 50_000}} {
		p, hints := newPopulation(size[0], size[1]), new(Hints)
		s := NewSchedule(hints, start)
		s.allowance = 0
		queried, end := map[string]time.Time{}, start.Add(200*time.Second)
		check := func(a string, now time.Time) {
			last, ok := queried[a]
			if !ok {
				last = start
			}
			if now.Sub(last) > debtorRound+thriftyEvery {
				t.Fatalf("%d debtors: one was not queried for %s", size[1], now.Sub(last))
			}
			queried[a] = now
		}
		simulate(s, p, end.Sub(start), func(now time.Time) { flood(hints, now, size[0]) }, func(now time.Time, f *chains.Focus) {
			for _, a := range f.Debtors {
				check(a, now)
			}
		})
		for i := range size[1] {
			check(addressOf(i, 1), end)
		}
	}
}

func TestIdleAddressesAreQueriedEveryHour(t *testing.T) {
	for _, accounts := range []int{1_000, 100_000} {
		p := newPopulation(accounts, 0)
		var numbers uint64
		simulate(NewSchedule(new(Hints), start), p, idleRound/20, func(time.Time) {}, func(_ time.Time, f *chains.Focus) { numbers += f.Rotation })
		if 20*numbers < p.Registered() || 10*numbers > p.Registered() {
			t.Errorf("%d accounts: an hour covers %d of %d numbers", accounts, 20*numbers, p.Registered())
		}
	}
}

func TestWhenAStepIsDue(t *testing.T) {
	for name, c := range map[string]struct {
		payments      Payments
		hint, drained bool
		last          chains.Observations
		after         time.Duration
		recent        bool
	}{
		"at rest":                     {after: restEvery},
		"at rest, without allowance":  {drained: true, after: thriftyEvery},
		"after a hint":                {hint: true, after: tick, recent: true},
		"a hint, without allowance":   {hint: true, drained: true, after: thriftyEvery},
		"a queued payout":             {payments: Queued, after: restEvery, recent: true},
		"a payout in a block":         {payments: Settling, after: tick, recent: true},
		"a payout, without allowance": {payments: Sending, drained: true, after: tick, recent: true},
		"a backlog":                   {drained: true, last: chains.Observations{Polling: &chains.Polling{Backlog: 1}}, after: tick},
		"a rescan":                    {drained: true, last: chains.Observations{Again: 1}, after: tick},
	} {
		p, hints := newPopulation(10, 0), new(Hints)
		s := NewSchedule(hints, start)
		if p.payments = c.payments; c.drained {
			s.allowance = 0
		}
		if s.Done(start, c.last); c.hint {
			hints.HandedOut(start, "user", idOf(1))
		}
		_, early := s.Plan(start.Add(c.after-tick), p)
		if f, due := s.Plan(start.Add(c.after), p); !due || early && c.after > tick || f.Recent != c.recent {
			t.Errorf("%s: due early %t, due on time %t, recent %t", name, early, due, f.Recent)
		}
	}
}

func TestFailedStepIsRepeated(t *testing.T) {
	p, s := newPopulation(1_000, 1_000), NewSchedule(new(Hints), start)
	failed, _ := s.Plan(start.Add(restEvery), p)
	if next, _ := s.Plan(start.Add(2*restEvery), p); len(failed.Debtors) == 0 || !slices.Equal(next.Debtors[:len(failed.Debtors)], failed.Debtors) {
		t.Error("the next plan leaves out the debtors of the failed step")
	}
}

func TestLoanThatAwaitsCollateralIsNotIdle(t *testing.T) {
	p := newPopulation(1_000, 0)
	p.awaited = idOf(500)
	if f, _ := NewSchedule(new(Hints), start).Plan(start.Add(restEvery), p); !slices.Contains(f.Expected, addressOf(500, 0)) {
		t.Errorf("expected: %v", f.Expected)
	}
}

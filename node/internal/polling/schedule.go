// Package polling decides when a node queries which addresses on a chain whose adapter polls balances.
// Endpoints charge by the request, so addresses at which nobody expects a deposit are queried rarely.
// A schedule only affects when a deposit is seen, and it keeps nothing that a restart could lose.
package polling

import (
	"context"
	"math"
	"net/http/httptrace"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

const (
	// restEvery is the time between steps when nothing is expected, and thriftyEvery that time when the
	// allowance is used up. With the gossip of a hint, the latter must stay below 15 seconds.
	restEvery, thriftyEvery = 5 * time.Second, 10 * time.Second
	// quickFor is how long after a sign of activity steps follow each other without a pause.
	quickFor = 5 * time.Minute

	// The allowance pays for steps that come sooner than thriftyEvery. It grows by one request a second,
	// and every request reduces it. Hints can therefore raise a day's total to 93,600 at most.
	allowancePerSecond, maxAllowance = 1, 7_200
	// maxOverdraft bounds how long the work of a busy period slows down later steps.
	maxOverdraft = 100

	// The time for one round through each class of accounts. With two assets, 1,000 debtors have 4,000
	// balances, which take 40 requests a round or 43,200 a day.
	activeRound, debtorRound, idleRound = 8 * time.Second, 80 * time.Second, time.Hour

	// A step is due as soon as it has stepAccounts accounts of one class, or stepNumbers idle addresses
	// of all chains. Each is about eight requests. No step takes more than twice as many.
	stepAccounts, stepNumbers = 200, 1_600

	// Each step takes at least leastActive active accounts, and debtors up to a total of leastAccounts.
	// With two assets, they fit into the one request that a step makes anyway.
	leastActive, leastAccounts = 12, 20

	// overflowDivisor is how much less is spent on a round through all hinted accounts, and on one through
	// all recent accounts, than on the active ones. These rounds reach accounts that found no place.
	overflowDivisor = 10

	// surveyPerAccount spaces the walks through all accounts, which take about 0.5 µs for each.
	surveyPerAccount = 50 * time.Microsecond
)

// activePlaces returns how many accounts are treated as active. It bounds what callers can make a node pay.
func activePlaces(accounts int) int { return 15 + accounts/200 }

// Schedule plans the steps of one chain's follower. It belongs to one goroutine.
type Schedule struct {
	hints *Hints

	stepped   time.Time // the time of the last step that succeeded
	allowance float64
	requests  atomic.Int64 // not yet deducted from the allowance
	backlog   bool         // the adapter has work left

	survey   survey
	surveyed time.Time

	rounds, planned rounds
}

// rounds are the positions in the rounds through each class.
type rounds struct{ active, hinted, recent, debtors round }

// NewSchedule returns a schedule whose follower has just made a step.
func NewSchedule(hints *Hints, now time.Time) *Schedule {
	return &Schedule{hints: hints, stepped: now, allowance: maxAllowance}
}

// Metered returns a context whose HTTP requests are deducted from the allowance.
func (s *Schedule) Metered(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GetConn: func(string) { s.requests.Add(1) }})
}

// Plan returns the focus of a step made now, and whether that step is due. If the caller makes the
// step and it succeeds, it calls Done. Otherwise the next plan covers the same accounts.
func (s *Schedule) Plan(now time.Time, l Ledger) (f *chains.Focus, due bool) {
	accounts := l.Accounts()
	if now.Sub(s.surveyed) >= time.Duration(accounts)*surveyPerAccount {
		s.survey, s.surveyed = surveyOf(l), now
	}
	hinted, fresh := s.hints.accounts(now)
	places := activePlaces(accounts)
	active := interleave(places, hinted, s.survey.newest)
	slices.Sort(active)
	slices.Sort(hinted)

	elapsed := now.Sub(s.stepped)
	share := func(count int, round time.Duration) float64 {
		return float64(count) * min(elapsed.Seconds()/round.Seconds(), 1)
	}
	s.planned = s.rounds
	someActive := s.planned.active.take(active, share(len(active), activeRound), leastActive)
	someHinted := s.planned.hinted.take(hinted, share(places, activeRound)/overflowDivisor, 0)
	someRecent := s.planned.recent.take(s.survey.recent, share(places, activeRound)/overflowDivisor, 0)
	someDebtors := s.planned.debtors.take(s.survey.debtors, share(len(s.survey.debtors), debtorRound), leastAccounts-min(len(someActive), leastActive))
	f = &chains.Focus{
		Debtors:  addressesOf(l, someDebtors),
		Rotation: min(uint64(math.Ceil(share(l.Numbers(), idleRound))), 2*stepNumbers),
	}
	for _, id := range slices.Concat(someActive, someHinted, someRecent) {
		if _, debtor := slices.BinarySearch(s.survey.debtors, id); debtor {
			f.Debtors = append(f.Debtors, l.Addresses(id)...)
		} else {
			f.Expected = append(f.Expected, l.Addresses(id)...)
		}
	}

	payments := l.Payments()
	affordable := s.allowance-float64(s.requests.Load()) > 0
	quick := affordable && (payments >= Settling || fresh || s.survey.quiet+now.Sub(s.surveyed) < quickFor)
	full := max(len(someActive), len(someDebtors)) >= stepAccounts || f.Rotation >= stepNumbers
	f.Recent = quick || payments > NoPayments
	return f, quick || full || s.backlog || payments == Sending || elapsed >= thriftyEvery || affordable && elapsed >= restEvery
}

// Done records that the step of the last plan, which was made at the given time, has succeeded.
func (s *Schedule) Done(now time.Time, o chains.Observations) {
	s.allowance += allowancePerSecond*now.Sub(s.stepped).Seconds() - float64(s.requests.Swap(0))
	s.allowance = min(max(s.allowance, -maxOverdraft), maxAllowance)
	s.stepped, s.rounds = now, s.planned
	s.backlog = o.Again > 0 || o.Polling != nil && o.Polling.Backlog > 0
}

func addressesOf(l Ledger, accounts []ledger.AccountID) (out []string) {
	for _, id := range accounts {
		out = append(out, l.Addresses(id)...)
	}
	return out
}

// round is a position in a sorted list of accounts that may change between steps.
type round struct {
	last ledger.AccountID
	owed float64 // the fraction of an account that earlier steps left over
}

// take returns the next accounts of the list: share of them, but not fewer than least.
func (r *round) take(sorted []ledger.AccountID, share float64, least int) []ledger.AccountID {
	whole, fraction := math.Modf(r.owed + share)
	out := make([]ledger.AccountID, min(max(int(whole), least), len(sorted), 2*stepAccounts))
	next, found := slices.BinarySearch(sorted, r.last)
	if found {
		next++
	}
	for i := range out {
		out[i] = sorted[(next+i)%len(sorted)]
		r.last = out[i]
	}
	r.owed = fraction
	return out
}

// interleave takes the first account of each list, then the second of each, and so on, up to limit
// distinct accounts. A long list therefore cannot displace the beginning of another.
func interleave(limit int, lists ...[]ledger.AccountID) (out []ledger.AccountID) {
	taken := map[ledger.AccountID]bool{}
	for rank, more := 0, true; more; rank++ {
		more = false
		for _, list := range lists {
			if len(out) == limit {
				return out
			}
			if rank >= len(list) {
				continue
			}
			if more = true; !taken[list[rank]] {
				out, taken[list[rank]] = append(out, list[rank]), true
			}
		}
	}
	return out
}

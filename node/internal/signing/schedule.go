package signing

import (
	"maps"
	"time"

	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
)

// A member works on a window of the oldest unsigned attempts of each chain. If it began a whole backlog at once, the
// younger sessions would reach their deadlines while they wait for a processor, and the members who stand by would
// sign the same transactions again.
//
// All members have the same order and learn each signature within moments, so their windows agree. A member also
// begins every attempt to which it is called. Members therefore never wait for each other when their windows
// differ, or when one of them runs a release that has no window.
//
// The batches of escrows have no chain, so they have a window of their own and never wait for payouts.

const (
	// windowPlaces is the size of each chain's window. An attempt that needs only FROST takes one place.
	windowPlaces = 16
	// ecdsaPlaces admits four ECDSA attempts of a chain. For Bitcoin and Ethereum together, these take 20 s of
	// processor time at 3 of 4, which is within a session's deadline even if all members share one core.
	ecdsaPlaces = 4
	// placeLease is how long an attempt may hold its places without gaining a signature. It then continues outside
	// the window, so that attempts which a faulty member or a hanging check delays cannot block a chain.
	placeLease = 30 * time.Second
	// lastStartMillis is how long before its deadline an ECDSA attempt is left to the next attempt, whose planning
	// would cancel its sessions.
	lastStartMillis = 10_000
	// normalWork is the longest computation for one ECDSA signature at which the values above apply. The windows of
	// two chains then take about 30 s. On a slower machine, an ECDSA attempt takes more places and holds them longer.
	normalWork = 4 * time.Second
	// maxPressure limits that factor, so that a lease ends within the five minutes of an attempt.
	maxPressure = 8
)

// candidate is an unsigned attempt that this member is working on, or could begin.
type candidate struct {
	plan.Job
	running    bool
	called     bool // by another member
	signatures int  // how many this member holds
}

// schedule decides when a member begins each attempt. It does no I/O, and its zero value is ready to use.
type schedule struct {
	leases map[plan.AttemptKey]lease
	last   time.Time     // of the previous call of admit
	work   time.Duration // how long a signer now computes for one ECDSA signature
}

// lease is how long this member has worked on an attempt, over all its tries, while it held so many signatures.
type lease struct {
	used       time.Duration
	signatures int
}

// admit returns the candidates to begin now. They must be sorted oldest first. planned contains all attempts that may
// become candidates again.
func (s *schedule) admit(candidates []candidate, planned map[plan.AttemptKey]bool, ledgerMillis uint64, now time.Time) (begin []plan.Job) {
	if s.leases == nil {
		s.leases = map[plan.AttemptKey]lease{}
	}
	maps.DeleteFunc(s.leases, func(k plan.AttemptKey, _ lease) bool { return !planned[k] })
	// Only older attempts count against an attempt, so calls to younger ones cannot delay it.
	taken := map[string]float64{}
	for _, c := range candidates {
		l := s.leases[c.Key()]
		switch {
		case c.running && l.signatures != c.signatures:
			l = lease{signatures: c.signatures}
		case c.running:
			l.used += now.Sub(s.last)
		case c.called, !c.Batch.MovesFunds(), taken[c.Batch.Chain] < windowPlaces && !expiring(c.Attempt, ledgerMillis):
			begin = append(begin, c.Job)
		default:
			continue
		}
		s.leases[c.Key()] = l
		if p := s.pressure(c.Attempt); l.used.Seconds() < p*placeLease.Seconds() {
			taken[c.Batch.Chain] += p * places(c.Attempt)
		}
	}
	s.last = now
	return begin
}

// pressure is the factor by which a busy machine raises the places and the lease of an attempt.
func (s *schedule) pressure(a ledger.Attempt) float64 {
	if !signrules.NeedsECDSA(a) {
		return 1
	}
	return min(max(1, s.work.Seconds()/normalWork.Seconds()), maxPressure)
}

func places(a ledger.Attempt) float64 {
	if signrules.NeedsECDSA(a) {
		return ecdsaPlaces
	}
	return 1
}

// expiring reports whether an ECDSA attempt is about to be replaced. One that has outlived its deadline is not: the
// ledger has planned no other.
func expiring(a ledger.Attempt, ledgerMillis uint64) bool {
	return signrules.NeedsECDSA(a) && ledgerMillis <= a.Deadline && a.Deadline-ledgerMillis < min(lastStartMillis, (a.Deadline-a.Millis)/4)
}

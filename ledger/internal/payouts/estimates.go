package payouts

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// How fee estimates are scheduled from protocol version 3 on. Every asset has its own slots for
// payouts and its own for sweeps. A request holds a slot only when it is made for the first
// time, and only briefly. One that fails or gets no answer stays in the table and is repeated in
// rotation, outside the slots, so that it cannot keep a newer one from being made.

const (
	// estimatePatienceMillis is how long an unanswered request holds its slot and its payout's
	// place in the queue. Members answer within one step of their chain follower.
	estimatePatienceMillis = 15_000
	// maxRepeatedEstimates is how many requests of an asset are repeated every 15 seconds.
	maxRepeatedEstimates = 32
)

// MaxReports is how many reports one attestation may carry.
const MaxReports = core.MaxReports

// awaited reports whether the request is a first one that members are still expected to answer.
func (a GasAsk) awaited(millis uint64) bool {
	return a.Open() && !a.Repeated && millis-a.Millis <= estimatePatienceMillis
}

// lapsed reports whether members have stopped trying to answer the request.
func (a GasAsk) lapsed(millis uint64) bool {
	return a.Asset != "" && millis-a.Millis > gasFailMillis
}

// OutflowOfAsk returns the outflow that a request is for, or false for the request of a sweep.
func OutflowOfAsk(of string) (uint64, bool) {
	id, err := strconv.ParseUint(of, 10, 64)
	return id, err == nil
}

// estimateSlots counts the slots in use by asset, for payouts or for sweeps.
type estimateSlots map[string]int

func (s *State) estimateSlots(ofPayouts bool) estimateSlots {
	used := estimateSlots{}
	for of, a := range s.Gas.All() {
		if _, payout := OutflowOfAsk(of); a.awaited(s.Millis) && payout == ofPayouts {
			used[a.Asset]++
		}
	}
	return used
}

func (used estimateSlots) free(asset string) int { return MaxGasAsks - used[asset] }

// request asks members for an estimate unless they have been asked already.
func (used estimateSlots) request(s *State, of, asset string, call GasAsk) {
	if s.Gas.Has(of) {
		return
	}
	call.Millis, call.Asset = s.Millis, asset
	s.Gas.Put(of, call)
	used[asset]++
}

// RenewEstimates drops the estimates that are too old or no longer needed, and repeats the
// requests that have waited longest since they failed or got no answer.
func (s *State) RenewEstimates() {
	var due []string
	for _, of := range s.Gas.Keys() {
		switch a := s.Gas.At(of); {
		case a.Asset == "" || !s.needsEstimate(of) || a.Gas != 0 && s.Millis-a.Millis > GasGoodMillis:
			s.Gas.Delete(of) // A request without an asset is from an earlier version, and is made again.
		case a.Gas == 0 && a.lapsed(s.Millis):
			due = append(due, of)
		}
	}
	slices.SortStableFunc(due, func(a, b string) int { return cmp.Compare(s.Gas.Row(a).Millis, s.Gas.Row(b).Millis) })
	repeated := map[string]int{}
	for _, of := range due {
		a := s.Gas.At(of)
		if repeated[a.Asset]++; repeated[a.Asset] > maxRepeatedEstimates {
			continue
		}
		if a.Fails {
			a.Failures++
		}
		if s.Waiting.Has(of) {
			call := s.sweepCall(of, a.Failures)
			a.Value, a.Data = call.Value, call.Data
		}
		a.Millis, a.Words, a.Fails, a.Repeated = s.Millis, nil, false, true
		s.Gas.Put(of, a)
	}
}

func (s *State) needsEstimate(of string) bool {
	if id, payout := OutflowOfAsk(of); payout {
		return s.Queue.Has(id)
	}
	return s.Waiting.Has(strings.TrimSuffix(of, fundingSuffix))
}

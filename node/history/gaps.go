package history

import (
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// Gap is a period of which a node lacks records. Its ends are the ledger times of the records around it, in
// milliseconds, and both are included.
type Gap struct {
	From, To uint64
	Through  uint64 // the last log index that is missing
}

// Gaps returns the periods of an account's life up to the state v of which records are missing, oldest first. It does
// not compare balances, because movements within a gap can cancel each other.
func (s *Store) Gaps(v *ledger.State, account ledger.AccountID) ([]Gap, error) {
	a, _ := v.Accounts.Get(account)
	var gaps []Gap
	for _, gap := range s.gaps(v) {
		earlier, err := s.Find(ByAccount(account), gap.Through+1, 1) // A pruned account can be opened again.
		if err != nil {
			return nil, err
		}
		if len(earlier) == 0 {
			gap.From = max(gap.From, a.Opened, v.Genesis.Millis)
		}
		if gap.From <= gap.To {
			gaps = append(gaps, gap)
		}
	}
	return gaps, nil
}

func (s *Store) gaps(v *ledger.State) []Gap {
	s.files.RLock()
	defer s.files.RUnlock()
	var gaps []Gap
	var end uint64 // the time of the last record before the next gap
	wholeFrom := uint64(1)
	for i, g := range s.segs {
		if g.last == 0 { // Its first write has failed.
			continue
		}
		if i == 0 && g.from > 1 || i > 0 && !g.continues(s.segs[i-1]) {
			gaps, wholeFrom = append(gaps, Gap{end, min(g.firstMillis, v.Millis), g.from - 1}), g.from
		}
		end = g.lastMillis
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.since > wholeFrom { // No record after this gap is on the disk yet.
		gap := Gap{end, v.Millis, s.since - 1}
		if i := slices.IndexFunc(s.recent, func(r Record) bool { return r.Height >= s.since }); i >= 0 {
			gap.To = s.recent[i].Millis
		}
		gaps = append(gaps, gap)
	}
	if s.last < v.Height { // The node has just installed a snapshot.
		if n := len(s.recent); n > 0 {
			end = s.recent[n-1].Millis
		}
		gaps = append(gaps, Gap{end, v.Millis, v.Height})
	}
	return gaps
}

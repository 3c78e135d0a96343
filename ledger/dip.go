package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// noteDips evaluates who is below HF 1 (spec: lending §8.4, first-dip grace).
// Afterwards an account is in Dips if and only if its HF is below 1 at indices
// as synced and closed prices, however old; an account that cannot be weighed
// is not. Since and Round of one that was in Dips before stay.
func (x *execution) noteDips() {
	s := x.s
	below := s.lending().Unhealthy()
	for _, id := range below {
		if !s.Dips.has(id) {
			s.Dips.put(id, Dip{Since: s.Millis, Round: s.lending().NewestRound(s.Accounts.at(id))})
		}
	}
	var queued lending.QueuedPayouts
	for _, id := range s.Dips.keys() {
		_, found := slices.BinarySearch(below, id)
		if s.Version >= 3 {
			x.containedTask("protection", func(x *execution) { x.protect(id, &queued) })
			h, code := s.lending().WeighAccount(s.Accounts.at(id), lending.AsClosed)
			found = found && code == OK && !h.Healthy() // It may have been rescued.
		}
		if !found {
			s.Dips.delete(id)
		}
	}
}

package ledger

import "github.com/coffer-network/coffer/ledger/internal/core"

// extraRootMillis is the least ledger time between a state root and an extra one. It bounds both the cost of extra
// roots and a client's wait for the proof of a request.
const extraRootMillis = 2000

// rootSchedule decides when an extra state root is due.
//
// Every request that passes the checks of its signature and nonce asks for one, not only a rejected one. A client
// also needs a proof when another program's accepted request has taken its nonce, after its own Cancel, and for a
// new link. The worst case is the same, because anybody can cause a stream of rejections.
type rootSchedule struct {
	Millis uint64 `cbor:"1,keyasint,omitempty"` // the ledger time of the last root
	Wanted bool   `cbor:"2,keyasint,omitempty"` // a request has followed that root

	// Regular is the height of the last root that was not an extra one, or 0 before the first under this schedule.
	// Guardians take their snapshots at regular roots, so that they have roots in common.
	Regular uint64 `cbor:"3,keyasint,omitempty"`
}

// scheduleRoot reports whether the current log entry ends with a state root. It does if a regular one is due.
func (s *State) scheduleRoot(regular, requested bool) bool {
	due := regular || s.Height%RootInterval == 0 // The latter counts as extra, because strangers can time it.
	if !s.Has(core.ExtraRoots) {
		return due
	}
	r := &s.Rooting
	r.Wanted = r.Wanted || requested
	if !due && (!r.Wanted || s.Millis < r.Millis+extraRootMillis) {
		return false
	}
	r.Millis, r.Wanted = s.Millis, false
	if regular {
		r.Regular = s.Height
	}
	return true
}

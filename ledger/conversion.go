package ledger

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// conversion brings a state of the version before to a protocol version. Either step may be nil.
type conversion struct {
	to uint64
	// atOnce runs with the log entry that puts the version in force. It must cope with accounts that
	// the walk of an earlier version has not reached.
	atOnce func(*execution)
	// account converts one account. All accounts are walked in slices, and only after the walks of all
	// earlier versions have ended.
	account func(*execution, AccountID)
}

// conversions has one row for each version that needs one, in ascending order.
var conversions = []conversion{
	{to: 3, atOnce: (*execution).convertInflows, account: (*execution).convertAccount},
	{to: 4, atOnce: (*execution).recordVetoBaselines},
	{to: 5, atOnce: func(x *execution) {
		x.escrows().FixRates()
		x.carryBondKeys()
	}},
	{to: 6, account: (*execution).resumeReturn},
	{to: core.StablecoinRates.Since(), atOnce: (*execution).lowerStablecoinRates},
}

// Conversion is the progress of a walk over all accounts. The walk repairs what older rules could
// write, and Check accepts those defects only in accounts that it has not reached.
type Conversion struct {
	From AccountID `cbor:"1,keyasint"`           // the first account that is not converted yet
	To   uint64    `cbor:"2,keyasint,omitempty"` // the version that the walk converts to; 0 for version 3
}

// firstWalk is the version of the first walk, which release 67cac61 stores without Conversion.To.
const firstWalk = 3

func (c *Conversion) version() uint64 { return cmp.Or(c.To, firstWalk) }

// conversionSlice is how many accounts are converted at one advance of ledger time.
// Nearly all of them are only read, at about 2 µs each.
const conversionSlice = 1000

// convertFrom starts the conversions of all versions above an earlier one, up to the version in
// force. It runs outside the guard of a command, so every step must be a task.
func (x *execution) convertFrom(earlier uint64) {
	walking := x.s.Converting != nil // That walk continues, and the later ones follow it.
	if !walking {
		x.s.Converting = x.s.walkAfter(earlier)
	}
	for _, c := range conversions {
		if earlier < c.to && c.to <= x.s.Version && c.atOnce != nil {
			x.task("convert", c.atOnce)
		}
	}
	if !walking && x.s.Converting != nil {
		x.task("convert", (*execution).convertAccounts)
	}
}

// walkAfter returns the start of the next walk above a version, or nil if none is due.
func (s *State) walkAfter(version uint64) *Conversion {
	for _, c := range conversions {
		if version < c.to && c.to <= s.Version && c.account != nil {
			walk := &Conversion{From: core.Hex16([16]byte{})}
			if c.to != firstWalk {
				walk.To = c.to
			}
			return walk
		}
	}
	return nil
}

// convertAccounts converts the next slice of accounts.
func (x *execution) convertAccounts() {
	s, walk := x.s, *x.s.Converting
	ids := make([]AccountID, 0, conversionSlice)
	s.Converting = s.walkAfter(walk.version())
	for id := range s.Accounts.From(walk.From) {
		if len(ids) == conversionSlice {
			s.Converting = &Conversion{From: id, To: walk.To}
			break
		}
		ids = append(ids, id)
	}
	row := conversions[slices.IndexFunc(conversions, followedBy(&walk))]
	for _, id := range ids {
		row.account(x, id)
	}
	if s.Converting == nil {
		x.emit(Event{Name: "accounts-converted"})
	}
}

// followedBy returns a function that reports whether a row of the table is the one that a walk applies.
func followedBy(c *Conversion) func(conversion) bool {
	return func(row conversion) bool { return row.to == c.version() && row.account != nil }
}

// convertedTo reports whether a version is in force, and its walk has passed an account.
func (s *State) convertedTo(version uint64, id AccountID) bool {
	c := s.Converting
	return s.Version >= version && (c == nil || c.version() > version || c.version() == version && id < c.From)
}

func (s *State) checkConversion() error {
	c := s.Converting
	if c != nil && (c.version() > s.Version || c.To == firstWalk || !slices.ContainsFunc(conversions, followedBy(c))) {
		return fmt.Errorf("accounts are being converted to version %d under protocol version %d", c.version(), s.Version)
	}
	return nil
}

package ledger

import (
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// Conversion is the progress of the walk over all accounts that begins when rules
// version 3 takes effect. The walk repairs what older rules could write, and Check
// accepts those defects only in accounts that it has not reached.
type Conversion struct {
	From AccountID `cbor:"1,keyasint"` // the first account that is not converted yet
}

// conversionSlice is how many accounts are converted at one advance of ledger time.
// Nearly all of them are only read, at about 2 µs each.
const conversionSlice = 1000

// enterRules3 converts a state of rules version 1 or 2, and is called once, when Version
// has become 3 or higher. It runs outside the guard of a command, so every step that
// could panic must be a task. Steps that concern every account belong in convertAccount.
func (x *execution) enterRules3() {
	x.s.Converting = &Conversion{From: core.Hex16([16]byte{})}
	x.task("convert", (*execution).convertInflows)
	x.task("convert", (*execution).convertAccounts)
}

// convertInflows records what rules version 3 keeps about deposits that are undone or on
// their way. It cannot go in slices, because a write-off or an eviction may follow at once.
// Nearly all deposits are only read.
func (x *execution) convertInflows() {
	summed := map[string]bool{} // any amount of dust may wait at an address, and is added up once
	for _, in := range x.s.Inflows.All() {
		switch key := in.Address + "/" + in.Asset; {
		case in.State == InflowUndone:
			x.s.lending().NoteEarlierReversal(in)
		case in.State != InflowWaiting && in.State != InflowSweeping:
		case !summed[key] || !in.Amount.Less(x.s.Pools.rw.Row(in.Asset).Param.MinSupply):
			summed[key] = true
			x.s.keepForDeposit(in)
		}
	}
}

// convertAccounts converts the next slice of accounts.
func (x *execution) convertAccounts() {
	s := x.s
	ids := make([]AccountID, 0, conversionSlice)
	var rest *Conversion
	for id := range s.Accounts.From(s.Converting.From) {
		if len(ids) == conversionSlice {
			rest = &Conversion{From: id}
			break
		}
		ids = append(ids, id)
	}
	s.Converting = rest
	for _, id := range ids {
		x.convertAccount(id)
	}
	if rest == nil {
		x.emit(Event{Name: "accounts-converted"})
	}
}

// convertAccount establishes the invariants of rules version 3 for one account. It
// changes nothing in an account that meets them.
func (x *execution) convertAccount(id AccountID) {
	s := x.s
	a := s.Accounts.at(id)
	if len(a.Refused) > payouts.MaxRefused {
		a.Refused = payouts.NewestRefused(a.Refused)
		s.Accounts.put(id, a)
	}
	if l, ok := s.Loans.get(id); ok && s.loanUnindexed(a, l) {
		s.LoansReady.put(id, l.Until)
	}
	if b, ok := s.Bonds.get(id); ok {
		x.forwardDeposits(id, b)
		s.lending().DropEmpty(id)
	}
}

// converted reports whether the invariants of rules version 3 hold for an account.
func (s *State) converted(id AccountID) bool {
	return s.Version >= 3 && (s.Converting == nil || id < s.Converting.From)
}

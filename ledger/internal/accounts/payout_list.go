package accounts

import "slices"

// Payouts is an account's payout list and its settings (spec: requests §4.3).
type Payouts struct {
	Required bool    `cbor:"1,keyasint"` // only listed addresses are paid
	Off      uint64  `cbor:"2,keyasint"` // ledger time, ms, when Required ends; 0 if no end was requested
	Payees   []Payee `cbor:"3,keyasint"` // sorted by To
}

// Payee is a listed address.
type Payee struct {
	To   string `cbor:"1,keyasint"` // CAIP-10
	From uint64 `cbor:"2,keyasint"` // ledger time, ms, from which it may be paid
}

// Requires reports whether only listed addresses may be paid at ledger time
// millis.
func (p Payouts) Requires(millis uint64) bool {
	return p.Required && (p.Off == 0 || millis < p.Off)
}

// Allows reports whether coins may go to an address at ledger time millis.
func (p Payouts) Allows(to string, millis uint64) bool {
	if !p.Requires(millis) {
		return true
	}
	i := p.Find(to)
	return i >= 0 && p.Payees[i].From <= millis
}

func (p Payouts) Find(to string) int {
	return slices.IndexFunc(p.Payees, func(e Payee) bool { return e.To == to })
}

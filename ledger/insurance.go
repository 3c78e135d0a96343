package ledger

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// cover is the request of an insurance account to burn claims of its own
// against a pool's Deficit (spec: lending §6.7).
func (x *execution) cover(r Request) Code {
	s := x.s
	if !s.Pools.has(r.Pool) {
		return UnknownPool
	}
	if !s.lending().Insures(r.account) {
		return NotAllowed
	}
	amount, err := fixed.Parse(r.Amount.Units)
	if err != nil {
		return Malformed
	}
	if amount.IsZero() {
		return BelowMin
	}
	covered, code := s.lending().CoverDeficit(r.account, r.Pool, amount)
	if code != OK {
		return code
	}
	s.lending().RefreshRates()
	x.emit(Event{Name: "covered", Account: r.account, Asset: r.Pool, Amount: covered.String(), Note: address.ActionCoverDeficit})
	return OK
}

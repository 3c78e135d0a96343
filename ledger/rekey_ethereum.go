package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// RetiredNonce reports whether a resource is a nonce of an Ethereum address under a retired key.
// Members attest its foreign use even during a halt, because the moves must skip it.
func (s *State) RetiredNonce(chain, resource string) bool {
	_, _, retired := payoutsOf(s).RetiredNonce(chain, resource)
	return retired
}

// foreignNonce counts a foreign transaction of an Ethereum address under a retired key.
func (x *execution) foreignNonce(m MemberID, f ForeignFact) Code {
	s := x.s
	sender, nonce, _ := payoutsOf(s).RetiredNonce(f.Chain, f.Resource)
	if nonce >= s.SenderOn(f.Chain, sender).Next && x.committee().CountFact(m, KindForeign, f, s.Epoch().Q()) {
		x.payouts().SkipNonce(f.Chain, sender, nonce, f.Height, custodyOf(s).Cause(CauseUnplanned, f.TxID, f.Resource))
		x.hiddenAt(sender, nonce)
	}
	return OK
}

// awaitEtherSweep records ether that a retired address has received. A thief may take it, so it
// is credited only when its sweep is final.
func (x *execution) awaitEtherSweep(in Inflow, from Sender) {
	s := x.s
	from.Uncredited = must(fixed.Add(from.Uncredited, in.Amount))
	s.Senders.rw.Store(from)
	in.State = InflowWaiting
	s.Inflows.put(in.ID, in)
	if acc, ok := s.Accounts.get(in.Account); ok {
		s.putActive(acc)
	}
	key := in.Address + "/" + in.Asset
	s.Waiting.put(key, append(slices.Clone(s.Waiting.at(key)), in.ID))
	payoutsOf(s).SweepDue(key)
	s.keepForDeposit(in)
	x.emit(Event{Name: "inflow-waiting", Account: in.Account, Asset: in.Asset, Amount: in.Amount.String(), Note: in.ID})
}

// creditSweptEther credits the deposits of a final sweep that awaitEtherSweep has recorded.
func (x *execution) creditSweptEther(o Outflow) {
	least := x.s.Pools.at(o.Asset).Param.MinSupply
	for _, id := range o.Carries {
		if in := x.s.Inflows.at(id); in.Incoming() {
			x.creditPart(in, x.s.Has(EtherDuringSweeps) && in.Amount.Less(least) && !o.Gross.Less(least)) // It may have been counted in parts.
		}
	}
}

package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// BondOpens is the ledger time, ms, from which a member's bonds can be had back; 0: it
// holds a seat.
func (s *State) BondOpens(m MemberID) uint64 {
	for i := len(s.Epochs) - 1; i >= 0; i-- {
		if !s.Epochs[i].Has(m) {
			continue
		}
		if i == len(s.Epochs)-1 {
			return 0
		}
		return s.Infos.at(s.Epochs[i+1].Number).Flipped + lending.BondMillis
	}
	return 1 // it never held one
}

// lockBond makes supply of the account the bond of a member, or adds it to the one that
// the account locked before.
func (x *execution) lockBond(r Request) Code {
	s, m := x.s, MemberID(r.Member)
	s.lending().Sync()
	p, ok := s.Pools.get(r.Pool)
	if !ok {
		return UnknownPool
	}
	amount, err := fixed.Parse(r.Amount.Units)
	if err != nil {
		return Malformed
	}
	switch {
	case !s.Epoch().Has(m):
		return NotAllowed
	case p.Paused:
		return Paused
	}
	shares, err := fixed.MulDivCeil(amount, fixed.Ray, p.SupplyIndex)
	if err != nil {
		return Arith
	}
	id := s.BondID(m, r.Pool)
	old, held := s.Bonds.get(id)
	switch least := s.lending().LeastBond(r.account, id, p); {
	case amount.Less(least) || shares.IsZero():
		return BelowMin
	case s.lending().Lockable(r.account, r.Pool).Less(shares):
		return InsufficientBalance
	case held && old.Owner != r.account:
		if code := x.endBond(id, old); code != OK {
			return code
		}
	}
	if code := s.lending().MoveSupply(r.account, id, r.Pool, shares); code != OK {
		return code
	}
	if code := s.lending().Gates(r.account); code != OK {
		return code
	}
	if code := s.backedWithoutBrokenChains(r.account); code != OK {
		return code
	}
	s.Bonds.put(id, Bond{Owner: r.account, Member: m, Pool: r.Pool})
	x.forwardDeposits(id, s.Bonds.at(id))
	if code := x.lending().PayOwed(m, r.Pool); code != OK {
		return code
	}
	s.lending().DropEmpty(id)
	s.lending().RefreshRates()
	x.emit(Event{Name: "bond-locked", Account: r.account, Asset: r.Pool, Amount: amount.String(), Note: m.String()})
	return OK
}

// releaseBond gives the account back what is left of a bond that it locked.
func (x *execution) releaseBond(r Request) Code {
	s, m := x.s, MemberID(r.Member)
	if !s.Pools.has(r.Pool) {
		return UnknownPool
	}
	id := s.BondID(m, r.Pool)
	b, ok := s.Bonds.get(id)
	if !ok || b.Owner != r.account {
		return InsufficientBalance
	}
	if opens := s.BondOpens(m); opens == 0 || s.Millis < opens {
		return Timelock
	}
	s.lending().Sync()
	if code := x.endBond(id, b); code != OK {
		return code
	}
	s.lending().RefreshRates()
	return OK
}

func (x *execution) endBond(id AccountID, b Bond) Code {
	s := x.s
	if s.Accounts.at(id).Indebted() {
		return HasDebt
	}
	x.forwardDeposits(id, b)
	shares := s.lending().SupplyShares(id, b.Pool)
	if code := s.lending().MoveSupply(id, b.Owner, b.Pool, shares); code != OK {
		return code
	}
	if s.Version >= 3 {
		s.forwardReversible(id, b, b.Pool, true)
	}
	s.lending().DropBond(id)
	left, err := fixed.MulDivFloor(shares, s.Pools.at(b.Pool).SupplyIndex, fixed.Ray)
	if err != nil {
		return Arith
	}
	x.emit(Event{Name: "bond-released", Account: b.Owner, Asset: b.Pool, Amount: left.String(), Note: b.Member.String()})
	return OK
}

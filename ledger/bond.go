package ledger

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// BondOpens returns the ledger time, in ms, from which a member's bonds can be released. It returns
// 0 for a current member.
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
	return 1 // It was never a member.
}

// lockBond locks supply of the account as a member's bond, or adds it to the bond that the account locked before.
func (x *execution) lockBond(r Request) Code {
	s, m := x.s, MemberID(r.Member)
	lendingOf(s).Sync()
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
	case custodyOf(s).OnHaltedChain(r.Pool): // A bond covers the losses of other chains too.
		return Halted
	case p.Impaired.Open && s.Has(core.FairDeficits): // The balance beyond the deficit limit has to pay for withdrawals.
		return DeficitLimit
	}
	shares, err := fixed.MulDivCeil(amount, fixed.Ray, p.SupplyIndex)
	if err != nil {
		return Arith
	}
	id := s.BondID(m, r.Pool)
	old, held := s.Bonds.get(id)
	switch least := lendingOf(s).LeastBond(r.account, id, p); {
	case amount.Less(least) || shares.IsZero():
		return BelowMin
	case lendingOf(s).Lockable(r.account, r.Pool).Less(shares):
		return InsufficientBalance
	case held && old.Owner != r.account:
		if code := x.endBond(id, old); code != OK {
			return code
		}
	}
	if code := lendingOf(s).MoveSupply(r.account, id, r.Pool, shares); code != OK {
		return code
	}
	if code := lendingOf(s).Gates(r.account); code != OK {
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
	lendingOf(s).DropEmpty(id)
	lendingOf(s).RefreshRates()
	x.emit(Event{Name: "bond-locked", Account: r.account, Asset: r.Pool, Amount: amount.String(), Note: m.String()})
	return OK
}

// releaseBond returns the remainder of a bond to the account that locked it.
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
	lendingOf(s).Sync()
	if code := x.endBond(id, b); code != OK {
		return code
	}
	lendingOf(s).RefreshRates()
	return OK
}

func (x *execution) endBond(id AccountID, b Bond) Code {
	s := x.s
	if s.Accounts.at(id).Indebted() {
		return HasDebt
	}
	x.forwardDeposits(id, b)
	shares := lendingOf(s).SupplyShares(id, b.Pool)
	if code := lendingOf(s).MoveSupply(id, b.Owner, b.Pool, shares); code != OK {
		return code
	}
	if s.Version >= 3 {
		s.forwardReversible(id, b, b.Pool, true)
	}
	lendingOf(s).DropBond(id)
	left, err := fixed.MulDivFloor(shares, s.Pools.at(b.Pool).SupplyIndex, fixed.Ray)
	if err != nil {
		return Arith
	}
	x.emit(Event{Name: "bond-released", Account: b.Owner, Asset: b.Pool, Amount: left.String(), Note: b.Member.String()})
	return OK
}

// From protocol version 3 on, the account of a bond gets no deposit addresses. Those that it
// got under version 2 stay watched, and what is sent to them belongs to the bond's owner.

// beneficiary is the account that is credited with a deposit to an address of id.
func (s *State) beneficiary(id AccountID) AccountID {
	if b, ok := s.Bonds.get(id); ok && s.Version >= 3 {
		return b.Owner
	}
	return id
}

// forwardDeposits gives a bond's owner everything in the bond's account that is not part
// of the bond: supply in other pools, and coins in suspense. Such deposits were credited
// under protocol version 2, or while no bond was locked in the account.
func (x *execution) forwardDeposits(id AccountID, b Bond) {
	s := x.s
	if s.Version < 3 {
		return
	}
	for _, pool := range s.Pools.rw.Keys() {
		var c fixed.Calc
		var amount fixed.Int
		if e, ok := s.Suspense.get(id + "/" + pool); ok {
			amount, e.Amount = e.Amount, c.Add(e.Amount, s.Suspense.at(b.Owner+"/"+pool).Amount)
			s.Suspense.delete(id + "/" + pool)
			s.Suspense.put(b.Owner+"/"+pool, e)
		}
		code := OK
		if shares := lendingOf(s).SupplyShares(id, pool); pool != b.Pool && !shares.IsZero() {
			amount = c.Add(amount, c.MulDivFloor(shares, s.Pools.at(pool).SupplyIndex, fixed.Ray))
			code = lendingOf(s).MoveSupply(id, b.Owner, pool, shares)
		}
		if code != OK || c.Err() != nil { // Both accounts together hold no more than the pool.
			panic(fmt.Sprintf("forward %s of bond %s: %s, %v", pool, id, code, c.Err()))
		}
		if !amount.IsZero() {
			s.forwardReversible(id, b, pool, pool != b.Pool)
			x.emit(Event{Name: "bond-deposit-forwarded", Account: b.Owner, Asset: pool, Amount: amount.String(), Note: b.Member.String()})
		}
	}
}

// forwardReversible makes the bond's owner liable for the forwarded deposits that a reorganization
// can still undo: they are not collateral until they are final, and a reversal takes them back from
// the owner. Without withSupply, only suspended balances were forwarded.
func (s *State) forwardReversible(id AccountID, b Bond, pool string, withSupply bool) {
	for key := range s.Recent.All() {
		_, _, inflow := custody.SplitRecent(key)
		if in := s.Inflows.at(inflow); in.Account == id && in.Asset == pool && (withSupply || in.State == InflowSuspense) {
			in.Account = b.Owner
			s.Inflows.put(inflow, in)
		}
	}
	bond := s.Accounts.at(id)
	forwarded := func(u Unfinal) bool { return u.Pool == pool && withSupply }
	if !slices.ContainsFunc(bond.Unfinal, forwarded) {
		return
	}
	owner, _, _ := lendingOf(s).Book(b.Owner, pool)
	for _, u := range bond.Unfinal {
		if forwarded(u) {
			owner = lendingOf(s).AddUnfinal(owner, Inflow{Asset: pool, Chain: u.Chain, Height: u.Height}, u.Shares)
		}
	}
	bond.Unfinal = slices.DeleteFunc(slices.Clone(bond.Unfinal), forwarded)
	s.Accounts.put(id, bond)
	s.Accounts.put(owner.ID, owner)
}

package ledger

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// From rules version 3 on, the account of a bond gets no deposit addresses. Those that it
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
// under rules version 2, or while no bond was locked in the account.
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
		if shares := s.lending().SupplyShares(id, pool); pool != b.Pool && !shares.IsZero() {
			amount = c.Add(amount, c.MulDivFloor(shares, s.Pools.at(pool).SupplyIndex, fixed.Ray))
			code = s.lending().MoveSupply(id, b.Owner, pool, shares)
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

// forwardReversible makes the bond's owner answer for the forwarded deposits that a
// reorganization can still undo: they are no collateral until they are final, and a
// reversal takes them back from the owner. Without withSupply, only suspense was forwarded.
func (s *State) forwardReversible(id AccountID, b Bond, pool string, withSupply bool) {
	for key := range s.Recent.all() {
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
	owner, _, _ := s.lending().Book(b.Owner, pool)
	for _, u := range bond.Unfinal {
		if forwarded(u) {
			owner = s.lending().AddUnfinal(owner, Inflow{Asset: pool, Chain: u.Chain, Height: u.Height}, u.Shares)
		}
	}
	bond.Unfinal = slices.DeleteFunc(slices.Clone(bond.Unfinal), forwarded)
	s.Accounts.put(id, bond)
	s.Accounts.put(owner.ID, owner)
}

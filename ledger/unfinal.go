package ledger

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// This file finds the deposits that are credited before they are final, and keeps them from paying for
// anything that leaves their account (lending/reversal.go). A payout waits in the queue, and other requests are rejected.

// unfinalBlocks returns, for each block that is not final, an account's credited and suspended deposits in it, oldest first.
func (s *State) unfinalBlocks(id AccountID) []custody.BlockCredit {
	chain, ok := s.Chain(s.EarlyCreditChain())
	if !ok || chain.Final == 0 {
		return nil
	}
	next := s.Tips.at(chain.Name).Height + 2 // A block is final with chain.Final confirmations, including its own.
	return s.Inflows.rw.CreditedSince(id, next-min(next, chain.Final))
}

func (h *lendingHost) UnfinalCredit(id AccountID) (u lending.UnfinalCredit) {
	for _, b := range (*State)(h).unfinalBlocks(id) {
		u = lending.UnfinalCredit{Pool: b.Asset, Amount: addCapped(u.Amount, b.Amount), Deposits: u.Deposits + b.Deposits, Height: b.Height}
	}
	return u
}

// UnfinalCredit returns the pool and the sum of an account's credited and suspended deposits that a reorganization
// can still reverse, and the block height of the newest one.
func (s *State) UnfinalCredit(id AccountID) (pool string, amount fixed.Int, height uint64) {
	u := (*lendingHost)(s).UnfinalCredit(id)
	return u.Pool, u.Amount, u.Height
}

// AwaitsFinality reports whether a queued payout waits until its account's deposits are final.
func (s *State) AwaitsFinality(o Outflow) bool { return payoutsOf(s).AwaitsFinality(o) }

// keepUnfinal marks shares that were minted from suspense as not final, as far as they may come
// from deposits that a reorganization can still undo.
func (s *State) keepUnfinal(c *fixed.Calc, id AccountID, pool string, shares fixed.Int) {
	var deposits []Inflow
	if !s.Has(core.FinalPayouts) {
		deposits = s.legacyUnfinalDeposits(id, pool)
	} else {
		for _, b := range s.unfinalBlocks(id) {
			deposits = append(deposits, Inflow{Chain: s.EarlyCreditChain(), Asset: b.Asset, Amount: b.Amount, Height: b.Height})
		}
	}
	for _, in := range deposits {
		if shares.IsZero() || in.Asset != pool {
			return
		}
		part := c.MulDivCeil(in.Amount, fixed.Ray, s.Pools.at(pool).SupplyIndex).Min(shares)
		shares = c.Sub(shares, part)
		s.Accounts.put(id, lendingOf(s).AddUnfinal(s.Accounts.at(id), in, part))
	}
}

// spendsSupply reports whether a request takes supply out of its account other than by a payout.
func (r Request) spendsSupply() bool {
	switch r.Action {
	case address.ActionLiquidate, address.ActionFillOffer, address.ActionRefillFloat, address.ActionReturnToken, address.ActionCoverDeficit, address.ActionLockBond:
		return true
	}
	return false
}

// operateOnFinalFunds carries out a request, and rejects it if it has spent what depends on an unfinal deposit.
func (x *execution) operateOnFinalFunds(r Request) Code {
	code := x.operate(r)
	if code == OK && r.spendsSupply() && lendingOf(x.s).DependsOnUnfinal(r.account, r.Pool, false) {
		return NotFinal
	}
	return code
}

// refundBeforeReversal refunds the queued withdrawals and claims that hold the coins of a deposit which is about to be
// taken back. The account's other payouts are refunded when they are planned, if they then fail its gates.
func (x *execution) refundBeforeReversal(in Inflow) {
	s := x.s
	if !s.Has(core.FinalPayouts) {
		return
	}
	lendingOf(s).Sync()
	if _, owes := lendingOf(s).Reversed(in.Account, lending.UnfinalCredit{Pool: in.Asset, Amount: in.Amount, Deposits: 1}); !owes {
		return
	}
	for _, o := range queuedOf(&lending.QueuedPayouts{}, s, s.Accounts.at(in.Account)) {
		if o.Asset == in.Asset && (o.Kind != OutflowBorrow || !o.Netted.IsZero()) {
			x.payouts().Refund(o, fixed.Int{}, true)
		}
	}
}

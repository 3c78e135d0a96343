package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// This file has the ways in which unfinal deposits were found before protocol version 6.

// legacyUnfinalDeposits returns an account's deposits on a pool's chain that a reorganization can still undo.
func (s *State) legacyUnfinalDeposits(id AccountID, pool string) (list []Inflow) {
	p := s.Pools.at(pool)
	chain, _ := s.Chain(p.Chain)
	tip := s.Tips.at(p.Chain).Height
	for key := range s.Recent.From(custody.RecentKey(p.Chain, tip-min(tip, chain.Final), "")) {
		name, _, inflow := custody.SplitRecent(key)
		if name != p.Chain {
			break
		}
		if in := s.Inflows.at(inflow); in.Account == id && lendingOf(s).Pending(Unfinal{Chain: in.Chain, Height: in.Height}) {
			list = append(list, in)
		}
	}
	return list
}

func (h *lendingHost) LegacyUnfinalDeposits(id AccountID, pool string) (sum fixed.Int) {
	for _, in := range (*State)(h).legacyUnfinalDeposits(id, pool) {
		if in.State == InflowCredited || in.State == InflowSuspense {
			sum = addCapped(sum, in.Amount)
		}
	}
	return sum
}

// noteReturnDeposit records in a loan's automatic return the height of a credited deposit that a reorganization can undo.
func (s *State) noteReturnDeposit(in Inflow) {
	l := s.Loans.at(in.Account)
	if s.Has(core.FinalPayouts) || !l.AutoReturns() || in.Chain != s.EarlyCreditChain() {
		return
	}
	// The owner of an unsigned loan may be unable to claim a suspended balance, so dust must not hold it back.
	if !l.IsUnsigned() || !in.Amount.Less(must(fixed.MulDivFloor(s.Suspense.at(in.Account+"/"+in.Asset).Amount, fixed.New(loanRefundBps), fixed.Bps))) {
		l.Return.DepositHeight = max(l.Return.DepositHeight, in.Height)
	}
	if !l.Return.Repaid { // The field is as of before this log entry.
		l.Return.RepaymentHeight = max(l.Return.RepaymentHeight, in.Height)
	}
	s.Loans.put(in.Account, l)
}

// legacySuspensePending reports whether the return of a suspended balance waits for the newest deposit.
func (s *State) legacySuspensePending(l Loan, pool string) bool {
	return s.bitcoinPending(l.Return.DepositHeight) && (!l.IsUnsigned() || s.Pools.at(pool).Chain == s.EarlyCreditChain())
}

func (s *State) bitcoinPending(height uint64) bool {
	return height != 0 && lendingOf(s).Pending(Unfinal{Chain: s.EarlyCreditChain(), Height: height})
}

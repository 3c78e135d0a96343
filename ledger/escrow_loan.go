package ledger

import (
	"slices"
	"strconv"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/escrows"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// This file connects package escrows to requests, attestations, the tick and the accounts' life cycle.

// escrowChain is the only chain that has escrows.
const escrowChain = Bitcoin

// openEscrow opens the account of an escrow loan. Like a simple loan, it must be possible to grant now.
func (x *execution) openEscrow(r Request) Code {
	s := x.s
	e, rejected := escrowsOf(s).Draft(r.Command, r.refused)
	if rejected != nil {
		return rejected.Code
	}
	acc := x.reopen(r)
	trial := x.trial()
	trial.s.Accounts.put(acc.ID, acc)
	var code Code
	if e.LTV, code = trial.escrows().TryTerms(e); code != OK {
		return code
	}
	if _, id, ok := s.IdleEscrows.first(); ok && s.IdleEscrows.len() >= maxIdle {
		x.prune(id)
	}
	x.escrows().Open(e)
	s.putActive(acc)
	return OK
}

// roomForEscrow reports whether one more escrow may be opened. An escrow that never got a coin is normally kept
// until its exit height. If there are too many, the oldest makes room, but only once no funding can be on its way.
func (s *State) roomForEscrow() bool {
	_, id, _ := s.IdleEscrows.first()
	return s.Accounts.Len() < core.MaxAccounts && (s.IdleEscrows.len() < maxIdle || s.Escrows.at(id).Until+pruneMillis < s.Millis)
}

// prunedEscrow is the tombstone of an escrow's account. Deposits to that account are still suspended, so that it
// has no supply if it is opened again.
func prunedEscrow(id AccountID) string { return "escrow/" + id }

func (s *State) pruneEscrow(id AccountID) {
	if s.Escrows.has(id) {
		escrowsOf(s).Delete(id)
		s.Tombstones.rw.Add(prunedEscrow(id))
	}
}

func (h *lendingHost) Escrowed(id AccountID) lending.Escrowed {
	e := h.Escrows.row(id)
	switch {
	case e == nil:
		return lending.Escrowed{}
	case !e.Secures():
		return lending.Escrowed{Account: true}
	}
	t := &e.Contract.Terms
	found := lending.Escrowed{Account: true, Secures: true, Sats: t.Collateral(e.Counted), LTV: e.MaxLTV, LT: t.Threshold, Bonus: t.Bonus}
	if e.Phase == escrows.Active {
		found.Backs = t.Asset
	}
	return found
}

func (h *lendingHost) FixedRateOf(id AccountID, pool string) lending.FixedRate {
	if e := h.Escrows.row(id); e != nil && e.Contract.Terms.Asset == pool {
		return e.Interest
	}
	if p := h.Placements.row(id); p != nil && p.Phase == PlacementKept && pool == placedPool {
		return lending.NewFixedRate(0, p.Kept)
	}
	return lending.FixedRate{}
}

func (h *lendingHost) SuspendsSupply(id AccountID) bool {
	s := (*State)(h)
	return s.Escrows.has(id) || s.Tombstones.Len() > 0 && len(s.Accounts.at(id).Wallets) == 0 && s.Tombstones.rw.Has(prunedEscrow(id))
}

// barredByEscrow reports whether a request would give an escrow loan's account a second loan or other collateral.
func (s *State) barredByEscrow(r Request) bool {
	barred := []string{
		address.ActionBorrow, address.ActionWithdraw, address.ActionLockBond, address.ActionLiquidate,
		address.ActionRepayWithCollateral, address.ActionFillOffer,
	}
	return s.Escrows.has(r.account) && slices.Contains(barred, r.Action)
}

// escrowAttestation returns the handler of an attestation that only escrow loans have.
func escrowAttestation[T any](x *execution, f func(*escrows.Execution, MemberID, T) Code) func(MemberID, T) Code {
	return func(m MemberID, body T) Code {
		if !x.s.Has(core.Escrows) {
			return Malformed
		}
		return f(x.escrows(), m, body)
	}
}

func (x *execution) escrowCoinReversed(m MemberID, f ReversedFact) Code {
	s := x.s
	if block := custodyOf(s).RecentBlock(Bitcoin, s.EscrowCoins.at(f.ID).Height, f.ID); block != "" && block == f.Block &&
		x.committee().CountFact(m, KindReversed, f, s.Epoch().Q()) {
		x.escrows().Reverse(f.ID)
	}
	return OK
}

// escrowCoinSpent counts an attestation of the final spend of an escrow's coin. That may be a collection, a
// release, an exit or a theft.
func (x *execution) escrowCoinSpent(m MemberID, f ForeignFact) Code {
	if !x.committee().CountFact(m, KindForeign, f, x.s.Epoch().Q()) {
		return OK
	}
	misused := escrowsOf(x.s).Misuses(f.Resource, f.TxID, f.Height)
	if misused { // The halt comes first, because it can postpone the write-off.
		x.payouts().Halt(custodyOf(x.s).Cause(CauseUnplanned, f.TxID, f.Resource))
	}
	x.escrows().Spent(f.Resource, f.TxID, misused)
	return OK
}

// mayLackRepayment reports whether an escrow loan has expired while members may yet attest a repayment that a lost
// history has received. Its write-off waits, or the borrower could claim that repayment.
func (s *State) mayLackRepayment(id AccountID) bool {
	e := s.Escrows.row(id)
	return e != nil && e.Phase == escrows.Expired && (*escrowsHost)(s).MayLackPayouts(e.Contract.Terms.Asset)
}

// postponingPools returns the pools in which such write-offs wait.
func (s *State) postponingPools() (pools []string) {
	if s.LostHistory == nil {
		return nil
	}
	for _, a := range s.Assets {
		if (*escrowsHost)(s).MayLackPayouts(a.ID) {
			pools = append(pools, a.ID)
		}
	}
	return pools
}

// bookPostponedLosses writes off expired loans in the log entry or task that ends the wait of their pool. The end of
// a halt also reopens withdrawals, which must not precede the write-off.
func (x *execution) bookPostponedLosses(postponing []string) {
	s := x.s
	reopened := slices.DeleteFunc(postponing, (*escrowsHost)(s).MayLackPayouts)
	if len(reopened) == 0 {
		return
	}
	for _, id := range s.Escrows.keys() {
		if s.Escrows.row(id).Phase == escrows.Expired {
			x.containedTask("escrow", func(x *execution) { (*executionHost)(x).BookLoss(id) })
		}
	}
}

// closeRepaidEscrows runs after every log entry and task, so it does not matter how a debt has ended.
func (x *execution) closeRepaidEscrows(before *State) {
	s := x.s
	if s.EscrowLoans.len() == 0 {
		return
	}
	for w := s.Accounts.rw.Written; w != nil && w != before.Accounts.rw.Written; w = w.Before {
		if s.Escrows.has(w.Id) {
			x.escrows().FollowPayout(w.Id)
		}
	}
}

// lookAtEscrows does the work that is due by Bitcoin's height or by ledger time. It also runs during a halt.
func (x *execution) lookAtEscrows() {
	s := x.s
	if s.Escrows.len() == 0 || s.Catching {
		return
	}
	part := escrowsOf(s)
	for range maxLoansLooked {
		id, due := part.NextWake()
		if !due {
			break
		}
		part.PostponeWake(id)
		x.containedTask("escrow", func(x *execution) {
			if x.escrows().Wake(id); !s.Escrows.at(id).Watched() && isIdle(s.Accounts.at(id)) {
				x.prune(id)
			}
		})
	}
	for range maxLoansLooked {
		id, due := part.NextLook()
		if !due {
			break
		}
		part.PostponeLook(id)
		x.containedTask("escrow", func(x *execution) { x.escrows().Look(id) })
	}
}

// escrowsHost implements escrows.Host.
type escrowsHost State

func (h *escrowsHost) Quenching() bool { return (*State)(h).quenching() || (*State)(h).AwaitsRefresh() }

func (h *escrowsHost) MayLackPayouts(pool string) bool {
	s := (*State)(h)
	return s.quenching() || s.LostHistory != nil && s.haltedFor(pool)
}

func (h *escrowsHost) AwaitsDebit(id AccountID) bool { return (*State)(h).AwaitsDebit(id) }

func (h *escrowsHost) Held(id AccountID, pool string) fixed.Int {
	s := (*State)(h)
	return sumByPool(new(fixed.Calc), s.heldFor(new(fixed.Calc), s.Accounts.at(id), s.incomingFor(id), &lending.QueuedPayouts{}))[pool]
}

func (h *escrowsHost) InGrace(id AccountID) bool {
	s := (*State)(h)
	legs, code := lendingOf(s).Legs(s.Accounts.at(id), lending.Generous)
	b, err := lending.BackingOf(legs)
	return code == OK && err == nil && s.affordsGrace(legs, b) && s.Time() < s.graceEnd(legs, b)
}

func (h *executionHost) PayOut(p payouts.Payment) (Outflow, Code) {
	return (*execution)(h).payouts().PayOut(p)
}

func (h *executionHost) BookLoss(id AccountID) {
	x := (*execution)(h)
	lost, _ := x.assess(id, &lending.QueuedPayouts{})
	x.emitWrittenOff(id, "", lost)
}

func (h *executionHost) Keep(id AccountID) {
	a := h.s.Accounts.at(id)
	a.Credited = true
	h.s.putActive(a)
}

// escrowNumbers returns the limit and the value found for a rejected Open escrow request.
func (s *State) escrowNumbers(r Request, code Code) (limit, found string, ok bool) {
	if r.Action != address.ActionOpenEscrow {
		return "", "", false
	}
	var c fixed.Calc
	switch p := s.Params; code {
	case BorrowCap:
		most := min(p.EscrowMaxLoan, p.EscrowDebtCap-min(p.EscrowDebtCap, s.EscrowLent))
		if _, rejected := escrowsOf(s).Draft(r.Command, r.refused); rejected != nil {
			return c.Mul(fixed.New(most), c.Pow10(s.Pools.at(r.Pool).Decimals)).String(), r.Amount.Units, true
		}
	case NoLiquidity:
		return s.EscrowRoom(r.Pool).String(), r.Amount.Units, true
	case BelowMin:
		if sats, _ := c.Int(fixed.Parse(r.Collateral.Units)).Uint64(); sats < escrow.MinCoin {
			return strconv.Itoa(escrow.MinCoin), r.Collateral.Units, true
		}
	case Limit:
		return strconv.Itoa(maxIdle), strconv.Itoa(s.IdleEscrows.len()), true
	case HealthFactor, MaxLTV, NoCollateral:
		return "", "", true // WhyNoEscrow explains these.
	}
	return "", "", false
}

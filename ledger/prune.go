package ledger

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Accounts that nobody has paid for (spec: lending §3). Opening is free, so what
// was opened and never credited with a coin is dropped again: an account after
// two days without activity, a simple loan two days after its window. Two
// indexes have them in the order in which they go, so nobody walks the others.
//
// Their addresses stay watched. What arrives is credited to the id, which is
// never dropped from then on; the wallet takes it up by opening again. From protocol
// version 6 on, a deposit revives a simple loan (loan_pruned.go).

const (
	// pruneMillis: a request may live for 24 h, and its answer is wanted as long.
	pruneMillis = 172_800_000
	// maxIdle is how many accounts never credited there may be, and how many such
	// loans. One account more takes the place of the idlest, if that was idle for
	// ExpirySeconds; otherwise it is LIMIT. From rules version 3 on, one loan more takes
	// the place of the oldest in the same way; before, it is always LIMIT.
	maxIdle = 100_000
	// crowdedIdle is the number of accounts never credited from which, under rules version 3,
	// activity no longer renews one. Requests are free, so they could keep the table full.
	crowdedIdle = maxIdle / 2
	// maxPruned bounds what one 15 s beat drops.
	maxPruned = 512
	// MaxOpenLoans is how many simple loans may hold coins and not be settled
	// before a further one is LIMIT: each is looked at again and again. From rules
	// version 3 on there is no such limit, because dust could reach it (loan_defer.go).
	MaxOpenLoans = 10_000
)

// isIdle reports whether the account was opened and never credited.
func isIdle(a Account) bool { return len(a.Wallets) > 0 && !a.Credited }

// idleIn is the index of an account that is idle, and its key there: what comes
// first goes first.
func (s *State) idleIn(a Account) (*textByName, string) {
	if l, ok := s.Loans.get(a.ID); ok {
		return &s.IdleLoans, idleKey(l.Until, a.ID)
	}
	if e := s.Escrows.row(a.ID); e != nil {
		return &s.IdleEscrows, idleKey(e.Until, a.ID)
	}
	return &s.Idle, idleKey(a.Active, a.ID)
}

func idleKey(millis uint64, id AccountID) string { return fmt.Sprintf("%016x/%s", millis, id) }

// putActive stores an account whose last activity is now. Whether it is idle may
// have changed.
func (s *State) putActive(a Account) {
	old := s.Accounts.at(a.ID)
	crowded := s.Version >= 3 && s.Idle.len() >= crowdedIdle
	if isIdle(old) {
		in, key := s.idleIn(old)
		in.delete(key)
	}
	if !crowded || !isIdle(old) || !isIdle(a) {
		a.Active = s.Millis
	}
	if isIdle(a) {
		in, key := s.idleIn(a)
		in.put(key, a.ID)
	}
	s.Accounts.put(a.ID, a)
}

// keepForDeposit counts an idle account as credited as soon as the pool's minimum is on its
// way to it, so that it is not dropped before the sweep. Less than that would be a cheap way
// to make accounts permanent.
func (s *State) keepForDeposit(in Inflow) {
	if s.Version < 3 {
		return
	}
	a := s.Accounts.at(in.Account)
	if !isIdle(a) || in.Amount.Max(payoutsOf(s).Sum(s.Waiting.at(in.Address+"/"+in.Asset))).Less(s.Pools.at(in.Asset).Param.MinSupply) {
		return
	}
	a.Credited = true
	s.putActive(a)
	if s.Loans.at(a.ID).open() {
		s.resumeLoan(a.ID)
	}
}

// room reports whether one more account may be opened, or one more loan.
func (s *State) room(loan bool) bool {
	switch {
	case s.Accounts.Len() >= core.MaxAccounts:
		return false
	case loan && s.Version >= 3:
		// By its age, not its activity: its owner could keep the oldest loan active for free.
		_, id, _ := s.IdleLoans.first()
		return s.IdleLoans.len() < maxIdle || s.Accounts.at(id).Opened+s.Params.ExpirySeconds*1000 < s.Millis
	case loan:
		return s.IdleLoans.len() < maxIdle && s.LoansReady.len() < MaxOpenLoans
	case s.Idle.len() < maxIdle:
		return true
	}
	_, id, _ := s.Idle.first()
	if s.Version >= 3 {
		return s.Accounts.at(id).Opened+s.Params.ExpirySeconds*1000 < s.Millis
	}
	return s.Accounts.at(id).Active+s.Params.ExpirySeconds*1000 < s.Millis
}

// makeRoom drops the idlest account where room found no other.
func (x *execution) makeRoom() {
	if _, id, ok := x.s.Idle.first(); ok && x.s.Idle.len() >= maxIdle {
		x.prune(id)
	}
}

// makeLoanRoom drops the oldest empty loan if their table is full.
func (x *execution) makeLoanRoom() {
	if _, id, ok := x.s.IdleLoans.first(); ok && x.s.Version >= 3 && x.s.IdleLoans.len() >= maxIdle {
		x.prune(id)
	}
}

// pruneIdle drops what has been idle for long enough.
func (x *execution) pruneIdle() {
	for _, in := range []*textByName{&x.s.Idle, &x.s.IdleLoans} {
		for range maxPruned {
			key, id, ok := in.first()
			if !ok || idleKey(x.s.Millis-min(x.s.Millis, pruneMillis), "") <= key {
				break
			}
			x.prune(id)
		}
	}
}

// prune drops an account that is idle, with its payout list and the terms of its
// loan. One that was given something without a deposit, the insurance's part of
// the income, counts as credited from now on.
func (x *execution) prune(id AccountID) {
	s := x.s
	a := s.Accounts.at(id)
	in, key := s.idleIn(a)
	in.delete(key)
	if s.valued(a) {
		a.Credited = true
		s.Accounts.put(id, a)
		if l := s.Loans.at(id); l.open() && s.Version >= 3 {
			s.LoansReady.put(id, l.Until)
		}
		return
	}
	s.keepPrunedLoan(a)
	s.Accounts.rw.Delete(id)
	s.Payouts.delete(id)
	s.Loans.delete(id)
	s.pruneEscrow(id)
	x.emit(Event{Name: "account-pruned", Account: id})
}

// valued reports whether an account has anything to lose: a claim or a debt,
// coins in suspense, or an outflow that is not done.
func (s *State) valued(a Account) bool {
	if len(a.Positions) > 0 || a.Outflows > 0 {
		return true
	}
	for pool := range s.Pools.rw.Rows() {
		if s.Suspense.has(a.ID + "/" + pool) {
			return true
		}
	}
	return false
}

// reopen is the account that a request opens: a new one, or the one that coins
// came for while it was pruned.
//
// Its Intent nonce begins after that of the request, and for an id that had an
// account before, further on by LogIndex: an account never used more numbers than
// commands were applied, so no text that was signed for the old one fits again,
// though nothing is kept of it.
func (x *execution) reopen(r Request) Account {
	s := x.s
	a := s.Accounts.at(r.account)
	a.ID, a.Wallets, a.Nonce, a.Opened = r.account, []string{s.firstWallet(r)}, r.Nonce+1, s.Millis
	if x.custody().WatchAccount(r.account) {
		a.Nonce += s.Height + 1
	}
	return a
}

// checkIdle: the indexes have exactly the accounts never credited.
func (s *State) checkIdle() error {
	idle := 0
	for _, a := range s.Accounts.All() {
		if !isIdle(a) {
			continue
		}
		idle++
		if err := s.checkIdleIndex(a); err != nil {
			return err
		}
	}
	if n := s.Idle.len() + s.IdleLoans.len() + s.IdleEscrows.len(); n != idle {
		return fmt.Errorf("%d accounts were never credited, %d in the indexes", idle, n)
	}
	return nil
}

// checkIdleIndex verifies that an account is in its index if it is idle.
func (s *State) checkIdleIndex(a Account) error {
	if !isIdle(a) {
		return nil
	}
	if in, key := s.idleIn(a); in.at(key) != a.ID {
		return fmt.Errorf("account %s: never credited and in no index", a.ID)
	}
	return nil
}

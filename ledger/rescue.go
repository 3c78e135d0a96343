package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// This file applies the coins that Coffer holds for a borrower to a loan that needs them
// (protection.go).

// EventSuspenseApplied is the name of the event of coins that left suspense for a loan. Its Note is
// "repay" or "supply".
const EventSuspenseApplied = "suspense-applied"

// maxReleased is how many pledges and ceilings of a pool are ended at one accrual.
const maxReleased = 512

// queuedPayouts finds the queued payouts of accounts. It reads the queue at most once.
type queuedPayouts struct {
	byAccount map[AccountID][]uint64
	unswept   map[AccountID]bool // see hidesEther
}

// hidesEther reports whether a halt or a member's pause has held up a sweep of one of the account's
// addresses on Ethereum. Members cannot count ether there until it is final (NativeReceived), so the
// ledger cannot know whether a top-up has arrived, and treats this as an outage for the account.
func hidesEther(q *queuedPayouts, s *State, id AccountID) bool {
	ether, listed := s.Native(Ethereum)
	if !listed || !s.Pools.has(ether.ID) {
		return false
	}
	if q.unswept == nil {
		q.unswept = map[AccountID]bool{}
		open, pausedUntil := s.Queue.keys(), uint64(0)
		for _, p := range s.Pauses.all() {
			pausedUntil = max(pausedUntil, p.Until)
		}
		for batch := range s.Live.all() {
			open = append(open, s.Batches.row(batch).Outflows...)
		}
		for _, outflow := range open {
			o := s.Outflows.row(outflow)
			if o.Kind == OutflowSweep && (o.Created < pausedUntil || s.OutflowsHalt != "" || s.HaltOf(o.Asset) != "") {
				q.unswept[s.Watched.at(Ethereum+"/"+o.From).Account] = true
			}
		}
	}
	return q.unswept[id]
}

// queuedOf returns those of an account that can be refunded now.
func queuedOf(q *queuedPayouts, s *State, a Account) (all []Outflow) {
	if a.Outflows == 0 || s.quenching() { // After a disaster recovery a queued payout may have been paid.
		return nil
	}
	if q.byAccount == nil {
		q.byAccount = map[AccountID][]uint64{}
		for id := range s.Queue.all() {
			if o := s.Outflows.row(id); o.Account != "" {
				q.byAccount[o.Account] = append(q.byAccount[o.Account], id)
			}
		}
	}
	for _, id := range q.byAccount[a.ID] {
		if o := s.Outflows.at(id); o.State == Queued && (o.Binding == 0 || s.OutflowsHalt == "") {
			all = append(all, o)
		}
	}
	return all
}

// incomingFor returns the uncredited deposits that will be credited to an account. A bond has none,
// because what is sent to its addresses goes to its owner.
func (s *State) incomingFor(id AccountID) []Inflow {
	if s.beneficiary(id) != id {
		return nil
	}
	return s.Incoming(id)
}

// heldFor is what Coffer holds for an account outside its positions, by pool: suspense, payouts that
// have not left, and deposits on their way less the fee of their sweep. A deposit does not count
// while the token refuses to move it. One that screening refused is never attested.
func (s *State) heldFor(c *fixed.Calc, a Account, queued *queuedPayouts) map[string]fixed.Int {
	held := map[string]fixed.Int{}
	for _, pool := range storage.KeysBelow(&s.Suspense.rw, a.ID+"/", s.Pools.len()) {
		held[pool] = s.Suspense.at(a.ID + "/" + pool).Amount
	}
	for _, o := range queuedOf(queued, s, a) {
		held[o.Asset] = c.Add(held[o.Asset], o.Gross)
	}
	type sweep struct {
		outflow        uint64 // 0: not planned yet
		address, asset string
	}
	var sweeps []sweep
	carried := map[sweep]fixed.Int{}
	for _, in := range s.incomingFor(a.ID) {
		if in.State == InflowSweeping || !in.Doubtful && in.Reverts == 0 {
			key := sweep{in.Outflow, in.Address, in.Asset}
			if _, known := carried[key]; !known {
				sweeps = append(sweeps, key)
			}
			carried[key] = c.Add(carried[key], in.Amount)
		}
	}
	for _, key := range sweeps {
		amount := carried[key]
		fee, _ := s.DepositFee(key.address, key.asset) // Without a fee rate it is zero.
		if o := s.Outflows.row(key.outflow); o != nil {
			if fee = o.Charge; !o.Net.IsZero() {
				fee = c.Add(fee, c.Sub(o.Gross, o.Net.Min(o.Gross)))
			}
		}
		held[key.asset] = c.Add(held[key.asset], c.Sub(amount, fee.Min(amount)))
	}
	return held
}

// curable reports whether an account with these legs would be healthy if all of its supply were
// final, and everything that is held for it repaid debt in the same asset or was supplied. Held
// coins count at their last price, without the benefit of the doubt that supply gets.
func (s *State) curable(a Account, legs []leg, queued *queuedPayouts) bool {
	var c fixed.Calc
	held := s.heldFor(&c, a, queued)
	cured := slices.Clone(legs)
	for i := range cured {
		l := &cured[i]
		repays := held[l.Pool].Min(l.Debt)
		held[l.Pool], l.Debt, l.Collateral = c.Sub(held[l.Pool], repays), c.Sub(l.Debt, repays), l.Supply
		if s.netsSupply(l.Pool) {
			repays = l.Supply.Min(l.Debt)
			l.Collateral, l.Debt = c.Sub(l.Supply, repays), c.Sub(l.Debt, repays)
		}
	}
	for _, pool := range s.Pools.keys() {
		if held[pool].IsZero() {
			continue
		}
		l, err := s.leg(a, Position{Pool: pool}, s.Prices.at(pool), asClosed)
		if err != nil {
			return false
		}
		l.Collateral = held[pool]
		cured = append(cured, l)
	}
	return c.Err() == nil && healthy(cured)
}

// seizable reports whether a liquidation could take supply in a pool now. Supply that it cannot
// take would keep a loan from being liquidated for longer than MaxDelayMillis.
func (s *State) seizable(pool string) bool {
	return !s.Pools.row(pool).Paused && s.liquidationPriceCode(pool) == OK
}

// netsSupply reports whether supply in a pool can repay its owner's debt there without a limit.
func (s *State) netsSupply(pool string) bool {
	p := s.Pools.row(pool)
	return !p.Paused && !p.Impaired.Open
}

// rescue applies what it can to a loan, and stops as soon as the account is healthy: first the
// payouts that have not left; then suspense; and last the supply of an asset that the account also
// owes, which may be a repayment sent to the wrong address.
func (x *execution) rescue(id AccountID, queued *queuedPayouts) {
	s := x.s
	needed := func() bool {
		legs, code := s.legs(s.Accounts.at(id), generous)
		return code == OK && !healthy(legs)
	}
	for _, o := range queuedOf(queued, s, s.Accounts.at(id)) {
		x.refund(o, fixed.Int{}, true)
	}
	for _, pool := range storage.KeysBelow(&s.Suspense.rw, id+"/", s.Pools.len()) {
		if needed() {
			x.pledge(id, pool, s.Millis)
		}
	}
	for _, at := range s.Accounts.at(id).Positions {
		if !at.Supply.IsZero() && !at.Debt.IsZero() && s.netsSupply(at.Pool) && needed() {
			x.try(func(x *execution) Code { return x.repayOwnDebt(id, at.Pool, fixed.Int{}, true) })
		}
	}
}

// pledge commits an account's suspense in a pool to its loan. It repays debt in that pool, and
// the rest is supplied whatever the pool's freeze, cap or minimum says. While the pool's supply
// cannot be seized, the rest waits, and cannot be claimed. The coins answer for the write-offs
// since a time, or since their earlier pledge.
func (x *execution) pledge(id AccountID, pool string, since uint64) {
	s := x.s
	if earlier, ok := s.Pledges.get(pool + "/" + id); ok {
		since = min(since, earlier)
	}
	s.Pledges.delete(pool + "/" + id)
	x.try(func(x *execution) Code { return x.applySuspense(id, pool, since) })
	if s.Suspense.has(id+"/"+pool) && !s.seizable(pool) {
		s.Pledges.put(pool+"/"+id, since)
	}
}

func (x *execution) applySuspense(id AccountID, pool string, since uint64) Code {
	s, key := x.s, id+"/"+pool
	s.sync()
	var c fixed.Calc
	entry := s.Suspense.at(key)
	if reinstated := x.reinstateAtPar(id, pool, entry.Amount, since); s.seizable(pool) {
		x.reinstateByValue(id, pool, c.Sub(entry.Amount, reinstated), since)
	}
	_, repaid, code := s.payDebt(id, pool, entry.Amount)
	if code != OK {
		return code
	}
	var supplied fixed.Int
	if p := s.Pools.at(pool); s.seizable(pool) {
		// In a pool with a deficit, new supply shares the loss and cannot be withdrawn. Coins that were
		// all used to reinstate debt are supplied even so, or they would count again with the next deposit.
		if supplied = c.Sub(entry.Amount, repaid); p.Impaired.Open && !s.leftToReinstate(id, since) {
			supplied = supplied.Min(s.missingCollateral(&c, id, pool))
		}
		if !supplied.IsZero() && !s.admitsSupply(p, supplied) {
			s.limitBorrowingPower(id, pool)
		}
		minted, code := s.mint(id, pool, supplied)
		if code != OK {
			return code
		}
		s.keepUnfinal(&c, id, pool, minted)
	}
	p, applied := s.Pools.at(pool), c.Add(repaid, supplied)
	p.Suspended, entry.Amount = c.Sub(p.Suspended, applied), c.Sub(entry.Amount, applied)
	s.Pools.put(pool, p)
	if s.Suspense.put(key, entry); entry.Amount.IsZero() {
		s.Suspense.delete(key)
	}
	s.refreshRates()
	if !repaid.IsZero() {
		x.emit(Event{Name: EventSuspenseApplied, Account: id, Asset: pool, Amount: repaid.String(), Note: "repay"})
	}
	if !supplied.IsZero() {
		x.emit(Event{Name: EventSuspenseApplied, Account: id, Asset: pool, Amount: supplied.String(), Note: "supply"})
	}
	return core.CodeOf(&c)
}

// keepUnfinal marks shares that were minted from suspense as not final, as far as they may come
// from deposits that a reorganization can still undo.
func (s *State) keepUnfinal(c *fixed.Calc, id AccountID, pool string, shares fixed.Int) {
	p := s.Pools.at(pool)
	chain, _ := s.Chain(p.Chain)
	tip := s.Tips.at(p.Chain).Height
	for key := range s.Recent.From(recentKey(p.Chain, tip-min(tip, chain.Final), "")) {
		name, _, inflow := splitRecent(key)
		if name != p.Chain || shares.IsZero() {
			return
		}
		if in := s.Inflows.at(inflow); in.Account == id && s.pending(Unfinal{Chain: in.Chain, Height: in.Height}) {
			part := c.MulDivCeil(in.Amount, fixed.Ray, p.SupplyIndex).Min(shares)
			shares = c.Sub(shares, part)
			s.Accounts.put(id, s.addUnfinal(s.Accounts.at(id), in, part))
		}
	}
}

// missingCollateral is the supply in a pool that would bring an account's health factor to 1.01.
// The rest of the suspense can be claimed, so unreliable prices get no benefit of the doubt.
func (s *State) missingCollateral(c *fixed.Calc, id AccountID, pool string) fixed.Int {
	a := s.Accounts.at(id)
	a.Unfinal = nil // Supply that is not final yet will count, so no more is needed in its place.
	h, code := s.weighAccount(a, asClosed)
	l := s.emptyLeg(pool, asClosed)
	wanted := fixed.Product(h.DebtValue, fixed.New(core.BpsScale+100))
	if code != OK || l.LT == 0 || !h.SumLT.Less(wanted) {
		return fixed.Int{}
	}
	return c.Narrow(fixed.WideCeil(c.Wide(wanted.Sub(h.SumLT)), c.Pow10(l.Decimals).Wide(), fixed.Product(l.Low, fixed.New(l.LT))))
}

// Pledged reports whether an account's suspense in a pool is committed to its loan.
func (s *State) Pledged(id AccountID, pool string) bool {
	since, pledged := s.Pledges.get(pool + "/" + id)
	return pledged && (s.Accounts.at(id).Indebted() || s.owesWrittenOff(id, since))
}

// depositCredited applies a deposit that has protected its account's loan and was then set aside.
// Any deposit may also be what an unhealthy account was missing.
func (x *execution) depositCredited(in Inflow) {
	s := x.s
	if s.Version < 3 {
		return
	}
	protected := s.Accounts.at(in.Account).Indebted() && in.Millis <= s.Delays.at(in.Account).PledgedAt
	if (protected || s.owesWrittenOff(in.Account, in.Millis)) && s.Suspense.has(in.Account+"/"+in.Asset) {
		x.pledge(in.Account, in.Asset, in.Millis)
	}
	s.endReinstatement(in.Account)
	if s.Dips.has(in.Account) && s.Accounts.at(in.Account).Indebted() {
		x.protect(in.Account, &queuedPayouts{})
	}
}

// admitsSupply reports whether a pool's flags and limits let its supply grow by an amount.
func (s *State) admitsSupply(p Pool, amount fixed.Int) bool {
	why, code := s.supplyRefusal(Position{}, p, amount, true)
	return code == OK && why == "" && s.coverRefuses(p, amount) == OK
}

// limitBorrowingPower is called before an account receives supply that its pool would refuse. That
// supply counts for the health factor, but not in the gates of borrows and withdrawals, until the
// pool admits supply again. A ceiling on the shares that count is kept instead of the number that
// do not, so that neither withdrawing them nor cancelling that withdrawal changes anything.
func (s *State) limitBorrowingPower(id AccountID, pool string) {
	if key := pool + "/" + id; !s.Ceilings.has(key) {
		s.Ceilings.put(key, s.supplyShares(id, pool))
	}
}

// releaseRescued applies the pledges of pools whose supply can be seized again, and removes the ceilings
// in those that admit supply again.
func (x *execution) releaseRescued() {
	s := x.s
	for _, pool := range s.Pools.keys() {
		if !s.seizable(pool) {
			continue
		}
		for _, id := range storage.KeysBelow(&s.Pledges.rw, pool+"/", maxReleased) {
			if s.Pledged(id, pool) {
				x.pledge(id, pool, s.Millis)
			}
			s.Pledges.delete(pool + "/" + id)
			s.endReinstatement(id)
		}
		// A withdrawal that is not paid yet can come back as supply, so it makes no room below the cap.
		if ids := storage.KeysBelow(&s.Ceilings.rw, pool+"/", maxReleased); len(ids) > 0 && s.admitsSupply(s.Pools.at(pool), s.Pools.row(pool).Reserved) {
			for _, id := range ids {
				s.Ceilings.delete(pool + "/" + id)
			}
		}
	}
}

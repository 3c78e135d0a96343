package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// hidesEther reports whether a halt or a member's pause has held up a sweep or return of one of the account's
// addresses on an EVM network. Members cannot count ether there until it is final (NativeReceived), so the
// ledger cannot know whether a top-up has arrived, and treats this as an outage for the account.
// From protocol version 5 on, only a return hides ether.
func hidesEther(q *lending.QueuedPayouts, s *State, id AccountID) bool {
	if q.Unswept == nil {
		q.Unswept = map[AccountID]bool{}
		open, pausedUntil := s.Queue.keys(), uint64(0)
		for _, p := range s.Pauses.All() {
			pausedUntil = max(pausedUntil, p.Until)
		}
		for batch := range s.Live.All() {
			open = append(open, s.Batches.row(batch).Outflows...)
		}
		for _, outflow := range open {
			o := s.Outflows.rw.Row(outflow)
			hides := o.Kind == OutflowReturn || o.Kind == OutflowSweep && !s.Has(core.EtherDuringSweeps)
			if !hides || o.Created >= pausedUntil && !s.haltedFor(o.Asset) {
				continue
			}
			asset, _ := s.Asset(o.Asset)
			if ether, _ := s.Native(asset.Chain); ether.IsNative() && s.Pools.has(ether.ID) || o.Return != nil {
				q.Unswept[s.Watched.at(asset.Chain+"/"+o.From).Account] = true
			}
		}
	}
	return q.Unswept[id]
}

// queuedOf returns the queued payouts of an account that can be refunded now.
func queuedOf(q *lending.QueuedPayouts, s *State, a Account) (all []Outflow) {
	if a.Outflows == 0 || s.quenching() { // After a disaster recovery a queued payout may have been paid.
		return nil
	}
	if q.ByAccount == nil {
		q.ByAccount = map[AccountID][]uint64{}
		for id := range s.Queue.All() {
			if o := s.Outflows.rw.Row(id); o.Account != "" {
				q.ByAccount[o.Account] = append(q.ByAccount[o.Account], id)
			}
		}
	}
	for _, id := range q.ByAccount[a.ID] {
		if o := s.Outflows.at(id); o.State == Queued && (o.Binding == 0 || s.OutflowsHalt == "") && !s.InDoubt(o) && !payoutsOf(s).ProofInDoubt(o) {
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

// heldFor returns what Coffer holds for an account outside its positions, by pool: suspended
// balances, queued payouts, and deposits in transit less the fee of their sweep. A deposit does not
// count while the token refuses to move it. One that screening refused is never attested.
func (s *State) heldFor(c *fixed.Calc, a Account, incoming []Inflow, queued *lending.QueuedPayouts) map[string]fixed.Int {
	held := map[string]fixed.Int{}
	for _, pool := range storage.KeysBelow(suspendedByNameRows(&s.Suspense), a.ID+"/", s.Pools.Len()) {
		held[pool] = s.Suspense.at(a.ID + "/" + pool).Amount
	}
	for _, o := range queuedOf(queued, s, a) {
		held[o.Asset] = c.Add(held[o.Asset], s.PayoutValue(o))
	}
	for _, d := range s.arriving(c, incoming) {
		held[d.asset] = c.Add(held[d.asset], c.Sub(d.amount, d.fee.Min(d.amount)))
	}
	return held
}

// arrival is the deposits that one sweep will bring in.
type arrival struct {
	asset       string
	amount, fee fixed.Int
}

// arriving groups uncredited deposits by their sweep, and leaves out those that the token refuses to move.
func (s *State) arriving(c *fixed.Calc, incoming []Inflow) (all []arrival) {
	type sweep struct {
		outflow        uint64 // 0 if not planned yet
		address, asset string
	}
	var sweeps []sweep
	carried := map[sweep]fixed.Int{}
	for _, in := range incoming {
		if in.State == InflowSweeping || !in.Doubtful && in.Reverts == 0 {
			key := sweep{in.Outflow, in.Address, in.Asset}
			if _, known := carried[key]; !known {
				sweeps = append(sweeps, key)
			}
			carried[key] = c.Add(carried[key], in.Amount)
		}
	}
	for _, key := range sweeps {
		fee, _ := s.DepositFee(key.address, key.asset) // Without a fee rate it is zero.
		if o := s.Outflows.rw.Row(key.outflow); o != nil {
			if fee = o.Charge; !o.Net.IsZero() {
				fee = c.Add(fee, c.Sub(o.Gross, o.Net.Min(o.Gross)))
			}
		}
		all = append(all, arrival{key.asset, carried[key], fee})
	}
	return all
}

// curable reports whether an account with these legs would be healthy withHeldFunds.
func (s *State) curable(a Account, legs []lending.Leg, queued *lending.QueuedPayouts) bool {
	cured, ok := s.withHeldFunds(a, legs, s.incomingFor(a.ID), queued)
	return ok && healthy(cured)
}

// softenedByRetiredDeposit reports whether an account's deposits at retired addresses would spare it a
// liquidation of all its debt that it otherwise faces. Bitcoin or ether at its newest address would have
// counted already, so a key rotation must not make the liquidation larger.
func (s *State) softenedByRetiredDeposit(a Account, legs []lending.Leg, queued *lending.QueuedPayouts) bool {
	if s.KeyGeneration() < 2 {
		return false
	}
	critical := func(incoming []Inflow) bool {
		cured, ok := s.withHeldFunds(a, legs, incoming, queued)
		return !ok || lending.Critical(cured)
	}
	all := s.incomingFor(a.ID)
	others := slices.DeleteFunc(slices.Clone(all), func(in Inflow) bool { return s.RetiredAt(in.Chain, in.Address) })
	return len(others) < len(all) && critical(others) && !critical(all)
}

// withHeldFunds returns an account's legs as if all of its supply were final, and everything that
// is held for it repaid debt in the same asset or was supplied. Held coins count at their last
// price, without the benefit of the doubt that supply gets.
func (s *State) withHeldFunds(a Account, legs []lending.Leg, incoming []Inflow, queued *lending.QueuedPayouts) (_ []lending.Leg, ok bool) {
	var c fixed.Calc
	held := s.heldFor(&c, a, incoming, queued)
	cured := slices.Clone(legs)
	for i := range cured {
		l := &cured[i]
		repays := held[l.Pool].Min(l.Debt)
		held[l.Pool], l.Debt, l.Collateral = c.Sub(held[l.Pool], repays), c.Sub(l.Debt, repays), l.Supply
		if lendingOf(s).NetsSupply(l.Pool) {
			repays = l.Supply.Min(l.Debt)
			l.Collateral, l.Debt = c.Sub(l.Supply, repays), c.Sub(l.Debt, repays)
		}
	}
	for _, pool := range s.Pools.rw.Keys() {
		if held[pool].IsZero() || s.Escrows.has(a.ID) { // An escrow loan can only be repaid.
			continue
		}
		l, err := lendingOf(s).Leg(a, Position{Pool: pool}, s.Prices.at(pool), lending.AsClosed)
		if err != nil {
			return nil, false
		}
		l.Collateral = held[pool]
		cured = append(cured, l)
	}
	return cured, c.Err() == nil
}

// rescue applies what it can to a loan, and stops as soon as the account is healthy: first the
// payouts that have not left; then suspense; and last the supply of an asset that the account also
// owes, which may be a repayment sent to the wrong address.
func (x *execution) rescue(id AccountID, queued *lending.QueuedPayouts) {
	s := x.s
	needed := func() bool {
		legs, code := lendingOf(s).Legs(s.Accounts.at(id), lending.Generous)
		return code == OK && !healthy(legs)
	}
	for _, o := range queuedOf(queued, s, s.Accounts.at(id)) {
		x.payouts().Refund(o, fixed.Int{}, true)
	}
	for _, pool := range storage.KeysBelow(suspendedByNameRows(&s.Suspense), id+"/", s.Pools.Len()) {
		if needed() {
			x.lending().Pledge(id, pool, s.Millis)
		}
	}
	for _, at := range s.Accounts.at(id).Positions {
		if !at.Supply.IsZero() && !at.Debt.IsZero() && lendingOf(s).NetsSupply(at.Pool) && needed() {
			x.try(func(x *execution) Code { return x.repayOwnDebt(id, at.Pool, fixed.Int{}, true) })
		}
	}
}

// refundQueuedBorrows refunds the queued borrows of an unhealthy account, as planning does unless it is paused.
// A liquidator's supply could otherwise repay one, and come back by its cancellation without the losses in between.
func (x *execution) refundQueuedBorrows(a Account, queued *lending.QueuedPayouts) {
	if !x.s.Has(core.LockedWithdrawals) {
		return
	}
	for _, o := range queuedOf(queued, x.s, a) {
		if o.Kind == OutflowBorrow {
			x.payouts().Refund(o, fixed.Int{}, true)
		}
	}
}

// pledgeUncovered applies to an unhealthy account the deposits that only the cover limit has
// suspended, even if they do not cure it. Other depositors can fill that limit, and must not be able
// to make a liquidation larger.
func (x *execution) pledgeUncovered(id AccountID) {
	s := x.s
	for _, pool := range storage.KeysBelow(suspendedByNameRows(&s.Suspense), id+"/", s.Pools.Len()) {
		if s.Suspense.at(id+"/"+pool).Reason == string(Uncovered) {
			x.lending().Pledge(id, pool, s.Millis)
		}
	}
}

// keepUnfinal marks shares that were minted from suspense as not final, as far as they may come
// from deposits that a reorganization can still undo.
func (s *State) keepUnfinal(c *fixed.Calc, id AccountID, pool string, shares fixed.Int) {
	for _, in := range s.unfinalDeposits(id, pool) {
		if shares.IsZero() {
			return
		}
		part := c.MulDivCeil(in.Amount, fixed.Ray, s.Pools.at(pool).SupplyIndex).Min(shares)
		shares = c.Sub(shares, part)
		s.Accounts.put(id, lendingOf(s).AddUnfinal(s.Accounts.at(id), in, part))
	}
}

// unfinalDeposits returns an account's deposits on a pool's chain that a reorganization can still undo.
func (s *State) unfinalDeposits(id AccountID, pool string) (list []Inflow) {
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

func (h *lendingHost) UnfinalDeposits(id AccountID, pool string) (sum fixed.Int) {
	for _, in := range (*State)(h).unfinalDeposits(id, pool) {
		if in.State == InflowCredited || in.State == InflowSuspense {
			sum = addCapped(sum, in.Amount)
		}
	}
	return sum
}

// depositCredited applies a deposit that has protected its account's loan and was then set aside.
// Any deposit may also be what an unhealthy account was missing.
func (x *execution) depositCredited(in Inflow) {
	s := x.s
	if s.Version < 3 {
		return
	}
	protected := s.Accounts.at(in.Account).Indebted() && in.Millis <= s.Delays.at(in.Account).PledgedAt
	if (protected || lendingOf(s).OwesWrittenOff(in.Account, in.Millis)) && s.Suspense.has(in.Account+"/"+in.Asset) {
		x.lending().Pledge(in.Account, in.Asset, in.Millis)
	}
	lendingOf(s).EndReinstatement(in.Account)
	if s.Dips.has(in.Account) && s.Accounts.at(in.Account).Indebted() {
		x.protect(in.Account, &lending.QueuedPayouts{})
	}
}

// awaitsCoins reports whether an account has pledged coins, or uncredited or reversed deposits,
// that were attested by a time.
func (s *State) awaitsCoins(id AccountID, millis uint64) bool {
	for _, in := range append(s.incomingFor(id), custodyOf(s).ExpectedBack(id)...) {
		if in.Millis <= millis {
			return true
		}
	}
	for _, pool := range storage.KeysBelow(suspendedByNameRows(&s.Suspense), id+"/", s.Pools.Len()) {
		if since, pledged := s.Pledges.get(pool + "/" + id); pledged && since <= millis {
			return true
		}
	}
	return false
}

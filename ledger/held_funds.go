package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// An account is not liquidated while it would be healthy if Coffer had already done its part: credited its deposits
// and canceled its unpaid payouts (spec: lending §8.5). asIfDone computes that view, for the ledger and for the API.

// HeldFund is an amount that Coffer holds for an account outside its positions.
type HeldFund struct {
	Kind    string // suspended, deposit, queued-payout or planned-payout
	Pool    string
	Amount  fixed.Int
	Outflow uint64 // of a payout
}

const (
	heldSuspended = "suspended"
	heldDeposit   = "deposit"
	heldQueued    = "queued-payout"
	heldPlanned   = "planned-payout"
)

// doneView is an account as it would be if Coffer had done its part.
type doneView struct {
	legs  []lending.Leg
	funds []HeldFund
	ok    bool // it could be computed
}

func (v doneView) healthy() bool { return v.ok && healthy(v.legs) }

func (v doneView) reason() DelayReason {
	if v.healthy() && slices.ContainsFunc(v.funds, func(f HeldFund) bool { return f.Kind == heldPlanned }) {
		return lending.DelayPayout
	}
	return DelayDeposit
}

// asIfDone returns an account with these legs as if all of its supply were final, and everything that is held for it
// repaid debt in the same asset or was supplied. Held coins count at their last price, without the benefit of the doubt
// that supply gets. Planned payouts are included only if the rest is not enough, because they are the reason then.
func (s *State) asIfDone(a Account, legs []lending.Leg, incoming []Inflow, queued *lending.QueuedPayouts) doneView {
	var c fixed.Calc
	funds := s.heldFor(&c, a, incoming, queued)
	v := s.withFunds(c, a, legs, funds)
	if v.healthy() {
		return v
	}
	if unmined := s.unminedFor(a, legs, queued); len(unmined) > 0 {
		return s.withFunds(c, a, legs, append(funds, unmined...))
	}
	return v
}

// withFunds applies funds to an account's legs. c has the errors of computing the funds.
func (s *State) withFunds(c fixed.Calc, a Account, legs []lending.Leg, funds []HeldFund) doneView {
	v := doneView{legs: slices.Clone(legs), funds: funds}
	held := sumByPool(&c, funds)
	for i := range v.legs {
		l := &v.legs[i]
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
			return doneView{}
		}
		l.Collateral = held[pool]
		v.legs = append(v.legs, l)
	}
	v.ok = c.Err() == nil
	return v
}

func sumByPool(c *fixed.Calc, funds []HeldFund) map[string]fixed.Int {
	sums := map[string]fixed.Int{}
	for _, f := range funds {
		sums[f.Pool] = c.Add(sums[f.Pool], f.Amount)
	}
	return sums
}

// heldFor returns the funds that nobody can take from an account: suspended balances, payouts that can be refunded now,
// and deposits in transit less the fee of their sweep. A deposit does not count while the token refuses to move it. One
// that screening refused is never attested.
func (s *State) heldFor(c *fixed.Calc, a Account, incoming []Inflow, queued *lending.QueuedPayouts) (held []HeldFund) {
	for _, pool := range storage.KeysBelow(suspendedByNameRows(&s.Suspense), a.ID+"/", s.Pools.Len()) {
		held = append(held, HeldFund{Kind: heldSuspended, Pool: pool, Amount: s.Suspense.at(a.ID + "/" + pool).Amount})
	}
	for _, o := range queuedOf(queued, s, a) {
		held = append(held, HeldFund{heldQueued, o.Asset, s.PayoutValue(o), o.ID})
	}
	for _, d := range s.arriving(c, incoming) {
		if d.fee.Less(d.amount) {
			held = append(held, HeldFund{Kind: heldDeposit, Pool: d.asset, Amount: c.Sub(d.amount, d.fee)})
		}
	}
	return held
}

// unminedFor returns the payouts of an account that cannot be refunded now, and whose payment is not mined. The
// recipient may hold a signed transaction and have it confirmed after a crash. These payouts therefore count only while
// the account could afford a grace period with all of them paid.
func (s *State) unminedFor(a Account, legs []lending.Leg, q *lending.QueuedPayouts) (held []HeldFund) {
	if a.Outflows == 0 || !s.Has(core.UnminedPayouts) {
		return nil
	}
	if b, err := lending.BackingOf(legs); err != nil || !s.affordsGrace(legs, b) {
		return nil
	}
	for _, id := range slices.Concat(queuedIDs(q, s, a.ID), batchedIDs(q, s, a.ID)) {
		o := s.Outflows.at(id)
		mined := false
		if b := s.Batches.row(o.Batch); b != nil && b.Spent != nil {
			spend, known := b.BodySpent()
			mined = !known || !spend.Cancels()
		}
		listed := slices.ContainsFunc(held, func(f HeldFund) bool { return f.Outflow == id })
		if o.Reserves() && !mined && !listed && !s.refundableNow(o) {
			held = append(held, HeldFund{heldPlanned, o.Asset, s.PayoutValue(o), id})
		}
	}
	return held
}

// queuedOf returns the queued payouts of an account that can be refunded now.
func queuedOf(q *lending.QueuedPayouts, s *State, a Account) (all []Outflow) {
	if a.Outflows == 0 || s.quenching() {
		return nil
	}
	for _, id := range queuedIDs(q, s, a.ID) {
		if o := s.Outflows.at(id); s.refundableNow(o) {
			all = append(all, o)
		}
	}
	return all
}

// refundableNow reports whether a payout is queued and certainly unpaid. After a disaster recovery it may have been paid.
func (s *State) refundableNow(o Outflow) bool {
	return o.State == Queued && !s.quenching() && (o.Binding == 0 || s.OutflowsHalt == "") && !s.InDoubt(o) && !payoutsOf(s).ProofInDoubt(o)
}

func queuedIDs(q *lending.QueuedPayouts, s *State, id AccountID) []uint64 {
	if q.ByAccount == nil {
		q.ByAccount = s.byAccount(s.Queue.keys())
	}
	return q.ByAccount[id]
}

func batchedIDs(q *lending.QueuedPayouts, s *State, id AccountID) []uint64 {
	if q.Batched == nil {
		var outflows []uint64
		for _, batch := range slices.Concat(s.Live.keys(), s.OnHold.keys()) {
			outflows = append(outflows, s.Batches.row(batch).Outflows...)
		}
		q.Batched = s.byAccount(outflows)
	}
	return q.Batched[id]
}

func (s *State) byAccount(outflows []uint64) map[AccountID][]uint64 {
	ids := map[AccountID][]uint64{}
	for _, id := range outflows {
		if o := s.Outflows.rw.Row(id); o != nil && o.Account != "" {
			ids[o.Account] = append(ids[o.Account], id)
		}
	}
	return ids
}

// incomingFor returns the uncredited deposits that will be credited to an account. A bond has none,
// because what is sent to its addresses goes to its owner.
func (s *State) incomingFor(id AccountID) []Inflow {
	if s.beneficiary(id) != id {
		return nil
	}
	return s.Incoming(id)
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

// softenedByRetiredDeposit reports whether an account's deposits at retired addresses would spare it a
// liquidation of all its debt that it otherwise faces. Bitcoin or ether at its newest address would have
// counted already, so a key rotation must not make the liquidation larger.
func (s *State) softenedByRetiredDeposit(a Account, legs []lending.Leg, queued *lending.QueuedPayouts) bool {
	if s.KeyGeneration() < 2 {
		return false
	}
	critical := func(incoming []Inflow) bool {
		v := s.asIfDone(a, legs, incoming, queued)
		return !v.ok || lending.Critical(v.legs)
	}
	all := s.incomingFor(a.ID)
	others := slices.DeleteFunc(slices.Clone(all), func(in Inflow) bool { return s.RetiredAt(in.Chain, in.Address) })
	return len(others) < len(all) && critical(others) && !critical(all)
}

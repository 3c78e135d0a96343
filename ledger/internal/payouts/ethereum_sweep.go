package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// startSweep occupies the deposit address and sends it the gas that it lacks.
func (ethereumPlanner) startSweep(x *Execution, o *core.Outflow, hot custody.Watch, cost sweepCost) {
	from := x.State.Custody.SenderOn(hot.Chain, o.From)
	from.Open++
	x.State.Senders.Store(from)
	if !cost.funding.IsZero() {
		o.After = x.sendGas(hot.Chain, o.From, cost.funding, cost.FundingGas)
	}
}

func (ethereumPlanner) settleSweep(x *Execution, o core.Outflow, f FinalFact, _ fixed.Int) {
	s, paid := x.State, f.Outcome == OutcomePaid
	from := s.Custody.SenderOn(s.chainOf(o), o.From)
	from.Open--
	s.Senders.Store(from)
	if !paid {
		x.Move(o, core.Refunded)
	}
	if f.Outcome == OutcomeSelf && s.Custody.RetiredAt(s.chainOf(o), o.From) {
		s.Uncarry(o, false) // A key rotation has cancelled the sweep, which says nothing about its deposits.
		return
	}
	var kept fixed.Int
	if f.Kept != nil {
		kept = *f.Kept
	}
	x.Host.Swept(o, paid, kept)
}

// planNativeSweep queues the sweep of a deposit address's ether to the hot vault.
func (x *Execution) planNativeSweep(key string, ids []string) core.Code {
	s := x.State
	first := s.Inflows.At(ids[0])
	from := s.Custody.SenderOn(first.Chain, first.Address)
	hot, ok := s.Custody.Vault(first.Chain, address.RoleHot)
	switch {
	case s.Custody.HaltOf(first.Asset) != "" && !s.Custody.RetiredAt(first.Chain, first.Address) || !ok:
		return core.Halted
	case from.Open > 0 || from.GasOpen > 0:
		return core.OutflowCap // An address has one sweep at a time.
	case !s.WorthSweep(first.Chain, fixed.Int{}, from) && (s.Version < 3 || !s.sweepPrepaid(first.Chain, from)):
		return core.BelowMin // The gas price has risen.
	}
	gross := from.Unswept
	if !from.Uncredited.IsZero() {
		gross = minus(plus(gross, from.Uncredited), from.Due) // A cancelled sweep may have burnt some of it.
	}
	o := core.Outflow{Kind: core.OutflowSweep, Asset: first.Asset, Gross: gross, To: hot.Address, From: first.Address, Carries: ids}
	if ether, _ := s.Asset(o.Asset); !s.sweepPaysItself(ether, o.From) && !s.canStart(o, from) {
		return core.FeeTooHigh
	}
	o = x.NewOutflow(o)
	s.markUncredited(ids, core.InflowSweeping, o.ID)
	s.Waiting.Delete(key)
	from.Open++
	s.Senders.Store(from)
	return core.OK
}

// sweepPaysItself reports whether a sweep takes its missing gas from the swept ether, which the hot vault's float
// reimburses. From protocol version 5 on, ether gets its gas like a token, except where a thief could take that.
func (s *State) sweepPaysItself(a core.AssetParam, at string) bool {
	return a.IsNative() && (!s.Has(core.GasWindow) || s.Custody.RetiredAt(a.Chain, at))
}

// canStart reports whether a new sweep of ether has its gas or would get it.
func (s *State) canStart(o core.Outflow, from custody.Sender) bool {
	chain := s.chainOf(o)
	rate := s.Rates.At(chain)
	terms := s.termsAt(chain, rate.Tip+2*rate.Rate)
	if terms.within(TransferGas, from.Float).feeCap > rate.Rate {
		return true
	}
	_, _, ok := s.mayFuel(o, o.From, plus(minus(terms.cost(TransferGas), from.Float), s.Overdraft(from)), false)
	return ok
}

// sendGas queues a transfer of gas to an address, and returns its outflow ID. If limit is 0,
// members estimate the transfer first.
func (x *Execution) sendGas(chain, to string, wei fixed.Int, limit uint64) uint64 {
	s := x.State
	native, _ := s.Native(chain)
	o := x.NewOutflow(core.Outflow{Kind: core.OutflowGas, Asset: native.ID, Gross: wei, To: to, Gas: limit})
	from := s.Custody.SenderOn(chain, to)
	from.GasOpen++
	s.Senders.Store(from)
	return o.ID
}

func (ethereumPlanner) planLegacySweep(x *Execution, a core.AssetParam, key string, ids, rest []string) core.Code {
	if a.IsNative() {
		return x.planNativeSweep(key, ids)
	}
	s := x.State
	first := s.Inflows.At(ids[0])
	sender := s.Senders.At(first.Address)
	if s.Custody.HaltOf(a.ID) != "" {
		return core.Halted
	}
	if sender.Open > 0 {
		return core.OutflowCap // An address has one sweep at a time.
	}
	gas, known := a.Gas, true
	if s.Version >= 2 {
		gas, known = s.estimated(ids[0])
	}
	cost, code := s.gasCost(core.Ethereum, gas)
	if code != core.OK {
		return code
	}
	total := s.Sum(ids)
	if least, code := s.worthCarrying(a, gas); code != core.OK {
		return code
	} else if total.Less(least) {
		return core.BelowMin // The deposits wait until more arrives.
	}
	hot, ok := s.Custody.Vault(core.Ethereum, "hot")
	if !ok {
		return core.Halted
	}
	if !known {
		return core.GasUnknown
	}
	var after uint64
	if sender.Float.Less(cost) {
		after = x.sendGas(core.Ethereum, first.Address, storage.Must(fixed.Sub(cost, sender.Float)), 0)
		sender = s.Senders.At(first.Address)
	}
	sweep := core.Outflow{Kind: core.OutflowSweep, Asset: a.ID, Gross: total, To: hot.Address, From: first.Address, After: after, Carries: ids}
	if s.Version >= 2 {
		sweep.Gas = gas
		s.Gas.Delete(ids[0])
	}
	s.carry(x.NewOutflow(sweep), rest)
	sender.Open++
	s.Senders.Put(sender.Address, sender)
	return core.OK
}

func (ethereumPlanner) legacySweepLeast(s *State, a core.AssetParam, _ string, gas uint64, known bool) (fixed.Int, core.Code) {
	if !known {
		gas = a.Gas
	}
	return s.worthCarrying(a, gas)
}

// worthCarrying returns the smallest amount of a token that is swept.
func (s *State) worthCarrying(a core.AssetParam, gas uint64) (fixed.Int, core.Code) {
	cost, code := s.gasCost(a.Chain, gas)
	if code != core.OK {
		return fixed.Int{}, code
	}
	if cost, code = s.FeeIn(a, cost); code != core.OK {
		return fixed.Int{}, code
	}
	least, err := fixed.Mul(cost, fixed.New(s.Params.SweepMultiple))
	if err != nil {
		return fixed.Int{}, core.BelowMin
	}
	return least, core.OK
}

// NativeCharge returns the amount that a deposit of ether pays for its sweep. It stays at the address as
// gas. Ether that joins an earlier deposit pays only for a rise in fees, and before protocol version 5 nothing.
func (s *State) NativeCharge(chain string, from custody.Sender) fixed.Int {
	cost, code := s.gasCost(chain, TransferGas)
	if native, _ := s.Native(chain); from.Open > 0 && !s.Waiting.Has(from.Address+"/"+native.ID) {
		return cost // The gas at the address belongs to the open sweep.
	}
	joins := !from.Unswept.IsZero() || !from.Uncredited.IsZero()
	if s.Version < 3 || code != core.OK || joins && (from.Partial || !s.Has(core.GasWindow)) {
		return fixed.Int{}
	}
	return storage.Must(fixed.Sub(cost, core.Lesser(cost, from.Float)))
}

// sweepPrepaid reports whether an address holds at least half of the gas for a sweep of ether,
// which is so unless fees have more than doubled since its deposit was charged.
func (s *State) sweepPrepaid(chain string, from custody.Sender) bool {
	cost, code := s.gasCost(chain, TransferGas)
	return code == core.OK && !times(2, from.Float).Less(cost)
}

// refuelSweep deals with a queued sweep on Ethereum that lacks gas because fees have risen. It gets
// more gas if its deposits can pay for that. Otherwise they wait again, so that a small sweep does
// not keep later deposits to its address from being swept.
func (x *Execution) refuelSweep(o core.Outflow, a core.AssetParam) {
	s := x.State
	gas, _ := s.gasOf(o, a)
	cost, code := s.gasCost(a.Chain, gas)
	from := s.Custody.SenderOn(a.Chain, o.From)
	if _, priced := s.FeeIn(a, cost); code != core.OK || priced != core.OK || from.GasOpen > 0 || !from.Float.Less(cost) {
		return
	}
	wei := plus(storage.Must(fixed.Sub(cost, from.Float)), s.Overdraft(from))
	switch {
	case !s.Has(core.GasWindow):
		if !x.legacyFuel(o, wei) {
			x.withdrawSweep(o)
		}
	case s.sweepPaysItself(a, o.From) || !x.fuel(o, o.From, wei, false):
		if s.Outflows.At(o.After).State == core.Paid { // The gas that has arrived stays for the next sweep.
			s.chargeLater(s.largestFirst(o.Carries)[0], minus(o.Charge, s.chargedEarlier(o.Carries)))
		}
		x.withdrawSweep(o)
	}
}

// withdrawSweep takes a sweep out of the queue, and has its deposits wait again.
func (x *Execution) withdrawSweep(o core.Outflow) {
	s := x.State
	from := s.Custody.SenderOn(s.chainOf(o), o.From)
	from.Open--
	s.Senders.Store(from)
	s.Uncarry(x.Move(o, core.Refunded), false)
	s.sweepEnded(o)
}

package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// moreGas handles a sender that lacks wei to get a batch's payment or cancel mined. The newest vaults
// wait for their floats. Every other sender gets its gas from the gas vault.
func (x *Execution) moreGas(b batches.Batch, cancel bool, wei fixed.Int) {
	s := x.State
	if !s.Has(core.GasWindow) {
		x.legacyMoreGas(b, wei)
		return
	}
	o, from := s.Outflows.At(b.Outflows[0]), b.Newest().Ethereum.From
	switch vault := s.fromVault(from); {
	case vault && !s.Custody.Retired(b.Key):
	case vault && !cancel:
		// A move's value cannot shrink to pay for a bump, and the gas vault itself may be the one that moves.
		x.Replace(b, batches.AttemptCancel)
	default:
		// After a day, the price is no longer a spike, and the nonce would stay open forever.
		x.fuel(o, from, wei, cancel || s.Millis >= o.Created+core.DayMillis)
	}
}

// fuel queues gas for the sender of an outflow, if the deposits there can pay for it or if it is needed anyway.
func (x *Execution) fuel(o core.Outflow, at string, wei fixed.Int, anyway bool) bool {
	s := x.State
	payer, charge, ok := s.mayFuel(o, at, wei, anyway)
	if !ok {
		return false
	}
	if payer == "" {
		o.Charge = plus(o.Charge, charge)
	} else {
		s.chargeLater(payer, charge)
	}
	if after := x.sendGas(s.chainOf(o), at, wei, 0); !s.fromVault(at) {
		o.After = after
		s.Outflows.Put(o.ID, o)
	}
	return true
}

func (s *State) mayFuel(o core.Outflow, at string, wei fixed.Int, anyway bool) (payer string, charge fixed.Int, ok bool) {
	a, _ := s.Asset(o.Asset)
	gas, _ := s.Custody.GasVaultFor(a.Chain, at)
	if gas.Address == at || s.unfunded(a.Chain, at) || s.aboveMaxRate(a.Chain) || s.Custody.SenderOn(a.Chain, at).GasOpen > 0 {
		return "", charge, false
	}
	cost := plus(wei, s.TransferCost(a.Chain))
	payer, charge, ok = s.gasPayer(o, cost)
	return payer, charge, (ok || anyway) && !s.sweepFloatOf(a.Chain, at).Less(plus(s.newSweepTurn(a, false).committed, cost))
}

// gasPayer finds who pays for more gas of a sweep: its own deposits, or those that wait behind its nonce, of which it
// returns the largest. They must be worth a sweep today, and keep at least half. Deposits of every asset
// qualify, or a stranded gift would hold them up.
func (s *State) gasPayer(o core.Outflow, wei fixed.Int) (deposit string, charge fixed.Int, ok bool) {
	canPay := func(a core.AssetParam, amount, charged fixed.Int) bool {
		least, code := s.worthCarrying(a, max(a.Gas, TransferGas))
		price, _ := s.FeeIn(a, wei)
		if code != core.OK || amount.Less(least.Max(times(2, plus(charged, price)))) {
			return false
		}
		if a.IsNative() {
			return s.floatFuelsEther(a, o, amount, wei)
		}
		charge = price
		return true
	}
	own, _ := s.Asset(o.Asset)
	if o.Kind != core.OutflowSweep || o.State == core.Cancelling {
		return "", charge, false
	}
	if canPay(own, o.Gross, o.Charge) {
		return "", charge, true
	}
	for _, a := range s.Assets {
		ids := slices.DeleteFunc(s.largestFirst(s.Waiting.At(o.From+"/"+a.ID)), func(id string) bool { return s.Inflows.Row(id).Doubtful })
		if o.State == core.Planned && a.Chain == own.Chain && len(ids) > 0 && canPay(a, s.Sum(ids), s.chargedEarlier(ids)) {
			return ids[0], charge, true
		}
	}
	return "", charge, false
}

// floatFuelsEther reports whether the float pays wei to get credited ether swept, whose owner cannot be charged any
// more. It does if that is urgent, or costs at most 1/256 of the amount or of the float's size.
func (s *State) floatFuelsEther(ether core.AssetParam, sweep core.Outflow, amount, wei fixed.Int) bool {
	c, _ := s.Chain(ether.Chain)
	overdue := sweep.Asset == ether.ID && s.Millis >= s.oldest(sweep.Carries)+core.DayMillis
	return overdue || s.Custody.RetiredAt(c.Name, sweep.From) || !c.Float.Max(amount).Less(times(256, wei)) || s.payoutsLackEther(ether, sweep.ID)
}

// payoutsLackEther reports whether open payouts need more than the hot vault has, together with what
// other sweeps are about to bring, which are those that are mined or have been given more gas.
func (s *State) payoutsLackEther(ether core.AssetParam, except uint64) bool {
	p := s.Pools.At(ether.ID)
	lack := minus(p.Unswept, plus(p.Cash, p.Suspended))
	if lack.IsZero() {
		return false
	}
	open := s.Queued(ether.Chain)
	for b := range s.openOn(ether.Chain) {
		open = append(open, b.Outflows...)
	}
	for _, id := range open {
		if o := s.Outflows.Row(id); id != except && o.Kind == core.OutflowSweep && o.Asset == ether.ID && (o.After != 0 || o.State == core.Mined) {
			lack = minus(lack, o.Gross)
		}
	}
	return !lack.IsZero()
}

// chargeLater records what a waiting deposit owes for gas. The sweep that carries it collects that.
func (s *State) chargeLater(deposit string, charge fixed.Int) {
	in := s.Inflows.At(deposit)
	in.Owed = plus(in.Owed, charge)
	s.Inflows.Put(deposit, in)
}

func (s *State) chargedEarlier(deposits []string) (sum fixed.Int) {
	for _, id := range deposits {
		sum = plus(sum, s.Inflows.Row(id).Owed)
	}
	return sum
}

// gasOfSweep returns the gas at a sweep's address. A gas transfer is booked when its nonce is mined, even
// by a cancel, and a sweep that relied on that would spend the ether that was deposited there.
func (s *State) gasOfSweep(o core.Outflow, from custody.Sender) fixed.Int {
	gas := s.Outflows.At(o.After)
	if a, _ := s.Batches.At(gas.Batch).BodySpent(); gas.State == core.Mined && a.Cancels() && s.Has(core.GasWindow) {
		return minus(from.Float, gas.Net)
	}
	return from.Float
}

// backsOff reports whether a refused gas transfer has yet to wait, because each try blocks the gas vault for an
// hour. The first repetition is immediate, since the cause may have been an outage. Then it waits 7 hours, 63, and so on.
func (s *State) backsOff(gas core.Outflow) bool {
	return gas.Waited != 0 && s.Millis < gas.Waited+refusedMillis<<(3*min(gas.Binding-1, 3))-refusedMillis
}

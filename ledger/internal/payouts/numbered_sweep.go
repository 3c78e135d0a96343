package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// planLegacySweep queues the sweep of deposits to the vault. The depositor is not credited with the
// chain's fee or with the minimum balance that an address must keep, which is deducted once. If the
// pool paid for that, as it does on Ethereum, anybody could drain it by opening new addresses.
func (numberedPlanner) planLegacySweep(x *Execution, a core.AssetParam, _ string, ids, rest []string) core.Code {
	s := x.State
	hot, ok := s.Custody.Vault(a.Chain, address.RoleHot)
	if !ok || s.Custody.HaltOf(a.ID) != "" {
		return core.Halted
	}
	cost, known := s.estimated(ids[0])
	if !known {
		return core.GasUnknown
	}
	total, from := s.Sum(ids), s.Inflows.At(ids[0]).Address
	if least, code := s.worthCarryingNumbered(a, from, cost); code != core.OK {
		return code
	} else if total.Less(least) {
		return core.BelowMin // The deposits wait until more arrives.
	}
	c, stays := address.ChainOf(a.Chain), fixed.Int{}
	kept := s.Senders.At(from)
	switch {
	case !c.Float:
		stays = fixed.New(cost)
	case a.Token == "" && kept.Received.IsZero():
		stays = fixed.New(c.Keeps)
		kept.Received, kept.Float = stays, stays
	}
	if !kept.Received.IsZero() {
		s.Senders.Put(from, kept)
	}
	o := x.NewOutflow(core.Outflow{
		Kind: core.OutflowSweep, Asset: a.ID, Gross: total, Net: storage.Must(fixed.Sub(total, stays)), To: s.signer(hot).Address, From: from, Carries: ids, Gas: cost,
	})
	s.carry(o, rest)
	s.Gas.Delete(ids[0])
	return core.OK
}

func (numberedPlanner) legacySweepLeast(s *State, a core.AssetParam, at string, cost uint64, known bool) (fixed.Int, core.Code) {
	if !known {
		var code core.Code
		if cost, code = s.usualCost(a); code != core.OK {
			return fixed.Int{}, code
		}
	}
	return s.worthCarryingNumbered(a, at, cost)
}

// worthCarryingNumbered returns the smallest amount that is swept from an address. For the native
// coin at a new address, the cost includes the minimum balance that the address must keep.
func (s *State) worthCarryingNumbered(a core.AssetParam, from string, cost uint64) (fixed.Int, core.Code) {
	least, code := s.costOf(a, cost)
	if code != core.OK {
		return least, code
	}
	if a.Token == "" && s.Senders.At(from).Received.IsZero() {
		least = storage.Must(fixed.Add(least, fixed.New(address.ChainOf(a.Chain).Keeps)))
	}
	if least, err := fixed.Mul(least, fixed.New(s.Params.SweepMultiple)); err == nil {
		return least, core.OK
	}
	return fixed.Int{}, core.BelowMin
}

// startSweep leaves out of the sweep what stays at the address.
func (numberedPlanner) startSweep(x *Execution, o *core.Outflow, hot custody.Watch, cost sweepCost) {
	s := x.State
	o.To, o.Net = s.signer(hot).Address, storage.Must(fixed.Sub(o.Gross, cost.Stays))
	if a, _ := s.Asset(o.Asset); address.ChainOf(a.Chain).Float && !cost.Stays.IsZero() {
		from := s.Senders.At(o.From)
		from.Received, from.Float = cost.Stays, cost.Stays
		s.Senders.Put(o.From, from)
	}
}

// settleSweep credits what arrived, or has the deposits wait again.
func (numberedPlanner) settleSweep(x *Execution, o core.Outflow, f FinalFact, cost fixed.Int) {
	if f.Outcome == OutcomePaid {
		x.Host.Swept(o, true, o.Fee)
		return
	}
	x.Move(o, core.Refunded)
	if x.State.Senders.Has(o.From) && !o.Fee.IsZero() { // Nothing was left at the address after all.
		x.State.Senders.Delete(o.From)
	}
	if a, _ := x.State.Asset(o.Asset); byFloat(a, o) && x.State.evacuates(o) {
		from := x.State.Senders.At(o.From)
		from.Swept = x.State.Millis
		x.State.Senders.Put(o.From, from)
	}
	x.State.Uncarry(o, x.State.Version >= 3 && !cost.IsZero())
}

// maxSweepPauseMillis bounds pausesAfterExpiry.
const maxSweepPauseMillis = core.HourMillis

// pausesAfterExpiry reports whether the deposits at a retired address wait after an expired sweep,
// for as long as they had waited before it ended. No estimate shows that a thief has emptied the fee
// reserve of the retired vault, so its sweeps would otherwise be repeated without a break.
func (s *State) pausesAfterExpiry(at string, ids []string) bool {
	ended := s.Senders.At(at).Swept
	waited := ended - min(ended, s.Inflows.Row(ids[0]).Millis)
	return s.Millis < ended+min(waited, maxSweepPauseMillis)
}

package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// planNumberedSweep plans the way of deposits into the vault. What stays behind is not
// credited: what an address has to keep, once, or what the chain takes of it.
//
// Why not at the pool's cost, as of Ethereum's: an address that holds nothing could be
// opened a million times for nothing.
func (x *Execution) planNumberedSweep(ids, rest []string, a core.AssetParam) core.Code {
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
		return core.BelowMin // waits at its address until more arrives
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

// worthCarryingNumbered is the least that is swept from an address. Native coin at a new one leaves
// there what the address needs to be.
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

// sweptNumbered credits what arrived, or has the deposits wait again.
func (x *Execution) sweptNumbered(o core.Outflow, paid bool, cost fixed.Int) {
	if paid {
		x.Host.Swept(o, true, o.Fee)
		return
	}
	if x.State.Senders.Has(o.From) && !o.Fee.IsZero() { // nothing stayed there
		x.State.Senders.Delete(o.From)
	}
	x.State.Uncarry(o, x.State.Version >= 3 && !cost.IsZero())
}

package payouts

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// NativeReceived is what a deposit address had received in all at a final height,
// when its balance there was this. Every member that has applied what is final there
// says the same.
func (s *State) NativeReceived(addr string, height uint64, balance fixed.Int) (fixed.Int, custody.NativeWord) {
	w := s.Watched.At(core.Ethereum + "/" + addr)
	native, listed := s.Native(core.Ethereum)
	if !listed || !s.Pools.Has(native.ID) || w.Account == "" {
		return fixed.Int{}, custody.NativeNothing
	}
	from := s.Senders.At(addr)
	if !from.IsSettled(height) {
		return fixed.Int{}, custody.NativeLater
	}
	var c fixed.Calc
	all := c.Add(balance, from.Spent)
	if c.Err() != nil || all.Less(from.Gas) {
		return fixed.Int{}, custody.NativeNothing
	}
	total := c.Sub(all, from.Gas)
	if !from.Received.Less(total) {
		return total, custody.NativeNothing
	}
	if !s.WorthSweep(storage.Must(fixed.Sub(total, from.Received)), from) {
		return total, custody.NativeSmall
	}
	return total, custody.NativeMore
}

// WorthSweep: what would lie at an address is worth as many sweeps as the parameters
// say. Less waits there until more comes: nothing forgets it.
func (s *State) WorthSweep(more fixed.Int, from custody.Sender) bool {
	cost, code := s.gasCost(core.Ethereum, TransferGas)
	if code != core.OK {
		return false
	}
	var c fixed.Calc
	least, have := c.Mul(cost, s.sweepMultiple()), c.Add(from.Unswept, more)
	return c.Err() == nil && !have.Less(least)
}

// planNativeSweep plans the way into the hot address for coin that is credited.
func (x *Execution) planNativeSweep(key string, ids []string) core.Code {
	s := x.State
	first := s.Inflows.At(ids[0])
	from := s.Senders.At(first.Address)
	hot, ok := s.Custody.Vault(core.Ethereum, address.RoleHot)
	switch {
	case s.Custody.HaltOf(first.Asset) != "" || !ok:
		return core.Halted
	case from.Open > 0 || from.GasOpen > 0:
		return core.OutflowCap // one sweep of an address at a time
	case !s.WorthSweep(fixed.Int{}, from) && (s.Version < 3 || !s.sweepPrepaid(from)):
		return core.BelowMin // gas became dearer
	}
	x.NewOutflow(core.Outflow{
		Kind: core.OutflowSweep, Asset: first.Asset, Gross: from.Unswept, To: hot.Address, From: first.Address, Carries: ids,
	})
	s.Waiting.Delete(key)
	from.Open++
	s.Senders.Put(from.Address, from)
	return core.OK
}

// nativeSpent books what a final transaction took of the native coin at its sender:
// fee, and value if it paid.
func (x *Execution) nativeSpent(o core.Outflow, from custody.Sender, value, fee fixed.Int, height uint64) custody.Sender {
	s := x.State
	used := storage.Must(fixed.Add(value, fee))
	a, _ := s.Asset(o.Asset)
	if s.fromVault(from.Address) {
		if o.OwnCoin(a) {
			return from // out of the pool's coin: its book bears the gas (see settle)
		}
		return from.Spend(used)
	}
	from.Spent, from.Settled = storage.Must(fixed.Add(from.Spent, used)), max(from.Settled, height)
	if !a.IsNative() {
		return from.Spend(used)
	}
	// Of what the pool loses here the value arrives at the hot address, and the rest
	// the float there makes good. Beyond the pool's coin it is gas that was sent.
	took := core.Lesser(used, from.Unswept)
	from.Unswept = storage.Must(fixed.Sub(from.Unswept, took))
	from = from.Spend(storage.Must(fixed.Sub(used, took)))
	p := s.Pools.At(o.Asset)
	p.Unswept = storage.Must(fixed.Sub(p.Unswept, took))
	s.Pools.Put(o.Asset, p)
	hot, _ := s.Custody.Vault(core.Ethereum, address.RoleHot)
	float := s.Senders.At(hot.Address).Spend(storage.Must(fixed.Sub(took, value)))
	// Gas that was paid for and not needed is too little for a sweep of its own, and while
	// it is the pool's, whoever supplied all of a pool cannot withdraw it. The float buys it.
	if left := from.Unswept; s.Version >= 2 && !value.IsZero() && !float.Float.Less(left) {
		p = s.Pools.At(o.Asset)
		p.Unswept = storage.Must(fixed.Sub(p.Unswept, left))
		s.Pools.Put(o.Asset, p)
		from, float = from.Receive(left), float.Spend(left)
		from.Unswept = fixed.Int{}
	}
	s.Senders.Put(hot.Address, float)
	return from
}

// sendGas has the gas address send a deposit address what a sweep costs. With a gas limit of 0
// members estimate the transfer first.
func (x *Execution) sendGas(to string, wei fixed.Int, limit uint64) uint64 {
	s := x.State
	native, _ := s.Native(core.Ethereum)
	o := x.NewOutflow(core.Outflow{Kind: core.OutflowGas, Asset: native.ID, Gross: wei, To: to, Gas: limit})
	from := s.Senders.At(to)
	from.GasOpen++
	s.Senders.Put(to, from)
	return o.ID
}

// gasFinal notes that gas has arrived for good.
func (x *Execution) gasFinal(o core.Outflow, height uint64) {
	to := x.State.Senders.At(o.To)
	to.GasOpen--
	to.Gas, to.Settled = storage.Must(fixed.Add(to.Gas, o.Net)), max(to.Settled, height)
	x.State.Senders.Put(o.To, to)
}

// nativeFree is the pool's native coin at the hot address that no transaction under
// way may take: what the books have, less what is not swept yet.
func (s *State) nativeFree(a core.AssetParam) fixed.Int {
	var c fixed.Calc
	p, ok := s.Pools.Get(a.ID)
	hot, has := s.Custody.Vault(core.Ethereum, address.RoleHot)
	if !ok || !has {
		return fixed.Int{}
	}
	have := c.Add(c.Add(p.Cash, p.Reserved), p.Suspended)
	gone := c.Add(c.Add(p.Missing, p.Unswept), s.Senders.At(hot.Address).Due)
	for id := range s.Live.All() {
		b := s.Batches.At(id)
		if b.Kind == batches.BatchPay && b.Chain == a.Chain && s.Outflows.At(b.Outflows[0]).OwnCoin(a) {
			gone = c.Add(gone, s.MostTaken(b, a))
		}
	}
	if c.Err() != nil {
		panic("native coin at the hot address: " + c.Err().Error())
	}
	return storage.Must(fixed.Sub(have, core.Lesser(have, gone)))
}

// MostTaken is the most that any transaction of a batch takes of an asset.
func (s *State) MostTaken(b batches.Batch, a core.AssetParam) (most fixed.Int) {
	for _, at := range b.Attempts {
		if t := s.Taken(at, a); most.Less(t) {
			most = t
		}
	}
	return most
}

// CheckNative: the wei of every deposit address is accounted for, and a pool's
// unswept coin is what lies at them.
func (s *State) CheckNative() error {
	unswept := map[string]fixed.Int{}
	native, _ := s.Native(core.Ethereum)
	for addr, f := range s.Senders.All() {
		if f.Received.Less(f.Unswept) {
			return fmt.Errorf("sender %s: %s not swept of %s received", addr, f.Unswept, f.Received)
		}
		unswept[native.ID] = storage.Must(fixed.Add(unswept[native.ID], f.Unswept))
		if s.fromVault(addr) || f.Open > 0 || f.GasOpen > 0 {
			continue
		}
		var c fixed.Calc
		in, out := c.Add(c.Add(f.Gas, f.Received), f.Due), c.Add(c.Add(f.Spent, f.Float), f.Unswept)
		if c.Err() != nil || in != out {
			return fmt.Errorf("sender %s: %s came in, %s went out or is there", addr, in, out)
		}
	}
	for id, p := range s.Pools.All() {
		if p.Unswept != unswept[id] {
			return fmt.Errorf("pool %s: %s not swept, at its addresses %s", id, p.Unswept, unswept[id])
		}
	}
	return nil
}

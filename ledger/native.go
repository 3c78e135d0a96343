package ledger

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// NativeReceived is what a deposit address had received in all at a final height,
// when its balance there was this. Every member that has applied what is final there
// says the same.
func (s *State) NativeReceived(addr string, height uint64, balance fixed.Int) (fixed.Int, NativeWord) {
	w := s.Watched.at(Ethereum + "/" + addr)
	native, listed := s.Native(Ethereum)
	if !listed || !s.Pools.has(native.ID) || w.Account == "" {
		return fixed.Int{}, NativeNothing
	}
	from := s.Senders.at(addr)
	if !from.IsSettled(height) {
		return fixed.Int{}, NativeLater
	}
	var c fixed.Calc
	all := c.Add(balance, from.Spent)
	if c.Err() != nil || all.Less(from.Gas) {
		return fixed.Int{}, NativeNothing
	}
	total := c.Sub(all, from.Gas)
	if !from.Received.Less(total) {
		return total, NativeNothing
	}
	if !s.worthSweep(must(fixed.Sub(total, from.Received)), from) {
		return total, NativeSmall
	}
	return total, NativeMore
}

// worthSweep: what would lie at an address is worth as many sweeps as the parameters
// say. Less waits there until more comes: nothing forgets it.
func (s *State) worthSweep(more fixed.Int, from Sender) bool {
	cost, code := s.gasCost(Ethereum, transferGas)
	if code != OK {
		return false
	}
	var c fixed.Calc
	least, have := c.Mul(cost, s.sweepMultiple()), c.Add(from.Unswept, more)
	return c.Err() == nil && !have.Less(least)
}

// nativeInflow counts what a deposit address received since it was last counted.
// f.Amount is all that it ever did. DUPLICATE_INFLOW: no more than was counted.
// BELOW_MIN: not worth a sweep yet. HALTED: transactions of ours are under way.
func (x *execution) nativeInflow(m MemberID, w Watch, f InflowFact) Code {
	s := x.s
	from := s.Senders.at(f.Address)
	switch {
	case f.ID != NativeID(f.Address, f.Height):
		return Malformed
	case s.Counted(f.ID) || !from.Received.Less(f.Amount):
		return DuplicateInflow
	case !from.IsSettled(f.Height):
		return Halted
	}
	more := must(fixed.Sub(f.Amount, from.Received))
	if !s.worthSweep(more, from) {
		return BelowMin
	}
	if !x.committee().CountFact(m, KindInflow, f, s.Epoch().Q()) {
		return OK
	}
	defer x.moves(f.Chain, f.Height)()
	charge := s.nativeCharge(from)
	more, from = must(fixed.Sub(more, charge)), from.Receive(charge)
	from.Received, from.Unswept = f.Amount, must(fixed.Add(from.Unswept, more))
	s.Senders.put(from.Address, from)
	p := s.Pools.at(f.Asset)
	p.Unswept = must(fixed.Add(p.Unswept, more))
	s.Pools.put(f.Asset, p)
	key := f.Address + "/" + f.Asset
	s.Waiting.put(key, append(slices.Clone(s.Waiting.at(key)), f.ID))
	s.sweepDue(key)
	x.credit(Inflow{
		ID: f.ID, Chain: f.Chain, Asset: f.Asset, Address: f.Address, Account: w.Account,
		Purpose: w.Purpose, Amount: more, Fee: charge, Height: f.Height, Millis: s.Millis,
	})
	return OK
}

// planNativeSweep plans the way into the hot address for coin that is credited.
func (x *execution) planNativeSweep(key string, ids []string) Code {
	s := x.s
	first := s.Inflows.at(ids[0])
	from := s.Senders.at(first.Address)
	hot, ok := s.Vault(Ethereum, address.RoleHot)
	switch {
	case s.HaltOf(first.Asset) != "" || !ok:
		return Halted
	case from.Open > 0 || from.GasOpen > 0:
		return OutflowCap // one sweep of an address at a time
	case !s.worthSweep(fixed.Int{}, from) && (s.Version < 3 || !s.sweepPrepaid(from)):
		return BelowMin // gas became dearer
	}
	x.newOutflow(Outflow{
		Kind: OutflowSweep, Asset: first.Asset, Gross: from.Unswept, To: hot.Address, From: first.Address, Carries: ids,
	})
	s.Waiting.delete(key)
	from.Open++
	s.Senders.put(from.Address, from)
	return OK
}

// nativeSpent books what a final transaction took of the native coin at its sender:
// fee, and value if it paid.
func (x *execution) nativeSpent(o Outflow, from Sender, value, fee fixed.Int, height uint64) Sender {
	s := x.s
	used := must(fixed.Add(value, fee))
	a, _ := s.Asset(o.Asset)
	if s.fromVault(from.Address) {
		if o.OwnCoin(a) {
			return from // out of the pool's coin: its book bears the gas (see settle)
		}
		return from.Spend(used)
	}
	from.Spent, from.Settled = must(fixed.Add(from.Spent, used)), max(from.Settled, height)
	if !a.IsNative() {
		return from.Spend(used)
	}
	// Of what the pool loses here the value arrives at the hot address, and the rest
	// the float there makes good. Beyond the pool's coin it is gas that was sent.
	took := core.Lesser(used, from.Unswept)
	from.Unswept = must(fixed.Sub(from.Unswept, took))
	from = from.Spend(must(fixed.Sub(used, took)))
	p := s.Pools.at(o.Asset)
	p.Unswept = must(fixed.Sub(p.Unswept, took))
	s.Pools.put(o.Asset, p)
	hot, _ := s.Vault(Ethereum, address.RoleHot)
	float := s.Senders.at(hot.Address).Spend(must(fixed.Sub(took, value)))
	// Gas that was paid for and not needed is too little for a sweep of its own, and while
	// it is the pool's, whoever supplied all of a pool cannot withdraw it. The float buys it.
	if left := from.Unswept; s.Version >= 2 && !value.IsZero() && !float.Float.Less(left) {
		p = s.Pools.at(o.Asset)
		p.Unswept = must(fixed.Sub(p.Unswept, left))
		s.Pools.put(o.Asset, p)
		from, float = from.Receive(left), float.Spend(left)
		from.Unswept = fixed.Int{}
	}
	s.Senders.put(hot.Address, float)
	return from
}

// sendGas has the gas address send a deposit address what a sweep costs. With a gas limit of 0
// members estimate the transfer first.
func (x *execution) sendGas(to string, wei fixed.Int, limit uint64) uint64 {
	s := x.s
	native, _ := s.Native(Ethereum)
	o := x.newOutflow(Outflow{Kind: OutflowGas, Asset: native.ID, Gross: wei, To: to, Gas: limit})
	from := s.Senders.at(to)
	from.GasOpen++
	s.Senders.put(to, from)
	return o.ID
}

// gasFinal notes that gas has arrived for good.
func (x *execution) gasFinal(o Outflow, height uint64) {
	to := x.s.Senders.at(o.To)
	to.GasOpen--
	to.Gas, to.Settled = must(fixed.Add(to.Gas, o.Net)), max(to.Settled, height)
	x.s.Senders.put(o.To, to)
}

// nativeFree is the pool's native coin at the hot address that no transaction under
// way may take: what the books have, less what is not swept yet.
func (s *State) nativeFree(a AssetParam) fixed.Int {
	var c fixed.Calc
	p, ok := s.Pools.get(a.ID)
	hot, has := s.Vault(Ethereum, address.RoleHot)
	if !ok || !has {
		return fixed.Int{}
	}
	have := c.Add(c.Add(p.Cash, p.Reserved), p.Suspended)
	gone := c.Add(c.Add(p.Missing, p.Unswept), s.Senders.at(hot.Address).Due)
	for id := range s.Live.all() {
		b := s.Batches.at(id)
		if b.Kind == BatchPay && b.Chain == a.Chain && s.Outflows.at(b.Outflows[0]).OwnCoin(a) {
			gone = c.Add(gone, s.mostTaken(b, a))
		}
	}
	if c.Err() != nil {
		panic("native coin at the hot address: " + c.Err().Error())
	}
	return must(fixed.Sub(have, core.Lesser(have, gone)))
}

// mostTaken is the most that any transaction of a batch takes of an asset.
func (s *State) mostTaken(b Batch, a AssetParam) (most fixed.Int) {
	for _, at := range b.Attempts {
		if t := s.taken(at, a); most.Less(t) {
			most = t
		}
	}
	return most
}

// checkNative: the wei of every deposit address is accounted for, and a pool's
// unswept coin is what lies at them.
func (s *State) checkNative() error {
	unswept := map[string]fixed.Int{}
	native, _ := s.Native(Ethereum)
	for addr, f := range s.Senders.All() {
		if f.Received.Less(f.Unswept) {
			return fmt.Errorf("sender %s: %s not swept of %s received", addr, f.Unswept, f.Received)
		}
		unswept[native.ID] = must(fixed.Add(unswept[native.ID], f.Unswept))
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

package payouts

import (
	"cmp"
	"fmt"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// NativeReceived returns the total ether that a deposit address had received by a final height, given its
// balance at that height. All members that have applied the facts up to that height compute the same result.
// While a sweep or its gas is under way, the result is a lower bound, and the remainder is counted later.
func (s *State) NativeReceived(chain, addr string, height uint64, balance fixed.Int) (fixed.Int, custody.NativeWord) {
	w := s.Watched.At(chain + "/" + addr)
	native, listed := s.Native(chain)
	if !listed || !s.Pools.Has(native.ID) || w.Account == "" {
		return fixed.Int{}, custody.NativeNothing
	}
	from := s.Custody.SenderOn(chain, addr)
	settled := from.IsSettled(height)
	if !settled && (!s.Has(core.EtherDuringSweeps) || height < from.Settled || from.Returned == returnOpen && !s.Has(core.EtherDuringReturns)) {
		return fixed.Int{}, custody.NativeLater
	}
	all, err := fixed.Add(balance, from.Spent)
	if err != nil {
		return fixed.Int{}, custody.NativeNothing
	}
	total := minus(all, from.Gas)
	if !settled && from.Received.Less(total) {
		total = minus(total, s.gasUnderWay(chain, addr, height))
	}
	switch more := minus(total, from.Received); {
	case !more.IsZero() && s.WorthCounting(chain, more, from):
		return total, custody.NativeMore
	case !settled:
		return fixed.Int{}, custody.NativeLater
	case more.IsZero():
		return total, custody.NativeNothing
	}
	return total, custody.NativeSmall
}

// gasUnderWay returns the most that open transactions can have added to an address's balance at a final height.
// If its own transaction is mined by then, the final fact is seconds away, and no balance counts before that.
func (s *State) gasUnderWay(chain, addr string, height uint64) (wei fixed.Int) {
	for _, open := range []*storage.Table[uint64, uint64]{s.Live, s.OnHold} {
		for id := range open.All() {
			b := s.Batches.Row(id)
			if b.Chain != chain {
				continue
			}
			if o := s.Outflows.Row(b.Outflows[0]); o.Kind == core.OutflowGas && o.To == addr {
				wei = plus(wei, o.Net)
			} else if o.From == addr && !b.Done && b.Spent != nil && b.Spent.Height <= height {
				return fixed.Max
			}
		}
	}
	return wei
}

// WorthCounting reports whether more ether at an address is credited now. It must be worth twice its charge, and
// worth a sweep unless it is the remainder of a deposit. A deposit is not split below the pool's minimum.
func (s *State) WorthCounting(chain string, more fixed.Int, from custody.Sender) bool {
	if !s.Has(core.EtherDuringSweeps) {
		return s.WorthSweep(chain, more, from)
	}
	native, _ := s.Native(chain)
	charge := s.NativeCharge(chain, from)
	if _, fresh := s.FreshRate(chain); !fresh || more.Less(times(2, charge)) {
		return false
	}
	return from.Partial || s.WorthSweep(chain, more, from) && (from.GasOpen == 0 || !minus(more, charge).Less(s.Pools.At(native.ID).Param.MinSupply))
}

// WaitingEther returns the ether at a deposit address that no sweep carries yet.
func (s *State) WaitingEther(addr, asset string) (credited, uncredited fixed.Int) {
	for _, id := range s.Waiting.At(addr + "/" + asset) {
		if in := s.Inflows.At(id); in.Incoming() {
			uncredited = plus(uncredited, in.Amount)
		} else {
			credited = plus(credited, in.Amount)
		}
	}
	return credited, uncredited
}

// WorthSweep reports whether the ether at an address, plus more, is worth SweepMultiple times the
// cost of a sweep. A smaller amount waits at the address until more arrives.
func (s *State) WorthSweep(chain string, more fixed.Int, from custody.Sender) bool {
	cost, code := s.gasCost(chain, TransferGas)
	if code != core.OK {
		return false
	}
	var c fixed.Calc
	least, have := c.Add(c.Mul(cost, s.sweepMultiple()), s.Overdraft(from)), c.Add(c.Add(from.Unswept, from.Uncredited), more)
	return c.Err() == nil && !have.Less(least)
}

// nativeFree returns the pool's ether that the hot vault can pay out: the ledger's balance, less
// what is not swept or moved yet and what open transactions may spend.
func (s *State) nativeFree(a core.AssetParam) fixed.Int {
	var c fixed.Calc
	p, ok := s.Pools.Get(a.ID)
	hot, has := s.Custody.Vault(a.Chain, address.RoleHot)
	if !ok || !has {
		return fixed.Int{}
	}
	have := c.Add(c.Add(p.Cash, p.Reserved), p.Suspended)
	gone := c.Add(c.Add(p.Missing, p.Unswept), s.Senders.At(hot.Address).Due)
	gone = c.Add(gone, s.atRetiredVaults(a))
	for id := range s.Live.All() {
		b := s.Batches.At(id)
		if b.Kind == batches.BatchPay && b.Chain == a.Chain && s.Outflows.At(b.Outflows[0]).OwnCoin(a) && !s.Custody.Retired(b.Key) {
			gone = c.Add(gone, s.MostTaken(b, a))
		}
	}
	if c.Err() != nil {
		panic("native coin at the hot address: " + c.Err().Error())
	}
	return storage.Must(fixed.Sub(have, core.Lesser(have, gone)))
}

// etherFor returns the ether that a payout may use. An account cannot take out ether that still waits behind another
// transaction at its own address, or one stuck sweep would let it trap all of the pool's ether there. Less than
// 1% of the payout is ignored, so that a gift of dust cannot delay it.
func (s *State) etherFor(o core.Outflow, a core.AssetParam) fixed.Int {
	if !s.Has(core.EtherDuringSweeps) || times(100, s.Pools.Row(a.ID).Unswept).Less(o.Gross) {
		return s.nativeFree(a)
	}
	var behind fixed.Int
	for _, purpose := range []core.Purpose{core.PurposeSupply, core.PurposeRepay} {
		for _, w := range s.Custody.AddressesOf(o.Account, a.Chain, purpose) {
			if from := s.Custody.SenderOn(a.Chain, w.Address); from.Open+from.GasOpen > 0 {
				waiting, _ := s.WaitingEther(w.Address, a.ID)
				behind = plus(behind, waiting)
			}
		}
	}
	if behind = minus(behind, s.Lending.SuppliedIn(o.Account, a.ID)); times(100, behind).Less(o.Gross) {
		return s.nativeFree(a)
	}
	return minus(o.Gross, behind).Min(s.nativeFree(a))
}

// CheckNative verifies that the wei of every deposit address is accounted for, and that the pool's
// unswept amount equals the sum over those addresses.
func (s *State) CheckNative() error {
	unswept := map[string]fixed.Int{}
	for addr, f := range s.Senders.All() {
		native, _ := s.Native(cmp.Or(f.Network, core.Ethereum))
		if f.Received.Less(f.Unswept) {
			return fmt.Errorf("sender %s: %s not swept of %s received", addr, f.Unswept, f.Received)
		}
		unswept[native.ID] = storage.Must(fixed.Add(unswept[native.ID], f.Unswept))
		if s.fromVault(addr) || f.Open > 0 || f.GasOpen > 0 {
			continue
		}
		var c fixed.Calc
		in, out := c.Add(c.Add(f.Gas, f.Received), f.Due), c.Add(c.Add(f.Spent, f.Float), c.Add(f.Unswept, f.Uncredited))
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

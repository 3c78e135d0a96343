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
func (s *State) NativeReceived(chain, addr string, height uint64, balance fixed.Int) (fixed.Int, custody.NativeWord) {
	w := s.Watched.At(chain + "/" + addr)
	native, listed := s.Native(chain)
	if !listed || !s.Pools.Has(native.ID) || w.Account == "" {
		return fixed.Int{}, custody.NativeNothing
	}
	from := s.Custody.SenderOn(chain, addr)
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
	if !s.WorthSweep(chain, storage.Must(fixed.Sub(total, from.Received)), from) {
		return total, custody.NativeSmall
	}
	return total, custody.NativeMore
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

package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// refillSeconds is the time between two comparisons of the floats, which walk all open transactions.
const refillSeconds = 60

// newAccountGas is enough for a transfer that creates its recipient's account, which some forks charge
// for. A vault that has never sent a transaction may not exist yet.
const newAccountGas = 300_000

// refillGasVault sends ether from the hot vault's float to the gas vault once that has less than half
// as much. The hot vault pays for the transfer, so an empty gas vault can be refilled.
//
// The transfer is planned at once or not at all. It never waits in the queue, where a key rotation
// or a gas spike would make its addresses or its amount wrong.
func (x *Execution) refillGasVault(network string) {
	s := x.State
	ether, listed := s.Native(network)
	from, _ := s.Custody.Vault(network, address.RoleHot)
	to, _ := s.Custody.Vault(network, address.RoleGas)
	hot, gas := s.Senders.At(from.Address), s.Senders.At(to.Address)
	if !listed || !gas.Booked || gas.GasOpen > 0 {
		return
	}
	limit := uint64(TransferGas)
	if gas.Next == 0 {
		limit = newAccountGas
	}
	hotCommitted, _ := s.EthereumSlot(network, hot.Address, 0)
	gasCommitted, _ := s.EthereumSlot(network, gas.Address, 0)
	spare, left := minus(hot.Float, hotCommitted), minus(gas.Float, gasCommitted)
	for _, w := range s.Custody.RetiredVaults(network, address.RoleGas) {
		left = plus(left, s.Senders.At(w.Address).Float) // It is about to move.
	}
	chain, _ := s.Chain(network)
	wei := storage.Must(fixed.DivFloor(minus(spare, left), fixed.New(2))).Min(minus(chain.Float, left))
	least, code := s.gasCost(network, limit)
	if code != core.OK || wei.Less(times(2, least)) || !plus(left, left).Less(spare) {
		return
	}
	x.try(func(x *Execution) core.Code {
		gas.GasOpen++
		x.State.Senders.Put(to.Address, gas)
		return x.plan(x.NewOutflow(core.Outflow{Kind: core.OutflowGas, Asset: ether.ID, Gross: wei, From: from.Address, To: to.Address, Gas: limit}))
	})
}

// dropGas gives up a gas transfer that is queued or proven unpaid.
func (x *Execution) dropGas(o core.Outflow) {
	s := x.State
	to := s.Custody.SenderOn(s.chainOf(o), o.To)
	to.GasOpen--
	s.Senders.Store(to)
	s.sweepEnded(x.Move(o, core.Refunded))
}

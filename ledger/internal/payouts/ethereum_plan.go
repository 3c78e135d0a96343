package payouts

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Ethereum (spec: outflows §4, §7).

const TransferGas = 21_000

// maxEthereumOpen bounds the transactions of a vault on Ethereum that are not final. Only
// MaxSenderInFlight of them may be unmined, which is the number that nodes keep for one sender.
const maxEthereumOpen = 256

// wideEthereumOpen replaces maxEthereumOpen from protocol version 6 on. It exceeds what a vault can get mined until
// finality: 16 transactions in every second block are 760 in 19 minutes.
const wideEthereumOpen = 1024

// erc20Transfer is the selector of transfer(address,uint256).
var erc20Transfer = []byte{0xa9, 0x05, 0x9c, 0xbb}

func (ethereumPlanner) plan(x *Execution, o core.Outflow, a core.AssetParam) core.Code {
	s := x.State
	rate, ok := s.FreshRate(a.Chain)
	if !ok || !core.IsEVM(a.Chain) {
		return core.Halted
	}
	c, _ := s.Chain(a.Chain)
	gas, known := s.gasOf(o, a)
	terms := s.termsAt(a.Chain, rate.Tip+2*rate.Rate)
	if terms.feeCap > c.MaxRate {
		return core.FeeTooHigh
	}
	terms.feeCap = min(terms.feeCap, s.feeCapLimit(a.Chain, false))
	from, ok := s.Custody.SenderOf(o)
	if !ok {
		return core.Halted
	}
	sender := s.Custody.SenderOn(a.Chain, from.Address)
	fee := fixed.Int{}
	switch o.Kind {
	case core.OutflowReturn:
		return x.planReturn(o, from, rate, terms)
	case core.OutflowSweep:
		if s.sweepPaysItself(a, o.From) {
			if fee = terms.cost(gas); terms.extra != 0 {
				fee = plus(fee, sender.Due) // An earlier data fee has exceeded the address's gas.
			}
			if s.Version >= 2 { // Gas left over from earlier sweeps is used first.
				fee = storage.Must(fixed.Sub(fee, core.Lesser(fee, sender.Float)))
			}
			if !fee.Less(o.Gross) {
				return core.FeeTooHigh
			}
			break
		}
		// The gas that was sent to the address limits the fee cap.
		if terms = terms.within(gas, s.gasOfSweep(o, sender)); terms.feeCap < rate.Rate+1 {
			return core.FeeTooHigh
		}
	case core.OutflowGas:
		if s.backsOff(o) {
			return core.Halted
		}
	case core.OutflowMove:
		if !known {
			return core.GasUnknown // No gas is sent for a token that cannot move.
		}
		var code core.Code
		if fee, code = moveFee(o, a, terms.cost(gas)); code != core.OK {
			return code
		}
	default:
		var code core.Code
		if fee, code = s.FeeIn(a, terms.cost(s.chargedGas(a, gas))); code != core.OK {
			return code
		}
		if o.MaxFee.Less(fee) || !fee.Less(o.Gross) {
			return core.FeeTooHigh
		}
	}
	if o.Kind != core.OutflowSweep {
		cost, have := terms.cost(gas), sender.Float
		switch {
		case o.OwnCoin(a):
			cost, have = o.Gross, s.etherFor(o, a) // The gross amount includes the gas.
		case o.Kind == core.OutflowMove:
			native, _ := s.Native(a.Chain)
			if have = s.vaultBalance(from.Address, native); a.Token == "" {
				cost = o.Gross
			}
		case a.IsNative():
			cost = storage.Must(fixed.Add(cost, o.Gross))
		}
		committed, free := s.EthereumSlot(a.Chain, from.Address, gas)
		if !o.OwnCoin(a) {
			cost = storage.Must(fixed.Add(cost, committed))
		}
		if have.Less(cost) {
			return core.NoLiquidity
		}
		if !free {
			return core.OutflowCap
		}
		sender.Open++
		s.Senders.Store(sender)
	}
	if !known {
		return core.GasUnknown
	}
	s.Gas.Delete(GasKey(o.ID))
	net := storage.Must(fixed.Sub(o.Gross, fee))
	tx := s.nextTransaction(from)
	tx.To, tx.Value = o.To, net
	terms.applyTo(&tx, gas, rate.Tip)
	if a.Token != "" {
		to := storage.Must(address.ParseEthereum(o.To))
		tx.To, tx.Value, tx.Data = a.Token, fixed.Int{}, transferData(to, net)
	}
	x.openBatch(from, o, fee, batches.AttemptFirst, tx)
	return core.OK
}

// nextTransaction takes the next nonce of an address, and returns a transaction with it.
func (s *State) nextTransaction(from custody.Watch) batches.EthereumTx {
	c, _ := s.Chain(from.Chain)
	sender := s.Custody.SenderOn(from.Chain, from.Address)
	tx := batches.EthereumTx{ChainID: storage.Must(ChainID(c)), From: from.Address, Pub: from.Pub, Path: from.Path, Sequence: sender.Next}
	sender.Next++
	s.Senders.Store(sender)
	return tx
}

// openBatch creates the batch of an outflow, with its first transaction.
func (x *Execution) openBatch(from custody.Watch, o core.Outflow, fee fixed.Int, kind batches.AttemptKind, tx batches.EthereumTx) {
	b := x.NewBatch(from.Chain, tx.Anchor(from.Chain), from, []core.Outflow{o}, []fixed.Int{fee})
	if kind == batches.AttemptCancel {
		x.Move(x.State.Outflows.At(o.ID), core.Cancelling)
	}
	x.committee().OpenAttempt(b, batches.Attempt{Kind: kind, Ethereum: &tx, FloatPays: x.State.Has(core.GasWindow)})
}

// chargedGas is the part of a payout's gas limit that its owner pays for. From protocol version 4 on, a
// token pays for the estimate without its room: the fee cap is twice the base fee, which is margin
// enough for the float. Ether pays its own gas, and must cover the whole limit.
func (s *State) chargedGas(a core.AssetParam, limit uint64) uint64 {
	if a.Token == "" || !s.Has(core.MarketFees) {
		return limit
	}
	return limit - limit/5
}

// planFailed deals with fees that have risen beyond the chain's limit or beyond a sweep's gas.
func (ethereumPlanner) planFailed(x *Execution, _ *queueTurn, o core.Outflow, code core.Code, _ bool) bool {
	if o.Kind == core.OutflowMove && code == core.NoLiquidity {
		a, _ := x.State.Asset(o.Asset)
		x.fuelMove(o, a)
		return true
	}
	if s := x.State; o.Kind == core.OutflowGas && s.backsOff(o) && !s.fromVault(o.To) && s.Custody.SenderOn(s.chainOf(o), o.To).Open == 0 {
		x.dropGas(o) // Nothing waits for it any more.
		return true
	}
	if code != core.FeeTooHigh {
		return false
	}
	switch a, _ := x.State.Asset(o.Asset); {
	case o.Kind == core.OutflowReturn:
		x.expireReturn(o)
		return true
	case x.State.aboveMaxRate(a.Chain):
		if x.State.Has(core.MarketFees) && !x.State.Has(core.GasWindow) {
			x.releaseAddress(o)
		}
		return true // Nothing is planned on the chain, whatever its owner signed.
	case o.Kind == core.OutflowSweep:
		x.refuelSweep(o, a)
		return true
	}
	return false
}

// aboveMaxRate reports whether Ethereum's fees exceed the most that the cluster ever pays.
func (s *State) aboveMaxRate(chain string) bool {
	c, _ := s.Chain(chain)
	r := s.Rates.At(chain)
	return r.Tip+2*r.Rate > c.MaxRate
}

func (ethereumPlanner) shortage(s *State, o core.Outflow, a core.AssetParam) PlanWait {
	if o.OwnCoin(a) {
		return PlanWait{Code: core.NoLiquidity, Asset: a.ID, Have: s.etherFor(o, a), Need: o.Gross, Unswept: s.Pools.At(a.ID).Unswept}
	}
	native, _ := s.Native(a.Chain)
	from, _ := s.Custody.SenderOf(o)
	need, _ := s.gasCost(a.Chain, max(a.Gas, TransferGas)) // Without a fee rate, the plan would have failed earlier.
	return PlanWait{Code: core.NoLiquidity, Asset: native.ID, Have: s.Custody.SenderOn(a.Chain, from.Address).Float, Need: need}
}

// gasOf returns the gas limit for an outflow's plan. If members have yet to estimate it, gasOf
// returns false and the minimum that any transaction needs.
func (s *State) gasOf(o core.Outflow, a core.AssetParam) (uint64, bool) {
	switch {
	case s.Version < 2 && a.Token != "":
		return a.Gas, true
	case s.Version < 2:
		return TransferGas, true
	case o.Gas != 0:
		return o.Gas, true
	}
	return s.estimated(GasKey(o.ID))
}

func transferData(to [20]byte, amount fixed.Int) []byte {
	b := append(slices.Clone(erc20Transfer), make([]byte, 64)...)
	copy(b[4+12:], to[:])
	raw := amount.Bytes()
	copy(b[4+64-len(raw):], raw)
	return b
}

// transferred returns the amount in call data that transferData produced.
func transferred(data []byte) fixed.Int {
	const size = 4 + 64
	if len(data) != size {
		return fixed.Int{}
	}
	return storage.Must(fixed.FromBytes(bytes.TrimLeft(data[4+32:], "\x00")))
}

func ChainID(c core.ChainParam) (uint64, error) {
	var id uint64
	_, err := fmt.Sscanf(c.CAIP2, "eip155:%d", &id)
	return id, err
}

func (ethereumPlanner) quote(s *State, a core.AssetParam, _ string, _ fixed.Int) (fee, suggested fixed.Int, code core.Code) {
	gas := uint64(TransferGas)
	if a.Token != "" {
		gas = a.Gas
	}
	fee, suggested, code = s.quoteGas(a, gas)
	if a.Token == "" && s.Version >= 2 {
		_, suggested, code = s.quoteGas(a, unknownGas)
	}
	return fee, suggested, code
}

// unknownGas is the gas assumed without an estimate. With quoteRoom, it suffices to pay a new
// account or a contract wallet.
const unknownGas = 100_000

func (s *State) quoteGas(a core.AssetParam, gas uint64) (fee, suggested fixed.Int, code core.Code) {
	c, _ := s.Chain(a.Chain)
	cost, code := s.gasCost(a.Chain, gas)
	if code != core.OK {
		return fixed.Int{}, fixed.Int{}, code
	}
	if fee, code = s.FeeIn(a, cost); code != core.OK {
		return fixed.Int{}, fixed.Int{}, code
	}
	if rate, _ := s.FreshRate(a.Chain); quoteRoom*(rate.Tip+2*rate.Rate) < c.MaxRate {
		return fee, storage.Must(fixed.Mul(fee, fixed.New(quoteRoom))), core.OK
	}
	suggested, code = s.FeeIn(a, s.termsAt(a.Chain, c.MaxRate).cost(gas))
	return fee, suggested, code
}

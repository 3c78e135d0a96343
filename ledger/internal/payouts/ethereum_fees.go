package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// A rollup also charges for publishing a transaction on Ethereum. The OP Stack takes that fee beside the gas, and
// no transaction can limit it. Arbitrum takes it as further gas, whose amount moves with Ethereum's price.
//
// Members report this fee with the fee rate, and not with each estimate. The cluster's transactions differ by
// at most 68 bytes, so one figure serves them all, including cancels, bumps, quotes and sweeps of ether, for
// which there is no estimate. Estimates cover only the execution, and every plan adds twice the figure.

const (
	// maxDataGas keeps a transaction with its reserve below the 2²⁴ gas that signers accept.
	maxDataGas = 4_000_000
	// maxDataWei is more than one ether, and leaves room for the arithmetic.
	maxDataWei = 1 << 60
)

// MostData returns the highest FeeReport.Data that counts on a chain. It is 0 if the chain has no data fee.
func MostData(c core.ChainParam) uint64 {
	switch c.Kind {
	case address.KindOP:
		return maxDataWei
	case address.KindNitro:
		return maxDataGas
	}
	return 0
}

// feeTerms bound the cost of a transaction. The fields are those of batches.EthereumTx.
type feeTerms struct{ feeCap, extra, dataGas uint64 }

// termsAt returns the terms of a transaction with a fee cap, at the chain's agreed data fee.
func (s *State) termsAt(chain string, feeCap uint64) feeTerms {
	reserve := 2 * s.Rates.At(chain).Data
	if c, _ := s.Chain(chain); c.Kind == address.KindNitro {
		return feeTerms{feeCap: feeCap, dataGas: reserve}
	}
	return feeTerms{feeCap: feeCap, extra: reserve}
}

// cost returns the wei that are reserved for a transaction whose execution may use an amount of gas.
func (t feeTerms) cost(gas uint64) fixed.Int {
	return plus(plus(gasAt(gas, t.feeCap), gasAt(t.dataGas, t.feeCap)), fixed.New(t.extra))
}

// within lowers the terms to what a deposit address can pay with the gas that was sent to it. The margin of the
// data fee shrinks first, to a quarter, so that a small rise does not need another gas transfer.
func (t feeTerms) within(gas uint64, funds fixed.Int) feeTerms {
	if funds.Less(t.cost(gas)) {
		t.extra, t.dataGas = t.extra-t.extra/8*3, t.dataGas-t.dataGas/8*3
	}
	left, _ := minus(funds, fixed.New(t.extra)).Uint64()
	t.feeCap = min(t.feeCap, left/(gas+t.dataGas))
	return t
}

// applyTo sets the fee fields of a transaction whose execution may use an amount of gas.
func (t feeTerms) applyTo(tx *batches.EthereumTx, gas, tip uint64) {
	tx.Gas, tx.DataGas, tx.Extra = gas+t.dataGas, t.dataGas, t.extra
	tx.FeeCap, tx.Tip = t.feeCap, min(tip, t.feeCap)
}

func gasAt(gas, price uint64) fixed.Int { return times(price, fixed.New(gas)) }

func times(n uint64, amount fixed.Int) fixed.Int {
	return storage.Must(fixed.Mul(fixed.New(n), amount))
}

// gasCost returns the cost of one transaction at the current fees, in wei.
func (s *State) gasCost(chain string, gas uint64) (fixed.Int, core.Code) {
	r, ok := s.FreshRate(chain)
	if !ok {
		return fixed.Int{}, core.Halted
	}
	return s.termsAt(chain, r.Tip+2*r.Rate).cost(gas), core.OK
}

// TransferCost returns the cost of a plain transfer at the current fees, or zero if they are not known.
func (s *State) TransferCost(chain string) fixed.Int {
	cost, _ := s.gasCost(chain, TransferGas)
	return cost
}

// UncappedFees returns how much more than its plan an open transaction may have taken of an asset. On the OP
// Stack that has no bound, so the operators' float, which bears it, stands for one. A solvency check may then
// come before the final fact without halting the network.
func (s *State) UncappedFees(a core.AssetParam) fixed.Int {
	if c, _ := s.Chain(a.Chain); c.Kind == address.KindOP && a.Token == "" {
		return c.Float
	}
	return fixed.Int{}
}

// Overdraft returns what data fees on the OP Stack have taken from a deposit address beyond its gas. They have
// taken it from the ether that was deposited there, and the address's next sweep has a float make up for it.
func (s *State) Overdraft(from custody.Sender) fixed.Int {
	if c, _ := s.Chain(from.Network); c.Kind == address.KindOP {
		return from.Due
	}
	return fixed.Int{}
}

// Stalled reports whether the finalized height of a further EVM network has stood still for its OutageMillis.
func (s *State) Stalled(chain string) bool {
	if !address.IsFurtherNetwork(chain) {
		return false
	}
	c, _ := s.Chain(chain)
	tip, known := s.Tips.Get(chain)
	return known && s.Millis-tip.Millis > c.OutageMillis()
}

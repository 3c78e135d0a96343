package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// From protocol version 3 on, depositors pay what their sweeps take from the operators' floats
// (spec: outflows §8.7). Otherwise small deposits to new addresses would empty a float at no
// cost, after which no repayment on that chain could be credited.
//
// The charge for a native coin stays in the float. The charge for a token goes to the pool's
// treasury, like the fee of a token payout. From protocol version 4 on, it is sold to refill the
// float (float_offer.go).

// sweepCost is the cost of sweeping an address at the current fee rate and prices.
type sweepCost struct {
	estimated bool // by members; otherwise the figures are the least that a sweep can cost

	Gas        uint64    // Ethereum: the gas limit of the sweep; numbered chains: its whole fee
	FundingGas uint64    // Ethereum: the gas limit of the transfer that brings the sweep its gas
	funding    fixed.Int // wei that this transfer brings; zero if the address has enough
	float      fixed.Int // native base units that the float spends

	// These are in base units of the asset that is swept.
	Charge fixed.Int // what the depositor pays for the float's expense
	Stays  fixed.Int // what does not reach the vault: the ledger's fee on ICP, an account's rent on Solana
	Least  fixed.Int // the smallest amount that is swept
}

// sweepCostAt is the cost of the next sweep of an address by the members' estimates.
func (s *State) sweepCostAt(a core.AssetParam, at string) (sweepCost, core.Code) {
	key := at + "/" + a.ID
	gas, known := s.estimated(key)
	fundingGas := uint64(0)
	switch {
	case a.Numbered() && !known:
		var code core.Code
		if gas, code = s.usualCost(a); code != core.OK {
			return sweepCost{}, code
		}
	case !a.Numbered() && !a.IsNative():
		var funded bool
		fundingGas, funded = s.estimated(key + fundingSuffix)
		known = known && funded
	}
	cost, code := s.SweepCostOf(a, s.Custody.SenderOn(a.Chain, at), gas, fundingGas)
	cost.estimated = known
	return cost, code
}

// ExpectedSweepCost is sweepCostAt, except that without an estimate for a token on Ethereum it
// assumes the gas that the last new address needed, and at least what the asset is listed with.
func (s *State) ExpectedSweepCost(a core.AssetParam, at string) (sweepCost, core.Code) {
	cost, code := s.sweepCostAt(a, at)
	if code != core.OK || cost.estimated || a.Numbered() || a.IsNative() {
		return cost, code
	}
	return s.SweepCostOf(a, custody.Sender{}, max(s.SweepGas.At(a.ID), a.Gas+TransferGas)-TransferGas, TransferGas)
}

func (s *State) SweepCostOf(a core.AssetParam, from custody.Sender, gas, fundingGas uint64) (sweepCost, core.Code) {
	cost := sweepCost{Gas: gas, FundingGas: fundingGas}
	var c fixed.Calc
	whole := fixed.New(gas) // native base units for an address that holds no gas
	switch chain := address.FamilyOf(a.Chain); {
	case core.IsEVM(a.Chain):
		sweep, code := s.gasCost(a.Chain, gas)
		if code != core.OK {
			return cost, code
		}
		var transfer fixed.Int
		if fundingGas != 0 {
			transfer, _ = s.gasCost(a.Chain, fundingGas)
		}
		whole = c.Add(sweep, transfer)
		if from.Float.Less(sweep) {
			cost.funding = c.Add(c.Sub(sweep, from.Float), s.Overdraft(from))
			cost.float = c.Add(cost.funding, transfer)
		}
	case !chain.Float:
		cost.Stays = whole
		cost.Least = c.Mul(whole, s.sweepMultiple())
		return cost, core.CodeOf(&c)
	default:
		cost.float = whole
		if a.Token == "" && from.Received.IsZero() {
			cost.Stays = fixed.New(chain.Keeps)
		}
	}
	least, code := s.FeeIn(a, whole)
	if code != core.OK {
		return cost, code
	}
	cost.Least = c.Mul(c.Add(least, cost.Stays), s.sweepMultiple())
	if cost.Charge, code = s.FeeIn(a, cost.float); code != core.OK {
		return cost, code
	}
	return cost, core.CodeOf(&c)
}

// sweepMultiple returns how many times its cost an amount must be worth to be swept. From protocol version
// 3 on it is at least two, so that something is left after the charge.
func (s *State) sweepMultiple() fixed.Int {
	if s.Version >= 3 {
		return fixed.New(max(s.Params.SweepMultiple, 2))
	}
	return fixed.New(s.Params.SweepMultiple)
}

// SweepFloat returns the balance of the float that pays for a chain's sweeps.
func (s *State) SweepFloat(chain string) fixed.Int {
	role := address.RoleHot
	if core.IsEVM(chain) {
		role = address.RoleGas
	}
	vault, _ := s.Custody.Vault(chain, role)
	return s.Senders.At(vault.Address).Float
}

// sweepFloatOf is SweepFloat for one address, which a retired gas vault may still serve.
func (s *State) sweepFloatOf(chain, at string) fixed.Int {
	if gas, ok := s.Custody.GasVaultFor(chain, at); ok && core.IsEVM(chain) {
		return s.Senders.At(gas.Address).Float
	}
	return s.SweepFloat(chain)
}

// SweepLacksFloat reports whether the float is too small to pay for the next sweep of an address,
// and returns the float's asset, what it holds and what the sweep needs.
func (s *State) SweepLacksFloat(at, asset string) (native string, have, need fixed.Int, short bool) {
	a, _ := s.Asset(asset)
	coin, _ := s.Native(a.Chain)
	cost, code := s.sweepCostAt(a, at)
	have = s.sweepFloatOf(a.Chain, at)
	return coin.ID, have, cost.float, code == core.OK && !a.IsNative() && have.Less(cost.float)
}

// takesFromSweepFloat returns the amount that an open outflow is expected to take from the sweep float.
func (s *State) takesFromSweepFloat(o core.Outflow, a core.AssetParam) fixed.Int {
	switch {
	case o.RefillsGasVault():
	case o.Kind == core.OutflowGas && a.Numbered():
		return o.Gross
	case o.Kind == core.OutflowGas:
		fee, _ := s.gasCost(a.Chain, max(o.Gas, TransferGas)) // without a fee rate nothing is swept anyway
		return storage.Must(fixed.Add(o.Gross, fee))
	case o.Kind == core.OutflowSweep && a.Numbered() && byFloat(a, o):
		return fixed.New(o.Gas)
	}
	return fixed.Int{}
}

// CollectCharge books the charge of a final sweep and returns it. kept is the part that the chain or the
// token has taken from the amount already.
func (x *Execution) CollectCharge(o core.Outflow, kept fixed.Int) fixed.Int {
	s := x.State
	charge := o.Charge.Min(storage.Must(fixed.Sub(o.Gross, kept)))
	switch a, _ := s.Asset(o.Asset); {
	case charge.IsZero():
	case a.Token == "":
		s.Senders.Put(o.To, s.Senders.At(o.To).Receive(charge))
	default:
		s.Lending.Sync()
		x.BookFee(o.Asset, charge, fixed.Int{})
		s.Lending.RefreshRates()
	}
	return charge
}

// DepositFee returns the amount that a deposit to an address is expected to lose on its way to the pool,
// in base units of its asset. The address "" means a new address.
func (s *State) DepositFee(at, asset string) (fixed.Int, core.Code) {
	a, _ := s.Asset(asset)
	if _, swept := plannerOf(a.Chain).(sweeper); !swept {
		return fixed.Int{}, core.OK
	}
	cost, code := s.ExpectedSweepCost(a, at)
	if code != core.OK || s.Version < 3 {
		return cost.Stays, code
	}
	return storage.Must(fixed.Add(cost.Stays, cost.Charge)), core.OK
}

// SweepLeast returns the amount that a deposit address must hold before it is swept, at the
// members' estimate or else at the usual cost. The address "" stands for a new one. Bitcoin
// deposits are not swept, so the result is the smallest coin that is worth spending.
func (s *State) SweepLeast(address, asset string) (fixed.Int, core.Code) {
	a, _ := s.Asset(asset)
	p, swept := plannerOf(a.Chain).(sweeper)
	if !swept {
		return fixed.New(s.Params.MinCoinOn(a.Chain)), core.OK
	}
	if s.Version >= 3 {
		cost, code := s.ExpectedSweepCost(a, address)
		return s.afterReverts(cost.Least, s.Waiting.At(address+"/"+asset)), code
	}
	cost, known := uint64(0), false
	if ids := s.Waiting.At(address + "/" + asset); len(ids) > 0 {
		cost, known = s.estimated(ids[0])
	}
	return p.legacySweepLeast(s, a, address, cost, known)
}

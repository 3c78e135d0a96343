package ledger

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// From rules version 3 on, depositors pay what their sweeps take from the operators' floats
// (spec: outflows §8.7). Otherwise small deposits to new addresses would empty a float at no
// cost, after which no repayment on that chain could be credited.
//
// The charge for a native coin stays in the float. The charge for a token goes to the pool's
// treasury, like the fee of a token payout, and operators refill the float by a vote.

// sweepCost is what the sweep of an address costs at the present fee rate and prices.
type sweepCost struct {
	estimated bool // by members; otherwise the figures are the least that a sweep can cost

	gas        uint64    // Ethereum: the gas limit of the sweep; numbered chains: its whole fee
	fundingGas uint64    // Ethereum: the gas limit of the transfer that brings the sweep its gas
	funding    fixed.Int // wei that this transfer brings; zero if the address has enough
	float      fixed.Int // native base units that the float spends

	// These are in base units of the asset that is swept.
	charge fixed.Int // what the depositor pays for the float's expense
	stays  fixed.Int // what does not reach the vault: the ledger's fee on ICP, an account's rent on Solana
	least  fixed.Int // the smallest amount that is swept
}

// sweepCostAt is the cost of the next sweep of an address by the members' estimates.
func (s *State) sweepCostAt(a AssetParam, at string) (sweepCost, Code) {
	key := at + "/" + a.ID
	gas, known := s.estimated(key)
	fundingGas := uint64(0)
	switch {
	case a.Numbered() && !known:
		var code Code
		if gas, code = s.usualCost(a); code != OK {
			return sweepCost{}, code
		}
	case !a.Numbered() && !a.IsNative():
		var funded bool
		fundingGas, funded = s.estimated(key + fundingSuffix)
		known = known && funded
	}
	cost, code := s.sweepCostOf(a, s.Senders.at(at), gas, fundingGas)
	cost.estimated = known
	return cost, code
}

// expectedSweepCost is sweepCostAt, except that without an estimate for a token on Ethereum it
// assumes the gas that the last new address needed, and at least what the asset is listed with.
func (s *State) expectedSweepCost(a AssetParam, at string) (sweepCost, Code) {
	cost, code := s.sweepCostAt(a, at)
	if code != OK || cost.estimated || a.Numbered() || a.IsNative() {
		return cost, code
	}
	return s.sweepCostOf(a, Sender{}, max(s.SweepGas.at(a.ID), a.Gas+transferGas)-transferGas, transferGas)
}

func (s *State) sweepCostOf(a AssetParam, from Sender, gas, fundingGas uint64) (sweepCost, Code) {
	cost := sweepCost{gas: gas, fundingGas: fundingGas}
	var c fixed.Calc
	whole := fixed.New(gas) // native base units for an address that holds no gas
	switch chain := address.ChainOf(a.Chain); {
	case a.Chain == Ethereum:
		price, code := s.gasCost(Ethereum, 1)
		if code != OK {
			return cost, code
		}
		sweep, transfer := c.Mul(price, fixed.New(gas)), c.Mul(price, fixed.New(fundingGas))
		whole = c.Add(sweep, transfer)
		if from.Float.Less(sweep) {
			cost.funding = c.Sub(sweep, from.Float)
			cost.float = c.Add(cost.funding, transfer)
		}
	case !chain.Float:
		cost.stays = whole
		cost.least = c.Mul(whole, s.sweepMultiple())
		return cost, core.CodeOf(&c)
	default:
		cost.float = whole
		if a.Token == "" && from.Received.IsZero() {
			cost.stays = fixed.New(chain.Keeps)
		}
	}
	least, code := s.feeIn(a, whole)
	if code != OK {
		return cost, code
	}
	cost.least = c.Mul(c.Add(least, cost.stays), s.sweepMultiple())
	if cost.charge, code = s.feeIn(a, cost.float); code != OK {
		return cost, code
	}
	return cost, core.CodeOf(&c)
}

// sweepMultiple is how many times its cost an amount must be worth to be swept. From rules
// version 3 on it is at least two, so that something is left after the charge.
func (s *State) sweepMultiple() fixed.Int {
	if s.Version >= 3 {
		return fixed.New(max(s.Params.SweepMultiple, 2))
	}
	return fixed.New(s.Params.SweepMultiple)
}

// sweepFloat is what the float that pays for a chain's sweeps holds.
func (s *State) sweepFloat(chain string) fixed.Int {
	role := address.RoleHot
	if chain == Ethereum {
		role = address.RoleGas
	}
	vault, _ := s.Vault(chain, role)
	return s.Senders.at(vault.Address).Float
}

// SweepLacksFloat reports whether the float is too small to pay for the next sweep of an address,
// and returns the float's asset, what it holds and what the sweep needs.
func (s *State) SweepLacksFloat(at, asset string) (native string, have, need fixed.Int, short bool) {
	a, _ := s.Asset(asset)
	coin, _ := s.Native(a.Chain)
	cost, code := s.sweepCostAt(a, at)
	have = s.sweepFloat(a.Chain)
	return coin.ID, have, cost.float, code == OK && !a.IsNative() && have.Less(cost.float)
}

// takesFromSweepFloat is what an open outflow is expected to take from that float.
func (s *State) takesFromSweepFloat(o Outflow, a AssetParam) fixed.Int {
	switch {
	case o.Kind == OutflowGas:
		fee, _ := s.gasCost(Ethereum, max(o.Gas, transferGas)) // without a fee rate nothing is swept anyway
		return must(fixed.Add(o.Gross, fee))
	case o.Kind == OutflowSweep && a.Numbered() && byFloat(a, o):
		return fixed.New(o.Gas)
	}
	return fixed.Int{}
}

// nativeCharge is what a deposit of ether pays for its sweep. It stays at the address as gas.
// Ether that joins an earlier deposit which is not swept yet pays nothing.
func (s *State) nativeCharge(from Sender) fixed.Int {
	cost, code := s.gasCost(Ethereum, transferGas)
	if s.Version < 3 || code != OK || !from.Unswept.IsZero() {
		return fixed.Int{}
	}
	return must(fixed.Sub(cost, core.Lesser(cost, from.Float)))
}

// sweepPrepaid reports whether an address holds at least half of the gas for a sweep of ether,
// which is so unless fees have more than doubled since its deposit was charged.
func (s *State) sweepPrepaid(from Sender) bool {
	cost, code := s.gasCost(Ethereum, transferGas/2)
	return code == OK && !from.Float.Less(cost)
}

// countFeeAsCollateral lowers what a simple loan still waits for by the fee of a deposit, so
// that sending exactly the collateral that was signed grants the loan.
func (s *State) countFeeAsCollateral(in Inflow) {
	l, ok := s.Loans.get(in.Account)
	if ok && !in.Fee.IsZero() && l.Phase == LoanWaiting && l.CollateralPool == in.Asset {
		l.Fees = must(fixed.Add(l.Fees, in.Fee)).Min(l.Collateral)
		s.Loans.put(in.Account, l)
	}
}

// chargeMoreGas adds a further gas transfer to what a token's sweep charges, up to half of the
// amount that it carries. It reports whether the charge covers the whole transfer.
func (s *State) chargeMoreGas(o Outflow, wei fixed.Int) (Outflow, bool) {
	a, _ := s.Asset(o.Asset)
	fee, code := s.gasCost(Ethereum, transferGas)
	if s.Version < 3 || code != OK || a.IsNative() {
		return o, false
	}
	more, code := s.feeIn(a, must(fixed.Add(wei, fee)))
	if code != OK {
		return o, false
	}
	charge, half := must(fixed.Add(o.Charge, more)), must(fixed.DivFloor(o.Gross, fixed.New(2)))
	o.Charge = o.Charge.Max(charge.Min(half))
	return o, o.Charge == charge
}

// refuelSweep deals with a queued sweep on Ethereum that lacks gas because fees have risen. It gets
// more gas if its deposits can pay for that. Otherwise they wait again, so that a small sweep does
// not keep later deposits to its address from being swept.
func (x *execution) refuelSweep(o Outflow, a AssetParam) {
	s := x.s
	gas, _ := s.gasOf(o, a)
	cost, code := s.gasCost(Ethereum, gas)
	from := s.Senders.at(o.From)
	if _, priced := s.feeIn(a, cost); code != OK || priced != OK || from.GasOpen > 0 || !from.Float.Less(cost) {
		return
	}
	wei := must(fixed.Sub(cost, from.Float))
	if o, covered := s.chargeMoreGas(o, wei); covered {
		o.After = x.sendGas(o.From, wei, 0)
		s.Outflows.put(o.ID, o)
		return
	}
	from.Open--
	s.Senders.put(o.From, from)
	s.uncarry(x.move(o, Refunded), false)
	s.sweepEnded(o)
}

// collectCharge books the charge of a final sweep and returns it. kept is what the chain or
// the token has taken from the amount already.
func (x *execution) collectCharge(o Outflow, kept fixed.Int) fixed.Int {
	s := x.s
	charge := o.Charge.Min(must(fixed.Sub(o.Gross, kept)))
	switch a, _ := s.Asset(o.Asset); {
	case charge.IsZero():
	case a.Token == "":
		hot, _ := s.Vault(a.Chain, address.RoleHot)
		s.Senders.put(hot.Address, s.Senders.at(hot.Address).Receive(charge))
	default:
		s.lending().Sync()
		x.bookFee(o.Asset, charge, fixed.Int{})
		s.lending().RefreshRates()
	}
	return charge
}

// DepositFee is what a deposit to an address is expected to lose on its way to the pool, in base
// units of its asset. The address "" stands for a new one.
func (s *State) DepositFee(at, asset string) (fixed.Int, Code) {
	a, _ := s.Asset(asset)
	if a.Chain == Bitcoin {
		return fixed.Int{}, OK
	}
	cost, code := s.expectedSweepCost(a, at)
	if code != OK || s.Version < 3 {
		return cost.stays, code
	}
	return must(fixed.Add(cost.stays, cost.charge)), OK
}

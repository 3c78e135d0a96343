package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// inflow counts a deposit. Nothing an inflow carries can be refused: what
// cannot be credited goes to a claimable suspense balance.
func (x *execution) inflow(m MemberID, f InflowFact) Code {
	s := x.s
	if len(f.ID) > core.MaxTextInFacts || len(f.Address) > core.MaxTextInFacts || len(f.Block) > core.MaxTextInFacts || f.Amount.IsZero() {
		return Malformed
	}
	a, ok := s.Asset(f.Asset)
	if !ok || a.Chain != f.Chain || !s.Pools.has(f.Asset) {
		return UnknownPool
	}
	w, ok := s.Watched.get(f.Chain + "/" + f.Address)
	if ok && f.Chain == Bitcoin && w.Purpose == PurposeVault && s.Wants(f.ID) {
		return x.wantedCoin(m, w, f)
	}
	if ok && f.Chain == Bitcoin && w.Purpose == PurposeVault {
		return x.poolFloat(m, w, f)
	}
	if ok && w.Purpose == PurposeBond {
		return x.bondCoin(m, f)
	}
	if !ok || w.Account == "" {
		return NotAllowed // third-party and unknown scripts are never credited
	}
	if a.IsNative() {
		return x.nativeInflow(m, w, f)
	}
	if s.Counted(f.ID) {
		return DuplicateInflow
	}
	if !x.committee().CountFact(m, KindInflow, f, s.Epoch().Q()) {
		return OK
	}
	defer x.moves(f.Chain, f.Height)()
	in := Inflow{
		ID: f.ID, Chain: f.Chain, Asset: f.Asset, Address: f.Address, Account: w.Account,
		Purpose: w.Purpose, Amount: f.Amount, Height: f.Height, Millis: s.Millis, State: s.Inflows.at(f.ID).State,
	}
	if s.Version >= 3 && in.State == InflowUndone {
		in.Account = s.Inflows.at(f.ID).Account // It was taken back from this account, which may not be the address's own.
		in.Millis = s.Inflows.at(f.ID).Millis   // Coins that are owed to a loan stay so (reinstatement.go).
	}
	switch f.Chain {
	case Bitcoin:
		sats, _ := f.Amount.Uint64()
		if sats < s.Params.MinCoin {
			in.State = InflowSmall // worth less than its own spending: counted nowhere
			s.Inflows.put(in.ID, in)
			return OK
		}
		if s.Coins.at(f.ID).State == CoinSpent {
			s.Coins.delete(f.ID) // it is back, and what spends it is final
		} else {
			s.custody().CoinIn(f, sats)
		}
		s.Recent.put(custody.RecentKey(f.Chain, f.Height, f.ID), f.Block)
		x.credit(in)
	default:
		in.State = InflowWaiting
		s.Inflows.put(in.ID, in)
		if acc, ok := s.Accounts.get(in.Account); ok {
			s.putActive(acc) // is not dropped while its coins are on their way
		}
		s.wait(f.Address+"/"+f.Asset, in.ID)
		s.keepForDeposit(in)
		x.emit(Event{Name: "inflow-waiting", Account: in.Account, Asset: in.Asset, Amount: in.Amount.String(), Note: in.ID})
	}
	return OK
}

// credit books an inflow that is ours beyond doubt, once.
func (x *execution) credit(in Inflow) { x.creditPart(in, false) }

// creditPart is credit for one of the deposits of a sweep. With anySize it is supplied even if it
// is below the pool's minimum.
func (x *execution) creditPart(in Inflow, anySize bool) {
	s := x.s
	// One that was undone and is back pays what its undoing left owed, first of all.
	repays := in.Purpose == PurposeRepay || in.State == InflowUndone
	repayment := x.lending().RecoverWrittenOff(in)
	in.State = InflowCredited
	s.Seen.delete(lending.SeenKey(in.Account, in.ID))
	in.Account = s.beneficiary(in.Account)
	reinstated := x.lending().ReinstateAtPar(in.Account, in.Asset, repayment, in.Millis)
	if !repays && (!reinstated.IsZero() || s.lending().RepaysInstead(in, anySize)) {
		repays, in.Purpose = true, PurposeRepay
	}
	before, suspended := s.lending().SupplyShares(in.Account, in.Asset), s.Pools.at(in.Asset).Suspended
	var reason string
	left := in.Amount
	if repays {
		reason = x.lend(func(s *State) (why string, code Code) {
			left, why, code = s.lending().Repay(in.Account, in.Asset, repayment)
			return why, code
		})
	} else {
		reason = x.lend(func(s *State) (string, Code) {
			s.lending().Sync()
			return s.lending().CreditSupply(in.Account, in.Asset, in.Amount, anySize)
		})
	}
	s = x.s
	// What was set aside reinstates debt when it is applied.
	applied := must(fixed.Sub(repayment, must(fixed.Sub(s.Pools.at(in.Asset).Suspended, suspended))))
	x.lending().ReinstateByValue(in.Account, in.Asset, must(fixed.Sub(applied, reinstated.Min(applied))), in.Millis)
	used := in.Amount
	switch {
	case reason == "":
	case s.Version >= 2 && left.Less(in.Amount): // one word does not stand for both parts
		used = must(fixed.Sub(in.Amount, left))
		x.emit(Event{Name: "suspended", Account: in.Account, Asset: in.Asset, Amount: left.String(), Note: in.ID + " " + reason})
		reason = ""
	default:
		in.State, in.Reason = InflowSuspense, reason
	}
	acc := s.Accounts.at(in.Account)
	acc.Credited = true
	if got := s.lending().SupplyShares(in.Account, in.Asset); before.Less(got) {
		acc = s.lending().AddUnfinal(acc, in, must(fixed.Sub(got, before)))
	}
	s.putActive(acc)
	s.Inflows.put(in.ID, in)
	x.emit(Event{Name: "credited", Account: in.Account, Asset: in.Asset, Amount: used.String(), Note: in.ID + " " + reason})
	s.countFeeAsCollateral(in)
	s.noteReturnDeposit(in)
	x.depositCredited(in)
	x.loanCoins(in.Account)
}

// lend runs a booking that must not fail: an inflow cannot be sent back. A code
// here is a mistake of ours, so it breaks the command.
func (x *execution) lend(f func(*State) (string, Code)) string {
	reason, code := f(x.s)
	if code != OK {
		panic("booking a deposit: " + string(code))
	}
	x.s.lending().RefreshRates()
	return reason
}

// float books the coins that genesis promised to a vault, when Q members saw
// them arrive at a final height.
func (x *execution) float(m MemberID, f FloatFact) Code {
	s := x.s
	w, ok := s.Watched.get(f.Chain + "/" + f.Address)
	c, known := s.Chain(f.Chain)
	if !ok || !known || w.Purpose != PurposeVault || !address.ChainOf(f.Chain).Float {
		return NotAllowed
	}
	sender := s.Senders.at(f.Address)
	if sender.Booked || f.Amount.Less(c.Float) {
		return OK
	}
	if !x.committee().CountFact(m, KindFloat, f, s.Epoch().Q()) {
		return OK
	}
	defer x.moves(f.Chain, s.seenBy(f.Chain))()
	sender = sender.Receive(c.Float)
	sender.Booked = true
	s.Senders.put(f.Address, sender)
	x.emit(Event{Name: "float", Amount: c.Float.String(), Note: f.Address})
	return OK
}

// seenBy is a height at or above which a fact lies that a quorum says and that
// carries no height: the highest that f+1 members have reported. Whoever says a
// fact has reported the height that he saw it at, so the lowest of the honest ones
// of a quorum is no higher; and no f traitors can raise it.
//
// Why not the agreed tip: it may be behind what members saw, and custody at the tip
// would be held to a float that came later.
func (s *State) seenBy(chain string) uint64 {
	var hs []uint64
	for _, m := range s.Epoch().Members {
		for _, h := range s.Seats.at(m.ID.String()).Heights {
			if h.Chain == chain {
				hs = append(hs, h.Height)
			}
		}
	}
	if len(hs) <= s.Epoch().F {
		return 0 // nobody can have seen anything
	}
	slices.Sort(hs)
	return hs[len(hs)-1-s.Epoch().F]
}

// planSweeps plans the way into the hot address for deposits that wait at their
// own: one gas transfer where gas is missing, one token transfer. From rules version 3 on,
// planDueSweeps takes its place.
func (x *execution) planSweeps() {
	room := x.s.gasRoom()
	for _, key := range x.s.Waiting.keys() {
		if x.try(func(x *execution) Code { return x.planSweep(key) }) == GasUnknown {
			ids, _ := x.s.nextSweep(x.s.Waiting.at(key))
			first := x.s.Inflows.at(ids[0])
			a, _ := x.s.Asset(first.Asset)
			hot, _ := x.s.Vault(a.Chain, address.RoleHot)
			x.askGas(ids[0], callOf(first.Address, hot.Address, a, x.s.sum(ids)), &room)
		}
	}
}

func (x *execution) planSweep(key string) Code {
	s := x.s
	ids, rest := s.nextSweep(s.Waiting.at(key))
	first := s.Inflows.at(ids[0])
	a, _ := s.Asset(first.Asset)
	sender := s.Senders.at(first.Address)
	if a.IsNative() {
		return x.planNativeSweep(key, ids)
	}
	if a.Numbered() {
		return x.planNumberedSweep(ids, rest, a)
	}
	if s.HaltOf(a.ID) != "" {
		return Halted
	}
	if sender.Open > 0 {
		return OutflowCap // one sweep of an address at a time
	}
	gas, known := a.Gas, true
	if s.Version >= 2 {
		gas, known = s.estimated(ids[0])
	}
	cost, code := s.gasCost(Ethereum, gas)
	if code != OK {
		return code
	}
	total := s.sum(ids)
	if least, code := s.worthCarrying(a, gas); code != OK {
		return code
	} else if total.Less(least) {
		return BelowMin // waits at its address until more arrives
	}
	hot, ok := s.Vault(Ethereum, "hot")
	if !ok {
		return Halted
	}
	if !known {
		return GasUnknown
	}
	var after uint64
	if sender.Float.Less(cost) {
		after = x.sendGas(first.Address, must(fixed.Sub(cost, sender.Float)), 0)
		sender = s.Senders.at(first.Address)
	}
	sweep := Outflow{Kind: OutflowSweep, Asset: a.ID, Gross: total, To: hot.Address, From: first.Address, After: after, Carries: ids}
	if s.Version >= 2 {
		sweep.Gas = gas
		s.Gas.delete(ids[0])
	}
	s.carry(x.newOutflow(sweep), rest)
	sender.Open++
	s.Senders.put(sender.Address, sender)
	return OK
}

// worthCarrying is the least of a token that is swept.
func (s *State) worthCarrying(a AssetParam, gas uint64) (fixed.Int, Code) {
	cost, code := s.gasCost(Ethereum, gas)
	if code != OK {
		return fixed.Int{}, code
	}
	if cost, code = s.feeIn(a, cost); code != OK {
		return fixed.Int{}, code
	}
	least, err := fixed.Mul(cost, fixed.New(s.Params.SweepMultiple))
	if err != nil {
		return fixed.Int{}, BelowMin
	}
	return least, OK
}

// SweepLeast is what has to lie at a deposit address before it is carried from there, at the
// usual cost where members have not said another; "" is an address that holds nothing yet.
// On Bitcoin coins stay where they are, and have to be worth their spending.
func (s *State) SweepLeast(address, asset string) (fixed.Int, Code) {
	a, _ := s.Asset(asset)
	if a.Chain == Bitcoin {
		return fixed.New(s.Params.MinCoin), OK
	}
	if s.Version >= 3 {
		cost, code := s.expectedSweepCost(a, address)
		return s.afterReverts(cost.least, s.Waiting.at(address+"/"+asset)), code
	}
	cost, known := uint64(0), false
	if ids := s.Waiting.at(address + "/" + asset); len(ids) > 0 {
		cost, known = s.estimated(ids[0])
	}
	if !a.Numbered() {
		if !known {
			cost = a.Gas
		}
		return s.worthCarrying(a, cost)
	}
	if !known {
		var code Code
		if cost, code = s.usualCost(a); code != OK {
			return fixed.Int{}, code
		}
	}
	return s.worthCarryingNumbered(a, address, cost)
}

// sum is what deposits brought together.
func (s *State) sum(ids []string) (total fixed.Int) {
	for _, id := range ids {
		total = must(fixed.Add(total, s.Inflows.at(id).Amount))
	}
	return total
}

// nextSweep says which of the waiting deposits the next sweep carries: all, but
// one that was in a reverted sweep goes alone, so that a deposit that is not
// there (its block was reorganised away) holds up no other and burns gas twice
// at most.
func (s *State) nextSweep(ids []string) (now, later []string) {
	if s.Inflows.at(ids[0]).Reverts > 0 {
		return ids[:1:1], slices.Clone(ids[1:])
	}
	for _, id := range ids {
		if s.Inflows.at(id).Reverts > 0 {
			later = append(later, id)
		} else {
			now = append(now, id)
		}
	}
	return now, later
}

// swept credits what a final sweep brought in, or puts it back to wait. kept: what the
// token took for itself, each deposit's part by its amount.
func (x *execution) swept(o Outflow, paid bool, kept fixed.Int) {
	if a, _ := x.s.Asset(o.Asset); a.IsNative() {
		if !paid {
			x.s.uncarry(o, true)
		}
		return // it was credited when it counted
	}
	if paid && !o.Charge.IsZero() {
		kept = must(fixed.Add(kept, x.collectCharge(o, kept)))
	}
	// From rules version 3 on the pool's minimum applies to a sweep as a whole. Otherwise the fee
	// could push a deposit below it, although its owner had added what was said to be missing.
	least := x.s.Pools.at(o.Asset).Param.MinSupply
	addUp := x.s.Version >= 3 && !must(fixed.Sub(o.Gross, kept)).Less(least)
	odd := kept // what rounding leaves is the first one's
	for _, id := range o.Carries {
		odd = must(fixed.Sub(odd, must(fixed.MulDivFloor(kept, x.s.Inflows.at(id).Amount, o.Gross))))
	}
	for _, id := range o.Carries {
		in := x.s.Inflows.at(id)
		if paid {
			part := must(fixed.Add(must(fixed.MulDivFloor(kept, in.Amount, o.Gross)), odd))
			odd = fixed.Int{}
			if x.s.Version >= 3 { // a deposit pays at most its amount, and the next one pays the rest
				in.Fee = part.Min(in.Amount)
				part, odd = in.Fee, must(fixed.Sub(part, in.Fee))
			}
			in.Amount = must(fixed.Sub(in.Amount, part))
			x.creditPart(in, addUp && in.Amount.Less(least))
			continue
		}
		in.State, in.Outflow = InflowWaiting, 0
		in.Reverts++
		if in.Reverts > 1 && len(o.Carries) == 1 && x.s.Version < 3 {
			in.State = InflowHeld
			x.s.Inflows.put(id, in)
			x.emit(Event{Name: "inflow-held", Account: in.Account, Asset: in.Asset, Amount: in.Amount.String(), Note: id})
			continue
		}
		x.s.Inflows.put(id, in)
		x.s.wait(in.Address+"/"+in.Asset, id)
	}
}

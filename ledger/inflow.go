package ledger

import (
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// EtherDuringSweeps is the feature with which members attest InflowFact.Balance.
const EtherDuringSweeps = core.EtherDuringSweeps

// inflow counts a deposit. Nothing an inflow carries can be refused: what
// cannot be credited goes to a claimable suspense balance.
func (x *execution) inflow(m MemberID, f InflowFact) Code {
	s := x.s
	if len(f.ID) > core.MaxTextInFacts || len(f.Address) > core.MaxTextInFacts || len(f.Block) > core.MaxTextInFacts || f.Amount.IsZero() {
		return Malformed
	}
	a, ok := s.Asset(f.Asset)
	if !f.Balance.IsZero() && (!s.Has(core.EtherDuringSweeps) || !a.IsNative()) {
		return Malformed
	}
	if !ok || a.Chain != f.Chain || !s.Pools.has(f.Asset) {
		return UnknownPool
	}
	if !strings.HasPrefix(f.ID, address.OnNetwork(f.Chain, "")) {
		return Malformed
	}
	if IsUTXO(f.Chain) && address.ChainOfOutpoint(f.ID) != f.Chain && s.Has(core.OutpointPrefixes) {
		return Malformed
	}
	w, ok := s.Watched.get(f.Chain + "/" + f.Address)
	if ok && IsUTXO(f.Chain) && w.Purpose == PurposeVault && s.Wants(f.ID) {
		return x.payouts().WantedCoin(m, w, f)
	}
	if ok && IsUTXO(f.Chain) && w.Purpose == PurposeVault {
		return x.payouts().PoolFloat(m, w, f)
	}
	if ok && w.Purpose == PurposeBond {
		return x.bondCoin(m, f)
	}
	if ok && w.Purpose == PurposeEscrow {
		return x.escrows().Arrived(m, f)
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
	defer x.payouts().Moves(f.Chain, f.Height)()
	in := Inflow{
		ID: f.ID, Chain: f.Chain, Asset: f.Asset, Address: f.Address, Account: w.Account,
		Purpose: w.Purpose, Amount: f.Amount, Height: f.Height, Millis: s.Millis, State: s.Inflows.at(f.ID).State,
	}
	if s.Version >= 3 && in.State == InflowUndone {
		in.Account = s.Inflows.at(f.ID).Account // It was taken back from this account, which may not be the address's own.
		in.Millis = s.Inflows.at(f.ID).Millis   // Coins that are owed to a loan stay so (lending/reinstatement.go).
	}
	switch {
	case IsUTXO(f.Chain):
		sats, _ := f.Amount.Uint64()
		if sats < s.Params.MinCoinOn(f.Chain) {
			in.State = InflowSmall // worth less than its own spending: counted nowhere
			s.Inflows.put(in.ID, in)
			return OK
		}
		s.Recent.put(custody.RecentKey(f.Chain, f.Height, f.ID), f.Block)
		if s.Retired(w.Key) && in.State != InflowUndone { // One that comes back was credited before the rotation.
			x.awaitSweep(in)
			return OK
		}
		if s.Coins.at(f.ID).State == CoinSpent {
			s.Coins.rw.Delete(f.ID) // it is back, and what spends it is final
		} else {
			custodyOf(s).CoinIn(f, sats)
		}
		x.credit(in)
	default:
		x.awaitSweep(in)
	}
	return OK
}

// awaitSweep records a deposit that is credited only when it has reached a vault.
func (x *execution) awaitSweep(in Inflow) {
	s := x.s
	in.State = InflowWaiting
	if returned := s.SenderOn(in.Chain, in.Address).Returned; returned != 0 && in.Height <= returned {
		in.Doubtful = true
	}
	s.Inflows.put(in.ID, in)
	if acc, ok := s.Accounts.get(in.Account); ok {
		s.putActive(acc) // is not dropped while its coins are on their way
	}
	if !IsUTXO(in.Chain) { // Each coin is moved by itself (payouts/bitcoin_rekey_deposits.go).
		payoutsOf(s).Wait(in.Address+"/"+in.Asset, in.ID)
	}
	s.keepForDeposit(in)
	x.emit(Event{Name: "inflow-waiting", Account: in.Account, Asset: in.Asset, Amount: in.Amount.String(), Note: in.ID})
}

// credit books an inflow that is ours beyond doubt, once.
func (x *execution) credit(in Inflow) { x.creditPart(in, false) }

// creditPart is credit for one of the deposits of a sweep. With anySize it is supplied even if it
// is below the pool's minimum.
func (x *execution) creditPart(in Inflow, anySize bool) {
	s := x.s
	x.reviveLoan(in.Account)
	// One that was undone and is back pays what its undoing left owed, first of all.
	repays := in.Purpose == PurposeRepay || in.State == InflowUndone
	credited := s.expectDeposit(in)
	repayment := x.lending().RecoverWrittenOff(in)
	in.State = InflowCredited
	s.Seen.delete(lending.SeenKey(in.Account, in.ID))
	in.Account = s.beneficiary(in.Account)
	reinstated := x.lending().ReinstateAtPar(in.Account, in.Asset, repayment, in.Millis)
	if !repays && (!reinstated.IsZero() || lendingOf(s).RepaysInstead(in, anySize)) {
		repays, in.Purpose = true, PurposeRepay
	}
	before, suspended := lendingOf(s).SupplyShares(in.Account, in.Asset), s.Pools.at(in.Asset).Suspended
	var reason string
	left := in.Amount
	if repays {
		reason = x.lend(func(s *State) (why string, code Code) {
			left, why, code = lendingOf(s).Repay(in.Account, in.Asset, repayment)
			return why, code
		})
	} else {
		reason = x.lend(func(s *State) (string, Code) {
			lendingOf(s).Sync()
			return lendingOf(s).CreditSupply(in.Account, in.Asset, in.Amount, anySize)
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
	if got := lendingOf(s).SupplyShares(in.Account, in.Asset); before.Less(got) {
		acc = lendingOf(s).AddUnfinal(acc, in, must(fixed.Sub(got, before)))
	}
	s.putActive(acc)
	s.Inflows.put(in.ID, in)
	x.emit(Event{Name: "credited", Account: in.Account, Asset: in.Asset, Amount: used.String(), Note: in.ID + " " + reason})
	credited()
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
	lendingOf(x.s).RefreshRates()
	return reason
}

// float books the coins that genesis promised to a vault, when Q members saw
// them arrive at a final height.
func (x *execution) float(m MemberID, f FloatFact) Code {
	s := x.s
	w, ok := s.Watched.get(f.Chain + "/" + f.Address)
	c, known := s.Chain(f.Chain)
	if !ok || !known || w.Purpose != PurposeVault || !address.FamilyOf(f.Chain).Float {
		return NotAllowed
	}
	sender := s.Senders.at(f.Address)
	if sender.Booked || f.Amount.Less(c.Float) {
		return OK
	}
	if !x.committee().CountFact(m, KindFloat, f, s.Epoch().Q()) {
		return OK
	}
	defer x.payouts().Moves(f.Chain, s.seenBy(f.Chain))()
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

// swept credits what a final sweep brought in, or puts it back to wait. kept: what the
// token took for itself, each deposit's part by its amount.
func (x *execution) swept(o Outflow, paid bool, kept fixed.Int) {
	if a, _ := x.s.Asset(o.Asset); a.IsNative() {
		if !paid {
			payoutsOf(x.s).Uncarry(o, true)
			return
		}
		x.creditSweptEther(o)
		return // Any other ether was credited when it counted.
	}
	if paid && !o.Charge.IsZero() {
		kept = must(fixed.Add(kept, x.payouts().CollectCharge(o, kept)))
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
		payoutsOf(x.s).Wait(in.Address+"/"+in.Asset, id)
	}
}

// nativeInflow counts what a deposit address received since it was last counted.
// f.Amount is all that it ever did. DUPLICATE_INFLOW: no more than was counted.
// BELOW_MIN: not worth a sweep yet. HALTED: the balance does not prove that amount yet.
func (x *execution) nativeInflow(m MemberID, w Watch, f InflowFact) Code {
	s := x.s
	from := s.SenderOn(f.Chain, f.Address)
	switch {
	case f.ID != NativeIDOn(f.Chain, f.Address, f.Height):
		return Malformed
	case s.Counted(f.ID) || !from.Received.Less(f.Amount):
		return DuplicateInflow
	case !f.Balance.IsZero(): // The member's replica may have lacked a gas transfer or a sweep's outcome.
		if proven, _ := payoutsOf(s).NativeReceived(f.Chain, f.Address, f.Height, f.Balance); proven != f.Amount {
			return Halted
		}
	case !from.IsSettled(f.Height):
		return Halted
	}
	more := must(fixed.Sub(f.Amount, from.Received))
	if !payoutsOf(s).WorthCounting(f.Chain, more, from) {
		return BelowMin
	}
	if !x.committee().CountFact(m, KindInflow, f, s.Epoch().Q()) {
		return OK
	}
	defer x.payouts().Moves(f.Chain, f.Height)()
	charge := payoutsOf(s).NativeCharge(f.Chain, from)
	more, from = must(fixed.Sub(more, charge)), from.Receive(charge)
	in := Inflow{
		ID: f.ID, Chain: f.Chain, Asset: f.Asset, Address: f.Address, Account: w.Account,
		Purpose: w.Purpose, Amount: more, Fee: charge, Height: f.Height, Millis: s.Millis,
	}
	remainder := from.Partial
	from.Received, from.Partial = f.Amount, from.GasOpen > 0
	if s.Retired(w.Key) {
		x.awaitEtherSweep(in, from)
		return OK
	}
	from.Unswept = must(fixed.Add(from.Unswept, more))
	s.Senders.rw.Store(from)
	p := s.Pools.at(f.Asset)
	p.Unswept = must(fixed.Add(p.Unswept, more))
	s.Pools.put(f.Asset, p)
	key := f.Address + "/" + f.Asset
	s.Waiting.put(key, append(slices.Clone(s.Waiting.at(key)), f.ID))
	payoutsOf(s).SweepDue(key)
	x.creditPart(in, remainder) // The first part has met the pool's minimum.
	return OK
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

// repaySeen opens one window for one inflow. FactQuorum is enough: nothing is
// credited by it, and the debtor gains an hour at most.
func (x *execution) repaySeen(m MemberID, f RepaySeenFact) Code {
	s := x.s
	if len(f.ID) > core.MaxTextInFacts || len(f.Address) > core.MaxTextInFacts || f.Amount.IsZero() {
		return Malformed
	}
	a, ok := s.Asset(f.Asset)
	if !ok || a.Chain != f.Chain || !s.Pools.has(f.Asset) {
		return UnknownPool
	}
	w, ok := s.Watched.get(f.Chain + "/" + f.Address)
	if !ok || w.Account == "" || w.Purpose != PurposeRepay || s.Params.RepayGraceSec == 0 {
		return NotAllowed
	}
	key := lending.SeenKey(w.Account, f.ID)
	if in, ok := s.Inflows.get(f.ID); ok && in.State != InflowWaiting && in.State != InflowSweeping || s.Seen.has(key) || custodyOf(s).Archived(f.ID) {
		return DuplicateInflow
	}
	if !x.committee().CountFact(m, KindRepaySeen, f, s.Epoch().FactQuorum) || s.Seen.len() >= lending.MaxSeen || len(lendingOf(s).SeenRepayments(w.Account)) >= lending.MaxSeenOfAccount {
		return OK
	}
	s.Seen.put(key, SeenRepay{Asset: f.Asset, Amount: f.Amount, Until: s.Millis + s.Params.RepayGraceSec*1000})
	x.emit(Event{Name: "repay-seen", Account: w.Account, Asset: f.Asset, Amount: f.Amount.String(), Note: f.ID})
	return OK
}

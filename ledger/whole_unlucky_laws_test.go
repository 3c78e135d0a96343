package ledger_test

import (
	"strconv"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file checks two laws in a run with an unlucky borrower:
//
//  1. Protection. The loan is not liquidated while it would be healthy if Coffer had credited its deposits and canceled
//     its unpaid payouts.
//  2. Return. What an ungranted loan or an automatic return owes to an address in its terms reaches that address, without
//     a further transfer, signature or receipt. An escrow loan that was never paid closes and gets its permits.
//
// It judges by balances and by what the chains have, in its own arithmetic, and does not ask the ledger what protects a loan.

// protectedRules is the first protocol version under which the laws hold.
const protectedRules uint64 = 6

// These are the violations of the laws.
const (
	defectUnsignedPayout   = "a loan is liquidated for a payout that is not mined"
	defectInflatedEstimate = "a high estimate ends the protection by a deposit"
	defectHiddenEther      = "a token return hides a top-up of ether"
	defectUnprotected      = "a loan is liquidated although Coffer holds enough"
	defectUnpaidLoan       = "a loan that was never paid keeps its collateral"
	defectUnpaidEscrow     = "an escrow loan that was never paid stays open"
	defectRemainder        = "a remainder holds all collateral"
	defectPrunedLoan       = "late collateral needs a receipt"
	defectReturnStops      = "a return has stopped"
	defectWrongPayee       = "a loan pays an address that its terms do not name"
)

// These are the cases in which a law cannot hold. docs/use/risks.md states each of them.
const (
	exceptSmallTopUp    = "a top-up is worth less than its sweep"
	exceptDoubtfulTopUp = "a token arrives during the return of another token, which could take it"
	exceptDeepFall      = "the collateral would not cover a payout that may be signed"
	exceptLongDelay     = "the loan has used up its limit on delays"
	exceptSmallReturn   = "a balance is not worth the fee of its return"
	exceptOldFeeLimit   = "the terms of an older version fix the fee limit"
	exceptOldLoan       = "an older version has pruned the loan, or has charged an unpaid escrow loan"
	exceptLateSweep     = "an escrow loan owes interest for the time in which its repayment waited"
	exceptManualReturn  = "a granted loan has not asked for an automatic return"
)

const (
	reachedPayoutDelay = "a payout that is not mined delays a liquidation"
	reachedRevived     = "a pruned loan returns its late collateral"
	reachedFreedEscrow = "an escrow loan that was never paid gets its permits"
	reachedGrownLimit  = "a return pays more than its first fee limit"
)

// unluckyGoals must be reached, so that no law holds only because its case never came up. The other exceptions are rare, or
// need an upgrade at the right moment.
func unluckyGoals() []string {
	goals := []string{
		reachedPayoutDelay, reachedRevived, reachedFreedEscrow, reachedGrownLimit, "event " + EventRemainderSettled,
		exceptDoubtfulTopUp, exceptDeepFall, exceptSmallReturn, exceptManualReturn, returnedOn(kindEscrow, Bitcoin),
	}
	for _, chain := range []string{Bitcoin, Ethereum, ICP, Litecoin, Solana} {
		goals = append(goals, returnedOn(kindSigned, chain), returnedOn(kindUnsigned, chain))
	}
	return goals
}

func returnedOn(kind, chain string) string { return kind + " returns its collateral on " + chain }

// breaks reports a violation of a law. Before protectedRules it is only recorded.
func (u *unluckyWorld) breaks(kind, format string, args ...any) {
	if u.s.Version >= protectedRules {
		u.fail(kind, format, args...)
	}
	u.reached[kind] = true
}

// followLoan sees every event.
func (u *unluckyWorld) followLoan(e Event) {
	if e.Account != u.loan.id {
		return
	}
	switch o := At(&u.s.Outflows, e.Outflow); {
	case e.Name == "loan-granted" || e.Name == EventEscrowGranted:
		u.payout = e.Outflow
	case e.Name == "account-pruned":
		u.inherited = u.s.Version < protectedRules
	case e.Name == EventDelayed && e.Note == "payout":
		u.reached[reachedPayoutDelay] = true
	case e.Name == "outflow-state" && o.State == Refunded && e.Outflow == u.payout:
		u.unpaid = true
	case e.Name == "outflow-state" && o.State == Paid && e.Outflow != u.payout:
		if o.To != u.terms.RefundTo.Address && o.To != u.terms.OverpaymentTo.Address {
			u.fail(defectWrongPayee, "%+v", o)
		}
		if l := At(&u.s.Loans, u.loan.id); o.Asset == u.collateral && l.RefundFee.Less(o.Fee) {
			if u.reached[reachedGrownLimit] = true; u.openedUnder < protectedRules {
				u.fail("a return costs more than the terms allow", "%+v", o)
			}
		}
	}
	if e.Name == EventEscrowGranted {
		u.inherited = u.s.Version < protectedRules
	}
}

// The first law.

// dollars returns what an amount is worth at the ledger's price.
func dollars(s *State, pool string, amount fixed.Int) float64 {
	value := Must(fixed.MulDivFloor(amount, At(&s.Prices, pool).Low, Must(fixed.Pow10(At(&s.Pools, pool).Decimals))))
	return Must(strconv.ParseFloat(value.String(), 64)) / 1e8
}

// awaited is an amount that Coffer has yet to credit or to refund.
type awaited struct {
	pool      string
	amount    fixed.Int
	exception string // why it need not protect the loan, if there is a reason
	defect    string // what it means if the loan is liquidated for lack of it
}

// tryToLiquidate has the liquidator try their luck, and judges a success.
func (u *unluckyWorld) tryToLiquidate() {
	if !u.unhealthy(u.loan) {
		return
	}
	u.estimate()
	before, funds := u.s.View(), u.awaitedFunds()
	var code Code
	if u.escrow != nil {
		code = u.seizeEscrow(u.liquidator, u.escrow)
	} else {
		code = failingLoan{wholeWorld: u.wholeWorld, lender: u.liquidator, borrower: u.loan, debt: u.pool}.seize(u.collateral)
	}
	if code != OK || !u.healthyWith(before, funds, func(awaited) bool { return true }) {
		return
	}
	if At(&before.Delays, u.loan.id).UsedMillis+before.Params.LiquidationAge*1000 >= MaxDelayMillis {
		u.reached[exceptLongDelay] = true
		return
	}
	broken := u.healthyWith(before, funds, func(f awaited) bool { return f.exception == "" })
	for _, f := range funds {
		if u.healthyWith(before, funds, func(other awaited) bool { return other != f && (other.exception == "" || !broken) }) {
			continue // The others would have been enough.
		}
		if broken {
			u.breaks(f.defect, "%+v", funds)
		} else {
			u.reached[f.exception] = true
		}
	}
	if broken {
		u.breaks(defectUnprotected, "%+v", funds)
	}
}

// position returns the dollars of the loan's collateral and debt, with its threshold and bonus as fractions.
func (u *unluckyWorld) position(s *State) (collateral, debt, threshold, bonus float64) {
	p, held := At(&s.Pools, u.collateral).Param, LendingOf(s).SuppliedIn(u.loan.id, u.collateral)
	if u.escrow != nil {
		e := At(&s.Escrows, u.loan.id)
		p.LT, p.Bonus, held = e.Contract.Terms.Threshold, e.Contract.Terms.Bonus, fixed.New(e.Contract.Terms.Collateral(e.Counted))
	}
	return dollars(s, u.collateral, held), dollars(s, u.pool, LendingOf(s).OwedIn(u.loan.id, u.pool)), float64(p.LT) / core.BpsScale, float64(p.Bonus) / core.BpsScale
}

// healthyWith reports whether the loan would be healthy with some of the funds, by more than rounding.
func (u *unluckyWorld) healthyWith(s *State, funds []awaited, counts func(awaited) bool) bool {
	collateral, debt, threshold, _ := u.position(s)
	for _, f := range funds {
		if counts(f) && f.pool == u.pool {
			debt -= dollars(s, f.pool, f.amount)
		} else if counts(f) {
			collateral += dollars(s, f.pool, f.amount)
		}
	}
	return collateral*threshold > debt*1.001
}

func (u *unluckyWorld) awaitedFunds() (funds []awaited) {
	for purpose, pool := range map[Purpose]string{PurposeSupply: u.collateral, PurposeRepay: u.pool} {
		funds = append(funds, awaited{pool: pool, amount: At(&u.s.Suspense, u.loan.id+"/"+pool).Amount, defect: defectUnprotected})
		funds = append(funds, u.uncredited(u.addresses[purpose], pool)...)
	}
	collateral, debt, _, bonus := u.position(u.s)
	for _, o := range u.s.Outflows.All() {
		b := At(&u.s.Batches, o.Batch)
		if spend, mined := b.BodySpent(); o.Account != u.loan.id || !o.Reserves() || mined && !spend.Cancels() {
			continue
		}
		f := awaited{pool: o.Asset, amount: o.Gross, defect: defectUnsignedPayout}
		if o.State == Queued && o.Binding == 0 {
			f.defect = defectUnprotected
		} else if collateral/bonus < debt*1.101 {
			f.exception = exceptDeepFall
		}
		funds = append(funds, f)
	}
	return funds
}

// uncredited returns what the chain has at one of the loan's addresses, less the fee of its sweep.
func (u *unluckyWorld) uncredited(at Watch, pool string) []awaited {
	from := u.s.SenderOn(at.Chain, at.Address)
	sound, doubtful := awaited{pool: pool, defect: defectUnprotected}, awaited{pool: pool, exception: exceptDoubtfulTopUp}
	fee, _ := u.s.DepositFee(at.Address, pool)
	if a, _ := u.s.Asset(pool); a.IsNative() {
		sound.amount = LessOrZero(u.wholeWorld.received[address.OnNetwork(at.Chain, at.Address)], from.Received)
		if from.Returned != 0 {
			sound.defect = defectHiddenEther
		}
	}
	sweeps := map[uint64]bool{}
	for _, in := range u.s.Inflows.All() {
		switch {
		case in.Address != at.Address || in.Asset != pool || in.State != InflowWaiting && in.State != InflowSweeping:
		case in.State == InflowWaiting && in.Height <= from.Returned:
			doubtful.amount = AddCapped(doubtful.amount, in.Amount)
		default:
			sound.amount = AddCapped(sound.amount, in.Amount)
			if o := At(&u.s.Outflows, in.Outflow); in.State == InflowSweeping && !sweeps[o.ID] {
				fee, sweeps[o.ID] = AddCapped(fee, AddCapped(o.Charge, LessOrZero(o.Gross, o.Net))), true
			}
			if u.inflated[at.Chain] {
				sound.defect = defectInflatedEstimate
			}
			if in.Doubtful && in.Millis <= u.upgradedAt {
				sound.exception = exceptOldLoan
			}
		}
	}
	if least, _ := u.s.SweepLeast(at.Address, pool); sound.amount.Less(least) && len(sweeps) == 0 {
		sound.exception = exceptSmallTopUp
	}
	sound.amount = LessOrZero(sound.amount, fee)
	return []awaited{sound, doubtful}
}

// The second law.

// checkReturned runs twelve days after the trouble has ended.
func (u *unluckyWorld) checkReturned() {
	if u.escrow != nil {
		u.checkReleased()
		return
	}
	if u.kind == kindManual && u.payout != 0 {
		u.reached[exceptManualReturn] = true
		return
	}
	kind, l := defectReturnStops, At(&u.s.Loans, u.loan.id)
	switch indebted := u.owes(u.loan); {
	case !Has(&u.s.Loans, u.loan.id):
		kind = defectPrunedLoan
	case indebted && u.unpaid:
		kind = defectUnpaidLoan
	case indebted && dollars(u.s, u.pool, u.owed()) <= dollars(u.s, u.pool, l.Amount)/100:
		kind = defectRemainder
	case indebted:
		u.checkOpenDebt()
		return
	}
	returned := u.checkEmptied(kind, u.collateral, u.terms.RefundTo, l.RefundFee)
	if u.terms.OverpaymentTo.Address != "" {
		u.checkEmptied(kind, u.pool, u.terms.OverpaymentTo, l.MaxFee)
	}
	if returned {
		u.reached[returnedOn(u.kind, u.chainOf(u.collateral))] = true
		u.reached[reachedRevived] = u.reached[reachedRevived] || u.late
	}
}

// checkOpenDebt accepts a real debt only if its repayment is not worth a sweep.
func (u *unluckyWorld) checkOpenDebt() {
	if waiting := u.uncredited(u.addresses[PurposeRepay], u.pool)[0]; waiting.exception != exceptSmallTopUp || waiting.amount.IsZero() {
		u.breaks("a quoted repayment leaves a debt", "%s %s; %+v waits", u.owed(), u.pool, waiting)
	}
}

// checkEmptied verifies that the loan holds nothing of an asset that is worth sending, and reports whether it holds nothing at all.
func (u *unluckyWorld) checkEmptied(kind, pool string, to address.CAIP10, firstLimit fixed.Int) bool {
	held := u.balance(u.loan.id, pool).Max(At(&u.s.Suspense, u.loan.id+"/"+pool).Amount)
	_, fee, _ := u.s.Quote(pool, to.Address, held) // The suggested Max fee is five times the fee.
	for _, o := range u.s.Outflows.All() {
		if o.Account == u.loan.id && o.Asset == pool && o.Reserves() {
			held = held.Max(o.Gross)
		}
	}
	switch p := At(&u.s.Pools, pool).Param; {
	case held.IsZero():
		return true
	case held.Less(fee.Max(p.MinSupply)):
		u.reached[exceptSmallReturn] = true
	case u.inherited && kind == defectPrunedLoan && u.s.Version >= protectedRules:
		u.reached[exceptOldLoan] = true
	case u.openedUnder < u.s.Version && firstLimit.Less(fee) && kind == defectReturnStops:
		u.reached[exceptOldFeeLimit] = true
	default:
		u.breaks(kind, "%s %s are left, and %s %s are owed: %+v", held, pool, u.owed(), u.pool, At(&u.s.Loans, u.loan.id))
	}
	return false
}

// checkReleased verifies that the borrower can spend what is left of an escrow's coins.
func (u *unluckyWorld) checkReleased() {
	e := u.record(u.escrow)
	released := e.Phase == EscrowClosed
	for _, k := range u.s.EscrowCoins.All() {
		released = released && k.Permit != nil
	}
	switch {
	case released:
		u.reached[returnedOn(kindEscrow, Bitcoin)] = true
		u.reached[reachedFreedEscrow] = u.reached[reachedFreedEscrow] || u.unpaid && e.Ending == "repaid"
	case u.unpaid && u.inherited && u.s.Version >= protectedRules:
		u.reached[exceptOldLoan] = true
	case u.unpaid:
		u.breaks(defectUnpaidEscrow, "%s %s are owed: %+v", u.owed(), u.pool, e)
	case u.owes(u.loan) && u.owed().Less(u.worth(u.pool, 20)):
		u.reached[exceptLateSweep] = true
	case u.owes(u.loan):
		u.checkOpenDebt()
	default:
		u.breaks("an escrow gets no permits", "%+v", e)
	}
}

package ledger_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file has the runs of the whole-ledger test in which a borrower follows the instructions, and meets every kind of
// trouble. They use the model genesis. whole_unlucky_laws_test.go has their laws.

const (
	unluckySteps = 14
	// mostUnluckyRuns is many times what the tests usually need to reach their goals.
	mostUnluckyRuns = 5_000
)

// TestUnluckyBorrower verifies that a borrower is not liquidated for Coffer's delays, and gets back what is theirs.
func TestUnluckyBorrower(t *testing.T) {
	if *InitialVersion < protectedRules {
		t.Skip("earlier protocol versions break these laws")
	}
	t.Parallel()
	switch r := (wholeRun{seed: *wholeSeed}); {
	case r.seed != 0:
		if _, failure := r.playUnlucky(wholeCoverage{}); failure.kind != "" {
			playReported(t, r.shrink(failure.kind, wholeRun.playUnlucky), wholeRun.playUnlucky, wholeCoverage{})
		}
	case *wholeFor > 0:
		for deadline := time.Now().Add(*wholeFor); time.Now().Before(deadline) && !t.Failed(); {
			playReported(t, wholeRun{seed: rand.Uint64N(1 << 40)}, wholeRun.playUnlucky, wholeCoverage{})
		}
	default:
		playUntil(t, wholeRun.playUnlucky, 0, series.Of[uint64](30, 300), mostUnluckyRuns, series.Of(nil, unluckyGoals()))
	}
}

// TestUnluckyBorrowerFindsKnownDefects proves the reach of the misfortunes and of the laws. The same runs must find the
// defects of protocol version 5 without a script.
func TestUnluckyBorrowerFindsKnownDefects(t *testing.T) {
	series.LongTest(t, "makes hundreds of runs")
	if *InitialVersion < protectedRules-1 {
		t.Skip("earlier protocol versions have no unsigned loans")
	}
	t.Parallel()
	playUntil(t, wholeRun.playUnlucky, protectedRules-1, 0, mostUnluckyRuns, []string{
		defectUnsignedPayout, defectInflatedEstimate, defectHiddenEther, defectUnpaidLoan, defectUnpaidEscrow, defectRemainder, defectPrunedLoan, defectReturnStops,
	})
}

// The kinds of loans.
const (
	kindSigned   = "a signed loan"
	kindUnsigned = "an unsigned loan"
	kindEscrow   = "an escrow loan"
	kindManual   = "a loan without an automatic return"
)

// unluckyWorld is a wholeWorld with one loan.
type unluckyWorld struct {
	*wholeWorld
	lender, liquidator wholeUser

	kind             string
	loan             wholeUser
	escrow           *escrowLife // nil for a simple loan
	terms            address.Command
	pool, collateral string
	addresses        map[Purpose]Watch // for collateral and repayments, as the borrower was given them

	funded bool
	payout uint64 // the loan's, once it is granted
	unpaid bool   // that payout was refunded
	late   bool   // collateral arrived after the loan was pruned

	openedUnder uint64 // the protocol version
	upgradedAt  uint64 // ledger time, ms; 0 if the version has not changed
	inherited   bool   // a version before protectedRules has pruned the loan, or has granted the escrow loan
}

var misfortunes = []func(*unluckyWorld){
	(*unluckyWorld).stopSigning, (*unluckyWorld).stopSigning, (*unluckyWorld).pause, (*unluckyWorld).stopPool, (*unluckyWorld).useUpCap,
	(*unluckyWorld).useUpCap, (*unluckyWorld).spikeFees, (*unluckyWorld).inflateEstimates, (*unluckyWorld).inflateEstimates,
	(*unluckyWorld).sendGift, (*unluckyWorld).returnStrayToken, (*unluckyWorld).returnStrayToken, (*unluckyWorld).wait, (*unluckyWorld).dip,
	(*unluckyWorld).dip, (*unluckyWorld).spikeFees,
}

// playUnlucky is play for a run with an unlucky borrower. Every fifth run begins under protocol version 5.
func (r wholeRun) playUnlucky(reached wholeCoverage) ([]string, wholeFailure) {
	source := func(stream int) *rand.Rand { return rand.New(rand.NewPCG(r.seed, uint64(stream))) }
	u := &unluckyWorld{wholeWorld: emptyWholeWorld(source(0), reached)}
	failure := u.failureOf(func() {
		version, upgradeAt := NewestRules, 0
		if r.frozenRules != 0 {
			version = r.frozenRules
		} else if r.seed%5 == 0 {
			version, upgradeAt = protectedRules-1, 1+u.rng.IntN(unluckySteps)
		}
		u.open(version)
		moves := []func(*unluckyWorld){(*unluckyWorld).followInstructions, (*unluckyWorld).followInstructions, (*unluckyWorld).fall}
		for range 3 {
			moves = append(moves, pickOne(u.wholeWorld, misfortunes...))
		}
		if u.oneIn(4) { // The loan's payout has to wait in the queue, which three misfortunes drawn by chance rarely achieve.
			u.exhaustCap(u.pool)
			moves = append(moves, (*unluckyWorld).dip, (*unluckyWorld).wait)
		}
		for step := 1; step <= unluckySteps; step++ {
			if u.rng = source(step); step == upgradeAt {
				u.decideRules(NewestRules, false)
				u.pass(u.s.Params.SetSeconds * 1000)
				u.upgradedAt = u.s.Millis
			}
			if slices.Contains(r.skipped, step) {
				continue
			}
			u.note("step %d", step)
			if pickOne(u.wholeWorld, moves...)(u); u.oneIn(3) {
				u.progress(15_000)
			}
			u.tryToLiquidate()
			u.checkInvariants()
		}
		u.rng = source(unluckySteps + 1)
		u.recover()
		u.checkReturned()
		u.checkState()
	})
	return u.trace, failure
}

// open starts a cluster with all chains, and opens the loan.
func (u *unluckyWorld) open(version uint64) {
	w := u.wholeWorld
	w.catalog, w.careful, w.steady = ModelGenesis(), true, true
	w.catalog.Version, w.catalog.Params.SetSeconds = version, 60
	w.catalog.Params.OutageGraceSeconds = 1 // Skipped time looks like an outage of the prices, but stands for none.
	litecoin := w.catalog.Pools[slices.IndexFunc(w.catalog.Pools, func(p PoolParam) bool { return p.Asset == "icp" })]
	litecoin.MinSupply, litecoin.MinBorrow, litecoin.MinWithdraw = fixed.New(1e6), fixed.New(1e6), fixed.New(1e6)
	ledgerdriver.AddLitecoin(&w.catalog, litecoin)
	WithEscrows(&w.catalog)
	w.create(w.catalog)
	w.catchUp(w.s.Millis + 1_000)
	w.finishEpoch()
	w.progress(15_000)

	all := LendingOf(w.s).Pools.Keys()
	u.kind = pickOne(w, kindSigned, kindSigned, kindUnsigned, kindUnsigned, kindEscrow, kindManual)
	u.collateral = pickOne(w, append(all, "eth")...)
	u.pool, _ = pickWhere(w, all, func(pool string) bool { return pool != u.collateral })
	if u.kind == kindEscrow {
		u.collateral, u.pool = Bitcoin, pickOne(w, USDTPool, "usdc.sol")
	}
	w.assets = []string{u.pool, u.collateral}
	w.note("model genesis: rules %d; %s of %s against %s", version, u.kind, u.pool, u.collateral)
	u.lender, u.liquidator = u.depositor(40_000, u.pool, u.collateral), u.depositor(4_000, u.pool)
	w.settle()
	u.openLoan()
}

func (u *unluckyWorld) depositor(usd uint64, pools ...string) wholeUser {
	user, code := u.openAs(ETHWallet(int(u.next())).ID)
	u.accepted("account", code)
	for _, pool := range pools {
		u.supply(user.id, pool, u.worth(pool, usd))
	}
	return user
}

// openLoan asks for 2,000 USD at nearly the highest LTV, with the fee that the ledger suggests.
func (u *unluckyWorld) openLoan() {
	const usd = 2_000
	ltv, wallet := At(&u.s.Pools, u.collateral).Param.LTV, ETHWallet(int(u.next())).ID
	if u.kind == kindEscrow {
		ltv = u.s.Params.EscrowLTV
	}
	collateral := u.worth(u.collateral, usd*core.BpsScale/(ltv-150))
	c := u.plainPayout(address.ActionBorrow, u.pool, u.worth(u.pool, usd), payeePlain)
	var code Code
	if u.kind == kindEscrow {
		c = u.escrowTerms(c, collateral)
		u.escrow, code = u.openEscrowAs(wallet, c)
		u.loan = u.escrow.wholeUser
	} else {
		c.Action, c.CollateralPool, c.Collateral = address.ActionOpenLoan, u.collateral, u.units(u.collateral, collateral)
		if c.RefundTo, c.AutoReturn = u.newPayee(u.collateral, payeePlain), u.kind != kindManual; c.AutoReturn && !u.oneIn(3) {
			c.OverpaymentTo = c.To
		}
		if u.kind == kindUnsigned {
			u.loan, code = u.openUnsigned(wallet, c)
		} else {
			u.loan = wholeUser{wallet, core.Hex16(address.LoanID(u.s.ClusterName(), wallet, 0))}
			code = u.ask(u.loan, c)
		}
	}
	u.accepted("loan", code)
	u.terms, u.openedUnder, u.addresses = c, u.s.Version, map[Purpose]Watch{}
	u.addresses[PurposeSupply], _ = u.s.AddressOf(u.loan.id, u.chainOf(u.collateral), PurposeSupply)
	u.addresses[PurposeRepay], _ = u.s.AddressOf(u.loan.id, u.chainOf(u.pool), PurposeRepay)
	u.observer = u.followLoan
}

func (u *unluckyWorld) chainOf(pool string) string { return At(&u.s.Pools, pool).Chain }

func (u *unluckyWorld) owed() fixed.Int { return LendingOf(u.s).OwedIn(u.loan.id, u.pool) }

// The borrower.

// followInstructions sends the collateral. Once the loan has arrived, the borrower may repay it.
func (u *unluckyWorld) followInstructions() {
	switch {
	case !u.funded:
		u.fund()
	case u.received() && u.oneIn(2):
		u.repay()
	default:
		u.planPayouts()
	}
}

func (u *unluckyWorld) received() bool {
	o, kept := u.s.Outflows.Get(u.payout)
	return u.payout != 0 && !u.unpaid && (!kept || o.State == Paid)
}

// fund sends the collateral, and lets the members work until the loan is granted or for a few rounds.
func (u *unluckyWorld) fund() {
	if u.funded = true; u.escrow != nil {
		u.sendToEscrow(u.escrow, Num(u.terms.Collateral.Units))
	} else {
		u.late = !Has(&u.s.Loans, u.loan.id)
		u.transfer(u.addresses[PurposeSupply], u.collateral, Num(u.terms.Collateral.Units))
	}
	for round := 0; round < 4 && u.payout == 0; round++ {
		u.progress(15_000)
	}
	if u.oneIn(2) {
		u.planPayouts()
	}
}

// repay sends the quoted repayment. Some wallets deduct their own fee from it.
func (u *unluckyWorld) repay() {
	amount := u.s.QuoteRepayment(u.loan.id, u.pool, nil).Send
	if short := u.worth(u.pool, 10); u.escrow == nil && u.worth(u.pool, 1_000).Less(amount) && u.oneIn(2) {
		amount = LessOrZero(amount, short)
	}
	if !amount.IsZero() {
		u.transfer(u.addresses[PurposeRepay], u.pool, amount)
	}
}

// fall takes the health factor below 1. The borrower is often warned in time, and tops up or repays a part.
func (u *unluckyWorld) fall() {
	h, code := u.s.Health(u.loan.id)
	if code != OK || h.HF == nil || u.owed().Less(u.worth(u.pool, 100)) {
		return
	}
	if usd := pickOne[uint64](u.wholeWorld, 0, 120, 300, 300, 1_500); usd > 0 && (u.escrow != nil || u.oneIn(4)) {
		u.transfer(u.addresses[PurposeRepay], u.pool, u.worth(u.pool, usd))
	} else if usd > 0 {
		u.transfer(u.addresses[PurposeSupply], u.collateral, u.worth(u.collateral, usd))
	}
	hfBps, _ := Must(fixed.MulDivFloor(*h.HF, fixed.Bps, fixed.Wad)).Uint64()
	u.scalePrice(pickOne[uint64](u.wholeWorld, 9_900, 9_700, 9_700, 9_000, 8_000) * core.BpsScale / max(hfBps, 1))
	u.tryToLiquidate()
	if u.oneIn(2) {
		u.setPrice(usualPrice(u.collateral))
	}
}

func (u *unluckyWorld) scalePrice(bps uint64) { u.setPrice(u.prices[u.collateral] / 100 * bps / 100) }

// setPrice lets enough rounds pass to confirm the collateral's new price, and to end the grace of a first dip.
func (u *unluckyWorld) setPrice(price uint64) {
	u.prices[u.collateral] = min(price, usualPrice(u.collateral))
	u.note("   the price of %s becomes %d", u.collateral, u.prices[u.collateral])
	for _, ms := range []uint64{15_000, 65_000, 65_000} {
		u.pass(ms)
	}
}

// Misfortunes. Those that last end when they are drawn again, or at the end of the run.

// stopSigning has no transaction signed. Afterwards, some of those that can expire have done so.
func (u *unluckyWorld) stopSigning() {
	if u.unsigned = !u.unsigned; u.unsigned {
		u.note("   the members stop signing")
		return
	}
	u.note("   the members sign again")
	for _, b := range u.payments() {
		if Numbered(b.Chain) && b.Spent == nil && u.oneIn(2) {
			f := u.finalFact(b, b.Newest())
			f.Outcome, f.Fee = OutcomeExpired, fixed.Int{}
			u.attest(KindFinal, f)
		}
	}
}

func (u *unluckyWorld) stopPool() {
	if lifts := u.lifts(); len(lifts) > 0 {
		u.carry(lifts[0])
	} else {
		u.carry(pickOne(u.wholeWorld, StopProposal(u.asset(), FlagPaused), StopProposal(u.asset(), FlagFrozen), StopProposal("", FlagHalt)))
	}
}

func (u *unluckyWorld) useUpCap() { u.exhaustCap(u.asset()) }

// exhaustCap has the lender withdraw as much as an outflow cap allows, and deposit it again.
func (u *unluckyWorld) exhaustCap(pool string) {
	if amount := u.payable(pool, u.s.MaxWithdraw(u.lender.id, pool)); u.ask(u.lender, u.plainPayout(address.ActionWithdraw, pool, amount, payeePlain)) == OK {
		u.planPayouts()
		u.supply(u.lender.id, pool, amount)
	}
}

func (u *unluckyWorld) spikeFees() {
	chain := u.chainOf(u.asset())
	u.feeScale[chain] = pickOne[uint64](u.wholeWorld, 1, 100, 300, 300)
	u.note("   fees on %s become %d times the usual", chain, u.feeScale[chain])
	u.pass(FeeWindowMillis)
}

func (u *unluckyWorld) inflateEstimates() {
	if chain := u.chainOf(u.asset()); chain != ICP {
		u.toggle("estimates are inflated,", u.inflated, chain)
	}
}

// sendGift has a stranger send a small amount to one of the loan's addresses.
func (u *unluckyWorld) sendGift() {
	purpose, asset := PurposeSupply, u.collateral
	if u.escrow != nil || u.oneIn(2) {
		purpose, asset = PurposeRepay, u.pool
	}
	u.transfer(u.addresses[purpose], asset, pickOne(u.wholeWorld, fixed.New(1_000), u.worth(asset, 1), u.worth(asset, 5)))
}

// returnStrayToken has the borrower send back an unlisted token that has arrived at the collateral's address.
func (u *unluckyWorld) returnStrayToken() {
	if from := u.addresses[PurposeSupply]; IsEVM(from.Chain) && Has(&u.s.Loans, u.loan.id) {
		u.settle() // The address must be free.
		u.askReturn(u.loan, from, u.returnCommand(from, u.collateral, plainToken))
	}
}

func (u *unluckyWorld) wait() {
	u.elapse(pickOne[uint64](u.wholeWorld, core.HourMillis, 25*core.HourMillis, 4*core.DayMillis))
	u.progress(15_000)
}

// dip lowers the price by 4.5% for a few minutes, which a loan at its highest LTV cannot be paid at.
func (u *unluckyWorld) dip() {
	before := u.prices[u.collateral]
	u.scalePrice(9_550)
	u.planPayouts()
	u.setPrice(before)
}

// recover ends all trouble except, in some runs, high fees. The borrower then repays a loan that has arrived, and does
// nothing else.
func (u *unluckyWorld) recover() {
	u.note("the trouble ends")
	if !u.funded {
		u.fund()
	}
	if clear(u.inflated); u.unsigned {
		u.stopSigning()
	}
	for chain, scale := range u.feeScale {
		u.feeScale[chain] = min(scale, 100) // A higher rate can exceed the chain's limit, at which nothing is sent.
	}
	if u.oneIn(2) {
		for chain := range u.feeScale {
			u.feeScale[chain] = 1
		}
	}
	for lifts := u.lifts(); len(lifts) > 0; lifts = u.lifts() {
		u.carry(lifts[0])
	}
	u.setPrice(usualPrice(u.collateral))
	repaid := false
	for range 12 {
		if !repaid && u.received() {
			repaid = true
			u.repay()
		}
		u.settle()
		u.elapse(core.DayMillis)
		u.settle()
	}
}

package ledger_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file turns a seed into one run of the whole-ledger test. It uses swarm testing: each run
// enables a random subset of the operations, for a few users and assets, so that the enabled
// operations meet each other often.

type wholeOperation func(*wholeWorld)

// wholeTopics are all operations. The first topic is part of every run.
var wholeTopics = [][]wholeOperation{
	{ // deposits and payouts
		(*wholeWorld).deposit, (*wholeWorld).deposit, (*wholeWorld).depositPlainly, (*wholeWorld).withdraw, (*wholeWorld).withdraw,
		(*wholeWorld).depositToMany, (*wholeWorld).claim,
	},
	{ // credit
		(*wholeWorld).borrow, (*wholeWorld).borrow, (*wholeWorld).movePrices, (*wholeWorld).liquidate, (*wholeWorld).liquidate,
		(*wholeWorld).leaveDust, (*wholeWorld).leaveDustDebt, (*wholeWorld).openLoan,
	},
	{ // repayments and losses
		(*wholeWorld).borrow, (*wholeWorld).openLoan, (*wholeWorld).fundLoan, (*wholeWorld).repay, (*wholeWorld).repayFromSupply,
		(*wholeWorld).coverDeficit, (*wholeWorld).socialise, (*wholeWorld).openReturningLoan,
	},
	{ // bad debt
		(*wholeWorld).defaultOnLoan, (*wholeWorld).defaultOnLoan, (*wholeWorld).fallGradually, (*wholeWorld).liquidateAsLatecomer, (*wholeWorld).lockBond,
	},
	{ // offers to repay with collateral
		(*wholeWorld).placeOffer, (*wholeWorld).fillOffer, (*wholeWorld).fillOffer, (*wholeWorld).cancelOffer,
		(*wholeWorld).borrow, (*wholeWorld).movePrices,
	},
	{ // accounts and the queue
		(*wholeWorld).openAccount, (*wholeWorld).linkWallet, (*wholeWorld).unlinkWallet, (*wholeWorld).requirePayoutList,
		(*wholeWorld).addPayee, (*wholeWorld).removePayee, (*wholeWorld).redeem,
		(*wholeWorld).withdrawMany, (*wholeWorld).cancelOutflow, (*wholeWorld).cancel, (*wholeWorld).misbehave,
	},
	{ // bonds and listings
		(*wholeWorld).lockBond, (*wholeWorld).lockBond, (*wholeWorld).releaseBond, (*wholeWorld).lockExternalBond,
		(*wholeWorld).equivocate, (*wholeWorld).waive, (*wholeWorld).list,
	},
	{ // insurance
		(*wholeWorld).limitCover, (*wholeWorld).fillCoverRoom, (*wholeWorld).fillCoverRoom, (*wholeWorld).settleOrder,
		(*wholeWorld).lockBond, (*wholeWorld).borrow, (*wholeWorld).liquidate,
	},
	{ // guardians
		(*wholeWorld).relayHeartbeats, (*wholeWorld).changeGuardians, (*wholeWorld).renewBond, (*wholeWorld).replaceWithBond, (*wholeWorld).limitCover,
	},
	{ // governance
		(*wholeWorld).changeSetting, (*wholeWorld).changeSetting, (*wholeWorld).stopSomething,
		(*wholeWorld).pause, (*wholeWorld).resume, (*wholeWorld).voteAgain, (*wholeWorld).object, (*wholeWorld).reconsider,
		(*wholeWorld).topUp, (*wholeWorld).refillFloat, (*wholeWorld).bookCoins, (*wholeWorld).list,
	},
	{ // treasuries and floats
		(*wholeWorld).buyForFloat, (*wholeWorld).buyForFloat, (*wholeWorld).payFromTreasury, (*wholeWorld).changeFeeLimit,
		(*wholeWorld).moveFees, (*wholeWorld).borrow, (*wholeWorld).liquidate,
	},
	{ // the committee
		(*wholeWorld).changeCommittee, (*wholeWorld).changeCommittee, (*wholeWorld).advanceEpoch, (*wholeWorld).abortEpoch,
		(*wholeWorld).rollBack, (*wholeWorld).wipe, (*wholeWorld).drill, (*wholeWorld).giveUp,
		(*wholeWorld).rotateKeys, (*wholeWorld).signKeyNotice, (*wholeWorld).rotateDuringRecovery, (*wholeWorld).recoverCompletely,
	},
	{ // slow payments
		onPayment((*wholeWorld).mine), onPayment((*wholeWorld).unmine), onPayment((*wholeWorld).leaveUnmined),
		onPayment((*wholeWorld).cancelPayment), onPayment((*wholeWorld).findFeeAbsurd), onPayment((*wholeWorld).refuseToSign),
		onPayment((*wholeWorld).blame), (*wholeWorld).giveUp, (*wholeWorld).moveFees, (*wholeWorld).recoverCompletely,
	},
	{ // trouble on chains
		onPayment((*wholeWorld).contradict), (*wholeWorld).spendUnplanned, (*wholeWorld).reorganise, (*wholeWorld).checkCustody,
		(*wholeWorld).toggleOutage, (*wholeWorld).toggleToken, (*wholeWorld).togglePriceFeed, (*wholeWorld).leaveHold, (*wholeWorld).forkChain,
	},
	{ // payouts that could be paid twice
		(*wholeWorld).reverseAnchor, (*wholeWorld).resolveReversal, (*wholeWorld).resolveReversal, (*wholeWorld).leaveHold, (*wholeWorld).recordLostPayout,
		(*wholeWorld).recordLostPayout, (*wholeWorld).cancelOutflow,
	},
	{ // gaps in time
		(*wholeWorld).waitForDeadline, (*wholeWorld).stall, (*wholeWorld).sendBundle, (*wholeWorld).reportScanned, (*wholeWorld).fundUnsignedLate,
	},
	{ // unlisted tokens
		(*wholeWorld).returnToken, (*wholeWorld).returnToken, (*wholeWorld).disturbReturn, (*wholeWorld).disturbReturn,
		(*wholeWorld).returnMany, (*wholeWorld).returnThief,
	},
	wholeMarketTopic,
	{ // an old cluster
		(*wholeWorld).age, (*wholeWorld).age, (*wholeWorld).rescan, (*wholeWorld).openReturningLoan, (*wholeWorld).repay,
	},
}

// wholeNetworkTopic is part of every run that has a further EVM network.
var wholeNetworkTopic = []wholeOperation{
	(*wholeWorld).depositOnBoth, (*wholeWorld).moveDataFee, (*wholeWorld).exceedDataFee, (*wholeWorld).stallFinality,
	(*wholeWorld).listNetwork, (*wholeWorld).disturbReturn, (*wholeWorld).returnThief,
}

// wholeSteps is the number of operations in a run.
const wholeSteps = 80

// wholeRun describes a run. Each step has a random source of its own, so the others stay much
// the same when one is skipped.
type wholeRun struct {
	seed    uint64
	skipped []int

	// quick runs check the invariants after each step, but reload the state only at the end.
	quick bool

	// frozenRules, if it is set, keeps the run under these rules. Such a run only collects the
	// defects that it reaches.
	frozenRules uint64

	// migratesFrom, if it is set, is the run's initial version, from which it migrates at a random step.
	migratesFrom uint64

	extra []wholeOperation // operations beside those that the run draws
}

func (r wholeRun) hasEscrows() bool { return r.seed%5 < 2 }

// drawRules is the first choice of a run. It returns the initial protocol version, which is mostly the newest.
func drawRules(rng *rand.Rand) uint64 { return min(FirstRules+rng.Uint64N(2*NewestRules), NewestRules) }

// mayReach reports whether the run can reach a goal. No run upgrades from a version before its initial one.
func (r wholeRun) mayReach(goal string) bool {
	for from := range drawRules(rand.New(rand.NewPCG(r.seed, 0))) {
		for to := from + 1; to <= NewestRules; to++ {
			if goal == rulesCovered(from, to) {
				return false
			}
		}
	}
	return true
}

// play makes the run, and returns its trace and its failure, if any.
func (r wholeRun) play(reached wholeCoverage) (trace []string, failure wholeFailure) {
	source := func(stream int) *rand.Rand { return rand.New(rand.NewPCG(r.seed, uint64(stream))) }
	rng := source(0)
	version := cmp.Or(r.migratesFrom, drawRules(rng))
	check := (*wholeWorld).checkState
	if r.quick {
		check = (*wholeWorld).checkInvariants
	}
	if r.frozenRules != 0 {
		version, check = r.frozenRules, (*wholeWorld).checkDefects
	}
	w := newWholeWorldWith(rng, version, reached, wholeNetworkKinds[r.seed%uint64(len(wholeNetworkKinds))], r.hasEscrows(), r.hasLitecoin())
	defer func() {
		switch p := recover().(type) {
		case nil:
		case wholeFailure:
			failure = p
		default:
			failure = wholeFailure{"a panic outside the ledger's guard", fmt.Sprintf("%v\n%s", p, debug.Stack())}
		}
		trace = w.trace
	}()

	operations, pace := append(w.drawOperations(), r.extra...), pickOne(w, 2, 3, 6)
	if r.frozenRules == 0 && r.migratesFrom == 0 && version < NewestRules {
		operations = append(operations, (*wholeWorld).changeRules, (*wholeWorld).changeRules)
	}
	if r.hasCustodians() {
		operations = append(operations, wholeCustodianTopic...)
	}
	migration := 1 + source(wholeSteps+2).IntN(wholeSteps)
	w.start()
	for step := 1; step <= wholeSteps; step++ {
		if slices.Contains(r.skipped, step) {
			continue
		}
		w.rng = source(step)
		w.note("step %d", step)
		height, progresses := w.s.Height, w.oneIn(pace)
		w.careful = w.oneIn(3)
		if pickOne(w, operations...)(w); r.migratesFrom != 0 && step == migration {
			w.migrate()
		}
		if w.oneIn(5) {
			w.liftSomething()
		}
		if progresses {
			w.progress(pickOne[uint64](w, 1_000, 15_000))
		}
		if w.s.Height != height {
			check(w)
		}
	}
	w.rng = source(wholeSteps + 1)
	if r.frozenRules == 0 {
		w.note("members repair the cluster")
		w.repair()
		w.note("honest users arrive")
		w.serveHonestUsers()
	}
	w.note("everything that is left expires")
	w.progress(4 * core.DayMillis)
	check(w)
	return nil, wholeFailure{}
}

// drawOperations enables some topics, and most of their operations.
func (w *wholeWorld) drawOperations() []wholeOperation {
	operations := slices.Clone(wholeTopics[0])
	if w.network.kind != "" {
		operations = append(operations, wholeNetworkTopic...)
	}
	if _, ok := w.catalog.Listing().Chain(Litecoin); ok {
		operations = append(operations, wholeLitecoinTopic...)
	}
	if w.escrows.enabled {
		operations = append(operations, wholeEscrowTopic...)
	}
	for _, i := range w.rng.Perm(len(wholeTopics) - 1)[:pickOne(w, 2, 3, 3, 5)] {
		for _, op := range wholeTopics[1+i] {
			operations = append(operations, slices.Repeat([]wholeOperation{op}, pickOne(w, 0, 1, 1, 1, 1, 2, 2, 3))...)
		}
	}
	return operations
}

// start generates the keys, and gives each asset a first supplier. Most runs also begin with a large
// lender, and with balances that are dust.
func (w *wholeWorld) start() {
	w.catchUp(w.s.Millis + 1_000)
	w.finishEpoch()
	w.progress(15_000)
	for i, asset := range w.assets {
		u, code := w.openAs(pickOne(w, ETHWallet, BTCWallet)(i).ID)
		w.accepted("account", code)
		w.users = append(w.users, u)
		w.supply(u.id, asset, w.worth(asset, pickOne[uint64](w, 3_000, 20_000, 100_000)))
	}
	if !w.oneIn(4) {
		lender, _ := w.openAs(ETHWallet(len(w.assets)).ID)
		w.users = append(w.users, lender)
		for _, asset := range w.assets {
			w.supply(lender.id, asset, w.worth(asset, 200_000))
		}
	}
	w.settle()
	if !w.oneIn(3) {
		w.leaveDust()
	}
}

// shrink skips every step that a failure of the same kind does not need.
func (r wholeRun) shrink(kind string, play func(wholeRun, wholeCoverage) ([]string, wholeFailure)) wholeRun {
	for size := wholeSteps / 4; size > 0; size /= 2 {
		for end := wholeSteps; end > 0; end -= size {
			shorter := r
			shorter.skipped = slices.Clone(r.skipped)
			for step := max(end-size, 0) + 1; step <= end; step++ {
				if !slices.Contains(r.skipped, step) {
					shorter.skipped = append(shorter.skipped, step)
				}
			}
			if len(shorter.skipped) == len(r.skipped) {
				continue
			}
			if _, failure := play(shorter, wholeCoverage{}); failure.kind == kind {
				r = shorter
			}
		}
	}
	return r
}

// wholeObserver is told of every command of a whole-ledger run.
var wholeObserver = func(*State, Result) {}

// PlayWholeLedger makes the n-th run of the whole-ledger test, and calls observe after each command. rules is the
// version under which it stays; 0 draws one.
func PlayWholeLedger(t *testing.T, n, rules uint64, observe func(*State, Result)) {
	t.Helper()
	was := wholeObserver
	defer func() { wholeObserver = was }()
	wholeObserver = observe
	seed := firstWholeSeed() + n
	if _, failure := (wholeRun{seed: seed, quick: true, frozenRules: rules}).play(wholeCoverage{}); failure.kind != "" {
		t.Fatalf("seed %d: %s: %s", seed, failure.kind, failure.detail)
	}
}

// PlayReinstatement has a repayment of 60,000 USD count after debt was written off, calls observe
// after each command, and returns the borrower.
func PlayReinstatement(t *testing.T, observe func(*State, Result)) (borrower AccountID) {
	t.Helper()
	was := wholeObserver
	defer func() { wholeObserver = was }()
	wholeObserver = observe
	playWriteOff(t, "usdc.sol", "btc", func(l failingLoan) {
		borrower = l.borrower.id
		l.carry(StopProposal("", FlagHalt))
		l.send(l.debt, 60_000)
		l.writeOff()
		l.liftFlag(FlagHalt)
		l.settle()
	})
	return borrower
}

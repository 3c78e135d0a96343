package ledger_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// protectionObstacles are the ways in which a deposit of an asset can be kept from counting.
var protectionObstacles = []struct {
	name  string
	begin func(w *wholeWorld, asset string)
}{
	{"none", func(*wholeWorld, string) {}},
	{"freeze", func(w *wholeWorld, asset string) { w.carry(StopProposal(asset, FlagFrozen)) }},
	{"pool pause", func(w *wholeWorld, asset string) { w.carry(StopProposal(asset, FlagPaused)) }},
	{"cap", func(w *wholeWorld, asset string) { w.carry(SetProposal(asset, core.SettingSupplyCap, "1")) }},
	{"halt", func(w *wholeWorld, _ string) { w.carry(StopProposal("", FlagHalt)) }},
	{"asset halt", func(w *wholeWorld, asset string) { w.carry(StopProposal(asset, FlagHalt)) }},
	{"member pause", func(w *wholeWorld, _ string) { w.say(w.member(), KindPause, Pause{Seconds: 600}) }},
}

// TestHeldCoinsProtectLoans sends a borrower's coins of every asset past every obstacle, to either
// address, and then lets the collateral fall. If the coins would cure the loan, it is not liquidated,
// they cannot be taken back, and they end up in the loan. If they would not, it is liquidated.
func TestHeldCoinsProtectLoans(t *testing.T) {
	t.Parallel()
	seed := firstWholeSeed()
	for _, asset := range LendingOf(newProtectionWorld(seed).s).Pools.Keys() {
		for _, obstacle := range protectionObstacles {
			for _, enough := range series.Of([]bool{true, false}, []bool{true, true, false}) {
				seed++
				w := newProtectionWorld(seed)
				if failure := w.failureOf(func() { w.playProtection(asset, obstacle.begin, enough) }); failure.kind != "" {
					t.Fatalf("seed %d, %s, %s: %s: %s\n%s", seed, asset, obstacle.name, failure.kind, failure.detail, strings.Join(w.trace, "\n"))
				}
			}
		}
	}
}

// newProtectionWorld draws a world under the newest rules in which all chains are listed.
func newProtectionWorld(seed uint64) *wholeWorld { return protectionWorldUnder(NewestRules, seed) }

func protectionWorldUnder(version, seed uint64) *wholeWorld {
	for rng := rand.New(rand.NewPCG(seed, 0)); ; {
		if w := newWholeWorld(rng, version, wholeCoverage{}); len(w.s.Chains) == len(w.catalog.Chains) {
			w.careful, w.losses = true, true
			return w
		}
	}
}

func (w *wholeWorld) failureOf(play func()) (failure wholeFailure) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case wholeFailure:
			failure = p
		default:
			panic(p)
		}
	}()
	play()
	return failure
}

func (w *wholeWorld) playProtection(asset string, obstruct func(*wholeWorld, string), enough bool) {
	// The coins are of the asset that is owed, of the collateral, or of a third one.
	others := slices.DeleteFunc(LendingOf(w.s).Pools.Keys(), func(pool string) bool { return pool == asset })
	w.rng.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	pair := pickOne(w, [2]string{asset, others[0]}, [2]string{others[0], asset}, [2]string{others[0], others[1]})
	debt, collateral := pair[0], pair[1]
	lender, borrower := w.lendAgainst(debt, collateral)
	before, _ := w.s.Health(borrower.id)

	obstruct(w, asset)
	hfBps := 8_500 + w.rng.Uint64N(1_400)
	wasBps, _ := Must(fixed.MulDivFloor(*before.HF, fixed.Bps, fixed.Wad)).Uint64()
	fallen := w.prices[collateral] / wasBps * hfBps
	// The shortfall is closed by as much of the debt, or by collateral at its liquidation threshold.
	debtUSD, _ := Must(fixed.DivFloor(before.DebtValue, lending.OneUSD)).Uint64()
	usd := debtUSD * (core.BpsScale - hfBps) / core.BpsScale
	if asset != debt {
		usd = usd * core.BpsScale / At(&w.s.Pools, asset).Param.LT
	}
	if asset == collateral {
		usd = usd * wasBps / hfBps
	}
	percent := 60 + w.rng.Uint64N(35)
	if enough {
		percent = 105 + w.rng.Uint64N(100)
	}
	to := pickOne(w, w.s.AddressesOf(borrower.id, At(&w.s.Pools, asset).Chain, pickOne(w, PurposeSupply, PurposeRepay))...)
	w.transfer(to, asset, w.worth(asset, usd*percent/100))
	if w.oneIn(2) {
		w.settle()
	}
	held := LendingOf(w.s).SupplyShares(borrower.id, collateral)
	w.prices[collateral] = fallen
	w.pass(15_000)
	w.pass(65_000)

	liquidate := func() Code {
		return w.ask(lender, address.Command{
			Action: address.ActionLiquidate, Borrower: Must(core.HexBytes16(borrower.id)), Pool: debt, Amount: w.s.Grammar().MaxAmount(debt),
			CollateralPool: collateral, MaxFee: w.units(collateral, fixed.Int{}),
		})
	}
	if !enough {
		if code := liquidate(); code != OK && code != Paused {
			w.fail("coins that do not cure a loan protect it", "%s", code)
		}
		w.checkState()
		return
	}
	protected := func(when string) {
		if code := liquidate(); code != Grace && code != Healthy && code != Paused {
			w.fail("a protected loan is liquidated", "%s: %s", when, code)
		}
		if code := w.ask(borrower, w.plainPayout(address.ActionClaim, asset, w.worth(asset, usd), payeePlain)); code == OK {
			w.fail("coins that protect a loan are claimed", "%s", when)
		}
		w.checkState()
	}
	if w.unhealthy(borrower) && !w.reached["event "+EventDelayed] {
		w.fail("a delay is not announced", "the loan is unhealthy")
	}
	protected("after the fall")
	w.settle()
	protected("after the sweeps that are possible")
	for _, p := range w.lifts() {
		if p.Flag != FlagFrozen { // Neither a freeze nor a cap has to end.
			w.carry(p)
			protected(fmt.Sprint("after lifting flag ", p.Flag))
		}
	}
	w.within("rescue", func() string {
		protected("while the deposit is on its way")
		if w.unhealthy(borrower) {
			return "the loan is still unhealthy"
		}
		return ""
	})
	if LendingOf(w.s).SupplyShares(borrower.id, collateral).Less(held) {
		w.fail("collateral is gone", "%s of %s shares are left", LendingOf(w.s).SupplyShares(borrower.id, collateral), held)
	}
}

// lendAgainst opens a paid loan of about 250,000 USD, so large that the fees of its deposits do not matter.
func (w *wholeWorld) lendAgainst(debt, collateral string) (lender, borrower wholeUser) {
	w.catchUp(w.s.Millis + 1_000)
	w.finishEpoch()
	w.progress(15_000)
	lender, _ = w.openAs(ETHWallet(1).ID)
	borrower, _ = w.openAs(ETHWallet(2).ID)
	w.supply(lender.id, debt, w.worth(debt, 20_000_000))
	w.supply(borrower.id, collateral, w.worth(collateral, 500_000))
	w.settle()
	payout := w.s.NextOutflow
	w.accepted("loan", w.ask(borrower, w.plainPayout(address.ActionBorrow, debt, w.worth(debt, 250_000), payeePlain)))
	w.within("payout", func() string {
		if o := At(&w.s.Outflows, payout); o.State != Paid {
			return "the loan is " + o.State.String()
		}
		return ""
	})
	return lender, borrower
}

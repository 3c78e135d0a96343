package ledger_test

import (
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// Coins delay a liquidation, the price falls further, and debt is written off before they count.
// They are worth more than the shortfall, so in the end the lenders lose nothing.
func TestCoinsThatDelayedALiquidationPayItsWrittenOffDebt(t *testing.T) {
	for name, tc := range map[string]struct {
		asset    string
		purpose  Purpose
		obstacle Proposal
	}{
		"repayment":                   {"usdc.sol", PurposeRepay, StopProposal("", FlagHalt)},
		"repayment, wrong address":    {"usdc.sol", PurposeSupply, StopProposal("", FlagHalt)},
		"collateral":                  {"icp", PurposeSupply, StopProposal("", FlagHalt)},
		"collateral of a paused pool": {"icp", PurposeSupply, StopProposal("icp", FlagPaused)},
	} {
		t.Run(name, func(t *testing.T) {
			w := protectionWorldUnder(3, 1)
			if failure := w.failureOf(func() { w.playReinstatement(tc.asset, tc.purpose, tc.obstacle) }); failure.kind != "" {
				t.Fatalf("%s: %s\n%s", failure.kind, failure.detail, strings.Join(w.trace, "\n"))
			}
		})
	}
}

func (w *wholeWorld) playReinstatement(asset string, purpose Purpose, obstacle Proposal) {
	const debt = "usdc.sol"
	lender, borrower := w.lendAgainst(debt, "btc") // 250,000 USD against 10 BTC
	w.carry(obstacle)
	to, _ := w.s.AddressOf(borrower.id, At(&w.s.Pools, asset).Chain, purpose)
	w.transfer(to, asset, w.worth(asset, 60_000))
	w.settle()
	liquidateAt := func(price uint64, want Code) {
		w.prices["btc"] = price
		w.pass(15_000)
		w.pass(65_000)
		if code := w.ask(lender, address.Command{
			Action: address.ActionLiquidate, Borrower: Must(core.HexBytes16(borrower.id)), Pool: debt, Amount: w.s.Grammar().MaxAmount(debt),
			CollateralPool: "btc", MaxFee: w.units("btc", Num("0")),
		}); code != want {
			w.fail("a liquidation has another result", "%s, want %s", code, want)
		}
	}
	liquidateAt(29_000e8, Grace)
	liquidateAt(22_000e8, OK)
	if w.owes(borrower) || At(&w.s.Pools, debt).Deficit.IsZero() {
		w.fail("the write-off is postponed", "%+v", At(&w.s.Accounts, borrower.id).Positions)
	}
	if code := w.ask(borrower, w.plainPayout(address.ActionClaim, asset, w.worth(asset, 60_000), payeePlain)); code == OK {
		w.fail("the coins are claimed", "after the write-off")
	}
	w.checkState()
	for _, p := range w.lifts() {
		w.carry(p)
	}
	w.settle()
	w.progress(15_000)
	w.checkState()
	if deficit := At(&w.s.Pools, debt).Deficit; !deficit.IsZero() || w.s.Reinstatable.Len() > 0 {
		w.fail("lenders bear the loss", "%s, with %d records", deficit, w.s.Reinstatable.Len())
	}
	// The shortfall was about 40,500 USD.
	h, _ := w.s.Health(borrower.id)
	if left, _ := LessOrZero(h.CollValue, h.DebtValue).Uint64(); left < 19_000e8 || left > 20_000e8 {
		w.fail("the borrower is left with another amount", "%d", left)
	}
}

// failingLoan is a loan of 250,000 USD whose collateral falls until about 40,500 USD are written off.
type failingLoan struct {
	*wholeWorld
	lender, borrower wholeUser
	debt, collateral string
}

func playFailingLoan(t *testing.T, debt, collateral string, play func(failingLoan)) {
	t.Helper()
	playFailingLoanUnder(t, NewestRules, debt, collateral, play)
}

// playWriteOff is playFailingLoan under protocol version 3, the only one that reinstates debt.
func playWriteOff(t *testing.T, debt, collateral string, play func(failingLoan)) {
	t.Helper()
	playFailingLoanUnder(t, 3, debt, collateral, play)
}

func playFailingLoanUnder(t *testing.T, version uint64, debt, collateral string, play func(failingLoan)) {
	t.Helper()
	w := protectionWorldUnder(version, 1)
	failure := w.failureOf(func() {
		l := failingLoan{wholeWorld: w, debt: debt, collateral: collateral}
		l.lender, l.borrower = w.lendAgainst(debt, collateral)
		play(l)
		w.checkState()
	})
	if failure.kind != "" {
		t.Fatalf("%s: %s\n%s", failure.kind, failure.detail, strings.Join(w.trace[max(len(w.trace)-40, 0):], "\n"))
	}
}

func (l failingLoan) send(asset string, usd uint64) {
	to, _ := l.s.AddressOf(l.borrower.id, At(&l.s.Pools, asset).Chain, PurposeSupply)
	l.transfer(to, asset, l.worth(asset, usd))
}

// fallTo moves the collateral to a percentage of its first price.
func (l failingLoan) fallTo(percent uint64) {
	l.prices[l.collateral] = WholePrices[l.collateral] * percent / 100
	l.pass(15_000)
	l.pass(65_000)
}

func (l failingLoan) writeOff() {
	l.fallTo(44)
	l.accepted("liquidation", l.ask(l.lender, address.Command{
		Action: address.ActionLiquidate, Borrower: Must(core.HexBytes16(l.borrower.id)), Pool: l.debt, Amount: l.s.Grammar().MaxAmount(l.debt),
		CollateralPool: l.collateral, MaxFee: l.units(l.collateral, Num("0")),
	}))
	l.wantDeficit(40_000, 41_000)
}

func (l failingLoan) liftFlag(flag Flag) {
	for _, p := range l.lifts() {
		if p.Flag == flag {
			l.carry(p)
		}
	}
}

func (l failingLoan) wantDeficit(leastUSD, mostUSD uint64) {
	if deficit := At(&l.s.Pools, l.debt).Deficit; deficit.Less(l.worth(l.debt, leastUSD)) || l.worth(l.debt, mostUSD).Less(deficit) {
		l.fail("the deficit is wrong", "%s, want between %d and %d USD", deficit, leastUSD, mostUSD)
	}
}

func TestCoinsWithoutAPriceReinstateDebtOnce(t *testing.T) {
	playWriteOff(t, "usdc.sol", "btc", func(l failingLoan) {
		l.carry(StopProposal("", FlagHalt))
		l.carry(StopProposal("icp", FlagFrozen))
		l.send("icp", 15_750) // They pay 15,000 USD after the liquidation bonus.
		l.writeOff()
		l.unpriced["icp"] = true
		l.pass((l.s.Params.LiquidationAge + 1) * 1000)
		l.liftFlag(FlagHalt)
		l.settle()
		if !l.s.Pledged(l.borrower.id, "icp") {
			l.fail("the coins are not pledged", "%+v", l.s.Incoming(l.borrower.id))
		}
		l.unpriced["icp"] = false
		l.progress(15_000)
		l.progress(15_000)
		l.wantDeficit(25_000, 26_000)
	})
}

func TestFurtherDepositDoesNotReleasePledgedCoinsFromWrittenOffDebt(t *testing.T) {
	playWriteOff(t, "usdc.sol", "eth", func(l failingLoan) {
		l.carry(StopProposal("btc", FlagPaused))
		l.send("btc", 60_000)
		l.settle()
		l.fallTo(58)
		l.writeOff()
		l.liftFlag(FlagPaused)
		l.send("btc", 10) // It is credited before the next accrual.
		l.progress(15_000)
		l.wantDeficit(0, 0)
	})
}

func TestMergedDepositsStillPayWrittenOffDebt(t *testing.T) {
	playWriteOff(t, "usdc.sol", "btc", func(l failingLoan) {
		l.carry(StopProposal("", FlagHalt))
		for i := range uint64(payouts.MaxWaitingAtAddress) {
			l.send("usdc.sol", 1_000+2*i)
		}
		l.writeOff()
		l.pass(1_000)
		for i := range uint64(payouts.MaxWaitingAtAddress) { // Each absorbs the smallest of the earlier ones.
			l.send("usdc.sol", 1_001+2*i)
		}
		l.liftFlag(FlagHalt)
		l.settle()
		l.wantDeficit(0, 0)
	})
}

// Dust that is never swept keeps the record of the write-off, but the pause must not make later deposits pay for it.
func TestDepositAfterAWriteOffDoesNotPayForIt(t *testing.T) {
	playWriteOff(t, "usdc.sol", "eth", func(l failingLoan) {
		to, _ := l.s.AddressOf(l.borrower.id, ICP, PurposeSupply)
		l.transfer(to, "icp", Num("1"))
		l.writeOff()
		l.pass(1_000)
		l.carry(StopProposal("btc", FlagPaused))
		l.send("btc", 60_000)
		l.settle()
		l.liftFlag(FlagPaused)
		l.progress(15_000)
		l.wantDeficit(40_000, 41_000)
	})
}

// Supplied beside the debt, the coins would be liquidated for a bonus that lenders pay.
func TestCoinsRepayTheDebtThatTheyReinstateInTheirOwnAsset(t *testing.T) {
	playWriteOff(t, "usdc.sol", "btc", func(l failingLoan) {
		p := At(&l.s.Pools, l.debt)
		p.Param.SameAsset = true
		LendingOf(l.s).Pools.Put(l.debt, p)
		l.carry(StopProposal("", FlagHalt))
		l.send("usdc.sol", 30_000)
		l.writeOff()
		l.liftFlag(FlagHalt)
		l.settle()
		l.progress(15_000)
		l.wantDeficit(10_000, 11_000)
		if h, _ := l.s.Health(l.borrower.id); lending.OneUSD.Less(h.DebtValue) {
			l.fail("the reinstated debt is not repaid", "%s is owed", h.DebtValue)
		}
	})
}

func TestSmallReversalDoesNotPreventAReinstatement(t *testing.T) {
	playWriteOff(t, "btc", "eth", func(l failingLoan) {
		to, _ := l.s.AddressOf(l.borrower.id, Bitcoin, PurposeRepay)
		l.transferAs("undone:0", to, "btc", l.worth("btc", 100))
		l.attest(KindReversed, ReversedFact{ID: "undone:0", Block: l.block(Bitcoin)})
		l.carry(StopProposal("", FlagHalt))
		l.send("usdc.sol", 60_000)
		l.writeOff()
		l.liftFlag(FlagHalt)
		l.settle()
		l.wantDeficit(99, 101) // That much is recovered if the deposit confirms again.
	})
}

func TestUndoneDepositPaysWrittenOffDebtWhenItConfirmsAgain(t *testing.T) {
	for name, undoneFirst := range map[string]bool{"supplied, undone and written off": true, "pledged, written off and undone": false} {
		t.Run(name, func(t *testing.T) {
			playWriteOff(t, "usdc.sol", "eth", func(l failingLoan) {
				if !undoneFirst {
					l.carry(StopProposal("btc", FlagPaused))
				}
				to, _ := l.s.AddressOf(l.borrower.id, Bitcoin, PurposeSupply)
				l.transferAs("undone:0", to, "btc", l.worth("btc", 60_000))
				l.fallTo(58)
				if code := l.liquidation(); code != Grace {
					l.fail("the deposit does not protect the loan", "%s", code)
				}
				steps := []func(){l.writeOff, func() { l.attest(KindReversed, ReversedFact{ID: "undone:0", Block: l.block(Bitcoin)}) }}
				if undoneFirst {
					slices.Reverse(steps)
				}
				for _, step := range steps {
					step()
				}
				l.liftFlag(FlagPaused)
				l.pass(15_000)
				l.checkState()
				l.transferAs("undone:0", to, "btc", l.worth("btc", 60_000))
				l.wantDeficit(0, 0)
			})
		})
	}
}

// Dust that is never swept keeps the record of the write-off until the deposit is back.
func TestDepositThatConfirmsAgainReinstatesDebtOnce(t *testing.T) {
	playWriteOff(t, "usdc.sol", "eth", func(l failingLoan) {
		dust, _ := l.s.AddressOf(l.borrower.id, ICP, PurposeSupply)
		l.transfer(dust, "icp", Num("1"))
		l.carry(StopProposal("btc", FlagPaused))
		to, _ := l.s.AddressOf(l.borrower.id, Bitcoin, PurposeSupply)
		l.transferAs("undone:0", to, "btc", l.worth("btc", 31_500)) // It pays 30,000 USD after the liquidation bonus.
		l.fallTo(58)
		l.writeOff()
		l.liftFlag(FlagPaused)
		l.pass(15_000)
		l.wantDeficit(10_000, 11_000)
		l.attest(KindReversed, ReversedFact{ID: "undone:0", Block: l.block(Bitcoin)})
		l.transferAs("undone:0", to, "btc", l.worth("btc", 31_500))
		l.wantDeficit(10_000, 11_000)
	})
}

func TestInheritedWriteOffIsStillReinstated(t *testing.T) {
	playWriteOff(t, "usdc.sol", "btc", func(l failingLoan) {
		l.carry(StopProposal("", FlagHalt))
		l.send(l.debt, 60_000)
		l.writeOff()
		l.decideRules(LatestRules(), false)
		if l.pass(l.s.Params.LowerSeconds * 1000); l.s.Version != LatestRules() {
			l.fail("the version is not in force", "%d", l.s.Version)
		}
		l.liftFlag(FlagHalt)
		l.settle()
		l.wantDeficit(0, 0)
	})
}

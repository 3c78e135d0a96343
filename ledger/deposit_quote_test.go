package ledger_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// quoteTrial is a cluster with all chains in which one user follows the quotes for one asset.
type quoteTrial struct {
	*wholeWorld
	asset, other string
}

// forEveryAsset runs a scenario for every asset of the catalog.
func forEveryAsset(t *testing.T, runs int, scenario func(quoteTrial)) {
	t.Helper()
	assets := newWholeWorld(rand.New(rand.NewPCG(0, 0)), NewestRules, wholeCoverage{}).catalog.Pools
	for i, pool := range assets {
		t.Run(pool.Asset, func(t *testing.T) {
			for run := range uint64(runs) {
				seed := firstWholeSeed() + run
				rng := rand.New(rand.NewPCG(seed, NewestRules<<8+uint64(i)))
				other := assets[(i+1+rng.IntN(len(assets)-1))%len(assets)]
				q := newQuoteTrial(rng, pool.Asset, other.Asset)
				if failure := q.run(scenario); failure != nil {
					t.Fatalf("seed %d: %v\n%s", seed, failure, strings.Join(q.trace[max(len(q.trace)-60, 0):], "\n"))
				}
			}
		})
	}
}

func newQuoteTrial(rng *rand.Rand, asset, other string) quoteTrial {
	for {
		// A token's transfer fee is not known in advance, so no quote covers it.
		if w := newWholeWorld(rng, NewestRules, wholeCoverage{}); Has(&w.s.Pools, asset) && Has(&w.s.Pools, other) && !w.tokenFee {
			return quoteTrial{w, asset, other}
		}
	}
}

func (q quoteTrial) run(scenario func(quoteTrial)) (failure any) {
	defer func() {
		if failure = recover(); failure != nil {
			if _, expected := failure.(wholeFailure); !expected {
				panic(failure)
			}
		}
	}()
	q.feeScale[At(&q.s.Pools, q.asset).Chain] = 4 // so that fees can fall too
	q.catchUp(q.s.Millis + 1_000)
	q.finishEpoch()
	q.progress(15_000)
	lender := q.newUser()
	for _, asset := range []string{q.asset, q.other} {
		q.supply(lender.id, asset, q.worth(asset, 500_000))
	}
	q.finish()
	if q.oneIn(2) { // a pool minimum that is above the sweep minimum
		p := At(&q.s.Pools, q.asset)
		p.Param.MinSupply = q.worth(q.asset, 60)
		LendingOf(q.s).Pools.Put(q.asset, p)
	}
	scenario(q)
	return nil
}

func (q quoteTrial) newUser() wholeUser {
	u, code := q.openAs(ETHWallet(q.s.Accounts.Len()).ID)
	q.accepted("account", code)
	return u
}

// finish gives deposits the time for two sweeps in a row.
func (q quoteTrial) finish() {
	q.settle()
	q.progress(payouts.SweepGapMillis)
	q.settle()
}

// borrower returns a user who has supplied collateral worth 2,000 USD and owes an asset.
func (q quoteTrial) borrower(collateral, pool string, usd uint64) wholeUser {
	u := q.newUser()
	q.supply(u.id, collateral, q.worth(collateral, 2_000))
	q.finish()
	q.accepted("loan", q.ask(u, q.plainPayout(address.ActionBorrow, pool, q.worth(pool, usd), payeePlain)))
	q.settle()
	return u
}

// follow has a user send earlier transfers of awkward sizes, and then exactly what is quoted,
// as late as the quote allows and while fees move. Afterwards no further transfer may be asked for.
func (q quoteTrial) follow(id AccountID, purpose Purpose, quote func([]Sighted) DepositQuote) {
	chain := At(&q.s.Pools, q.asset).Chain
	to, _ := q.s.AddressOf(id, chain, purpose)
	var sighted []Sighted
	for range pickOne(q.wholeWorld, 0, 1, 1, 2, 3) {
		first := quote(sighted)
		swept, _ := q.s.SweepLeast(to.Address, q.asset)
		whole := pickOne(q.wholeWorld, first.Send, first.Send, first.Minimum, swept, At(&q.s.Pools, q.asset).Param.MinSupply)
		part := Must(fixed.MulDivFloor(whole, fixed.New(pickOne[uint64](q.wholeWorld, 1, 3_000, 6_000, 9_990, 9_999)), fixed.Bps)).Max(fixed.New(1))
		if len(sighted) > 0 || q.oneIn(4) {
			sighted = append(sighted, Sighted{q.asset, purpose, part})
			continue
		}
		q.transfer(to, q.asset, part)
		pickOne(q.wholeWorld, func() {}, q.startSweeps, q.startSweeps, q.finish)()
	}
	sighted = append(q.uncountedEther(to), sighted...)
	shown := quote(sighted)
	q.note("quoted %+v with %v sighted", shown, sighted)
	if shown.Code != OK && shown.Code != NoDebt {
		q.fail("no quote", "%+v", shown)
	}
	if !shown.Send.IsZero() {
		if again := quote(append(sighted, Sighted{q.asset, purpose, shown.Send})); !again.Send.IsZero() {
			q.fail("more is asked for while the quoted amount is on its way", "%+v", again)
		}
		if limit := AddCapped(q.worth(q.asset, 2_500), shown.Minimum); limit.Less(shown.Send) {
			q.fail("the quote is excessive", "%+v", shown)
		}
	}
	scale := pickOne[uint64](q.wholeWorld, 4/FeeHeadroom, 4, 4*FeeHeadroom, 4*FeeHeadroom)
	moveFees := func() {
		if !shown.Send.IsZero() {
			q.feeScale[chain] = scale
			q.pass(FeeWindowMillis)
		}
	}
	early := q.oneIn(2)
	if early {
		moveFees()
	}
	for _, x := range sighted[len(q.uncountedEther(to)):] {
		if q.transfer(to, q.asset, x.Amount); q.oneIn(2) {
			q.startSweeps()
		}
	}
	if !shown.Send.IsZero() {
		if q.oneIn(2) {
			q.finish()
			q.pass(shown.Until - q.s.Millis)
		}
		q.transfer(to, q.asset, shown.Send)
		if again := quote(q.uncountedEther(to)); !again.Send.IsZero() {
			q.fail("more is asked for while the quoted amount is attested", "%+v", again)
		}
	}
	if q.startSweeps(); !early {
		moveFees()
	}
	q.finish()
}

// startSweeps has sweeps created, and leaves them unconfirmed.
func (q quoteTrial) startSweeps() {
	q.reportRecent()
	q.pass(1_000)
	q.estimate()
}

// uncountedEther is the ether that a node sees and the ledger has not counted.
func (q quoteTrial) uncountedEther(to Watch) []Sighted {
	if more := SubFloored(q.received[to.Address], CustodyOf(q.s).Senders.At(to.Address).Received); q.asset == "eth" && !more.IsZero() {
		return []Sighted{{q.asset, to.Purpose, more}}
	}
	return nil
}

func TestQuotedRepaymentEndsTheDebtInEveryAsset(t *testing.T) {
	forEveryAsset(t, quoteRuns, func(q quoteTrial) {
		u := q.borrower(q.other, q.asset, pickOne[uint64](q.wholeWorld, 50, 1_000))
		if q.oneIn(3) { // The rate rises to its highest.
			whale := q.newUser()
			q.supply(whale.id, q.other, q.worth(q.other, 2_000_000))
			q.finish()
			q.ask(whale, q.plainPayout(address.ActionBorrow, q.asset, q.s.BorrowLimit(whale.id, q.asset).Amount, payeePlain))
		}
		if owed, _ := q.s.FullRepay(u.id, q.asset, 0); q.oneIn(2) { // Only interest and a fee are left.
			to, _ := q.s.AddressOf(u.id, At(&q.s.Pools, q.asset).Chain, PurposeRepay)
			q.transfer(to, q.asset, owed)
			q.finish()
		} else if q.oneIn(2) { // Half of the debt goes to the wrong address, where it repays.
			q.supply(u.id, q.asset, Must(fixed.DivFloor(owed, fixed.New(2))))
			repays := !At(&q.s.Pools, q.asset).Param.SameAsset
			if quote := q.s.QuoteRepayment(u.id, q.asset, nil); repays && quote.Minimum.Less(quote.Send) && !quote.Send.Less(owed) {
				q.fail("a deposit to the supply address is ignored", "%+v", quote)
			}
		}
		q.follow(u.id, PurposeRepay, func(sighted []Sighted) DepositQuote { return q.s.QuoteRepayment(u.id, q.asset, sighted) })
		if owed, code := q.s.FullRepay(u.id, q.asset, 0); code != NoDebt {
			q.fail("debt is left", "%s", owed)
		}
	})
}

func TestQuotedCollateralGrantsTheLoanInEveryAsset(t *testing.T) {
	forEveryAsset(t, quoteRuns, func(q quoteTrial) {
		collateral := q.worth(q.asset, pickOne[uint64](q.wholeWorld, 100, 2_000))
		leg := LendingOf(q.s).EmptyLeg(q.asset, lending.AsClosed)
		usd, _ := Must(fixed.MulDivFloor(Must(leg.CollValue(collateral)), fixed.New(leg.LTV), fixed.New(core.BpsScale*1e8))).Uint64()
		amount := SubFloored(q.worth(q.other, usd/pickOne[uint64](q.wholeWorld, 1, 1, 2)), fixed.New(3)) // often at the limit
		terms := q.plainPayout(address.ActionBorrow, q.other, amount, payeePlain)
		terms.MaxFee = q.units(q.other, Must(fixed.DivFloor(amount, fixed.New(2))))
		u, code := q.openLoanAs(BTCWallet(1).ID, terms, q.asset, collateral, q.newPayee(q.asset, payeePlain))
		q.accepted("simple loan", code)
		q.follow(u.id, PurposeSupply, func(sighted []Sighted) DepositQuote {
			if At(&q.s.Loans, u.id).Phase == LoanGranted {
				return DepositQuote{Code: OK}
			}
			return q.s.QuoteLoanCollateral(u.id, sighted)
		})
		q.progress(15_000)
		if l := At(&q.s.Loans, u.id); l.Phase != LoanGranted {
			q.fail("the loan is not granted", "%+v", l)
		}
	})
}

func TestQuotedTopUpReachesTheHealthFactorInEveryAsset(t *testing.T) {
	forEveryAsset(t, quoteRuns, func(q quoteTrial) {
		const targetBps = 20_000
		u := q.borrower(q.asset, q.other, pickOne[uint64](q.wholeWorld, 820, 1_200))
		if _, needed := q.s.QuoteTopUp(u.id, q.asset, targetBps, nil); !needed {
			q.fail("no top-up is quoted", "")
		}
		q.follow(u.id, PurposeSupply, func(sighted []Sighted) DepositQuote {
			if quote, needed := q.s.QuoteTopUp(u.id, q.asset, targetBps, sighted); needed {
				return quote
			}
			return DepositQuote{Code: OK}
		})
		if h, _ := q.s.Health(u.id); h.SumLT.Less(fixed.Product(h.DebtValue, fixed.New(targetBps))) {
			q.fail("the health factor is below the target", "%s", h.HF)
		}
	})
}

func TestQuotedMinimumDepositIsCreditedInEveryAsset(t *testing.T) {
	forEveryAsset(t, quoteRuns, func(q quoteTrial) {
		u := q.newUser()
		to, _ := q.s.AddressOf(u.id, At(&q.s.Pools, q.asset).Chain, PurposeSupply)
		id := AccountID("")
		if swept, _ := q.s.SweepLeast("", q.asset); q.oneIn(2) { // a shortfall
			id = u.id
			q.transfer(to, q.asset, Must(fixed.MulDivCeil(swept, fixed.New(pickOne[uint64](q.wholeWorld, 1, 4, 9)), fixed.New(10))))
			q.finish()
		}
		shown := q.s.QuoteMinimumDeposit(id, q.asset, PurposeSupply, q.uncountedEther(to))
		q.feeScale[to.Chain] = pickOne[uint64](q.wholeWorld, 4/FeeHeadroom, 4, 4*FeeHeadroom)
		q.pass(FeeWindowMillis)
		q.finish()
		before := q.balance(u.id, q.asset)
		q.transfer(to, q.asset, shown.Send)
		q.finish()
		if !before.Less(q.balance(u.id, q.asset)) || len(q.s.Incoming(u.id)) > 0 {
			q.fail("the deposit is not credited", "%+v", shown)
		}
	})
}

// The limits are exact: the ledger accepts them, and rejects one more base unit with the named code.
func TestLimitsAreTheMostThatIsAcceptedInEveryAsset(t *testing.T) {
	forEveryAsset(t, 2, func(q quoteTrial) {
		u := q.newUser()
		q.supply(u.id, q.other, q.worth(q.other, pickOne[uint64](q.wholeWorld, 2_000, 300_000, 2_000_000)))
		q.finish()
		exact := func(u wholeUser, action, pool string, limit RequestLimit) {
			if limit.Amount.IsZero() {
				return
			}
			more := q.ask(u, q.plainPayout(action, pool, AddCapped(limit.Amount, fixed.New(1)), payeePlain))
			if code := q.ask(u, q.plainPayout(action, pool, limit.Amount, payeePlain)); code != OK && code != BelowMin || more != limit.By && more != BelowMin {
				q.fail("the limit is not exact", "%s %+v: %s, and %s for more", action, limit, code, more)
			}
		}
		if limit := q.s.BorrowLimit(u.id, q.asset); limit.Amount.IsZero() {
			q.fail("nothing can be borrowed", "")
		}
		lender := wholeUser{ETHWallet(0).ID, q.s.OwnAccount(ETHWallet(0).ID.String())}
		q.accepted("loan", q.ask(u, q.plainPayout(address.ActionBorrow, q.asset, q.worth(q.asset, 500), payeePlain)))
		if q.oneIn(2) {
			exact(u, address.ActionBorrow, q.asset, q.s.BorrowLimit(u.id, q.asset))
		} else {
			exact(u, address.ActionWithdraw, q.other, q.s.WithdrawLimit(u.id, q.other))
		}
		exact(lender, address.ActionWithdraw, q.asset, q.s.WithdrawLimit(lender.id, q.asset))
	})
}

// quoteRuns is the number of runs for each asset.
const quoteRuns = 3

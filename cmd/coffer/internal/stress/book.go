package stress

import (
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// The shape of the book.
const (
	lowestHealth, highestHealth = 1.05, 2.5

	// Every fourth loan above the trigger has the standing offer of the example in docs/use/tasks.md.
	offerTrigger, offerTarget = 1.15, 1.40
	offerDiscountBps          = 100

	utilization    = 0.8 // of the lenders' supply
	supplyCapShare = 0.4 // of the borrowed pool's supply cap that is lent by default
	lenderCount    = 20
)

// loan is one account that borrows against one asset.
type loan struct {
	user
	collateral  *asset
	startDebt   float64 // coins of the borrowed asset
	startHealth float64
	hasOffer    bool
	liquidated  bool

	// The account's shares after its last event, divided by the base units of a coin.
	supplyShares, debtShares float64
}

// book is the loans of a run, and the supply from which they are lent and liquidated.
type book struct {
	borrowed   *asset
	collateral assetList
	loans      []*loan
	debt       float64 // coins, at the start
	capital    float64 // coins that the liquidator supplies
	reducedFor string  // the cap because of which the debt is less than the default
}

// newBook draws the loans. Unless the total debt is given, it is reduced until the book fits the caps.
func newBook(cfg Config, borrowed *asset, collateral assetList) (*book, error) {
	if cfg.Loans < len(collateral) {
		return nil, fmt.Errorf("the book needs at least one loan for each of its %d collateral assets: raise --loans", len(collateral))
	}
	total := cfg.Debt
	if total == 0 {
		total = supplyCapShare * borrowed.coins(borrowed.pool.SupplyCap)
	}
	if total == 0 {
		total = supplyCapShare * modelSupplyCapUSD / borrowed.startPrice
	}
	// Each attempt lends 5% less, so the last one lends a thousandth.
	const attempts = 135
	const maxRaise = 1.1 // Small loans are raised to the pool's minimum, which must not replace the given debt.
	b := &book{borrowed: borrowed, collateral: collateral}
	for range attempts {
		b.draw(cfg, total)
		if cfg.Debt != 0 && b.debt > cfg.Debt*maxRaise {
			return nil, fmt.Errorf("%d loans of at least the minimum size would owe %s %s: raise --debt or lower --loans", cfg.Loans, grouped(b.debt), borrowed.Symbol)
		}
		exceeded := b.exceededCap()
		if exceeded == "" {
			return b, nil
		}
		if cfg.Debt != 0 {
			return nil, fmt.Errorf("a debt of %s %s does not fit the %s: lower --debt or raise that cap", grouped(b.debt), borrowed.Symbol, exceeded)
		}
		b.reducedFor, total = exceeded, total*0.95
	}
	return nil, fmt.Errorf("%d loans of the minimum size do not fit the %s: lower --loans or raise that cap", cfg.Loans, b.reducedFor)
}

// draw creates loans with log-normal sizes and the same debt against each asset. Their health
// factors are spread geometrically. A loan below a minimum of the genesis is raised to it.
func (b *book) draw(cfg Config, total float64) {
	random, assets := rand.New(rand.NewPCG(cfg.Seed, 1)), len(b.collateral)
	b.loans, b.debt = nil, 0
	for n, a := range b.collateral {
		group, sum := make([]*loan, (cfg.Loans+assets-1-n)/assets), 0.0
		for i := range group {
			l := &loan{collateral: a, startDebt: 0.5 + math.Exp(0.9*random.NormFloat64())}
			l.startHealth = lowestHealth * math.Pow(highestHealth/lowestHealth, float64(i)/float64(max(len(group)-1, 1)))
			l.hasOffer = i%4 == 0 && l.startHealth > offerTrigger
			group[i], sum = l, sum+l.startDebt
		}
		// The margin covers rounding, and the fee of the deposit.
		least := 1.02 * max(b.borrowed.coins(b.borrowed.pool.MinBorrow), a.coins(a.pool.MinSupply)*a.startPrice/b.borrowed.startPrice)
		for _, l := range group {
			l.startDebt = max(l.startDebt*total/float64(assets)/sum, least)
			b.debt += l.startDebt
		}
		b.loans = append(b.loans, group...)
	}
	b.capital = b.debt * float64(cfg.CapitalBps) / 1e4
}

// startCollateral returns the coins that give a loan its initial health factor.
func (b *book) startCollateral(l *loan) float64 {
	return l.startDebt * b.borrowed.startPrice * l.startHealth / l.collateral.threshold() / l.collateral.startPrice
}

// exceededCap names a cap that the book would exceed, or returns "".
func (b *book) exceededCap() string {
	exceeds := func(a *asset, coins float64, limit fixed.Int) bool {
		return !limit.IsZero() && coins*1.001 > a.coins(limit) // The margin is for interest.
	}
	if exceeds(b.borrowed, b.debt, b.borrowed.pool.BorrowCap) {
		return "borrow cap of " + b.borrowed.ID
	}
	if exceeds(b.borrowed, b.debt/utilization+b.capital, b.borrowed.pool.SupplyCap) {
		return "supply cap of " + b.borrowed.ID
	}
	supply := map[*asset]float64{}
	for _, l := range b.loans {
		supply[l.collateral] += b.startCollateral(l)
	}
	for _, a := range b.collateral {
		if exceeds(a, supply[a], a.pool.SupplyCap) {
			return "supply cap of " + a.ID
		}
	}
	return ""
}

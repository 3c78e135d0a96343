package stress

import (
	"context"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/pricefile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Defaults and limits of a run. Its time grows with the number of loans and with its duration.
const (
	DefaultLoans      = 240
	DefaultCapitalBps = 500
	MaxLoans          = 2_000
	MaxDuration       = 7 * 24 * time.Hour
)

// probeShare is the part of the debt that one lender withdraws every hour and then deposits again.
// It measures the wait of an ordinary withdrawal.
const probeShare = 0.005

// Config describes a run. Equal configurations give equal results.
type Config struct {
	Genesis     ledger.Genesis // Its members may be placeholders.
	GenesisName string         // for the report

	Scenario string            // "": the price files alone, or the default scenario if there are none
	Prices   []PriceHistory    // replace the scenario's prices
	Gas      *pricefile.Series // gwei; replaces the scenario's gas prices
	From     time.Time         // zero means the start of the files
	Duration time.Duration     // 0 runs to the end of the files or of the scenario

	Loans      int
	Seed       uint64
	CapitalBps uint64  // the liquidator's capital, as a share of the debt
	Borrow     string  // the borrowed asset; empty for a stablecoin
	Debt       float64 // coins; 0 means a share of the supply cap

	// Progress, if it is not nil, is called after every simulated minute.
	Progress func(elapsed, total time.Duration)
}

// PriceHistory is the price history of an asset, which is named by its ID or symbol.
type PriceHistory struct {
	Asset  string
	Series *pricefile.Series
}

// run is the state of one stress test.
type run struct {
	*world
	market     *market
	book       *book
	borrowed   *asset
	loans      map[ledger.AccountID]*loan
	lenders    withdrawals
	liquidator *liquidator
	indexes    map[*asset]float64 // supply indexes of the collateral, and the borrow index of the borrowed asset

	liquidations, fills                   int
	repaidUSD, borrowerLossUSD, bookedUSD float64
	peakBadDebtUSD                        float64
	blockedRounds                         int
	causeRounds                           map[string]int
	timeline                              []sample
}

// Run carries out a stress test.
func Run(ctx context.Context, cfg Config) (*Result, error) {
	r, err := newRun(cfg)
	if err != nil {
		return nil, err
	}
	return r.complete(ctx, cfg)
}

// complete opens the book and plays all rounds.
func (r *run) complete(ctx context.Context, cfg Config) (*Result, error) {
	if err := r.openBook(ctx); err != nil {
		return nil, fmt.Errorf("open the book of loans: %w", err)
	}
	rounds := int(r.market.duration / roundLength)
	for i := range rounds {
		r.play(time.Duration(i) * roundLength)
		if r.err == nil {
			r.err = ctx.Err()
		}
		if r.err != nil {
			return nil, r.err
		}
		if cfg.Progress != nil && (i+1)%minuteRounds == 0 {
			cfg.Progress(time.Duration(i+1)*roundLength, r.market.duration)
		}
	}
	if err := r.state.Check(); err != nil {
		return nil, fmt.Errorf("the run triggered a bug in Coffer, and the ledger is inconsistent: %w", err)
	}
	return r.result(cfg), nil
}

func newRun(cfg Config) (*run, error) {
	genesis, keys := simulatedGenesis(cfg.Genesis)
	genesis, err := underNewestRules(genesis)
	if err != nil {
		return nil, fmt.Errorf("genesis: %w", err)
	}
	assets := listAssets(genesis)
	borrowed, err := assets.borrowed(cfg.Borrow)
	if err != nil {
		return nil, err
	}
	r := &run{borrowed: borrowed, loans: map[ledger.AccountID]*loan{}, indexes: map[*asset]float64{}, causeRounds: map[string]int{}}
	if r.market, err = newMarket(cfg, assets, borrowed); err != nil {
		return nil, err
	}
	if r.book, err = newBook(cfg, borrowed, r.market.collateral); err != nil {
		return nil, err
	}
	c, err := newCluster(withoutOpeningLimits(genesis, borrowed), keys)
	if err != nil {
		return nil, err
	}
	r.world = newWorld(c, assets)
	r.lenders.world, r.onEvent, r.onArrival = r.world, r.record, r.arrive
	return r, r.err
}

// play runs the round that begins at the elapsed time.
func (r *run) play(elapsed time.Duration) {
	for _, a := range r.market.assets {
		now, next := r.market.price(a, elapsed), r.market.price(a, elapsed+roundLength)
		// The liquidator trades half a round after the members have observed the price.
		r.prices[a.ID], r.liquidator.marketPrice[a.ID] = now, (now+next)/2
	}
	r.gwei, r.feedsDown = r.market.gwei(elapsed), r.market.outage.contains(elapsed)
	r.step()
	r.readIndexes()

	trades := r.liquidations + r.fills
	causes := r.liquidator.act()
	if elapsed%time.Minute == 0 {
		r.actAsLenders(elapsed)
	}
	r.measure(elapsed, causes, r.liquidations+r.fills > trades)
}

func (r *run) actAsLenders(elapsed time.Duration) {
	switch lenders := r.lenders.members; {
	case r.market.bankRun.contains(elapsed):
		for _, m := range lenders {
			r.lenders.want(m, r.supplied(m.user, m.asset))
		}
	case elapsed%time.Hour == 0:
		m := lenders[int(elapsed/time.Hour)%len(lenders)]
		r.lenders.want(m, m.wanted+max(probeShare*r.book.debt, r.lenders.smallest(m.asset)))
	}
	r.lenders.send()
}

// arrive handles a payout that an exchange has credited.
func (r *run) arrive(outflow ledger.Outflow) {
	if m := r.lenders.arrive(outflow); m != nil && r.market.bankRun == (period{}) {
		r.deposit(m.user, m.asset, m.asset.coins(outflow.Net))
	}
	if m := r.liquidator.withdrawals.arrive(outflow); m != nil {
		r.liquidator.sell(m.asset, outflow)
	}
}

// record accounts for an event of the ledger.
func (r *run) record(event ledger.Event) {
	l := r.loans[event.Account]
	if l == nil {
		return
	}
	r.refresh(l)
	switch event.Name {
	case ledger.EventLiquidated:
		record, err := ledger.ParseLiquidation(event.Note)
		if err != nil {
			r.fail("read a liquidation: %w", err)
		}
		r.liquidations, l.liquidated = r.liquidations+1, true
		r.recordSale(l, record.Seizure.Seized, record.Seizure.Fee, record.Seizure.Repaid)
		for _, loss := range record.BadDebt {
			r.recordLoss(loss.Debt)
		}
	case ledger.EventOfferFilled:
		fill, err := ledger.ParseOfferFill(event.Note)
		if err != nil {
			r.fail("read the fill of an offer: %w", err)
		}
		r.fills++
		r.recordSale(l, fill.Sold, fixed.Int{}, fill.Repaid)
	case ledger.EventWrittenOff:
		debt, err := fixed.Parse(event.Amount)
		if err != nil {
			r.fail("read a write-off: %w", err)
		}
		r.recordLoss(debt)
	}
}

// recordSale accounts for collateral that a borrower gave up, of which the treasury took the fee.
func (r *run) recordSale(l *loan, taken, fee, repaid fixed.Int) {
	a, repaidUSD := l.collateral, r.borrowed.coins(repaid)*r.prices[r.borrowed.ID]
	r.repaidUSD += repaidUSD
	r.borrowerLossUSD += a.coins(taken)*r.prices[a.ID] - repaidUSD
	r.liquidator.openHedge(a, a.coins(taken)-a.coins(fee))
}

func (r *run) recordLoss(debt fixed.Int) {
	r.bookedUSD += r.borrowed.coins(debt) * r.prices[r.borrowed.ID]
}

// refresh reads a loan's shares. Reading every account in every round would slow down the run.
func (r *run) refresh(l *loan) {
	l.supplyShares = l.collateral.coins(r.position(l.user, l.collateral).Supply)
	l.debtShares = r.borrowed.coins(r.position(l.user, r.borrowed).Debt)
}

func (r *run) readIndexes() {
	r.indexes[r.borrowed] = fromRay(r.pool(r.borrowed).BorrowIndex)
	for _, a := range r.book.collateral {
		r.indexes[a] = fromRay(r.pool(a).SupplyIndex)
	}
}

// valuesUSD returns a loan's debt and collateral at market prices, which the ledger may not know.
func (r *run) valuesUSD(l *loan) (debt, collateral float64) {
	return l.debtShares * r.indexes[r.borrowed] * r.prices[r.borrowed.ID], l.supplyShares * r.indexes[l.collateral] * r.prices[l.collateral.ID]
}

// health returns a loan's health factor at market prices.
func (r *run) health(l *loan) float64 {
	debt, collateral := r.valuesUSD(l)
	if debt == 0 {
		return highestHealth
	}
	return collateral * l.collateral.threshold() / debt
}

package guardian

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/venues"
)

const (
	// priceToleranceBps is how far a ledger price may lie outside the range of the guardian's own
	// readings within priceWindow. A range is used because a fast market moves between two readings.
	priceToleranceBps = 500
	priceWindow       = 5 * time.Minute
	// readingInterval limits the requests of a guardian that looks more often than once a minute.
	readingInterval = 5 * time.Second
	// readingsKept is how long readings outlast the replay's own time.
	readingsKept = 30 * time.Minute
	// maxReadings is a week of readings, which pile up only while the log is withheld.
	maxReadings = 7 * 24 * 60
)

// reading holds the guardian's own prices at one time.
type reading struct {
	Time   time.Time            `json:"time"`
	Prices map[string]fixed.Int `json:"prices"` // USD · 10⁸, by symbol
}

// priceRange is the low and the high price that the ledger used for a symbol.
type priceRange struct {
	Symbol string    `json:"symbol"`
	Low    fixed.Int `json:"low"`
	High   fixed.Int `json:"high"`
}

// liquidation holds the prices at which one log entry moved collateral between accounts.
type liquidation struct {
	Height uint64       `json:"height"`
	Time   time.Time    `json:"time"`
	Prices []priceRange `json:"prices"`
}

func ledgerPrice(s *ledger.State, asset string) (priceRange, bool) {
	a, _ := s.Asset(asset)
	p, ok := s.Prices.Get(asset)
	return priceRange{a.PriceSymbol(), p.Low, p.High}, ok
}

// addLiquidation notes the price of an event's asset. For the borrower it adds those of all other
// positions, because they decided whether the account could be liquidated, and those of the funds in
// transit, because they decided how much of its debt was booked as a loss.
func (n *notes) addLiquidation(s *ledger.State, e ledger.Event) {
	if k := len(n.liquidations); k == 0 || n.liquidations[k-1].Height != s.Height {
		n.liquidations = append(n.liquidations, liquidation{Height: s.Height, Time: ledgerTime(s)})
	}
	l, assets := &n.liquidations[len(n.liquidations)-1], []string{e.Asset}
	if e.Name == ledger.EventLiquidated {
		borrower, _ := s.Accounts.Get(e.Account)
		for _, p := range borrower.Positions {
			assets = append(assets, p.Pool)
		}
	}
	if e.Name == ledger.EventRemainderSettled {
		loan, _ := s.Loans.Get(e.Account)
		assets = append(assets, loan.CollateralPool)
	}
	if e.Name == ledger.EventEscrowSeized {
		btc, _ := s.Native(ledger.Bitcoin)
		assets = append(assets, btc.ID)
	}
	if recovery, ok := s.Recoveries.Get(e.Account); ok && (e.Name == ledger.EventLiquidated || e.Name == ledger.EventWrittenOff) {
		for _, entry := range recovery.Entries {
			// A stale price is known to be wrong.
			if p, _ := s.Prices.Get(entry.Pool); s.Millis-p.Millis <= s.Params.LiquidationAge*1000 {
				assets = append(assets, entry.Pool)
			}
		}
	}
	for _, asset := range assets {
		if p, ok := ledgerPrice(s, asset); ok && !slices.Contains(l.Prices, p) {
			l.Prices = append(l.Prices, p)
		}
	}
}

func (g *Guardian) openVenues() error {
	if len(g.sources) > 0 {
		return nil
	}
	client := venues.Client()
	for _, name := range g.Venues {
		open := venues.Public
		if strings.Contains(name, "://") {
			open = venues.Server
		}
		v, err := open(name, client)
		if err != nil {
			g.sources = nil
			return fmt.Errorf("venues in %s: %w", g.at(settingsFile), err)
		}
		g.sources = append(g.sources, v)
	}
	return nil
}

func (g *Guardian) quotes(symbol string) bool { return g.venuesListing(symbol) > 0 }

func (g *Guardian) venuesListing(symbol string) (n int) {
	for _, v := range g.sources {
		if v.Lists(symbol) {
			n++
		}
	}
	return n
}

// readPrices takes a reading: for each symbol, the median of the venues that answer.
func (g *Guardian) readPrices(ctx context.Context, v *ledger.State) error {
	if err := g.openVenues(); err != nil {
		return err
	}
	a, now, interval := &g.audit, g.now(), readingInterval
	if !g.upToDate() { // Readings pile up now, and maxReadings must last.
		interval = time.Minute - readingInterval
	}
	if n := len(a.Readings); len(g.sources) == 0 || n > 0 && now.Sub(a.Readings[n-1].Time).Abs() < interval {
		return nil
	}
	var symbols []string
	for _, asset := range v.Assets {
		symbols = append(symbols, asset.PriceSymbol())
	}
	r := reading{Time: now, Prices: map[string]fixed.Int{}}
	for symbol, prices := range g.quoteAll(ctx, symbols) {
		r.Prices[symbol] = prices[(len(prices)-1)/2]
	}
	a.Readings = append(a.Readings[max(0, len(a.Readings)-maxReadings+1):], r)
	return nil
}

// quoteAll returns the prices of the venues that answer, by symbol and in ascending order.
func (g *Guardian) quoteAll(ctx context.Context, symbols []string) map[string][]fixed.Int {
	symbols = slices.Compact(slices.Sorted(slices.Values(symbols)))
	quoted, now := map[string][]fixed.Int{}, g.now()
	var (
		mu  sync.Mutex
		all sync.WaitGroup
	)
	for _, source := range g.sources {
		source.Expect(symbols)
		all.Go(func() {
			for _, symbol := range symbols {
				if q, err := source.Quote(ctx, symbol, now); err == nil {
					mu.Lock()
					quoted[symbol] = append(quoted[symbol], q.Price)
					mu.Unlock()
				}
			}
		})
	}
	all.Wait()
	for _, prices := range quoted {
		slices.SortFunc(prices, fixed.Int.Cmp)
	}
	return quoted
}

// comparePrice compares a ledger price with the readings around a time. It is undecided without any.
func (g *Guardian) comparePrice(p priceRange, at time.Time) comparison {
	if !g.quotes(p.Symbol) {
		return confirmed // The report warns about it.
	}
	var own []fixed.Int
	for _, r := range g.audit.Readings {
		if price, ok := r.Prices[p.Symbol]; ok && r.Time.Sub(at).Abs() <= priceWindow {
			own = append(own, price)
		}
	}
	if len(own) == 0 {
		return undecided
	}
	var c fixed.Calc
	lowest := c.MulDivFloor(slices.MinFunc(own, fixed.Int.Cmp), fixed.New(10_000-priceToleranceBps), fixed.Bps)
	highest := c.MulDivCeil(slices.MaxFunc(own, fixed.Int.Cmp), fixed.New(10_000+priceToleranceBps), fixed.Bps)
	if c.Err() != nil || p.Low.Less(lowest) || highest.Less(p.High) {
		return contradicted
	}
	return confirmed
}

// checkLiquidations removes the liquidations whose prices are confirmed, and those for which no more
// readings can come. Of the latter, one that contradicts the readings becomes a dispute, and one
// without readings is skipped.
func (g *Guardian) checkLiquidations(v *ledger.State) {
	a := &g.audit
	a.Liquidations = slices.DeleteFunc(a.Liquidations, func(l liquidation) bool {
		over := g.now().Sub(l.Time) > priceWindow
		for _, p := range l.Prices {
			c := g.comparePrice(p, l.Time)
			if c != confirmed && !over {
				return false
			}
			if c == contradicted {
				a.dispute(dispute{Height: l.Height, Reason: fmt.Sprintf(
					"the liquidation at height %d used a price of %s that differs from this guardian's by more than 5%%", l.Height, p.Symbol)})
			}
		}
		return true
	})
	a.Readings = slices.DeleteFunc(a.Readings, func(r reading) bool {
		return ledgerTime(v).Sub(r.Time) > readingsKept && g.now().Sub(r.Time) > readingsKept
	})
}

// checkPrices returns the reason why the prices of a root are not confirmed, or "". Only the prices that
// claims or the value of custody depend on count.
func (g *Guardian) checkPrices(s *ledger.State) string {
	for _, asset := range s.Assets {
		pool, _ := s.Pools.Get(asset.ID)
		p, priced := ledgerPrice(s, asset.ID)
		empty := pool.SupplyShares.IsZero() && pool.Borrowed().IsZero() && pool.Cash.IsZero() && pool.Reserved.IsZero()
		if !priced || empty && asset.Chain != ledger.Bitcoin {
			continue
		}
		switch g.comparePrice(p, ledgerTime(s)) {
		case undecided:
			return fmt.Sprintf("this guardian has no price of %s from the time of the state root", p.Symbol)
		case contradicted:
			return fmt.Sprintf("the ledger's price of %s differs from this guardian's by more than 5%%", p.Symbol)
		case confirmed:
		}
	}
	return ""
}

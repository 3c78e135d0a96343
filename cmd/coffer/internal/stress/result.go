package stress

import (
	"fmt"
	"math"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// Result is the outcome of a run. Basis points refer to the value of the debt at the start, and are
// rounded up so that no loss is shown as zero.
type Result struct {
	Market          string   `json:"market"`
	Genesis         string   `json:"genesis"`
	ProtocolVersion uint64   `json:"protocol_version"`
	Minutes         float64  `json:"minutes"`
	Loans           int      `json:"loans"`
	Offers          int      `json:"offers"`
	Seed            uint64   `json:"seed"`
	Borrowed        string   `json:"borrowed"`
	Collateral      []string `json:"collateral"`
	DebtUSD         float64  `json:"debt_usd"`
	CapitalBps      uint64   `json:"capital_bps"`

	// DeepestFallBps is each asset's largest fall below its first price.
	DeepestFallBps map[string]int `json:"deepest_fall_bps"`

	// Bad debt is the losses that the ledger booked, regardless of who paid for them, plus the debt above
	// collateral at the end.
	BadDebtBps     int     `json:"bad_debt_bps"`
	BadDebtUSD     float64 `json:"bad_debt_usd"`
	BookedUSD      float64 `json:"booked_usd"`
	UnbackedUSD    float64 `json:"unbacked_usd"`
	PeakBadDebtBps int     `json:"peak_bad_debt_bps"`

	// The borrowers' loss is the value of the collateral that liquidations and offers took, less the
	// debt that they repaid.
	BorrowerLossBps int     `json:"borrower_loss_bps"`
	BorrowerLossUSD float64 `json:"borrower_loss_usd"`

	RepaidBps       int `json:"repaid_bps"`
	LiquidatedLoans int `json:"liquidated_loans"`
	OfferFills      int `json:"offer_fills"`
	UnhealthyLoans  int `json:"unhealthy_loans"` // at the end

	// MinutesWithoutLiquidations counts the rounds in which a loan was unhealthy, but nothing was
	// liquidated and no offer was filled. Several causes can apply to one round.
	MinutesWithoutLiquidations float64            `json:"minutes_without_liquidations"`
	MinutesByCause             map[string]float64 `json:"minutes_by_cause"`

	LenderWaits     Waits `json:"lender_withdrawals"`
	LiquidatorWaits Waits `json:"liquidator_withdrawals"`

	Notes []string `json:"notes,omitempty"` // assumptions and events that the reader should know of

	assets   []string // in the order of sample.prices
	timeline []sample
}

// Waits are the times from wanting to withdraw until an exchange has credited the payout.
type Waits struct {
	Paid           int     `json:"paid"`
	MedianMinutes  float64 `json:"median_minutes"`
	LongestMinutes float64 `json:"longest_minutes"`

	Unpaid               int     `json:"unpaid"` // at the end
	UnpaidUSD            float64 `json:"unpaid_usd"`
	LongestUnpaidMinutes float64 `json:"longest_unpaid_minutes"`
}

// sample is the state of a run after one round. Amounts are in USD.
type sample struct {
	elapsed               time.Duration
	prices                []float64 // relative to the start
	gwei                  float64
	badDebt, borrowerLoss float64
	unhealthyDebt, funds  float64
	lendersUnpaid         float64
	liquidatorUnpaid      float64
	blocked               bool
}

func minutes(rounds int) float64 { return float64(rounds) / float64(minuteRounds) }

func cents(usd float64) float64 { return math.Round(usd*100)/100 + 0 } // Adding zero turns −0 into 0.

// exposure sums up the loans whose health factor is below 1 at market prices.
func (r *run) exposure() (loans int, debtUSD, unbackedUSD float64) {
	for _, l := range r.book.loans {
		if debt, collateral := r.valuesUSD(l); collateral*l.collateral.threshold() < debt {
			loans, debtUSD, unbackedUSD = loans+1, debtUSD+debt, unbackedUSD+max(0, debt-collateral)
		}
	}
	return loans, debtUSD, unbackedUSD
}

// measure records a round, given the causes for which the liquidator left unhealthy loans.
func (r *run) measure(elapsed time.Duration, causes map[string]bool, traded bool) {
	unhealthy, debt, unbacked := r.exposure()
	if unhealthy > 0 && r.feedsDown {
		causes[causeNoPrice] = true
	}
	s := sample{
		elapsed: elapsed, gwei: r.gwei, badDebt: r.bookedUSD + unbacked, borrowerLoss: r.borrowerLossUSD,
		unhealthyDebt: debt, funds: r.liquidator.fundsUSD(), blocked: len(causes) > 0 && !traded,
	}
	if s.blocked {
		r.blockedRounds++
		for cause := range causes {
			r.causeRounds[cause]++
		}
	}
	for _, a := range r.market.moving {
		s.prices = append(s.prices, r.prices[a.ID]/a.startPrice)
	}
	_, s.lendersUnpaid = r.lenders.unpaid()
	_, s.liquidatorUnpaid = r.liquidator.withdrawals.unpaid()
	r.peakBadDebtUSD, r.timeline = max(r.peakBadDebtUSD, s.badDebt), append(r.timeline, s)
}

func (r *run) result(cfg Config) *Result {
	r.readIndexes()
	debtUSD := r.book.debt * r.borrowed.startPrice
	bps := func(usd float64) int { return int(math.Ceil(cents(usd) * 1e4 / debtUSD)) }
	res := &Result{
		Market: r.market.description, Genesis: cfg.GenesisName, ProtocolVersion: r.state.Version, Minutes: minutes(len(r.timeline)),
		Loans: len(r.book.loans), Seed: cfg.Seed, Borrowed: r.borrowed.ID, Collateral: r.book.collateral.ids(),
		DebtUSD: cents(debtUSD), CapitalBps: cfg.CapitalBps, DeepestFallBps: map[string]int{},
		BookedUSD: cents(r.bookedUSD), PeakBadDebtBps: bps(r.peakBadDebtUSD),
		BorrowerLossBps: bps(r.borrowerLossUSD), BorrowerLossUSD: cents(r.borrowerLossUSD), RepaidBps: bps(r.repaidUSD), OfferFills: r.fills,
		MinutesWithoutLiquidations: minutes(r.blockedRounds), MinutesByCause: map[string]float64{},
		LenderWaits: r.lenders.summary(), LiquidatorWaits: r.liquidator.withdrawals.summary(),
		Notes: r.notes(cfg.Genesis), assets: r.market.moving.ids(), timeline: r.timeline,
	}
	for _, l := range r.book.loans {
		r.refresh(l)
		if l.liquidated {
			res.LiquidatedLoans++
		}
		if l.hasOffer {
			res.Offers++
		}
	}
	unhealthy, _, unbacked := r.exposure()
	res.UnhealthyLoans, res.UnbackedUSD = unhealthy, cents(unbacked)
	res.BadDebtUSD, res.BadDebtBps = cents(r.bookedUSD+unbacked), bps(r.bookedUSD+unbacked)
	for cause, rounds := range r.causeRounds {
		res.MinutesByCause[cause] = minutes(rounds)
	}
	for i, id := range res.assets {
		lowest := 1.0
		for _, s := range r.timeline {
			lowest = min(lowest, s.prices[i])
		}
		res.DeepestFallBps[id] = int(math.Round((1 - lowest) * 1e4))
	}
	return res
}

func (r *run) notes(g ledger.Genesis) []string {
	notes := r.market.notes
	note := func(applies bool, format string, args ...any) {
		if applies {
			notes = append(notes, fmt.Sprintf(format, args...))
		}
	}
	note(r.book.reducedFor != "", "The book was reduced to fit the %s.", r.book.reducedFor)
	for _, a := range append(assetList{r.borrowed}, r.book.collateral...) {
		note(a.guessed, "There is no reference price for %s, so it starts at an assumed %.6g USD.", a.ID, a.startPrice)
	}
	note(g.Params.TheftCoverBps+g.Params.LossCoverBps > 0, "The run has no bonds, so it ignores the genesis's limits for theft cover and first-loss cover.")
	note(time.Duration(g.Params.RoundSeconds)*time.Second < roundLength, "Prices were attested every 15 seconds, although the genesis allows more rounds.")
	pool := r.pool(r.borrowed)
	note(pool.Frozen, "The pool %s was frozen at the end.", r.borrowed.ID)
	note(!pool.Suspended.IsZero(), "Deposits of %.2f %s were suspended at the end.", r.borrowed.coins(pool.Suspended), r.borrowed.Symbol)
	note(r.state.OutflowsHalt != "", "All payouts were halted at the end: %s.", r.state.OutflowsHalt)
	return notes
}

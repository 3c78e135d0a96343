package stress

import (
	"cmp"
	"context"
	"encoding/hex"
	"maps"
	"slices"
	"time"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Simulated time is counted in rounds.
const (
	roundLength  = 15 * time.Second
	minuteRounds = int(time.Minute / roundLength)
	hourRounds   = 60 * minuteRounds
)

// Network fees. Only Ethereum's change during a run.
const (
	calmGwei          = 1
	furtherNetworkWei = 20_000_000 // the base fee of a further EVM network
	bitcoinFeeRate    = 5_000      // satoshis per 1,000 vbytes
	solanaFeeRate     = 1_000      // micro-lamports per compute unit
	solanaRent        = 655_320    // lamports for the account that numbers a payment
	numberedFee       = 10_000     // base units for a transaction on Solana or ICP
	etherTransferGas  = 21_000
	tokenTransferGas  = 60_000
)

// world is a cluster with its price feeds and chains.
type world struct {
	*cluster
	round int

	prices     map[string]float64 // USD, by asset
	gwei       float64            // Ethereum's base fee
	feedsDown  bool
	priceRound uint64 // the last one that was attested

	// opening makes the chains confirm at once, while the book is opened.
	opening     bool
	extraBlocks uint64 // mined on every chain because of opening

	due       map[int][]func() // by round
	broadcast map[uint64]bool  // by batch
	deposits  int
	onArrival func(ledger.Outflow) // An exchange has credited a payout.
}

func newWorld(c *cluster, assets assetList) *world {
	w := &world{
		cluster: c, prices: map[string]float64{}, gwei: calmGwei, opening: true,
		due: map[int][]func(){}, broadcast: map[uint64]bool{}, onArrival: func(ledger.Outflow) {},
	}
	for _, a := range c.state.Assets { // An asset without a pool needs a price only to quote fees.
		w.prices[a.ID] = cmp.Or(referencePrices[a.PriceSymbol()], 1)
	}
	for _, a := range assets {
		w.prices[a.ID] = a.startPrice
	}
	if chain, ok := c.state.Chain(ledger.Ethereum); ok { // Twice the base fee plus the tip must fit.
		w.gwei = min(calmGwei, float64(chain.MaxRate)/4e9)
	}
	w.step()
	w.fundFloats()
	return w
}

// fundFloats attests the coins that the operators provide for network fees.
func (w *world) fundFloats() {
	for _, chain := range w.state.Chains {
		if address.FamilyOf(chain.Name).Float {
			ledgerdriver.FundFloats(w.state, chain.Name, chain.Float, w.attest)
		}
	}
}

// after runs f a number of rounds from now, and at the earliest in the next one.
func (w *world) after(rounds int, f func()) {
	at := w.round + max(rounds, 1)
	w.due[at] = append(w.due[at], f)
}

// stepUntil advances until done reports true, and reports whether it did so within the limit.
func (w *world) stepUntil(ctx context.Context, limit int, done func() bool) bool {
	for i := 0; i < limit && w.err == nil && !done(); i++ {
		w.err = ctx.Err()
		w.step()
	}
	return done()
}

// step advances by one round. The ledger's clock moves at most ten seconds at a time.
func (w *world) step() {
	const halfRoundMillis = uint64(roundLength / time.Millisecond / 2)
	w.round++
	w.attest(ledger.KindClock, ledger.Clock{Millis: w.state.Millis + halfRoundMillis})
	w.attestBlocks()
	if w.round%minuteRounds == 1 {
		w.attestFees()
	}
	w.attest(ledger.KindClock, ledger.Clock{Millis: w.state.Millis + halfRoundMillis})
	w.attestPrices()
	for _, f := range w.due[w.round] {
		f()
	}
	delete(w.due, w.round)
	w.attestGasEstimates()
	w.broadcastPayments()
}

func (w *world) height(chain string) uint64 {
	const first = 200
	round := uint64(w.round)
	switch address.FamilyOf(chain).Name {
	case ledger.Bitcoin:
		return first + w.extraBlocks + round/uint64(10*minuteRounds)
	case ledger.Litecoin:
		return first + 4*w.extraBlocks + round*4/uint64(10*minuteRounds)
	case ledger.Ethereum:
		return first + w.extraBlocks + round*15/12
	}
	return round * ledger.RecentEvery
}

func (w *world) attestBlocks() {
	if w.opening {
		w.extraBlocks += 6
	}
	var heights []ledger.HeightReport
	for _, chain := range w.state.Chains {
		heights = append(heights, ledger.HeightReport{Chain: chain.Name, Height: w.height(chain.Name), Hash: "block"})
	}
	w.attestBy(max(w.quorum, w.state.Epoch().FactQuorum), ledger.KindHeight, heights)
	if _, ok := w.state.Chain(ledger.Solana); ok {
		hash := address.SolanaAddress(seeds.Seed("block", w.round))
		w.attest(ledger.KindRecent, ledger.RecentFact{Chain: ledger.Solana, Height: w.height(ledger.Solana), Hash: hash})
	}
}

func (w *world) baseFeeWei() uint64 { return max(1, uint64(w.gwei*1e9)) }

// baseFeeOn returns the base fee of an EVM network. That of a further network is constant, and it has no data fee.
func (w *world) baseFeeOn(chain string) uint64 {
	if c, _ := w.state.Chain(chain); address.IsFurtherNetwork(chain) {
		return max(c.MinRate, min(furtherNetworkWei, c.MaxRate/4))
	}
	return w.baseFeeWei()
}

func (w *world) attestFees() {
	var fees []ledger.FeeReport
	for _, chain := range w.state.Chains {
		fee := ledger.FeeReport{Chain: chain.Name, Rate: 1}
		switch address.FamilyOf(chain.Name).Name {
		case ledger.Bitcoin:
			fee.Rate = min(bitcoinFeeRate, chain.MaxRate)
		case ledger.Litecoin:
			fee.Rate = chain.MinRate
		case ledger.Ethereum:
			fee.Rate, fee.Tip = w.baseFeeOn(chain.Name), min(w.baseFeeOn(chain.Name), 1e9)
		case ledger.Solana:
			fee.Rate, fee.Tip = solanaFeeRate, solanaRent
		}
		fees = append(fees, fee)
	}
	w.attest(ledger.KindFee, fees)
}

func (w *world) attestPrices() {
	s := w.state
	round := s.Time() / s.Params.RoundSeconds
	if w.feedsDown || round == w.priceRound {
		return
	}
	w.priceRound = round
	var reports []ledger.PriceReport
	for _, a := range s.Assets {
		price := fixed.New(max(1, uint64(w.prices[a.ID]*1e8)))
		reports = append(reports, ledger.PriceReport{Asset: a.ID, Round: round, Price: price, Observed: s.Millis})
	}
	for some := range slices.Chunk(reports, ledger.MaxReports) {
		w.attest(ledger.KindPrice, some)
	}
}

func (w *world) attestGasEstimates() {
	asks := w.state.GasAsks()
	var estimates []ledger.GasReport
	for _, of := range slices.Sorted(maps.Keys(asks)) {
		estimates = append(estimates, ledger.GasReport{Of: of, Gas: w.gasFor(asks[of])})
	}
	for some := range slices.Chunk(estimates, ledger.MaxReports) {
		w.attest(ledger.KindGas, some)
	}
}

func (w *world) gasFor(ask ledger.GasAsk) uint64 {
	switch {
	case ask.Chain == ledger.Solana:
		return solanaRent + numberedFee
	case ask.Chain == ledger.ICP:
		a, _ := w.state.Asset(ask.Asset)
		return cmp.Or(a.Gas, numberedFee)
	case len(ask.Data) > 0:
		return tokenTransferGas
	}
	return etherTransferGas
}

// deposit sends coins to a user's deposit address. The members attest them after the chain's delay.
func (w *world) deposit(u user, a *asset, coins float64) {
	units := a.units(coins)
	if units.IsZero() {
		return
	}
	var attest func()
	attest = func() {
		w.deposits++
		fact, _ := ledgerdriver.Deposit(w.state, u.id, a.ID, ledger.PurposeSupply, units)
		fact.ID, fact.Height, fact.Block = hex.EncodeToString(seeds.Seed("deposit", w.deposits))+":0", w.height(a.Chain), "block"
		if a.IsNative() { // Members attest all ether that an address has ever received.
			sender := w.state.SenderOn(a.Chain, fact.Address)
			fact.ID = ledger.NativeIDOn(a.Chain, fact.Address, fact.Height)
			fact.Amount, _ = fixed.Add(sender.Received, units) // An overflow gives zero, which the ledger rejects.
		} else if address.IsFurtherNetwork(a.Chain) {
			fact.ID = address.OnNetwork(a.Chain, "0x"+fact.ID)
		} else {
			fact.ID = address.OnNetwork(a.Chain, fact.ID)
		}
		switch code := w.tryAttest(w.state.Epoch().Q(), ledger.KindInflow, fact); code {
		case ledger.OK:
		case ledger.Halted, ledger.BelowMin, ledger.DuplicateInflow: // Ether waits for a sweep, for cheaper gas or for a new block.
			w.after(minuteRounds, attest)
		default:
			w.fail("the ledger rejected a deposit of %s with %s", a.ID, code)
		}
	}
	w.after(w.delaysOf(a.Chain).deposit, attest)
}

package payouts

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// FreshRate returns a chain's agreed fee rate, and false if it is missing or stale or the chain has stalled.
// Nothing is planned without one.
func (s *State) FreshRate(chain string) (core.FeeRate, bool) {
	r, ok := s.Rates.Get(chain)
	return r, ok && s.Millis-r.Millis <= s.Params.FeeMaxAgeMillis && !s.Stalled(chain)
}

// FeeIn turns an amount of a chain's native asset into base units of a, at
// ledger prices, rounded up. A token pays a surcharge (float_offer.go).
func (s *State) FeeIn(a core.AssetParam, native fixed.Int) (fixed.Int, core.Code) {
	n, _ := s.Native(a.Chain)
	if n.ID == a.ID {
		return native, core.OK
	}
	pn, ok1 := s.freshPrice(n.ID)
	pa, ok2 := s.freshPrice(a.ID)
	if !ok1 || !ok2 {
		return fixed.Int{}, core.PriceStale
	}
	var c fixed.Calc
	usd := c.MulDivCeil(native, pn.High, c.Pow10(n.Decimals))
	v := s.withSurcharge(&c, c.MulDivCeil(usd, c.Pow10(a.Decimals), pa.Low))
	if c.Err() != nil {
		return fixed.Int{}, core.Arith
	}
	return v, core.OK
}

// costIn converts a network fee into base units of an outflow's asset.
func (s *State) costIn(o core.Outflow, native fixed.Int) (fixed.Int, core.Code) {
	a, _ := s.Asset(o.Asset)
	return s.FeeIn(a, native)
}

func (s *State) freshPrice(asset string) (core.Price, bool) {
	p, ok := s.Prices.Get(asset)
	return p, ok && s.Millis-p.Millis <= s.Params.PriceMaxAge*1000
}

// quoteRoom is the factor by which fees may rise before the suggested Max fee is too low. The chain's maximum rate
// would not do: it can be a hundred times the current one, so the Max fee would exceed every small payout.
const quoteRoom = 5

// Quote returns the current fee for a payout of gross base units, and a Max fee that a user can safely sign.
func (s *State) Quote(asset, to string, gross fixed.Int) (fee, suggested fixed.Int, code core.Code) {
	a, ok := s.Asset(asset)
	if !ok {
		return fixed.Int{}, fixed.Int{}, core.UnknownPool
	}
	return plannerOf(a.Chain).quote(s, a, to, gross)
}

// QuoteGas is Quote for a payout whose gas, or whole cost on a numbered chain, a node has estimated.
func (s *State) QuoteGas(asset string, need uint64) (fee, suggested fixed.Int, code core.Code) {
	a, ok := s.Asset(asset)
	if !ok {
		return fixed.Int{}, fixed.Int{}, core.UnknownPool
	}
	if a.Numbered() {
		return s.quoteNumbered(a, need)
	}
	return s.quoteGas(a, s.chargedGas(a, WithRoom(need)))
}

// BookFee books the user's fee less the network fee taken, both in the pool's asset. A gain mints TreasuryShares and a
// loss burns them. Insurers and bonds bear any further loss, and the rest becomes Deficit (spec: outflows §7).
func (x *Execution) BookFee(pool string, fee, taken fixed.Int) {
	x.State.recordFee(pool, fee, taken)
	x.lending().Bear(pool, x.bookTreasury(pool, fee, taken))
}

// bookWindfall gives a treasury coins that are not its income, and that no vote can pay out.
func (x *Execution) bookWindfall(pool string, amount fixed.Int) {
	x.bookTreasury(pool, amount, fixed.Int{})
	if chain := x.State.CoinChain(pool); chain != "" {
		x.State.Host.NoteRegained(chain, amount)
	}
}

// bookLoss charges lost coins to a pool's treasury, and then to insurers and bonds.
func (x *Execution) bookLoss(pool string, amount fixed.Int) {
	x.lending().Bear(pool, x.chargeLoss(pool, amount))
}

// chargeLoss is bookLoss without the insurers and bonds. It returns what was added to the Deficit.
func (x *Execution) chargeLoss(pool string, amount fixed.Int) fixed.Int {
	p := x.State.Pools.At(pool)
	x.State.Lending.Record(&p.Treasury.Losses, amount)
	x.State.Pools.Put(pool, p)
	return x.bookTreasury(pool, fixed.Int{}, amount)
}

// bookTreasury returns the part of a loss that was added to the Deficit. From protocol version 4 on, a
// gain reduces the Deficit first.
func (x *Execution) bookTreasury(pool string, fee, taken fixed.Int) (rest fixed.Int) {
	s := x.State
	p := s.Pools.At(pool)
	var c fixed.Calc
	if taken.Less(fee) {
		gain := c.Sub(fee, taken)
		p.Cash, p.FeeGains = c.Add(p.Cash, gain), c.Add(p.FeeGains, gain)
		p.TreasuryShares = c.Add(p.TreasuryShares, c.MulDivFloor(gain, fixed.Ray, p.SupplyIndex))
	} else if fee.Less(taken) {
		loss := c.Sub(taken, fee)
		// Cash may have been reserved for other payouts since the plan. The shortfall is Missing
		// until more cash arrives, because rejecting the fact would halt everything.
		p.Missing, p.FeeLosses = c.Add(p.Missing, loss), c.Add(p.FeeLosses, loss)
		p = p.SettleMissing()
		burn := core.Lesser(p.TreasuryShares, c.MulDivCeil(loss, fixed.Ray, p.SupplyIndex))
		covered := core.Lesser(loss, c.MulDivFloor(burn, p.SupplyIndex, fixed.Ray))
		p.TreasuryShares = c.Sub(p.TreasuryShares, burn)
		rest = c.Sub(loss, covered)
		p.Deficit = c.Add(p.Deficit, rest)
	}
	if err := c.Err(); err != nil {
		panic(fmt.Sprintf("book fee of pool %s: %v", pool, err))
	}
	s.Pools.Put(pool, p)
	if taken.Less(fee) {
		s.Lending.CoverFromTreasury(pool)
	}
	return rest
}

package escrow

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// CollectionFee returns the fee of a collection of so many coins. It assumes two outputs of the largest type, so
// that the collateral does not depend on who liquidates.
func (t Terms) CollectionFee(coins int) uint64 {
	const (
		overhead = 4*(4+1+1+4+2*(8+1+34)) + 2
		input    = 4 * (36 + 1 + 4)
	)
	items := make([]int, len(t.Guardians), len(t.Guardians)+3)
	for i := range t.Quorum {
		items[i] = 64
	}
	items = append(items, 64, 34+34*len(t.Guardians)+2, 33+2*32) // the cluster's signature, the script and its proof
	return feeOf(overhead+coins*(input+witnessBytes(items)), t.FeeRate)
}

// Counted returns the coins that are collateral, in the order in which a collection spends them: the anchor, and
// then up to seven of the largest others, by name. A coin that is worth less than its part of the fee does not
// count, or a stranger could lower the collateral by sending it.
func (t Terms) Counted(anchor Coin, others []Coin) []Coin {
	least := max(MinCoin, t.CollectionFee(2)-t.CollectionFee(1)+t.FeeRate/1000+2) // The fee is rounded up twice.
	others = slices.DeleteFunc(slices.Clone(others), func(k Coin) bool { return k.Outpoint == anchor.Outpoint || k.Sats < least })
	byName := func(a, b Coin) int { return cmp.Compare(a.Outpoint, b.Outpoint) }
	slices.SortFunc(others, func(a, b Coin) int { return cmp.Or(cmp.Compare(b.Sats, a.Sats), byName(a, b)) })
	others = others[:min(len(others), MaxCoins-1)]
	slices.SortFunc(others, byName)
	return append([]Coin{anchor}, others...)
}

// Collateral returns the value of counted coins less the fee of collecting them, in satoshi.
func (t Terms) Collateral(counted []Coin) uint64 {
	return Sum(counted) - min(Sum(counted), t.CollectionFee(len(counted)))
}

// Ceiling returns the most debt that a liquidation at a height can collect.
func (t Terms) Ceiling(height uint64) fixed.Int {
	const scale = BlocksPerYear * bpsScale
	blocks := min(max(height, t.Opened), t.Exit) - t.Opened
	ceiling, err := fixed.MulDivCeil(t.Amount, fixed.New(scale+t.RateLimit*blocks), fixed.New(scale))
	if err != nil {
		return fixed.Max
	}
	return ceiling
}

// Prices are the prices of a liquidation, in USD · 10⁸ per whole coin.
type Prices struct {
	Bitcoin  fixed.Int `cbor:"1,keyasint"`
	Asset    fixed.Int `cbor:"2,keyasint"` // of the borrowed asset
	Decimals uint8     `cbor:"3,keyasint"` // of the borrowed asset
}

// Seizure is what a liquidator pays and receives.
type Seizure struct {
	Repaid fixed.Int // base units of the borrowed asset
	Sats   uint64
}

// The reasons for which Seize allows no liquidation.
var (
	ErrHealthy      = errors.New("the loan is healthy and not due")
	ErrNoCollateral = errors.New("the coins are worth too little to be collected")
)

// Seize computes the liquidation of a loan at a height. It limits the debt to the ceiling, and allows the
// liquidation only if the loan is due or that debt exceeds the threshold. The liquidator repays all of that debt,
// or as much as the collateral is worth, and receives its value with the bonus.
func (t Terms) Seize(counted []Coin, debt fixed.Int, height uint64, p Prices) (Seizure, error) {
	if p.Bitcoin.IsZero() || p.Asset.IsZero() {
		return Seizure{}, errors.New("a price is missing")
	}
	var c fixed.Calc
	debt = debt.Min(t.Ceiling(height))
	collateral, bonus := fixed.New(t.Collateral(counted)), fixed.New(t.Bonus)
	satUnit, assetUnit := c.Pow10(8), c.Pow10(p.Decimals)
	has, owes := c.MulDivFloor(collateral, p.Bitcoin, satUnit), c.MulDivCeil(debt, p.Asset, assetUnit)
	switch {
	case c.Err() != nil:
		return Seizure{}, c.Err()
	case debt.IsZero() || height < t.Due() && !fixed.Product(has, fixed.New(t.Threshold)).Less(fixed.Product(owes, fixed.Bps)):
		return Seizure{}, ErrHealthy
	case collateral.Less(fixed.New(MinSeized)):
		return Seizure{}, ErrNoCollateral
	}
	base := c.Narrow(fixed.WideFloor(fixed.Product(p.Asset, debt), satUnit.Wide(), fixed.Product(p.Bitcoin, assetUnit)))
	seized := c.MulDivFloor(base, bonus, fixed.Bps).Max(fixed.New(MinSeized))
	if collateral.Less(seized) {
		worth := c.Narrow(fixed.WideFloor(fixed.Product(p.Bitcoin, collateral), assetUnit.Wide(), fixed.Product(p.Asset, satUnit)))
		seized, debt = collateral, c.MulDivCeil(worth, fixed.Bps, bonus).Max(fixed.New(1)).Min(debt)
	}
	sats, _ := seized.Uint64() // It is at most the collateral.
	return Seizure{Repaid: debt, Sats: sats}, c.Err()
}

// Collection returns the transaction that pays sats to a liquidator, and the surplus to the borrower's refund
// address. A surplus below the dust limit joins the fee.
func (c Contract) Collection(counted []Coin, payee string, sats uint64) (Spend, error) {
	s, err := c.spend(Collect, counted)
	if err != nil {
		return Spend{}, err
	}
	collateral := c.Terms.Collateral(counted)
	if len(counted) > MaxCoins || sats < MinSeized || sats > collateral {
		return Spend{}, fmt.Errorf("a collection cannot pay %d sat from %d coins whose collateral is %d sat", sats, len(counted), collateral)
	}
	if err := s.pay(payee, sats); err != nil {
		return Spend{}, err
	}
	if surplus := collateral - sats; surplus >= address.BitcoinDust {
		err = s.pay(c.Terms.RefundAddress(), surplus)
	}
	return s, err
}

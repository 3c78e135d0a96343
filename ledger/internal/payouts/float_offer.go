package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// A float pays the gas of token transfers, and users pay for that gas in the token. From protocol
// version 4 on, the tokens go back to the float as the chain's coin:
//
//	fee in tokens ──► for sale ──a buyer pays with supply of the coin──► hot vault's float ──► gas vault's float
//
// The pool's coins and the float lie at the same hot vault, so a sale is only a booking and needs no
// gas. For the same reason a chain has one account of tokens for sale, not one for each float: on
// Ethereum the hot vault passes on what the gas vault lacks (float_transfer.go).
//
// Fees go to the floats only until those are full. The rest is the treasury's income; otherwise the
// margin in every fee would pile up in a float, which nothing can leave.

// The events of a sale. Both belong to the buyer's account.
const (
	EventFloatRefilled = "float-refilled" // supply of the chain's coin that the buyer paid
	EventTokensBought  = "tokens-bought"  // supply of the token that the buyer received
)

// FloatOffer is the sale of the tokens that users paid for gas. Amounts are base units.
type FloatOffer struct {
	Pool   string    // the token
	Coin   string    // the pool of the chain's coin
	Amount fixed.Int // tokens for sale
	Cost   fixed.Int // coins that all of them cost
	Code   core.Code // why nobody can buy now, or OK
}

// floatCoin returns the coin for which a token's fees are sold. Without a pool of that coin nobody
// could buy them.
func (s *State) floatCoin(token core.AssetParam) (core.AssetParam, bool) {
	coin, _ := s.Native(token.Chain)
	return coin, s.Has(core.FloatRefills) && token.Token != "" && address.FamilyOf(token.Chain).Float && s.Pools.Has(coin.ID)
}

// withSurcharge adds twice the discount to a fee in tokens. One half pays for the discount, and the
// other covers failed transactions and price moves until the sale.
func (s *State) withSurcharge(c *fixed.Calc, fee fixed.Int) fixed.Int {
	return c.MulDivCeil(fee, fixed.New(core.BpsScale+2*s.Params.FloatDiscountBps), fixed.Bps)
}

// salePrice returns the ratio of coins to tokens in a sale, at the prices that favor the float.
func (s *State) salePrice(c *fixed.Calc, token, coin core.AssetParam) (coins, tokens fixed.Wide) {
	coins = c.Wide(fixed.Product(s.Prices.At(token.ID).High, c.Pow10(coin.Decimals)).Mul(fixed.New(core.BpsScale - s.Params.FloatDiscountBps).Wide()))
	tokens = c.Wide(fixed.Product(s.Prices.At(coin.ID).Low, c.Pow10(token.Decimals)).Mul(fixed.Bps.Wide()))
	return coins, tokens
}

// saleCost returns the cost of an amount of tokens. It returns false if a price is missing.
func (s *State) saleCost(token, coin core.AssetParam, amount fixed.Int) (fixed.Int, bool) {
	var c fixed.Calc
	coins, tokens := s.salePrice(&c, token, coin)
	cost := c.Narrow(fixed.WideCeil(amount.Wide(), coins, tokens))
	return cost, c.Err() == nil
}

// saleAmount returns how many tokens an amount of coins buys, or fixed.Max if a price is missing.
func (s *State) saleAmount(token, coin core.AssetParam, cost fixed.Int) fixed.Int {
	var c fixed.Calc
	coins, tokens := s.salePrice(&c, token, coin)
	if amount := c.Narrow(fixed.WideFloor(cost.Wide(), tokens, coins)); c.Err() == nil {
		return amount
	}
	return fixed.Max
}

// floatsLack returns how many coins a chain's floats will still lack when all its offers are filled.
func (s *State) floatsLack(coin core.AssetParam) fixed.Int {
	chain, _ := s.Chain(coin.Chain)
	var want, have fixed.Int
	for _, w := range s.allVaults(coin.Chain) {
		vault := s.Senders.At(w.Address)
		if want = plus(want, vault.Due); !s.Custody.Retired(w.Key) {
			want = plus(want, chain.Float.Min(core.MaxFloat))
		}
		if w.Path.Role == address.RoleGas { // Its surplus is of no use to the hot vault.
			vault.Float = vault.Float.Min(chain.Float)
		}
		have = plus(have, vault.Float)
	}
	lack := minus(want, have)
	for _, a := range s.Assets {
		if p := s.Pools.Row(a.ID); p != nil && a.Chain == coin.Chain && !p.Treasury.ForFloat.IsZero() {
			cost, _ := s.saleCost(a, coin, p.Treasury.ForFloat)
			lack = minus(lack, cost)
		}
	}
	return lack
}

// recordFee records a network fee that the treasury has received, and puts up for sale as much of it
// as the floats lack.
func (s *State) recordFee(pool string, fee, taken fixed.Int) {
	p := s.Pools.At(pool)
	s.Lending.Record(&p.Treasury.Fees, fee)
	s.Lending.Record(&p.Treasury.Gas, taken)
	token, _ := s.Asset(pool)
	if coin, sold := s.floatCoin(token); sold && !fee.IsZero() {
		part := fee.Min(s.saleAmount(token, coin, s.floatsLack(coin)))
		s.Lending.Record(&p.Treasury.Gas, part)
		s.Lending.Record(&p.Treasury.ForFloat, part)
	}
	s.Pools.Put(pool, p)
}

// FloatOffers lists the offers of a synced state, by pool.
func (s *State) FloatOffers() (all []FloatOffer) {
	for _, pool := range s.Pools.Keys() {
		if o := s.floatOffer(pool); !o.Amount.IsZero() {
			all = append(all, o)
		}
	}
	return all
}

func (s *State) floatOffer(pool string) FloatOffer {
	token, _ := s.Asset(pool)
	coin, sold := s.floatCoin(token)
	if !sold || s.Pools.At(pool).ForSale().IsZero() {
		return FloatOffer{Code: core.UnknownOffer}
	}
	o := FloatOffer{Pool: pool, Coin: coin.ID, Amount: s.Pools.At(pool).ForSale(), Code: s.Lending.Tradable(pool, coin.ID)}
	var priced bool
	switch o.Cost, priced = s.saleCost(token, coin, o.Amount); {
	case *s.OutflowsHalt != "" || s.Host.Quenching():
		o.Code = core.Halted
	case o.Code != core.OK:
	case !priced:
		o.Code = core.Arith
	case o.Cost.Less(s.Pools.At(coin.ID).Param.MinWithdraw):
		o.Code = core.BelowMin
	}
	return o
}

// coinsAtHotVault returns how much of a pool's cash can become the hot vault's float.
func (s *State) coinsAtHotVault(coin core.AssetParam) fixed.Int {
	cash := s.Pools.At(coin.ID).Cash
	if coin.IsNative() {
		return cash.Min(s.nativeFree(coin))
	}
	if moved, limited := s.movedFunds(coin); limited {
		return cash.Min(moved)
	}
	return cash
}

// RefillFloat sells an account at most an amount of a pool's tokens. With affordable, it sells as many
// as the account's supply and the coins at the hot vault can pay for. The payment passes the checks
// of a withdrawal, except for the outflow caps: nothing leaves custody.
func (x *Execution) RefillFloat(id core.AccountID, pool string, amount fixed.Int, affordable bool) core.Code {
	s := x.State
	s.Lending.Sync()
	o := s.floatOffer(pool)
	if o.Code != core.OK {
		return o.Code
	}
	token, _ := s.Asset(pool)
	coin, _ := s.Asset(o.Coin)
	amount = amount.Min(o.Amount)
	available, supplied := s.coinsAtHotVault(coin), s.Lending.SuppliedIn(id, coin.ID)
	if affordable {
		least := s.Pools.At(coin.ID).Param.MinWithdraw
		// Twice the minimum survives rounding, so that a buyer who lacks funds is rejected for that reason.
		amount = amount.Min(s.saleAmount(token, coin, available.Min(supplied).Max(plus(least, least))))
	}
	cost, _ := s.saleCost(token, coin, amount) // at most that of the whole offer
	if code := s.Lending.SellForFloat(id, pool, amount); code != core.OK {
		return code
	}
	if _, code := s.Lending.Withdraw(id, coin.ID, cost, false); code != core.OK {
		return code
	}
	if available.Less(cost) {
		return core.NoLiquidity
	}
	if code := s.Lending.OutflowDone(coin.ID, cost); code != core.OK {
		return code
	}
	hot, _ := s.Custody.Vault(coin.Chain, address.RoleHot)
	s.Senders.Put(hot.Address, s.Senders.At(hot.Address).Receive(cost))
	x.Emit(core.Event{Name: EventFloatRefilled, Account: id, Asset: coin.ID, Amount: cost.String()})
	x.Emit(core.Event{Name: EventTokensBought, Account: id, Asset: pool, Amount: amount.String()})
	return s.Lending.RefreshRates()
}

// reservedSweeps is how many of the most expensive transactions a float on a numbered chain keeps back
// from token transfers. It pays for the sweeps of its own coin too, and a buyer's deposit needs one.
const reservedSweeps = 4

// keptFromTokens returns the amount that a numbered chain's float must hold beyond the cost of a token transfer.
func (s *State) keptFromTokens(chain string) fixed.Int {
	kept := reservedSweeps * address.FamilyOf(chain).Most
	for id := range s.Live.All() {
		if b := s.Batches.Row(id); b.Chain == chain {
			o := s.Outflows.Row(b.Outflows[0])
			if a, _ := s.Asset(o.Asset); byFloat(a, *o) {
				kept += plannedCost(*b, *o)
			}
		}
	}
	return fixed.New(kept)
}

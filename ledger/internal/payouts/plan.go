package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// NewBatch makes the batch that pays outflows under an anchor, and fixes their
// fees.
func (x *Execution) NewBatch(chain, anchor string, vault custody.Watch, os []core.Outflow, fees []fixed.Int) batches.Batch {
	s := x.State
	b := batches.Batch{ID: *s.NextBatch, Kind: batches.BatchPay, Chain: chain, Key: vault.Key, Anchor: anchor, Vault: vault.Path.Role}
	*s.NextBatch++
	for i, o := range os {
		o.Batch, o.Heir, o.Fee = b.ID, "", fees[i]
		o.Net = storage.Must(fixed.Sub(o.Gross, o.Fee))
		if o.Asset == custody.BtcAsset && o.Account != "" {
			o.Mapped = s.mapAddress(o.To)
		}
		x.Move(s.Draw(o), core.Planned)
		b.Outflows = append(b.Outflows, o.ID)
	}
	return b
}

// Fees.

// FreshRate is a chain's agreed fee rate, unless too few members said it lately.
func (s *State) FreshRate(chain string) (core.FeeRate, bool) {
	r, ok := s.Rates.Get(chain)
	return r, ok && s.Millis-r.Millis <= s.Params.FeeMaxAgeMillis
}

// FeeIn turns an amount of a chain's native asset into base units of a, at
// ledger prices, rounded up.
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
	v := c.MulDivCeil(usd, c.Pow10(a.Decimals), pa.Low)
	if c.Err() != nil {
		return fixed.Int{}, core.Arith
	}
	return v, core.OK
}

// costIn is what a chain took for an outflow, in the outflow's asset.
func (s *State) costIn(o core.Outflow, native fixed.Int) (fixed.Int, core.Code) {
	a, _ := s.Asset(o.Asset)
	return s.FeeIn(a, native)
}

func (s *State) freshPrice(asset string) (core.Price, bool) {
	p, ok := s.Prices.Get(asset)
	return p, ok && s.Millis-p.Millis <= s.Params.PriceMaxAge*1000
}

// quoteRoom: a payout goes out until the chain has become so many times dearer.
//
// Why not the chain's highest rate: where that is a hundred times today's, no small payout
// would be worth more than its Max fee.
const quoteRoom = 5

// Quote is what an outflow of gross base units would cost now, and what a
// client may safely sign as Max fee.
func (s *State) Quote(asset, to string, gross fixed.Int) (fee, suggested fixed.Int, code core.Code) {
	a, ok := s.Asset(asset)
	if !ok {
		return fixed.Int{}, fixed.Int{}, core.UnknownPool
	}
	c, _ := s.Chain(a.Chain)
	if a.Chain == core.Bitcoin {
		rate, ok := s.FreshRate(core.Bitcoin)
		if !ok {
			return fixed.Int{}, fixed.Int{}, core.Halted
		}
		vsize := batches.BitcoinVSize(1, 0, 34, batches.KeyHashScript) // before the coins are known: one input, change, the largest payee
		if c.Taproot {
			vsize = batches.BitcoinVSize(1, 1, 34, batches.TaprootScript)
		}
		var topUp uint64
		if sats, ok := gross.Uint64(); ok {
			role := address.RoleMinter
			if s.boosts(core.Outflow{Asset: a.ID, Account: "any", Gross: gross}) {
				role = address.RolePool
			}
			if vault, ok := s.Custody.Vault(core.Bitcoin, role); ok {
				if tx, fees, code := s.bitcoinPlan(vault, "", []recipient{{to, sats}}, 0); code == core.OK {
					vsize = tx.VSize()
					if paid, _ := fees[0].Uint64(); paid > tx.Fee {
						topUp = paid - tx.Fee
					}
				}
			}
		}
		return fixed.New((vsize*rate.Rate+999)/1000 + topUp), fixed.New((vsize*min(c.MaxRate, quoteRoom*rate.Rate)+999)/1000 + topUp), core.OK
	}
	if a.Numbered() {
		cost, code := s.usualCost(a)
		if code != core.OK {
			return fixed.Int{}, fixed.Int{}, code
		}
		return s.quoteNumbered(a, cost)
	}
	gas := uint64(TransferGas)
	if a.Token != "" {
		gas = a.Gas
	}
	fee, suggested, code = s.quoteGas(a, gas)
	if a.Token == "" && s.Version >= 2 {
		_, suggested, code = s.quoteGas(a, unknownGas)
	}
	return fee, suggested, code
}

// QuoteGas is Quote for a payment of Ethereum that a node has estimated.
func (s *State) QuoteGas(asset string, need uint64) (fee, suggested fixed.Int, code core.Code) {
	a, ok := s.Asset(asset)
	if !ok {
		return fixed.Int{}, fixed.Int{}, core.UnknownPool
	}
	if a.Numbered() {
		return s.quoteNumbered(a, need)
	}
	return s.quoteGas(a, WithRoom(need))
}

// refused evaluates the gates of an account that owes anew, at the moment of
// the plan: whoever orders the log could otherwise hold a borrow back and enter
// it later, with hindsight, at the old price (spec: outflows R-12). What cannot
// be evaluated waits; what fails before any plan is refunded.
func (x *Execution) refused(o core.Outflow) bool {
	code := x.State.PlanGates(o)
	if failsForGood(code) {
		x.Refund(o, fixed.Int{}, true) // QUEUED: never planned, or proven unpaid
	}
	if code == core.PriceStale && x.State.Lending.NeedsStaleSupply(o.Account) {
		x.State.stall(o.ID, core.StallCaps) // It may be an ordinary outage, so the payout keeps its rank.
	}
	return code != core.OK
}

// PlanGates is what every plan of an outflow of an account evaluates anew (spec:
// outflows R-12): PAUSED; of an account that owes, both gates; of one that
// liquidated lately, that the prices of what it holds and is paid are fresh.
// Custody's own outflows and claims from suspense depend on no price.
func (s *State) PlanGates(o core.Outflow) core.Code {
	if o.Account == "" {
		return core.OK
	}
	if s.Pools.At(o.Asset).Paused {
		return core.Paused
	}
	if o.Kind == core.OutflowWithdraw && s.Pools.Row(o.Asset).WithdrawOff {
		return core.Halted
	}
	if o.Kind == core.OutflowRefund {
		return core.OK
	}
	if a := s.Accounts.At(o.Account); a.Liquidated != 0 && s.Millis-a.Liquidated < s.Params.LiquidatorSec*1000 {
		if s.Version >= 3 {
			a.Positions = nil // Anybody can send it dust, and its gates check the prices that its debt depends on.
		}
		if code := s.Lending.Fresh(a, s.Params.PriceMaxAge, o.Asset); code != core.OK {
			return code
		}
	}
	return s.Lending.Gates(o.Account)
}

// Expire gives back those of the queued outflows that were never planned within their time.
func (x *Execution) Expire(queued []uint64) {
	limit := x.State.Params.QueueSeconds * 1000
	for _, id := range queued {
		o := x.State.Outflows.At(id)
		if o.Account != "" && (o.Binding == 0 || x.State.refusedByToken(o)) && x.State.Millis-o.Created > limit {
			x.Refund(o, fixed.Int{}, o.Stall != 0)
		}
	}
}

func (x *Execution) plan(o core.Outflow) core.Code {
	if x.State.Custody.HaltOf(o.Asset) != "" {
		return core.Halted
	}
	a, _ := x.State.Asset(o.Asset)
	switch a.Chain {
	case core.Bitcoin:
		return x.planBitcoin(o)
	case core.Ethereum:
		return x.planEthereum(o)
	}
	return x.planNumbered(o)
}

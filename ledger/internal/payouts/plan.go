package payouts

import (
	"fmt"
	"slices"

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

// Ethereum (spec: outflows §4, §7).

const TransferGas = 21_000

// erc20Transfer is the selector of transfer(address,uint256).
var erc20Transfer = []byte{0xa9, 0x05, 0x9c, 0xbb}

func (x *Execution) planEthereum(o core.Outflow) core.Code {
	s := x.State
	a, _ := s.Asset(o.Asset)
	rate, ok := s.FreshRate(core.Ethereum)
	if !ok {
		return core.Halted
	}
	c, _ := s.Chain(core.Ethereum)
	gas, known := s.gasOf(o, a)
	feeCap := rate.Tip + 2*rate.Rate
	if feeCap > c.MaxRate {
		return core.FeeTooHigh
	}
	from, ok := s.Custody.SenderOf(o)
	if !ok {
		return core.Halted
	}
	sender := s.Senders.At(from.Address)
	fee := fixed.Int{}
	switch o.Kind {
	case core.OutflowSweep:
		if a.IsNative() { // out of the coin that it moves
			fee = storage.Must(fixed.Mul(fixed.New(gas), fixed.New(feeCap)))
			if s.Version >= 2 { // after the gas that earlier ones left there
				fee = storage.Must(fixed.Sub(fee, core.Lesser(fee, sender.Float)))
			}
			if !fee.Less(o.Gross) {
				return core.FeeTooHigh
			}
			break
		}
		// What was sent for gas bounds the price; it was exact when it was sent.
		funded, _ := sender.Float.Uint64()
		if feeCap = min(feeCap, funded/gas); feeCap < rate.Rate+1 {
			return core.FeeTooHigh
		}
	case core.OutflowGas:
	default:
		var code core.Code
		if fee, code = s.FeeIn(a, storage.Must(fixed.Mul(fixed.New(gas), fixed.New(feeCap)))); code != core.OK {
			return code
		}
		if o.MaxFee.Less(fee) || !fee.Less(o.Gross) {
			return core.FeeTooHigh
		}
	}
	if o.Kind != core.OutflowSweep {
		cost, have := storage.Must(fixed.Mul(fixed.New(gas), fixed.New(feeCap))), sender.Float
		switch {
		case o.OwnCoin(a):
			cost, have = o.Gross, s.nativeFree(a) // gross holds the gas
		case a.IsNative():
			cost = storage.Must(fixed.Add(cost, o.Gross))
		}
		committed, free := s.ethereumSlot(sender)
		if !o.OwnCoin(a) {
			cost = storage.Must(fixed.Add(cost, committed))
		}
		if have.Less(cost) {
			return core.NoLiquidity
		}
		if !free {
			return core.OutflowCap
		}
		sender.Open++
	}
	if !known {
		return core.GasUnknown
	}
	s.Gas.Delete(GasKey(o.ID))
	chainID := storage.Must(ChainID(c))
	net := storage.Must(fixed.Sub(o.Gross, fee))
	tx := batches.EthereumTx{
		ChainID: chainID, From: from.Address, Pub: from.Pub, Path: from.Path, Sequence: sender.Next,
		To: o.To, Value: net, Gas: gas, FeeCap: feeCap, Tip: min(rate.Tip, feeCap),
	}
	if a.Token != "" {
		to := storage.Must(address.ParseEthereum(o.To))
		tx.To, tx.Value, tx.Data = a.Token, fixed.Int{}, transferData(to, net)
	}
	sender.Next++
	s.Senders.Put(sender.Address, sender)
	b := x.NewBatch(core.Ethereum, batches.EthereumAnchor(from.Address, tx.Sequence), from, []core.Outflow{o}, []fixed.Int{fee})
	x.committee().OpenAttempt(b, batches.Attempt{Kind: batches.AttemptFirst, Ethereum: &tx})
	return core.OK
}

func transferData(to [20]byte, amount fixed.Int) []byte {
	b := append(slices.Clone(erc20Transfer), make([]byte, 64)...)
	copy(b[4+12:], to[:])
	raw := amount.Bytes()
	copy(b[4+64-len(raw):], raw)
	return b
}

func ChainID(c core.ChainParam) (uint64, error) {
	var id uint64
	_, err := fmt.Sscanf(c.CAIP2, "eip155:%d", &id)
	return id, err
}

// Fees.

// FreshRate is a chain's agreed fee rate, unless too few members said it lately.
func (s *State) FreshRate(chain string) (core.FeeRate, bool) {
	r, ok := s.Rates.Get(chain)
	return r, ok && s.Millis-r.Millis <= s.Params.FeeMaxAgeMillis
}

// gasCost is gas at the present fee cap, in wei.
func (s *State) gasCost(chain string, gas uint64) (fixed.Int, core.Code) {
	r, ok := s.FreshRate(chain)
	if !ok {
		return fixed.Int{}, core.Halted
	}
	v, err := fixed.Mul(fixed.New(gas), fixed.New(r.Tip+2*r.Rate))
	if err != nil {
		return fixed.Int{}, core.Arith
	}
	return v, core.OK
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

// unknownGas, with quoteRoom, lets a payment reach a new account or a contract wallet, where
// nobody has estimated it.
const unknownGas = 100_000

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

func (s *State) quoteGas(a core.AssetParam, gas uint64) (fee, suggested fixed.Int, code core.Code) {
	c, _ := s.Chain(a.Chain)
	cost, code := s.gasCost(a.Chain, gas)
	if code != core.OK {
		return fixed.Int{}, fixed.Int{}, code
	}
	if fee, code = s.FeeIn(a, cost); code != core.OK {
		return fixed.Int{}, fixed.Int{}, code
	}
	if rate, _ := s.FreshRate(a.Chain); quoteRoom*(rate.Tip+2*rate.Rate) < c.MaxRate {
		return fee, storage.Must(fixed.Mul(fee, fixed.New(quoteRoom))), core.OK
	}
	suggested, code = s.FeeIn(a, storage.Must(fixed.Mul(fixed.New(gas), fixed.New(c.MaxRate))))
	return fee, suggested, code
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

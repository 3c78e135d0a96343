package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// A gas spike can leave a transaction underpriced even at MaxFeeMultiple, and it then holds up all later
// ones of its sender. From protocol version 4 on, its nonce is used up at the market price. Nobody was
// charged for that, so the ledger takes the cheapest way, and only as far as the float can pay:
//
//   - A user's payout is canceled, and planned again at a fee that its Max fee allows.
//   - A vault's own transfer is bumped, which costs no more than canceling it.
//   - A sweep is bumped if its deposit is worth the new fee, or if its owner may need a top-up counted.

// usualCeiling is the highest fee cap of a batch outside a spike.
func usualCeiling(b batches.Batch) uint64 { return MaxFeeMultiple * b.Attempts[0].Ethereum.FeeCap }

func gasAt(gas, price uint64) fixed.Int {
	return storage.Must(fixed.Mul(fixed.New(gas), fixed.New(price)))
}

// pricedOut reports whether a user's payout is to be canceled because no bump could get it mined.
func (s *State) pricedOut(b batches.Batch) bool {
	rate, fresh := s.FreshRate(core.Ethereum)
	return fresh && s.Outflows.Row(b.Outflows[0]).Account != "" && rate.Rate > usualCeiling(b) && !s.aboveMaxRate(core.Ethereum) &&
		s.followsMarket(b, batches.AttemptCancel, rate.Tip+2*rate.Rate)
}

// followsMarket reports whether the next attempt of a batch may have a fee cap above its usualCeiling.
func (s *State) followsMarket(b batches.Batch, kind batches.AttemptKind, feeCap uint64) bool {
	o, tx := s.Outflows.At(b.Outflows[0]), b.Newest().Ethereum
	switch {
	case !s.Has(core.MarketFees) || s.Custody.Retired(b.Key), o.Account != "" && kind != batches.AttemptCancel:
		return false
	case o.Kind == core.OutflowSweep:
		a, _ := s.Asset(o.Asset)
		least, code := s.worthCarrying(a, tx.Gas)
		return code == core.OK && !o.Gross.Less(least) || s.Accounts.At(s.Watched.At(core.Ethereum+"/"+o.From).Account).Indebted()
	}
	cost := plus(gasAt(tx.Gas, feeCap), tx.Value)
	if kind == batches.AttemptCancel {
		cost = gasAt(TransferGas, feeCap)
	}
	vault := s.Senders.At(tx.From)
	committed, _ := s.ethereumSlot(vault)
	return !vault.Float.Less(plus(minus(committed, s.takesFromFloat(b)), cost))
}

// takesFromFloat is the most that a vault's open batch takes from its float.
func (s *State) takesFromFloat(b batches.Batch) fixed.Int {
	ether, _ := s.Native(core.Ethereum)
	if o := s.Outflows.Row(b.Outflows[0]); o.Asset != ether.ID || o.Account == "" {
		return s.MostTaken(b, ether)
	}
	if tx := b.Newest().Ethereum; s.floatPaysSpike(b, tx) {
		return gasAt(tx.Gas, tx.FeeCap)
	}
	return fixed.Int{} // Ether for a user pays its own gas.
}

func (s *State) floatPaysSpike(b batches.Batch, tx *batches.EthereumTx) bool {
	return s.Has(core.MarketFees) && tx != nil && tx.FeeCap > usualCeiling(b) && !s.Custody.Retired(b.Key)
}

// chargeSpikeToFloat has the hot vault's float pay for a payout of ether that was canceled in a spike,
// and returns what is left for the pool. A young pool's treasury could not pay, and the pool would freeze.
func (s *State) chargeSpikeToFloat(b batches.Batch, tx *batches.EthereumTx, cost fixed.Int) fixed.Int {
	if !s.floatPaysSpike(b, tx) {
		return cost
	}
	vault := s.Senders.At(tx.From)
	part := cost.Min(vault.Float)
	s.Senders.Put(vault.Address, vault.Spend(part))
	return minus(cost, part)
}

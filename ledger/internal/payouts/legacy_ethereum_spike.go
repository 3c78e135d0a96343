package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// A fee is fixed when its transaction is planned, and gas can rise before that is mined. Under protocol
// version 4, two rules apply under the newest keys:
//
//  1. The float pays what the fee does not cover, so a vault replaces a transaction only if its float
//     can pay for all of its open ones.
//  2. A transaction that no bump can get mined holds up all later ones, so its nonce is used up at the
//     market price in the cheapest way. That is a cancel, except for a plain transfer of gas.

// leastCeiling lets bumps carry a transaction that was planned at a fraction of a gwei through an
// ordinary busy hour. At this fee cap, 16 token payouts cost about 0.01 ETH.
const leastCeiling = 15_000_000_000

func (s *State) floatPaysRise(b batches.Batch) bool {
	return s.Has(core.MarketFees) && core.IsEVM(b.Chain) && !s.Custody.Retired(b.Key)
}

// feeCeiling is the highest fee cap that the next attempt of a batch may have, apart from MaxRate.
func (s *State) feeCeiling(b batches.Batch, kind batches.AttemptKind, market uint64) uint64 {
	ceiling := MaxFeeMultiple * b.Attempts[0].Ethereum.FeeCap
	if !s.floatPaysRise(b) {
		return ceiling
	}
	ceiling = max(ceiling, leastCeiling)
	o, follows := s.Outflows.At(b.Outflows[0]), false
	switch {
	case market <= ceiling:
	case o.Kind == core.OutflowSweep: // It holds up only its own address.
		a, _ := s.Asset(o.Asset)
		least, code := s.worthCarrying(a, b.Newest().Ethereum.Gas-b.Newest().Ethereum.DataGas)
		follows = code == core.OK && !o.Gross.Less(least)
	case kind == batches.AttemptCancel:
		follows = s.floatCovers(b, s.termsAt(b.Chain, market).cost(TransferGas))
	default:
		follows = fundsSweep(o)
	}
	if follows {
		return market
	}
	return ceiling
}

// mayBump reports whether a batch may pay a higher fee cap, at the given total cost. A sweep needs
// a gas transfer at the market price for that, which is wasted if the sweep still cannot be mined.
func (s *State) mayBump(b batches.Batch, feeCap uint64, cost fixed.Int) bool {
	switch {
	case !s.floatPaysRise(b):
		return true
	case !s.fromVault(b.Newest().Ethereum.From):
		return feeCap >= s.Rates.At(b.Chain).Rate
	}
	return s.floatCovers(b, minus(cost, s.ownFunds(b)))
}

func fundsSweep(o core.Outflow) bool { return o.Kind == core.OutflowGas && !o.RefillsGasVault() }

// pricedOut reports whether a batch is to be canceled because only a cancel can get its nonce used.
func (s *State) pricedOut(b batches.Batch) bool {
	o, base := s.Outflows.At(b.Outflows[0]), s.Rates.At(b.Chain).Rate
	if !s.floatPaysRise(b) || o.Account == "" && !o.RefillsGasVault() || b.Newest().Cancels() || b.Newest().Ethereum.FeeCap >= base {
		return false
	}
	if bumped, _, code := s.legacyReplaceEthereum(b, batches.AttemptBump); code == core.OK && bumped.FeeCap >= base && !b.Full(false) {
		return false
	}
	cancel, _, code := s.legacyReplaceEthereum(b, batches.AttemptCancel)
	return code == core.OK && cancel.FeeCap >= base && s.floatCovers(b, cancel.Reserved())
}

// floatCovers reports whether a vault's float can pay an amount for a batch beside its other open ones.
func (s *State) floatCovers(b batches.Batch, wei fixed.Int) bool {
	vault := s.Custody.SenderOn(b.Chain, b.Newest().Ethereum.From)
	committed, _ := s.legacyEthereumSlot(b.Chain, vault)
	return !vault.Float.Less(plus(minus(committed, s.legacyTakesFromFloat(b)), wei))
}

// legacyTakesFromFloat is the most that a vault's open batch takes from its float.
func (s *State) legacyTakesFromFloat(b batches.Batch) fixed.Int {
	ether, _ := s.Native(b.Chain)
	own, tx := s.ownFunds(b), b.Newest().Ethereum
	switch {
	case own.IsZero():
		return s.MostTaken(b, ether)
	case !s.floatPaysRise(b):
		return fixed.Int{}
	case b.Newest().Cancels():
		return tx.Reserved()
	}
	return minus(s.MostTaken(b, ether), own)
}

// legacyAfterFloat has the float pay what a final payout of ether has cost beyond the user's part, and returns
// what is left for the pool. A young pool's treasury could not pay for a spike, and the pool would freeze.
func (s *State) legacyAfterFloat(b batches.Batch, o core.Outflow, outcome Outcome, cost fixed.Int) fixed.Int {
	if !s.floatPaysRise(b) {
		return cost
	}
	var users fixed.Int
	switch {
	case outcome == OutcomePaid:
		users = o.Fee
	case outcome == OutcomeReverted, b.Cancel == "" && failsForGood(s.PlanGates(o)): // see giveBack
		users = o.MaxFee
	}
	vault := s.Senders.At(b.Newest().Ethereum.From)
	part := minus(cost, users).Min(vault.Float)
	s.Senders.Put(vault.Address, vault.Spend(part))
	return minus(cost, part)
}

// legacyEthereumSlot reports whether a vault on Ethereum may have one more transaction in flight, and
// returns the most that its open transactions take from its float. From protocol version 3 on a
// transaction gives up its slot when it is mined, not a quarter of an hour later when it is final.
func (s *State) legacyEthereumSlot(chain string, vault custody.Sender) (committed fixed.Int, free bool) {
	if s.Version < 3 || vault.Open == 0 {
		return committed, vault.Open < MaxSenderInFlight
	}
	unmined := 0
	for id := range s.Live.All() {
		b := s.Batches.Row(id)
		if b.Chain != chain || b.Newest().Ethereum.From != vault.Address {
			continue
		}
		if b.Spent == nil {
			unmined++
		}
		committed = plus(committed, s.legacyTakesFromFloat(*b))
	}
	return committed, unmined < MaxSenderInFlight && vault.Open < maxEthereumOpen
}

// releaseAddress withdraws a sweep, or a queued gas transfer together with its sweep. Above MaxRate they
// cannot start, and ether at their address is not counted meanwhile. A large sweep that has received
// its gas stays, because its charge for that gas would be lost.
func (x *Execution) releaseAddress(o core.Outflow) {
	s := x.State
	if o.Kind == core.OutflowSweep {
		a, _ := s.Asset(o.Asset)
		if least, _ := s.worthCarrying(a, o.Gas); o.After == 0 || o.Gross.Less(least) {
			x.withdrawSweep(o)
		}
	}
	if o.Kind != core.OutflowGas || o.Gas == 0 { // Only a sweep's first transfer has a gas limit.
		return
	}
	for _, id := range s.Queued(s.chainOf(o)) {
		if sweep := s.Outflows.At(id); sweep.Kind == core.OutflowSweep && sweep.After == o.ID {
			x.dropGas(o)
			x.withdrawSweep(sweep)
		}
	}
}

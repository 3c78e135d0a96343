package payouts

import (
	"iter"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Users pay the gas price at which their transaction is planned. The floats pay later rises and all cancels.
// A vault has only one window of gas unmined, which bounds what a spike can cost it (spec: outflows §4.7, §7).

// openOn returns the open batches of an EVM network, each with its newest transaction.
func (s *State) openOn(chain string) iter.Seq2[*batches.Batch, *batches.EthereumTx] {
	return func(yield func(*batches.Batch, *batches.EthereumTx) bool) {
		for id := range s.Live.All() {
			if b := s.Batches.Row(id); b.Chain == chain && !yield(b, b.Newest().Ethereum) {
				return
			}
		}
	}
}

// lowestNonce reports whether all earlier transactions of a batch's sender are mined.
func (s *State) lowestNonce(b batches.Batch) bool {
	own := b.Newest().Ethereum
	if !s.fromVault(own.From) {
		return true // A deposit address has one transaction at a time.
	}
	for other, tx := range s.openOn(b.Chain) {
		if other.Spent == nil && tx.From == own.From && tx.Sequence < own.Sequence {
			return false
		}
	}
	return true
}

// EthereumSlot returns the most that open transactions take from a vault's float, and reports whether the vault
// may plan one more with an amount of gas. A transaction that is larger than the window goes alone.
func (s *State) EthereumSlot(chain, vault string, gas uint64) (committed fixed.Int, free bool) {
	if !s.Has(core.GasWindow) {
		return s.legacyEthereumSlot(chain, s.Senders.At(vault))
	}
	unmined := 0
	for b, tx := range s.openOn(chain) {
		if tx.From == vault {
			committed = plus(committed, s.takesFromFloat(*b))
			if b.Spent == nil {
				unmined, gas = unmined+1, gas+tx.Gas-tx.DataGas
			}
		}
	}
	window, open := s.Host.GasWindow(chain), s.Senders.At(vault).Open
	if unmined < ordinaryUnmined && window >= ordinaryWindow && s.Has(core.WidePipeline) {
		window = max(window, ordinaryUnmined*ordinaryGas)
	}
	fits := unmined == 0 || unmined < MaxSenderInFlight && gas <= window
	return committed, fits && (open < maxEthereumOpen || open < wideEthereumOpen && s.Has(core.WidePipeline))
}

// The default gas window, ordinaryWindow, holds five token payouts today. It keeps room for five after a fork that
// raises their gas up to ordinaryGas. Operators who have voted for a smaller window keep exactly that.
const (
	ordinaryUnmined = 5
	ordinaryGas     = 250_000
	ordinaryWindow  = MaxSenderInFlight * TransferGas
)

// takesFromFloat is the most that a vault's open batch takes from its float. A payout of ether brings its
// amount and its first fee, except at a retired vault, all of whose ether counts as the float.
func (s *State) takesFromFloat(b batches.Batch) (most fixed.Int) {
	for _, a := range b.Attempts {
		wei := plus(a.Ethereum.Reserved(), a.Ethereum.Value)
		if !a.Cancels() && !s.Custody.Retired(b.Key) {
			wei = minus(wei, s.ownFunds(b))
		}
		most = most.Max(wei)
	}
	return most
}

// ownFunds returns the amount of a user's payout of ether, or zero for any other batch.
func (s *State) ownFunds(b batches.Batch) fixed.Int {
	o := s.Outflows.Row(b.Outflows[0])
	if a, _ := s.Asset(o.Asset); o.OwnCoin(a) {
		return o.Gross
	}
	return fixed.Int{}
}

// feeFunds returns the wei that a batch's payment or cancel may reserve for fees.
func (s *State) feeFunds(b batches.Batch, cancel bool) fixed.Int {
	o, tx, retired := s.Outflows.At(b.Outflows[0]), b.Newest().Ethereum, s.Custody.Retired(b.Key)
	sender := s.Custody.SenderOn(b.Chain, tx.From)
	if !s.fromVault(tx.From) {
		swept := o.Fee // see sweepPaysItself
		if cancel && retired && !s.isToken(o) {
			swept = o.Gross
		}
		return minus(plus(s.gasOfSweep(o, sender), swept), s.Overdraft(sender))
	}
	if retired && cancel && (s.awaited(tx.From) || sender.Abandoned) && !s.minable(b) {
		return fixed.Max // In a disaster recovery, operators send ether that the ledger does not record.
	}
	have := sender.Float
	if native, _ := s.Native(b.Chain); retired {
		have = s.vaultBalance(tx.From, native) // A thief may be racing, so the operators may owe the fee to the pool.
	}
	committed, _ := s.EthereumSlot(b.Chain, tx.From, 0)
	switch have = minus(plus(have, s.takesFromFloat(b)), committed); {
	case cancel:
		return have
	case !retired && !s.ownFunds(b).IsZero(): // Its cancel would cost a tenth more, and lose the user's fee.
		return storage.Must(fixed.MulDivFloor(have, fixed.New(10), fixed.New(11)))
	}
	return minus(have, tx.Value)
}

// afterFloat has the float pay what a final payout has cost in its own asset beyond the user's part, and returns that part.
func (s *State) afterFloat(b batches.Batch, a batches.Attempt, o core.Outflow, outcome Outcome, cost fixed.Int) fixed.Int {
	if !a.FloatPays {
		return s.legacyAfterFloat(b, o, outcome, cost)
	}
	users := cost.Min(map[Outcome]fixed.Int{OutcomePaid: o.Fee, OutcomeReverted: o.MaxFee}[outcome])
	s.Senders.Store(s.vaultSpent(b.Chain, s.Senders.At(a.Ethereum.From), minus(cost, users)))
	return users
}

package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// On a UTXO chain, a deposit to a retired address is not credited until it has reached the newest vault.
// Otherwise a holder of the old key could deposit, be credited, and take the coin back.
//
// Each such deposit is the only input of its move, so that its theft affects no other coin. It also pays
// the fee of that move, because anybody could otherwise drain the treasury with small deposits.

// maxDepositMoves bounds the unconfirmed moves of deposits that are larger than one that waits. Each
// needs one signature, so together they cost less than one full move of coins.
const maxDepositMoves = 64

// depositWorthMoving reports whether a deposit is worth SweepMultiple times the fee of its move, as
// on the other chains, so that a spike of fees does not consume it. A disaster recovery moves
// whatever pays its fee, because a lost payout could spend it.
func (s *State) depositWorthMoving(deposit custody.Coin, rate uint64) bool {
	coins := []custody.Coin{deposit}
	multiple, _ := s.sweepMultiple().Uint64()
	return s.worthMoving(coins, rate) && (s.Host.Quenching() || deposit.Sats/multiple >= s.moveFee(coins, rate))
}

// moveDeposits plans the moves of the largest final deposits up to a height.
func (x *Execution) moveDeposits(chain string, rate, until uint64) {
	s := x.State
	var due []core.Inflow
	unconfirmed := 0
	for in := range s.Inflows.UncreditedCoins(chain) {
		if unconfirmed == maxDepositMoves || !s.depositWorthMoving(s.depositCoin(in), rate) {
			break
		}
		switch {
		case in.State == core.InflowWaiting && s.final(chain, in.Height) && in.Height <= until:
			due = append(due, in)
			unconfirmed++
		case in.State == core.InflowSweeping && s.Outflows.At(in.Outflow).State == core.Planned:
			unconfirmed++
		}
	}
	for _, in := range due {
		coins := []custody.Coin{s.depositCoin(in)}
		o := x.newMove(coins, []string{in.ID})
		in.State, in.Outflow = core.InflowSweeping, o.ID
		s.Inflows.Put(in.ID, in)
		x.openEvacuation(o, coins, rate)
	}
}

// DepositsUnmoved reports whether a deposit up to a height has no move yet, although it is worth one
// at the last agreed fee rate.
func (s *State) DepositsUnmoved(chain string, until uint64) bool {
	for in := range s.Inflows.UncreditedCoins(chain) {
		if !s.depositWorthMoving(s.depositCoin(in), s.Rates.At(chain).Rate) {
			break
		}
		if in.State == core.InflowWaiting && in.Height <= until {
			return true
		}
	}
	return false
}

func (s *State) depositCoin(in core.Inflow) custody.Coin {
	return s.Custody.NewCoin(in.ID, in.Address, Sats(in.Amount), in.Height)
}

// inputCoin returns a recorded coin, or a deposit that is being moved as a coin frozen by its move.
func (s *State) inputCoin(outpoint string) (custody.Coin, bool) {
	if k, ok := s.Coins.Get(outpoint); ok {
		return k, true
	}
	in := s.Inflows.At(outpoint)
	if !core.IsUTXO(in.Chain) || in.State != core.InflowSweeping {
		return custody.Coin{}, false
	}
	k := s.depositCoin(in)
	k.State, k.Batch = custody.CoinFrozen, s.Outflows.At(in.Outflow).Batch
	return k, true
}

// movesDeposit reports whether a batch is the move of an uncredited Bitcoin deposit.
func (s *State) movesDeposit(b batches.Batch) bool {
	return s.isBitcoinMove(b) && len(s.Outflows.At(b.Outflows[0]).Carries) > 0
}

// creditMoved books the output of a deposit's final move like any coin that comes from outside, and
// credits the deposit less the fee.
func (x *Execution) creditMoved(b batches.Batch, tx batches.BitcoinTx, f FinalFact) {
	s := x.State
	out, outpoint := tx.Outputs[0], custody.OutpointOn(b.Chain, f.TxID, 0)
	s.Custody.CoinIn(custody.InflowFact{ID: outpoint, Address: out.Address, Height: f.Height}, out.Sats)
	s.VaultCoins.Put(outpoint, f.Height)
	x.Host.Swept(s.Outflows.At(b.Outflows[0]), true, fixed.New(tx.Fee))
}

// LoseDeposit records that somebody else has spent an uncredited deposit, and closes its move if it
// has one. The ledger never counted the coin, so nothing halts.
func (x *Execution) LoseDeposit(id string) {
	s := x.State
	in := s.Inflows.At(id)
	if in.State == core.InflowSweeping {
		o := s.Outflows.At(in.Outflow)
		s.Committee.CloseBatch(o.Batch)
		x.dropMove(o)
	}
	in.State = core.InflowLost
	s.Inflows.Put(id, in)
	x.Emit(core.Event{Name: "inflow-lost", Account: in.Account, Asset: in.Asset, Amount: in.Amount.String(), Note: id})
}

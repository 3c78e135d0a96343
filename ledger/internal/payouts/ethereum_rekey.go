package payouts

import (
	"cmp"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// After a key rotation, each retired hot vault moves its tokens and then the ether that paid for
// their gas. The gas vault funds the sweeps of retired deposit addresses meanwhile, and moves last.
// There is no fixed sequence: every tick compares the queued moves with each vault's recorded
// balance, so a failed move, a late arrival and a second rotation all lead to the next move.

// moveFeeRoom is how many times its fee cap a move of ether leaves behind. A replacement cannot
// lower the value, so this is all that it can pay. What is not used is written off.
const moveFeeRoom = 2

// queuedMoves are the moves that are not planned yet, by "vault/asset".
type queuedMoves map[string]core.Outflow

func (ethereumPlanner) planMoves(x *Execution, chain string) {
	s := x.State
	for _, id := range s.Live.Keys() {
		if b := s.Batches.At(id); b.Kind == batches.BatchPay && b.Chain == chain && b.Spent == nil && s.Custody.Retired(b.Key) && !s.Evacuates(b) {
			x.Replace(b, batches.AttemptCancel) // If it cannot be replaced now, the next tick tries again.
		}
	}
	if _, ok := s.FreshRate(chain); !ok || s.aboveMaxRate(chain) {
		return
	}
	moves := queuedMoves{}
	for id := range s.Queue.All() {
		if o := s.Outflows.Row(id); o.Kind == core.OutflowMove {
			moves[o.From+"/"+o.Asset] = *o
		}
	}
	for _, w := range s.Custody.AllRetiredVaults(chain) {
		x.queueMoves(moves, w)
	}
	x.planEvacuation(chain)
	for _, w := range s.Custody.RetiredVaults(chain, address.RoleGas) {
		// Deposits to retired addresses never end, so only the hot vault can delay the gas vault.
		if gas := s.Senders.At(w.Address); !gas.Closed && (gas.Raced || !s.hotVaultMoving(chain, w.Key)) {
			gas.Closed = true
			s.Senders.Put(w.Address, gas)
		}
	}
}

// queueMoves brings the queued moves of a retired vault in line with what it can send now.
func (x *Execution) queueMoves(moves queuedMoves, w custody.Watch) {
	s := x.State
	native, listed := s.Native(w.Chain)
	vault := s.Senders.At(w.Address)
	// After a foreign spend, a transaction that relies on the recorded balance could be impossible to mine.
	ready := !vault.Holding(native.ID).Recount
	etherReady := ready && vault.GasOpen == 0 && !s.vaultBusy(w.Address) && len(s.undecided(w.Address)) == 0
	for _, a := range s.Assets {
		if a.Chain != w.Chain || a.Token == "" {
			continue
		}
		var amount fixed.Int
		if ready {
			amount = s.movableTokens(w.Address, a)
		}
		if o, queued := x.queueMove(moves, w, a, amount); queued && !s.unmovable(o) {
			etherReady = false
		} else if queued {
			s.requestRecount(w.Address, a.ID) // The token is frozen, or the vault holds less than is recorded.
		}
	}
	if !listed {
		return // The float can move only as an asset.
	}
	var wei fixed.Int
	if etherReady && !s.awaited(w.Address) && (w.Path.Role != address.RoleGas || vault.Closed) {
		if wei = s.movableEther(w.Chain, w.Address); wei.IsZero() {
			to, _ := s.Custody.Vault(w.Chain, w.Path.Role)
			s.floatBuysEther(w.Chain, w.Address, to.Address)
			s.writeOffFloat(w.Chain, w.Address)
		}
	}
	x.queueMove(moves, w, native, wei)
}

// queueMove creates, resizes or withdraws the queued move of an asset from a vault.
func (x *Execution) queueMove(moves queuedMoves, w custody.Watch, a core.AssetParam, amount fixed.Int) (o core.Outflow, queued bool) {
	s := x.State
	o, queued = moves[w.Address+"/"+a.ID]
	switch {
	case amount.IsZero():
		if queued {
			x.Move(o, core.Refunded)
		}
		return o, false
	case !queued:
		to, _ := s.Custody.Vault(w.Chain, w.Path.Role)
		o = x.NewOutflow(core.Outflow{Kind: core.OutflowMove, Asset: a.ID, Gross: amount, From: w.Address, To: to.Address})
	case o.Gross != amount:
		o.Gross, o.Net = amount, amount
		s.Outflows.Put(o.ID, o)
		if a.Token != "" {
			s.Gas.Delete(GasKey(o.ID))
		}
	}
	return o, true
}

// unmovable reports whether members found that a queued move would fail, or gave no estimate.
func (s *State) unmovable(o core.Outflow) bool {
	ask, asked := s.Gas.Get(GasKey(o.ID))
	return asked && ask.Gas == 0 && !ask.awaited(s.Millis)
}

// undecided returns a vault's batches on hold whose own transaction may have been executed.
func (s *State) undecided(vault string) (held []batches.Batch) {
	for id := range s.OnHold.All() {
		if b := s.Batches.At(id); core.IsEVM(b.Chain) && b.Held != batches.HeldForeign && b.Newest().Ethereum.From == vault {
			held = append(held, b)
		}
	}
	return held
}

// movableTokens returns a vault's balance of a token beyond what its open batches may take. The move
// therefore does not wait until their cancels are final.
func (s *State) movableTokens(vault string, a core.AssetParam) fixed.Int {
	amount := s.vaultBalance(vault, a)
	if amount.IsZero() {
		return amount
	}
	for id := range s.Live.All() {
		if b := s.Batches.At(id); b.Kind == batches.BatchPay && b.Chain == a.Chain && b.Newest().Ethereum.From == vault {
			amount = minus(amount, s.MostTaken(b, a))
		}
	}
	for _, b := range s.undecided(vault) {
		amount = minus(amount, s.MostTaken(b, a))
	}
	return amount
}

// movableEther is a vault's ether less the gas for the tokens that it still holds, or zero if
// that is not worth a move. Without a fee rate, every amount is.
func (s *State) movableEther(chain, vault string) fixed.Int {
	native, _ := s.Native(chain)
	wei := s.vaultBalance(vault, native)
	for _, a := range s.tokensAt(chain, vault) {
		gas, _ := s.gasCost(chain, max(a.Gas, unknownGas))
		wei = minus(wei, times(quoteRoom, gas))
	}
	if fee, _ := s.gasCost(chain, unknownGas); !times(moveFeeRoom, fee).Less(wei) {
		return fixed.Int{}
	}
	return wei
}

func (s *State) tokensAt(chain, vault string) (tokens []core.AssetParam) {
	for _, a := range s.Assets {
		if a.Chain == chain && a.Token != "" && !s.vaultBalance(vault, a).IsZero() {
			tokens = append(tokens, a)
		}
	}
	return tokens
}

// hotVaultMoving reports whether the hot vault of a retired key has a transaction under way, or
// waits for the estimate of one.
func (s *State) hotVaultMoving(chain, key string) bool {
	vaults := s.Custody.RetiredVaults(chain, address.RoleHot)
	hot := vaults[slices.IndexFunc(vaults, func(w custody.Watch) bool { return w.Key == key })].Address
	return s.vaultBusy(hot) || slices.ContainsFunc(s.Queued(chain), func(id uint64) bool {
		o := s.Outflows.Row(id)
		ask, asked := s.Gas.Get(GasKey(id))
		return o.From == hot && asked && ask.awaited(s.Millis) || o.To == hot && (!asked || ask.awaited(s.Millis))
	})
}

// moveFee returns the part of a move's amount that is left behind to pay for gas.
func moveFee(o core.Outflow, a core.AssetParam, cost fixed.Int) (fixed.Int, core.Code) {
	if a.Token != "" {
		return fixed.Int{}, core.OK
	}
	fee := times(moveFeeRoom, cost)
	if !fee.Less(o.Gross) {
		return fee, core.FeeTooHigh
	}
	return fee, core.OK
}

// fuelMove sends gas to a retired vault that has too little for the move of a token.
func (x *Execution) fuelMove(o core.Outflow, a core.AssetParam) {
	s := x.State
	gas, _ := s.gasOf(o, a)
	wei, code := s.gasCost(a.Chain, gas)
	wei = times(moveFeeRoom, wei)
	vault := s.Senders.At(o.From)
	if code != core.OK || a.Token == "" || vault.GasOpen > 0 || s.vaultBusy(o.From) {
		return
	}
	if vault.Raced && !vault.Gas.IsZero() {
		// A thief may take this gas as well, so the vault gets no more in all than its tokens are worth.
		cost, code := s.FeeIn(a, plus(vault.Gas, wei))
		if code != core.OK {
			return
		}
		if !cost.Less(o.Gross) {
			x.abandonMove(o)
			return
		}
	}
	x.sendGas(a.Chain, o.From, wei, 0)
}

// abandonMove writes off the tokens of a queued move, at the cost of their pool's treasury.
func (x *Execution) abandonMove(o core.Outflow) {
	s := x.State
	x.Move(o, core.Refunded)
	s.addHolding(o.From, o.Asset, fixed.Int{}, o.Gross)
	s.Lending.Sync()
	x.bookLoss(o.Asset, o.Gross)
	s.Lending.RefreshRates()
}

// settleMove books the arrival of a move. Its sender has been charged already.
func (x *Execution) settleMove(o core.Outflow, f FinalFact) {
	s := x.State
	a, _ := s.Asset(o.Asset)
	if a.Token != "" {
		arrived := o.Gross
		if f.Kept != nil {
			arrived = minus(arrived, *f.Kept)
			s.Lending.Sync()
			x.BookFee(o.Asset, fixed.Int{}, *f.Kept)
			s.Lending.RefreshRates()
		}
		s.addHolding(o.From, o.Asset, fixed.Int{}, o.Gross)
		if s.Custody.RetiredAt(a.Chain, o.To) {
			s.addHolding(o.To, o.Asset, arrived, fixed.Int{})
		}
		return
	}
	s.Senders.Put(o.To, s.Senders.At(o.To).Receive(o.Net))
	s.floatBuysEther(a.Chain, o.From, o.To)
	if !o.Fee.Less(s.Senders.At(o.From).Float) {
		s.writeOffFloat(a.Chain, o.From)
	}
}

// writeOffFloat writes off the last ether of a retired vault, unless a token there needs it as gas.
// A thief could otherwise halt payouts with every nonce of that vault.
func (s *State) writeOffFloat(chain, vault string) {
	if from := s.Senders.At(vault); !from.Float.IsZero() && len(s.tokensAt(chain, vault)) == 0 {
		from.Float = fixed.Int{}
		s.Senders.Put(vault, from)
	}
}

// floatBuysEther exchanges the pool's ether at a retired vault for as much of the float of a
// later vault. The operators thus bear the fee of a move, and own whatever stays behind.
func (s *State) floatBuysEther(chain, from, to string) {
	native, _ := s.Native(chain)
	wei := s.Senders.At(from).Holding(native.ID).Amount
	if wei.IsZero() {
		return
	}
	s.addHolding(from, native.ID, fixed.Int{}, wei)
	s.Senders.Put(from, s.Senders.At(from).Receive(wei))
	s.Senders.Put(to, s.Senders.At(to).Spend(wei))
	if s.Custody.RetiredAt(chain, to) {
		s.addHolding(to, native.ID, wei, fixed.Int{})
	}
}

func (ethereumPlanner) unmoved(s *State, chain string) bool {
	for _, w := range s.Custody.AllRetiredVaults(chain) {
		if len(s.tokensAt(chain, w.Address)) > 0 || !s.movableEther(chain, w.Address).IsZero() || s.vaultBusy(w.Address) {
			return true
		}
	}
	return s.creditedEtherUnswept(chain)
}

// creditedEtherUnswept reports whether a retired deposit address holds ether that was credited
// before the rotation and is worth its sweep.
func (s *State) creditedEtherUnswept(chain string) bool {
	native, _ := s.Native(chain)
	if s.Pools.At(native.ID).Unswept.IsZero() {
		return false
	}
	sweeping := map[string]bool{}
	open := s.Queued(chain)
	for id := range s.Live.All() {
		open = append(open, s.Batches.Row(id).Outflows...)
	}
	for _, id := range open {
		if o := s.Outflows.Row(id); o.Kind == core.OutflowSweep && o.Asset == native.ID {
			sweeping[o.From] = true
		}
	}
	_, priced := s.FreshRate(chain)
	for _, from := range s.Senders.All() {
		at := from.Address
		if from.Unswept.IsZero() || cmp.Or(from.Network, core.Ethereum) != chain || !s.Custody.RetiredAt(chain, at) {
			continue
		}
		if sweeping[at] || s.Waiting.Has(at+"/"+native.ID) && (!priced || s.WorthSweep(chain, fixed.Int{}, from) || s.sweepPrepaid(chain, from)) {
			return true
		}
	}
	return false
}

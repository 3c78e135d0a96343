package escrows

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// At returns the escrow with a Bitcoin address.
func (s *State) At(addr string) (Escrow, bool) {
	e, ok := s.Escrows.Get(s.Payouts.Watched.At(core.Bitcoin + "/" + addr).Escrow)
	return e, ok && e.Address == addr // The account may have been pruned and opened again.
}

// CoinsAt returns an escrow's recorded coins, by name.
func (s *State) CoinsAt(id core.AccountID) (coins []Coin) {
	for _, outpoint := range storage.KeysBelow(s.CoinsOf, id+"/", s.CoinsOf.Len()) {
		coins = append(coins, s.Coins.At(outpoint))
	}
	return coins
}

// Admits returns the reason why the ledger will never record a transfer as an escrow's coin, or OK.
func (s *State) Admits(f custody.InflowFact) core.Code {
	e, ok := s.At(f.Address)
	sats, _ := f.Amount.Uint64()
	switch {
	case !ok || f.Chain != core.Bitcoin || !e.Watched() || f.Height <= e.Contract.Terms.Opened:
		return core.NotAllowed
	case sats < escrow.MinCoin:
		return core.BelowMin
	case (escrow.Coin{Outpoint: f.ID, Sats: sats}).Check() != nil:
		return core.Malformed
	case s.Coins.Has(f.ID) || s.Payouts.Custody.Archived(f.ID):
		return core.DuplicateInflow
	}
	return core.OK
}

// Arrived counts an attestation of a final coin at an escrow's address, and records the coin at the quorum.
func (x *Execution) Arrived(m core.MemberID, f custody.InflowFact) core.Code {
	s := x.State
	if code := s.Admits(f); code != core.OK || !x.committee().CountFact(m, core.KindInflow, f, s.Payouts.Committee.Epoch().Q()) {
		return code
	}
	e, _ := s.At(f.Address)
	sats, _ := f.Amount.Uint64()
	k := escrow.Coin{Outpoint: f.ID, Sats: sats}
	s.Coins.Put(f.ID, Coin{Coin: k, Account: e.ID(), Height: f.Height})
	s.CoinsOf.Put(e.ID()+"/"+f.ID, "")
	s.Payouts.Custody.Recent.Put(custody.RecentKey(core.Bitcoin, f.Height, f.ID), f.Block)
	if e.Secures() {
		all := append(slices.Clone(e.Counted), k)
		e.Counted = e.Contract.Terms.Counted(all[0], all)
	}
	e.Look = s.Millis
	s.put(e)
	x.Host.Keep(e.ID())
	x.Emit(core.Event{Name: EventCoin, Account: e.ID(), Asset: core.BtcAsset, Amount: f.Amount.String(), Note: f.ID})
	return core.OK
}

func (s *State) deleteCoin(k Coin) {
	s.Coins.Delete(k.Coin.Outpoint)
	s.CoinsOf.Delete(k.Account + "/" + k.Coin.Outpoint)
	s.Payouts.Custody.Recent.Delete(custody.RecentKey(core.Bitcoin, k.Height, k.Coin.Outpoint))
}

// remove takes a coin out of its escrow's collateral and pending permits.
func (x *Execution) remove(k Coin) {
	s, outpoint := x.State, k.Coin.Outpoint
	s.deleteCoin(k)
	e := s.Escrows.At(k.Account)
	if i := slices.IndexFunc(e.Counted, named(outpoint)); i >= 0 {
		var rest []escrow.Coin
		for _, other := range s.CoinsAt(k.Account) {
			rest = append(rest, other.Coin)
		}
		anchors := slices.Concat(slices.Delete(slices.Clone(e.Counted), i, i+1), rest)
		if e.Counted = nil; len(anchors) > 0 {
			e.Counted = e.Contract.Terms.Counted(anchors[0], rest)
		}
	}
	if e.Phase == Closed && e.Batch != 0 && slices.Contains(s.Payouts.Batches.Row(e.Batch).Newest().Escrow.Coins, outpoint) {
		s.dropBatch(&e)
		e.Look = s.Millis
	}
	s.put(e)
	x.Emit(core.Event{Name: EventCoinGone, Account: k.Account, Asset: core.BtcAsset, Amount: fixed.New(k.Coin.Sats).String(), Note: outpoint})
}

// Reverse removes a recorded coin whose block has left the chain. It is recorded again if it returns. A collection
// that the cluster may have signed stays open, because it confirms as soon as the coin does.
func (x *Execution) Reverse(outpoint string) {
	s := x.State
	k := s.Coins.At(outpoint)
	x.remove(k)
	if e := s.Escrows.At(k.Account); e.Phase == Seized && e.Collection.spends(outpoint) {
		x.undo(e)
	}
}

// Misuses reports whether the spend of a recorded coin shows that the cluster's key has been misused: the loan is
// open, the ledger has not asked for the transaction, and the exit was not possible yet.
func (s *State) Misuses(outpoint, txid string, height uint64) bool {
	e := s.Escrows.At(s.Coins.At(outpoint).Account)
	return e.Lent() && height <= e.Contract.Terms.Exit && (e.Phase != Collecting || e.Collection.TxID != txid)
}

// Spent handles the final spend of a recorded coin.
func (x *Execution) Spent(outpoint, txid string, misused bool) {
	s := x.State
	k := s.Coins.At(outpoint)
	e := s.Escrows.At(k.Account)
	ours := e.Liquidating() && e.Collection.TxID == txid

	spent := []escrow.Coin{k.Coin}
	if ours {
		spent = e.Collection.Coins
	}
	for _, coin := range spent {
		if recorded, ok := s.Coins.Get(coin.Outpoint); ok {
			x.remove(recorded)
		}
		s.Payouts.Custody.Tombstones.Add(custody.DepositTombstone(coin.Outpoint))
	}
	switch e = s.Escrows.At(k.Account); {
	case ours:
		x.collected(e)
	case e.Phase == Waiting:
		x.close(e, EndSpent)
	case e.Phase == Collecting && !e.Collection.spends(outpoint): // The collection can still confirm.
	case e.Lent() && misused:
		x.expire(e, EndSpent)
	case e.Lent():
		x.expire(e, EndExit)
	}
}

// unwatch forgets the coins of an escrow that has ended. The borrower needs nothing more from the cluster for the exit.
func (s *State) unwatch(e Escrow) {
	for _, k := range s.CoinsAt(e.ID()) {
		s.deleteCoin(k)
	}
	s.dropBatch(&e)
	e.Counted, e.Look, e.Wake = nil, 0, 0
	s.put(e)
}

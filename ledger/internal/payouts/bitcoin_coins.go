package payouts

import (
	"cmp"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// OpenOutputs names every output of the transactions of ours that may be in a block and
// are not final, of batches under way and of those on HOLD, and says whether it goes to
// custody itself. Others pay whoever an outflow is owed to.
func (s *State) OpenOutputs() (ours map[string]bool) {
	ours = map[string]bool{}
	for _, open := range []*storage.Table[uint64, uint64]{s.Live, s.OnHold} {
		for id := range open.All() {
			for _, a := range s.Batches.At(id).Attempts {
				if a.Bitcoin == nil {
					continue
				}
				txid := a.Bitcoin.TxID()
				for i, o := range a.Bitcoin.Outputs {
					paid := s.Outflows.At(o.Outflow) // The books get a deposit that is being moved only when that is final.
					ours[custody.Outpoint(txid, i)] = paid.Account == "" && len(paid.Carries) == 0
				}
			}
		}
	}
	return ours
}

// Ours says which coins a check of Bitcoin's balance counts: those that came from
// outside and were counted when it was asked for, and our own outputs, final or not.
// It tells for the state as it stands, and is made once for all coins of a balance.
//
// Why not whatever the ledger has by now: members look at different moments, and a
// deposit that is counted in between would be in the words of some.
func (s *State) Ours(c custody.Check) func(outpoint string) bool {
	open := s.OpenOutputs()
	return func(outpoint string) bool {
		k, ok := s.Coins.Get(outpoint)
		return ok && k.State != custody.CoinSpent && k.Number <= c.Coins || open[outpoint]
	}
}

// spendVB is what spending a coin at an address of ours costs later, vB.
func spendVB(addr string) uint64 {
	if batches.IsTaproot(addr) {
		return (batches.TaprootWeight + 3) / 4
	}
	return batches.KeyHashWeight / 4
}

// input is how a transaction spends a coin.
func (s *State) input(k custody.Coin) batches.BitcoinIn {
	w := s.Watched.At(core.Bitcoin + "/" + k.Address)
	return batches.BitcoinIn{Outpoint: k.Outpoint, Sats: k.Sats, Pub: w.Pub, Path: w.Path, Taproot: batches.IsTaproot(k.Address)}
}

// Anchors reports whether a coin may be an anchor: final, and of no transaction
// that may still confirm (spec: outflows U3, §3.7).
func (s *State) Anchors(k custody.Coin) bool {
	return k.State != custody.CoinReusable && s.final(k.Height)
}

// final reports whether the Bitcoin block at a height is final.
func (s *State) final(height uint64) bool {
	c, _ := s.Chain(core.Bitcoin)
	return height+c.Final-1 <= s.Tips.At(core.Bitcoin).Height
}

// SpareCoins are the confirmed coins of a vault that no batch holds, largest
// first. They are all under the key of the given address.
func (s *State) SpareCoins(vault string) []custody.Coin {
	return s.spareCoins(s.Custody.OfPool(vault), s.Custody.GenerationAt(vault))
}

func (s *State) spareCoins(pool bool, generation uint64) []custody.Coin {
	var coins []custody.Coin
	for _, k := range s.Coins.All() {
		if k.Generation() == generation && s.spare(k) && s.Custody.OfPool(k.Address) == pool {
			coins = append(coins, k)
		}
	}
	slices.SortFunc(coins, largestFirst)
	return coins
}

func (s *State) spare(k custody.Coin) bool {
	return (k.State == custody.CoinAvailable || k.State == custody.CoinReusable) && k.Height > 0 && k.Height <= s.Tips.At(core.Bitcoin).Height
}

func largestFirst(a, b custody.Coin) int {
	return cmp.Or(cmp.Compare(b.Sats, a.Sats), cmp.Compare(a.Outpoint, b.Outpoint))
}

// freeze has a batch hold the coins of one of its transactions.
func (x *Execution) freeze(tx batches.BitcoinTx, batch uint64) {
	s := x.State
	for _, in := range tx.Inputs {
		if k, _ := s.inputCoin(in.Outpoint); k.Batch != batch {
			k.State, k.Batch, k.Frozen, k.Heir = custody.CoinFrozen, batch, s.Millis, 0
			s.Coins.Put(in.Outpoint, k)
		}
	}
}

// FreeHeir makes the coin that was kept for an outflow spendable: the outflow
// will not be paid.
func (x *Execution) FreeHeir(id uint64) {
	s := x.State
	o := s.Outflows.At(id)
	if o.Heir == "" {
		return
	}
	k := s.Coins.At(o.Heir)
	k.State, k.Heir = custody.CoinAvailable, 0
	s.Coins.Put(k.Outpoint, k)
	o.Heir = ""
	s.Outflows.Put(o.ID, o)
}

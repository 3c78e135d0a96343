package payouts

import (
	"cmp"
	"iter"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// OpenOutputs returns every output of the UTXO transactions of open and held batches, which may
// be in a block but are not final. An outpoint maps to true if it counts as custody, and to false
// if it pays a user or moves an uncredited deposit.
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
					paid := s.Outflows.At(o.Outflow) // A moved deposit counts only when its move is final.
					ours[custody.OutpointOn(a.Bitcoin.Chain(), txid, i)] = paid.Account == "" && len(paid.Carries) == 0
				}
			}
		}
	}
	return ours
}

// Ours returns a predicate for the coins that a Bitcoin balance check counts: external coins that
// the ledger had recorded when the check was opened, and the cluster's own outputs, final or not.
// The predicate is built once for all coins of a balance, and is valid until the state changes.
//
// Later deposits are excluded because members read the chain at different moments, so only some would report them.
func (s *State) Ours(c custody.Check) func(outpoint string) bool {
	open := s.OpenOutputs()
	return func(outpoint string) bool {
		k, ok := s.Coins.Get(outpoint)
		return ok && k.State != custody.CoinSpent && k.Number <= c.Coins || open[outpoint]
	}
}

// spendVB returns the size, in vB, of an input that spends a coin at one of the cluster's addresses.
func spendVB(addr string) uint64 {
	if batches.IsTaproot(addr) {
		return (batches.TaprootWeight + 3) / 4
	}
	return batches.KeyHashWeight / 4
}

// input returns the transaction input that spends a coin.
func (s *State) input(k custody.Coin) batches.BitcoinIn {
	w := s.Watched.At(k.Chain() + "/" + k.Address)
	return batches.BitcoinIn{Outpoint: k.Outpoint, Sats: k.Sats, Pub: w.Pub, Path: w.Path, Taproot: batches.IsTaproot(k.Address)}
}

// Anchors reports whether a coin may be an anchor: it is final, and no transaction that may still
// confirm spends it (spec: outflows U3, §3.7).
func (s *State) Anchors(k custody.Coin) bool {
	return k.State != custody.CoinReusable && s.final(k.Chain(), k.Height)
}

// final reports whether a chain's block at a height is final.
func (s *State) final(chain string, height uint64) bool {
	c, _ := s.Chain(chain)
	return height+c.Final-1 <= s.Tips.At(chain).Height
}

// SpareCoins returns a vault's confirmed coins that no batch reserves, largest first. They are all
// under the key of the given address.
func (s *State) SpareCoins(vault custody.Watch) []custody.Coin {
	return slices.Collect(s.largest(s.walletAt(vault)))
}

// walletAt returns the coins that one transaction of a vault may spend.
func (s *State) walletAt(vault custody.Watch) custody.Wallet {
	return custody.Wallet{Chain: vault.Chain, Pool: s.Custody.OfPool(vault.Address), Generation: s.Custody.GenerationAt(vault.Chain, vault.Address)}
}

// largest iterates over a wallet's spare coins, largest first.
func (s *State) largest(w custody.Wallet) iter.Seq[custody.Coin] {
	return only(s.Coins.Largest(w), s.spare)
}

// smallest iterates over a wallet's spare coins of at least some value, smallest first.
func (s *State) smallest(w custody.Wallet, least uint64) iter.Seq[custody.Coin] {
	return only(s.Coins.Smallest(w, least), s.spare)
}

// spareSats returns the value of a vault's spare coins.
func (s *State) spareSats(vault custody.Watch) (sats uint64) {
	for k := range s.largest(s.walletAt(vault)) {
		sats += k.Sats
	}
	return sats
}

// only iterates over the coins that keep accepts.
func only(coins iter.Seq[custody.Coin], keep func(custody.Coin) bool) iter.Seq[custody.Coin] {
	return func(yield func(custody.Coin) bool) {
		for k := range coins {
			if keep(k) && !yield(k) {
				return
			}
		}
	}
}

// firstCoins returns the first n coins, or all if there are fewer. n must be positive.
func firstCoins(coins iter.Seq[custody.Coin], n int) (first []custody.Coin) {
	for k := range coins {
		if first = append(first, k); len(first) == n {
			break
		}
	}
	return first
}

func (s *State) spare(k custody.Coin) bool {
	return k.Free() && k.Height <= s.Tips.At(k.Chain()).Height
}

func largestFirst(a, b custody.Coin) int {
	return cmp.Or(cmp.Compare(b.Sats, a.Sats), cmp.Compare(a.Outpoint, b.Outpoint))
}

// freeze reserves the inputs of a transaction for its batch.
func (x *Execution) freeze(tx batches.BitcoinTx, batch uint64) {
	s := x.State
	for _, in := range tx.Inputs {
		if k, _ := s.inputCoin(in.Outpoint); k.Batch != batch {
			k.State, k.Batch, k.Frozen, k.Heir = custody.CoinFrozen, batch, s.Millis, 0
			s.Coins.Put(in.Outpoint, k)
		}
	}
}

// FreeHeir releases the coin that was reserved as an outflow's next anchor, its heir, for general use.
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

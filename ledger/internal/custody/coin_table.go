package custody

import (
	"encoding/binary"
	"iter"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Coins is the table of outputs in custody on all UTXO chains. It indexes them by their wallet, by whether they
// are free, and by their value. The index follows from the rows, so it is in no snapshot and no root.
type Coins struct {
	storage.Table[string, Coin]
	sorted storage.Table[string, string] // outpoints, by sortKey
	totals storage.Table[string, uint64] // in satoshis, by Wallet.prefix
	poolAt *[]string                     // the pool vault's addresses, never written to; a pointer keeps the table comparable
}

// Wallet names the coins that one transaction may spend together.
type Wallet struct {
	Chain      string
	Pool       bool // they are the pool vault's, and not the minter's
	Generation uint64
}

// prefix begins the keys of a wallet's free coins, or of its others.
func (w Wallet) prefix(free bool) string {
	var flags byte
	if w.Pool {
		flags |= 1
	}
	if free {
		flags |= 2
	}
	return string(append(binary.BigEndian.AppendUint64(nil, w.Generation), flags)) + w.Chain + "/"
}

// sortKey sorts larger coins first, and equal ones by their outpoints.
func sortKey(prefix string, sats uint64, outpoint string) string {
	return string(binary.BigEndian.AppendUint64([]byte(prefix), ^sats)) + outpoint
}

func (t *Coins) Put(outpoint string, k Coin) {
	t.index(outpoint, t.Row(outpoint), false)
	t.index(outpoint, &k, true)
	t.Table.Put(outpoint, k)
}

func (t *Coins) Delete(outpoint string) {
	t.index(outpoint, t.Row(outpoint), false)
	t.Table.Delete(outpoint)
}

// index adds a coin to the index or removes it.
func (t *Coins) index(outpoint string, k *Coin, add bool) {
	if k == nil {
		return
	}
	prefix := Wallet{Chain: k.Chain(), Pool: t.ofPool(k.Address), Generation: k.Generation()}.prefix(k.Free())
	if key, total := sortKey(prefix, k.Sats, outpoint), t.totals.At(prefix); add {
		t.sorted.Put(key, outpoint)
		t.totals.Put(prefix, total+k.Sats)
	} else {
		t.sorted.Delete(key)
		t.totals.Put(prefix, total-k.Sats)
	}
}

func (t *Coins) ofPool(addr string) bool { return t.poolAt != nil && slices.Contains(*t.poolAt, addr) }

// reindex builds the index for new addresses of the pool vault, or for rows that were loaded.
func (t *Coins) reindex(poolAt []string) {
	*t = Coins{Table: t.Table, poolAt: &poolAt}
	for outpoint, k := range t.All() {
		t.index(outpoint, &k, true)
	}
}

// Share prepares the table to be copied; see storage.Table.Share.
func (t *Coins) Share() {
	t.Table.Share()
	t.sorted.Share()
	t.totals.Share()
}

// Free reports whether a coin is confirmed and no batch reserves it.
func (k Coin) Free() bool {
	return (k.State == CoinAvailable || k.State == CoinReusable) && k.Height > 0
}

// FreeSats returns the value of a wallet's free coins.
func (t *Coins) FreeSats(w Wallet) uint64 { return t.totals.At(w.prefix(true)) }

// Largest iterates over a wallet's free coins, largest first.
func (t *Coins) Largest(w Wallet) iter.Seq[Coin] {
	return t.within(w.prefix(true), t.sorted.From(w.prefix(true)))
}

// Reserved iterates over a wallet's coins that are not free, largest first.
func (t *Coins) Reserved(w Wallet) iter.Seq[Coin] {
	return t.within(w.prefix(false), t.sorted.From(w.prefix(false)))
}

// Smallest iterates over a wallet's free coins of at least some value, in the reverse order of Largest.
func (t *Coins) Smallest(w Wallet, least uint64) iter.Seq[Coin] {
	return t.within(w.prefix(true), t.sorted.Down(sortKey(w.prefix(true), least, "\xff")))
}

func (t *Coins) within(prefix string, keys iter.Seq2[string, string]) iter.Seq[Coin] {
	return func(yield func(Coin) bool) {
		for key, outpoint := range keys {
			if !strings.HasPrefix(key, prefix) || !yield(t.At(outpoint)) {
				return
			}
		}
	}
}

package custody

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Coin is a Bitcoin output under the pool key.
type Coin struct {
	Outpoint string    `cbor:"1,keyasint"` // "txid:vout"
	Sats     uint64    `cbor:"2,keyasint"`
	Address  string    `cbor:"3,keyasint"`
	Height   uint64    `cbor:"4,keyasint"` // of its block; 0: unconfirmed change
	State    CoinState `cbor:"5,keyasint"`
	Batch    uint64    `cbor:"6,keyasint"` // that froze it
	Frozen   uint64    `cbor:"7,keyasint"` // ledger time when it was frozen
	Heir     uint64    `cbor:"8,keyasint"` // CoinHeir: the outflow that is paid from it or not at all
	Number   uint64    `cbor:"9,keyasint"` // the how-manieth that came from outside, from 1; 0: an output of a transaction of ours

	Rotations uint64 `cbor:"10,keyasint,omitempty"` // key rotations before its key was made
}

// Generation returns the generation of the coin's key.
func (k Coin) Generation() uint64 { return k.Rotations + 1 }

// NewCoin returns an available coin at an address of ours, without entering it in the books.
func (s *State) NewCoin(outpoint, addr string, sats, height uint64) Coin {
	return Coin{Outpoint: outpoint, Sats: sats, Address: addr, Height: height, State: CoinAvailable, Rotations: s.GenerationAt(addr) - 1}
}

// GenerationAt returns the key generation of a Bitcoin address of ours.
func (s *State) GenerationAt(addr string) uint64 {
	if s.KeyGeneration() < 2 {
		return 1
	}
	return max(committee.KeyGenerationOf(s.Watched.At(core.Bitcoin+"/"+addr).Key), 1)
}

// RetiredCoin reports whether a key rotation has replaced the key of a coin.
func (s *State) RetiredCoin(k Coin) bool { return k.Generation() < s.KeyGeneration() }

// CoinState of spec outflows §6.2 I4.
type CoinState uint8

const (
	CoinAvailable CoinState = 1
	CoinFrozen    CoinState = 2
	CoinSuspended CoinState = 3
	CoinSpent     CoinState = 4 // by a final transaction of ours, before its deposit counts again; not in custody
	CoinReusable  CoinState = 6 // of transactions that may still confirm, and never an anchor (spec: outflows §3.7)
	CoinHeir      CoinState = 5 // kept as the next anchor of an outflow that was proven unpaid
)

// How coins of Bitcoin come and go, and which of them a balance counts. A coin has a
// name, so what strangers send to our scripts is told from what the books have coin by
// coin, and makes up for nothing that is gone:
//
//	from outside (a deposit, a float, what a vote lets in) ──Q──► Coins, numbered
//	our own output ──planned──► known by its transaction's id ──final──► Coins, number 0
//	anything else at our scripts: a stranger's, and in no balance

// CoinIn enters a coin that came from outside. A balance that was asked for before
// does not count it: numbers tell, for every member alike (Check.Coins).
func (s *State) CoinIn(f InflowFact, sats uint64) {
	*s.CoinsIn++
	k := s.NewCoin(f.ID, f.Address, sats, f.Height)
	k.Number = *s.CoinsIn
	s.Coins.Put(f.ID, k)
}

// CoinGone takes a coin out that is gone for good since the block of a height. Below
// that block it is unspent, and whoever has applied this does not count it.
func (s *State) CoinGone(k Coin, height uint64) {
	s.Coins.Delete(k.Outpoint)
	m := s.Moves.At(MoveKey(BtcAsset, height))
	m.Gone = storage.Must(fixed.Add(m.Gone, fixed.New(k.Sats)))
	s.Moves.Put(MoveKey(BtcAsset, height), m)
}

func Outpoint(txid string, index int) string { return fmt.Sprintf("%s:%d", txid, index) }

// InflowFact says that a transaction paid an address of ours.
type InflowFact struct {
	Chain   string    `cbor:"1,keyasint"`
	ID      string    `cbor:"2,keyasint"`
	Address string    `cbor:"3,keyasint"`
	Asset   string    `cbor:"4,keyasint"`
	Amount  fixed.Int `cbor:"5,keyasint"`
	Height  uint64    `cbor:"6,keyasint"`
	Block   string    `cbor:"7,keyasint"`
}

const BtcAsset = "btc"

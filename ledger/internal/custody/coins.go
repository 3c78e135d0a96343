package custody

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Coin is an output in custody on a UTXO chain.
type Coin struct {
	Outpoint string    `cbor:"1,keyasint"` // "txid:vout", after the prefix that address.OnNetwork adds
	Sats     uint64    `cbor:"2,keyasint"`
	Address  string    `cbor:"3,keyasint"`
	Height   uint64    `cbor:"4,keyasint"` // of its block; 0 for unconfirmed change
	State    CoinState `cbor:"5,keyasint"`
	Batch    uint64    `cbor:"6,keyasint"` // the batch that froze it
	Frozen   uint64    `cbor:"7,keyasint"` // ledger time when it was frozen
	Heir     uint64    `cbor:"8,keyasint"` // for CoinHeir: the outflow that must use it as its anchor
	Number   uint64    `cbor:"9,keyasint"` // order of arrival from outside, from 1; 0 for the cluster's own outputs

	Rotations uint64 `cbor:"10,keyasint,omitempty"` // key rotations before its key was made
}

// Chain returns the chain that the coin is on.
func (k Coin) Chain() string { return address.ChainOfOutpoint(k.Outpoint) }

// Generation returns the generation of the coin's key.
func (k Coin) Generation() uint64 { return k.Rotations + 1 }

// NewCoin returns an available coin at one of the cluster's addresses, without storing it.
func (s *State) NewCoin(outpoint, addr string, sats, height uint64) Coin {
	return Coin{Outpoint: outpoint, Sats: sats, Address: addr, Height: height, State: CoinAvailable, Rotations: s.GenerationAt(address.ChainOfOutpoint(outpoint), addr) - 1}
}

// GenerationAt returns the key generation of one of the cluster's addresses on a UTXO chain.
func (s *State) GenerationAt(chain, addr string) uint64 {
	if s.KeyGeneration() < 2 {
		return 1
	}
	return max(committee.KeyGenerationOf(s.Watched.At(chain+"/"+addr).Key), 1)
}

// RetiredCoin reports whether a key rotation has replaced the key of a coin.
func (s *State) RetiredCoin(k Coin) bool { return k.Generation() < s.KeyGeneration() }

// CoinState is the state of a Coin (spec: outflows §6.2 I4).
type CoinState uint8

const (
	CoinAvailable CoinState = 1
	CoinFrozen    CoinState = 2
	CoinSuspended CoinState = 3
	CoinSpent     CoinState = 4 // a reversed deposit that the cluster spent before it was credited again
	CoinReusable  CoinState = 6 // a pending transaction may spend it, so it is no anchor (spec: outflows §3.7)
	CoinHeir      CoinState = 5 // kept as the next anchor of an outflow that was proven unpaid
)

// Bitcoin coins are tracked individually, so coins that strangers send to the cluster's scripts cannot hide a loss.
//
//   - An external coin (a deposit, a float or an admitted coin) is numbered and enters Coins when Q members
//     attest it.
//   - The cluster's own output is known by its transaction ID once planned, and enters Coins with number 0
//     when final.
//   - Any other coin at those scripts is a stranger's, and no balance counts it.

// CoinIn records and numbers an external coin. By that number, all members leave it out of a check
// that was opened earlier (Check.Coins).
func (s *State) CoinIn(f InflowFact, sats uint64) {
	*s.CoinsIn++
	k := s.NewCoin(f.ID, f.Address, sats, f.Height)
	k.Number = *s.CoinsIn
	s.Coins.Put(f.ID, k)
}

// CoinGone removes a coin that was finally spent at a height, and records its value there. The chain
// shows it as unspent below that height, but members who have applied this no longer count it.
func (s *State) CoinGone(k Coin, height uint64) {
	s.Coins.Delete(k.Outpoint)
	key := MoveKey(core.CoinAsset(k.Chain()), height)
	m := s.Moves.At(key)
	m.Gone = storage.Must(fixed.Add(m.Gone, fixed.New(k.Sats)))
	s.Moves.Put(key, m)
}

func Outpoint(txid string, index int) string { return fmt.Sprintf("%s:%d", txid, index) }

// OutpointOn is Outpoint with the prefix of a UTXO chain.
func OutpointOn(chain, txid string, index int) string {
	return address.OnNetwork(chain, Outpoint(txid, index))
}

// InflowFact attests that a transaction paid one of the cluster's addresses.
type InflowFact struct {
	Chain   string    `cbor:"1,keyasint"`
	ID      string    `cbor:"2,keyasint"`
	Address string    `cbor:"3,keyasint"`
	Asset   string    `cbor:"4,keyasint"`
	Amount  fixed.Int `cbor:"5,keyasint"`
	Height  uint64    `cbor:"6,keyasint"`
	Block   string    `cbor:"7,keyasint"`

	// Balance is the ether at Address at Height, from protocol version 5 on. It lets the ledger
	// check Amount while transactions of that address are open.
	Balance fixed.Int `cbor:"8,keyasint,omitzero" json:",omitzero"`
}

// Position makes a credit of ether supersede all other facts about its address, because each states the total so far.
// Members attest again what the credit has left out. Other deposits belong to no series.
func (f InflowFact) Position() (series string, n uint64) {
	if f.Balance.IsZero() {
		return "", 0
	}
	return f.Chain + "@" + f.Address, 0
}

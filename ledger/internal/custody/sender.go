package custody

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Sender is one of the cluster's addresses on an account chain. The ledger assigns its nonces
// without gaps when it plans transactions, and never reads them from a chain node.
type Sender struct {
	Address string    `cbor:"1,keyasint"`
	Next    uint64    `cbor:"2,keyasint"` // nonce of the next transaction
	Open    uint64    `cbor:"3,keyasint"` // batches in flight
	Float   fixed.Int `cbor:"4,keyasint"` // funds for fees: a vault's float, or gas sent to a deposit address
	Booked  bool      `cbor:"5,keyasint"` // the genesis float has arrived
	Due     fixed.Int `cbor:"6,keyasint"` // spent beyond Float, until the facts that fund it are applied

	// Deposit addresses only, in wei, since genesis (payouts/ethereum_native.go).
	Received fixed.Int `cbor:"7,keyasint"`  // ether deposits that were attested
	Unswept  fixed.Int `cbor:"8,keyasint"`  // the pool's part of Received that is still there
	Gas      fixed.Int `cbor:"9,keyasint"`  // received from the cluster's final gas transfers
	Spent    fixed.Int `cbor:"10,keyasint"` // taken by its own final transactions, value and fee
	Settled  uint64    `cbor:"11,keyasint"` // height of the newest change to these amounts
	GasOpen  uint64    `cbor:"12,keyasint"` // gas transfers to it that are not final

	Swept uint64 `cbor:"13,keyasint,omitempty"` // ledger time when its last sweep ended, ms (from protocol version 3 on)

	// These are used only under a retired key. At a retired vault, Settled is the height of the
	// last transaction that changed its balance.
	Holdings   *[]Holding `cbor:"200,keyasint,omitempty"` // of a vault, sorted by asset; never changed in place
	Closed     bool       `cbor:"201,keyasint,omitempty"` // a gas vault that funds no more sweeps
	Raced      bool       `cbor:"202,keyasint,omitempty"` // of a vault: someone else has signed with its key
	Uncredited fixed.Int  `cbor:"203,keyasint,omitzero"`  // of Received, the wei that are credited when their sweep is final
	Abandoned  bool       `cbor:"204,keyasint,omitempty"` // of a vault: members have voted that a thief has its key

	Network string `cbor:"14,keyasint,omitempty"` // of a deposit address on an EVM network other than Ethereum
	// Returned is 0 unless the address has returned an unlisted token, whose code may take its listed ones. Solvency
	// checks then expect none of them there, and deposits up to this height protect no loan before their sweep.
	Returned uint64 `cbor:"15,keyasint,omitempty"`
	// Partial means that ether was last counted while gas was under way, so that some may be left to count.
	Partial bool `cbor:"16,keyasint,omitempty"`
}

// SenderOn returns the record of one of the cluster's addresses on a chain. A deposit address has a record
// for each EVM network. A vault belongs to one network, so Senders.At finds it by its address alone.
func (s *State) SenderOn(chain, addr string) Sender {
	if !address.IsFurtherNetwork(chain) || s.Watched.At(chain+"/"+addr).Purpose == core.PurposeVault {
		return s.Senders.At(addr)
	}
	from, _ := s.Senders.Get(address.OnNetwork(chain, addr))
	from.Address, from.Network = addr, chain
	return from
}

// Store writes a record that SenderOn or At has returned.
func (t *Senders) Store(from Sender) { t.Put(address.OnNetwork(from.Network, from.Address), from) }

// Senders is the table of senders. A deposit address gets a row only when it is first used, because
// every account has two of them.
type Senders struct{ storage.Table[string, Sender] }

func (t *Senders) At(address string) Sender {
	s, _ := t.Get(address)
	s.Address = address
	return s
}

// A deposit address is credited with all the ether that it has ever received, which follows from
// its balance at a final height (spec: outflows §8.4):
//
//	received = balance + value and fees of its own transactions − gas that the cluster sent to it
//
// The increase over the recorded total is the deposit. A transfer from a contract, which leaves no log
// and is in no block's body, thus counts like any other, and a repeated attestation counts once. It is
// final when it counts, so it is never reversed. Traces would not do: no block hash covers them, few
// nodes offer them, and unlike a balance they can miss a way in which ether arrives.
//
// Credited ether stays at its address (Unswept), and cannot be paid out until a sweep has moved it to
// the hot vault. The sweep pays its gas from that ether, and the hot vault's float reimburses the pool,
// as the floats bear the gas of every other sweep (spec: outflows §7). From protocol version 3 on, the
// deposit leaves that gas at the address, and the float bears only a later rise in fees. From version 5
// on, the gas vault sends the gas for such a rise, except under a retired key.

// NativeID returns the ID of the ether deposit that an address's balance shows at a final height.
func NativeID(addr string, height uint64) string { return fmt.Sprintf("%s@%d", addr, height) }

// NativeWord is the conclusion that a member draws from the ether balance of a deposit address.
type NativeWord uint8

const (
	NativeNothing NativeWord = iota // there is nothing new to attest
	NativeLater                     // the cluster's transactions are pending, so the balance is inconclusive
	NativeMore                      // more was received than is recorded, and it is worth a sweep
	NativeSmall                     // more was received, but too little for a sweep
)

// IsSettled reports whether a deposit address has no open sweep or gas transfer, and none above the height.
func (f Sender) IsSettled(height uint64) bool {
	return f.Open == 0 && f.GasOpen == 0 && height >= f.Settled
}

// SenderOf returns the address on an EVM network that sends an outflow. Payouts leave the hot vault, and gas for sweeps
// leaves the gas vault, so that sweeps never delay users. Other transfers name their own source.
func (s *State) SenderOf(o core.Outflow) (Watch, bool) {
	a, _ := s.Asset(o.Asset)
	switch {
	case o.Kind == core.OutflowSweep, o.Kind == core.OutflowMove, o.Kind == core.OutflowReturn, o.RefillsGasVault():
		w, ok := s.Watched.Get(a.Chain + "/" + o.From)
		return w, ok
	case o.Kind == core.OutflowGas:
		return s.GasVaultFor(a.Chain, o.To)
	}
	return s.Vault(a.Chain, address.RoleHot)
}

// GasVaultFor returns the vault that sends gas to an address on an EVM network. A retired gas vault serves
// the retired addresses until its own move begins, because its successor is empty until then.
func (s *State) GasVaultFor(chain, to string) (Watch, bool) {
	if s.RetiredAt(chain, to) {
		for _, w := range s.RetiredVaults(chain, address.RoleGas) {
			if from := s.Senders.At(w.Address); !from.Closed && !from.Raced && !from.Float.IsZero() {
				return w, true
			}
		}
	}
	return s.Vault(chain, address.RoleGas)
}

// Spend debits the float. With Receive it keeps Float − Due exact in any order of facts, since a
// sweep may become final before the transfer of its gas is attested as mined again.
func (s Sender) Spend(wei fixed.Int) Sender {
	paid := core.Lesser(wei, s.Float)
	s.Float = storage.Must(fixed.Sub(s.Float, paid))
	s.Due = storage.Must(fixed.Add(s.Due, storage.Must(fixed.Sub(wei, paid))))
	return s
}

func (s Sender) Receive(wei fixed.Int) Sender {
	owed := core.Lesser(wei, s.Due)
	s.Due = storage.Must(fixed.Sub(s.Due, owed))
	s.Float = storage.Must(fixed.Add(s.Float, storage.Must(fixed.Sub(wei, owed))))
	return s
}

package custody

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Sender is an Ethereum account of ours. The ledger owns its sequence: it is
// assigned at plan, strictly contiguous, never re-read from a node.
type Sender struct {
	Address string    `cbor:"1,keyasint"`
	Next    uint64    `cbor:"2,keyasint"` // sequence of the next transaction
	Open    uint64    `cbor:"3,keyasint"` // batches in flight
	Float   fixed.Int `cbor:"4,keyasint"` // wei for gas: of a vault the operators', of a deposit address what was sent for its sweeps
	Booked  bool      `cbor:"5,keyasint"` // the genesis float has arrived
	Due     fixed.Int `cbor:"6,keyasint"` // wei spent beyond Float, until the facts that bring it are counted

	// Deposit addresses only, in wei, since genesis (payouts/ethereum_native.go).
	Received fixed.Int `cbor:"7,keyasint"`  // native deposits that counted
	Unswept  fixed.Int `cbor:"8,keyasint"`  // of Received what is still there, the pool's
	Gas      fixed.Int `cbor:"9,keyasint"`  // brought by final gas transfers of ours
	Spent    fixed.Int `cbor:"10,keyasint"` // taken by its own final transactions, value and fee
	Settled  uint64    `cbor:"11,keyasint"` // height of the newest of all these
	GasOpen  uint64    `cbor:"12,keyasint"` // gas transfers to it that are not final

	Swept uint64 `cbor:"13,keyasint,omitempty"` // ledger time when its last sweep ended, ms (from rules version 3 on)

	// These are used only under a retired key. At a retired vault, Settled is the height of the
	// last transaction that changed its balance.
	Holdings   *[]Holding `cbor:"200,keyasint,omitempty"` // of a vault, sorted by asset; never changed in place
	Closed     bool       `cbor:"201,keyasint,omitempty"` // a gas vault that funds no more sweeps
	Raced      bool       `cbor:"202,keyasint,omitempty"` // of a vault: someone else has signed with its key
	Uncredited fixed.Int  `cbor:"203,keyasint,omitzero"`  // of Received, the wei that are credited when their sweep is final
	Abandoned  bool       `cbor:"204,keyasint,omitempty"` // of a vault: members have voted that a thief has its key
}

// Senders has no row for an account's address before it first does something:
// there are two for every account.
type Senders struct{ storage.Table[string, Sender] }

func (t *Senders) At(address string) Sender {
	s, _ := t.Get(address)
	s.Address = address
	return s
}

// The native coin of Ethereum as a pool's asset (spec: outflows §8.4). A deposit
// address is credited with what it ever received, told from its balance at a final
// height:
//
//	received = balance + what its own transactions took − gas that we sent it
//
// and the increase over what was counted before is the deposit. So a transfer out of
// a contract, which leaves no log and is in no block's body, counts as any other, and
// the same word twice counts once. It is final when it counts, so nothing undoes it.
//
// Why not traces of transactions: what a node says in a trace follows from no block
// hash, few nodes offer them, and a balance cannot miss a way in which coins come.
//
// What is credited still lies at its own address (Unswept) and cannot be paid out
// before a sweep has brought it to the hot address. The sweep's gas comes out of the
// coin that it moves, and the hot address's float makes it good to the pool, as it
// bears the gas of every other sweep (spec: outflows §7). From rules version 3 on the
// deposit leaves that gas at the address, and the float bears only a later rise of fees.

// NativeID names the deposit that an address's balance at a final height shows.
func NativeID(addr string, height uint64) string { return fmt.Sprintf("%s@%d", addr, height) }

// NativeWord says what a member makes of a balance that it has read.
type NativeWord uint8

const (
	NativeNothing NativeWord = iota // nothing is there that is worth a word
	NativeLater                     // transactions of ours are under way: the balance tells nothing yet
	NativeMore                      // more was received than is counted, and it is worth a sweep
	NativeSmall                     // more was received, and waits at its address for the rest of a sweep's worth
)

// IsSettled: nothing that we do with a deposit address is under way, and all that was
// done had happened by the height.
func (f Sender) IsSettled(height uint64) bool {
	return f.Open == 0 && f.GasOpen == 0 && height >= f.Settled
}

// SenderOf: payouts leave the hot address, gas for sweeps a funding address of
// its own, so that sweeps never hold up clients; a sweep leaves its deposit
// address.
func (s *State) SenderOf(o core.Outflow) (Watch, bool) {
	switch {
	case o.Kind == core.OutflowSweep, o.Kind == core.OutflowMove, o.RefillsGasVault():
		w, ok := s.Watched.Get(core.Ethereum + "/" + o.From)
		return w, ok
	case o.Kind == core.OutflowGas:
		return s.GasVaultFor(o.To)
	}
	return s.Vault(core.Ethereum, address.RoleHot)
}

// GasVaultFor returns the vault that sends gas to an Ethereum address. A retired gas vault serves
// the retired addresses until its own move begins, because its successor is empty until then.
func (s *State) GasVaultFor(to string) (Watch, bool) {
	if s.RetiredAt(core.Ethereum, to) {
		for _, w := range s.RetiredVaults(core.Ethereum, address.RoleGas) {
			if from := s.Senders.At(w.Address); !from.Closed && !from.Raced && !from.Float.IsZero() {
				return w, true
			}
		}
	}
	return s.Vault(core.Ethereum, address.RoleGas)
}

// Spend and receive keep Float − Due exact, in whatever order the facts about a
// sender come in: a sweep may be final here before the gas it burnt is attested
// mined again.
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

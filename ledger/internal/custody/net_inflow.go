package custody

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// NetInflow tracks the amounts that count toward an asset's outflow caps, in base units (core.NetOutflowCaps).
// Each amount passes through three stages:
//
//  1. It is in Move.Inflow until a check is opened at a height at which its block is final.
//  2. It is Final until a check succeeds. That check was opened after the amount was booked, so it
//     required the coins to be in custody.
//  3. It becomes surplus (payouts.Surplus), and is added to Reconciled.
type NetInflow struct {
	Final fixed.Int `cbor:"1,keyasint"`
	// Reversed was taken back after it had left the first stage. It is deducted from the next refills.
	Reversed fixed.Int `cbor:"2,keyasint"`
	// Reconciled is the running total of all refills, including what did not fit into the buckets.
	Reconciled fixed.Int `cbor:"3,keyasint"`
}

// TakeFinal empties the second stage, and returns its amount net of reversals.
func (n *NetInflow) TakeFinal() fixed.Int {
	offset := n.Final.Min(n.Reversed)
	net := storage.Must(fixed.Sub(n.Final, offset))
	n.Final, n.Reversed = fixed.Int{}, storage.Must(fixed.Sub(n.Reversed, offset))
	return net
}

// NoteInflow records an amount that refills the outflow caps once a reconciliation covers its height.
func (s *State) NoteInflow(asset string, height uint64, amount fixed.Int) {
	if amount.IsZero() {
		return
	}
	m := s.Moves.At(MoveKey(asset, height))
	m.Inflow = storage.Must(fixed.Add(m.Inflow, amount))
	s.Moves.Put(MoveKey(asset, height), m)
}

// ReverseInflow takes back the refill of a deposit whose block has left the chain.
func (s *State) ReverseInflow(asset string, height uint64, amount fixed.Int) {
	if m, ok := s.Moves.Get(MoveKey(asset, height)); ok {
		part := amount.Min(m.Inflow)
		m.Inflow, amount = storage.Must(fixed.Sub(m.Inflow, part)), storage.Must(fixed.Sub(amount, part))
		if s.Moves.Put(MoveKey(asset, height), m); m == (Move{}) {
			s.Moves.Delete(MoveKey(asset, height))
		}
	}
	row := s.Solvency.At(asset)
	row.Inflow.Reversed = storage.Must(fixed.Add(row.Inflow.Reversed, amount))
	s.Solvency.Put(asset, row)
}

package core

import (
	"encoding/binary"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// OutflowState is the state of an outflow. The transitions are:
//
//	         Intent accepted (debt or supply moved, outflow created: one Apply)
//	                  │
//	                  ▼                 never planned: Cancel outflow, gates, 24 h
//	               QUEUED ────────────────────────────────────────────► REFUNDED
//	                  │ ▲                                                  ▲
//	tick: plan        │ │ binding+1 (may be paid again)                    │ refund
//	anchor, attempt 0 │ └──────────────────────────────┐                   │
//	                  ▼                                │                   │
//	┌────────────► PLANNED(k) ──tick: cancel──► CANCELLING(k) ──final,──► UNPAID_PROVEN
//	│ k+1: retry /    │  ▲                        │      not paying o       ▲
//	│ bump, reprice   │  │ Unmined                │ final, paying o         │
//	└─────────────────┤  │ (reorg < F)            ▼                         │
//	                  │  │                      PAID                        │
//	                  ▼  │                        ▲                         │
//	                MINED(j) ──final, paying o────┘                         │
//	                  └────────final, not paying o (revert, own other tx)───┘
//
//	any state but PAID, REFUNDED ──contradiction──► HOLD
//
// There are no states for signed or broadcast, because what one node holds or sees does not change
// the ledger. An outflow returns from PLANNED to QUEUED only when it is proven unpaid, since
// a certificate may exist that the ledger cannot see (spec: outflows §2).
type OutflowState uint8

const (
	Queued       OutflowState = 1 // owed, and waiting for a plan with a new anchor
	Planned      OutflowState = 2 // the newest attempt may be signed and broadcast
	Mined        OutflowState = 3 // the anchor is spent in the best chain, not final
	Cancelling   OutflowState = 4 // the newest attempt spends the anchor back to the cluster
	Paid         OutflowState = 5 // the anchor's final spend pays it
	UnpaidProven OutflowState = 6 // the anchor's final spend does not pay it
	Refunded     OutflowState = 7 // returned to the account
	Hold         OutflowState = 8 // the chain contradicts its record; nothing is signed until a vote
)

func (s OutflowState) String() string {
	return [...]string{"", "QUEUED", "PLANNED", "MINED", "CANCELLING", "PAID", "UNPAID_PROVEN", "REFUNDED", "HOLD"}[s]
}

// OutflowKind is the reason for an outflow.
type OutflowKind uint8

const (
	OutflowBorrow   OutflowKind = 1
	OutflowWithdraw OutflowKind = 2
	OutflowRefund   OutflowKind = 3 // a claim of suspended deposits
	OutflowSweep    OutflowKind = 4 // internal: from a deposit address to the hot vault
	OutflowGas      OutflowKind = 5 // internal: gas for a sweep
	OutflowRecoup   OutflowKind = 6 // internal: the minter reimburses the pool vault
	OutflowMerge    OutflowKind = 7 // internal: consolidation of a vault's small coins
	OutflowMove     OutflowKind = 8 // internal: from a retired key to a vault of the newest keys
	OutflowReturn   OutflowKind = 9 // internal: an unlisted token that an account sends back
)

func (k OutflowKind) String() string {
	return [...]string{"", "borrow", "withdraw", "refund", "sweep", "gas", "recoup", "merge", "move", "return"}[k]
}

// Outflow is a payout to a user, or an internal transfer between the cluster's addresses.
type Outflow struct {
	ID      uint64       `cbor:"1,keyasint"`
	Kind    OutflowKind  `cbor:"2,keyasint"`
	Account AccountID    `cbor:"3,keyasint"`  // empty for an internal outflow
	Asset   string       `cbor:"4,keyasint"`  // also the pool's id
	Gross   fixed.Int    `cbor:"5,keyasint"`  // what the account was debited
	MaxFee  fixed.Int    `cbor:"6,keyasint"`  // signed by the user, in the asset
	Fee     fixed.Int    `cbor:"7,keyasint"`  // fixed when planned
	Net     fixed.Int    `cbor:"8,keyasint"`  // Gross − Fee, the amount that is transferred
	To      string       `cbor:"9,keyasint"`  // canonical address on the asset's chain
	Minted  fixed.Int    `cbor:"10,keyasint"` // DebtShares minted for a borrow
	State   OutflowState `cbor:"11,keyasint"`
	Batch   uint64       `cbor:"12,keyasint"` // the batch that pays it, or 0
	Binding uint64       `cbor:"13,keyasint"` // how often it was requeued for a new anchor
	Created uint64       `cbor:"14,keyasint"` // ledger time, ms
	Closed  uint64       `cbor:"15,keyasint"` // ledger time of PAID or REFUNDED, ms
	TxID    string       `cbor:"16,keyasint"` // of the final spend
	From    string       `cbor:"17,keyasint"` // the source of a sweep, move, return or gas vault refill
	After   uint64       `cbor:"18,keyasint"` // outflow that must be MINED before this is planned (gas before sweep)
	Carries []string     `cbor:"19,keyasint"` // sweep: IDs of the deposits that it carries
	Mapped  uint64       `cbor:"22,keyasint"` // Bitcoin: the number of its address; 0 if internal
	Boosted bool         `cbor:"21,keyasint"` // Bitcoin: paid by the pool vault (see payouts.BitcoinPool)
	Drew    uint64       `cbor:"23,keyasint"` // ledger time of its last draw on the caps, or 0
	Heir    string       `cbor:"20,keyasint"` // Bitcoin, QUEUED again: the coin that must be its next anchor (spec: outflows §3.4)

	Gas uint64 `cbor:"24,keyasint,omitempty"` // sweep of a token, and gas for it: the gas limit that was paid for

	Charge fixed.Int `cbor:"25,keyasint,omitzero"`  // sweep: what its deposits pay for the float's expense (payouts/sweep_fee.go)
	Stall  Stall     `cbor:"26,keyasint,omitempty"` // why it was passed over in the queue (payouts/queue.go)

	Waited uint64 `cbor:"27,keyasint,omitempty"` // ledger time when it was queued again, or last waited only for a cap, ms (payouts/caps_wait.go)

	Netted fixed.Int `cbor:"28,keyasint,omitzero"` // borrow: the part of Gross that the account's own supply paid for

	Return *TokenReturn `cbor:"29,keyasint,omitempty"` // for OutflowReturn; never changed in place

	Shares fixed.Int `cbor:"30,keyasint,omitzero"` // from protocol version 5 on: the supply shares that pay for FromSupply

	Recorded bool `cbor:"195,keyasint,omitempty"` // a vote has recorded that a lost history paid it, so it has no batch
}

// FromSupply is the part of an outflow that was taken from supply, and becomes supply again if it fails.
func (o Outflow) FromSupply() fixed.Int {
	if o.Kind == OutflowWithdraw {
		return o.Gross
	}
	return o.Netted
}

// Locks reports whether an outflow's Shares are still a stake in its pool. Its first plan burns them.
func (o Outflow) Locks() bool { return !o.Shares.IsZero() && o.State == Queued && o.Binding == 0 }

// RefillsGasVault reports whether an outflow brings ether from the hot vault to the gas vault.
func (o Outflow) RefillsGasVault() bool { return o.Kind == OutflowGas && o.From != "" }

// The payout queue from protocol version 3 on (spec: outflows R-11). Each chain is planned on its
// own and each asset has its own limits, so that trouble with one does not reach the others.

// Stall records that a queued payout was passed over for a reason that its owner can avoid. If
// such a borrow is refunded, its interest is not waived; otherwise a borrower could hold the
// cash of a pool for a day at no cost.
type Stall uint8

const (
	StallCaps  Stall = 1 // it had to wait for an outflow cap, or for the price of supply that its gates need
	StallTerms Stall = 2 // its Max fee was too low, or a payment to its payee would fail
)

// MappedSubaccount returns an outflow's subaccount of the minter, which is 0x03 and the number of
// its address. It returns false if the outflow has no such number.
func (o Outflow) MappedSubaccount() (address.Subaccount, bool) {
	s := address.Subaccount{Kind: address.SubMapped}
	binary.BigEndian.PutUint64(s.Number[8:], o.Mapped)
	return s, o.Mapped != 0
}

// OwnCoin reports whether an outflow is a user's payout of ether, which pays its gas from its own amount.
func (o Outflow) OwnCoin(a AssetParam) bool { return a.IsNative() && o.Account != "" }

// Reserves reports whether an outflow is a part of its pool's Reserved.
func (o Outflow) Reserves() bool {
	switch o.Kind {
	case OutflowBorrow, OutflowWithdraw, OutflowRefund:
		return o.State != Paid && o.State != Refunded
	}
	return false
}

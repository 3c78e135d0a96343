package escrows

import (
	"errors"
	"slices"

	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// Phase is the state of an escrow loan:
//
//	WAITING ──granted──► ACTIVE ◄──undone── SEIZED ──guardians sign──► COLLECTING
//	   │                  │ │  └─liquidated──► │                          │ │
//	   │ lapsed     repaid│ │                  │ exit height, or an       │ │ final
//	   ▼                  │ └──► EXPIRED ◄─────┴─unplanned spend──────────┘ │
//	CLOSED ◄──────────────┴─────────────────────────────────────────────────┘
type Phase uint8

// The phases of an escrow loan.
const (
	Waiting    Phase = 1 // for collateral and the guardians' acknowledgments
	Active     Phase = 2
	Seized     Phase = 3 // a liquidator has paid, and the guardians are asked to sign
	Collecting Phase = 4 // they have, and the collection is not final yet
	Closed     Phase = 5 // the borrower gets a permit for every remaining coin
	Expired    Phase = 6 // the coins were not collected, and the debt was written off
)

func (p Phase) String() string {
	return [...]string{"", "WAITING", "ACTIVE", "SEIZED", "COLLECTING", "CLOSED", "EXPIRED"}[p]
}

// Ending is the reason why an escrow is CLOSED or EXPIRED.
type Ending string

// The endings of an escrow loan.
const (
	EndRepaid    Ending = "repaid"
	EndCollected Ending = "collected"
	EndLapsed    Ending = "lapsed"    // it was not granted in time
	EndCancelled Ending = "cancelled" // a key rotation or a disaster recovery came before it was granted
	EndExit      Ending = "exit"      // nothing was collected before the exit height
	EndSpent     Ending = "spent"     // a transaction that the ledger did not plan spent a coin
)

// The events of an escrow loan. Their Account is the loan's, except where stated.
const (
	EventOpened       = "escrow-opened"       // Amount: the collateral to be sent; Note: the signer
	EventCoin         = "escrow-coin"         // Amount, and Note: the outpoint
	EventCoinGone     = "escrow-coin-gone"    // likewise; it was spent or reversed
	EventAcknowledged = "escrow-acknowledged" // Note: the guardian
	EventGranted      = "escrow-granted"      // Asset, Amount and Outflow: the loan
	EventDue          = "escrow-due"          // Note: 2016, 1008, 144 or 0, the blocks that were left
	EventSeized       = "escrow-seized"       // Asset and Amount: what was repaid; Note: the collection's ID
	EventSeizes       = "escrow-seizes"       // the same, for the liquidator's account
	EventCollecting   = "escrow-collecting"   // Note: the collection's ID
	EventCollected    = "escrow-collected"    // for the liquidator's account; Amount: its satoshi; Note: the ID
	EventUndone       = "escrow-undone"       // Asset and Amount: the debt that has returned
	EventRefunded     = "escrow-refunded"     // the same, for the liquidator's account
	EventPermitted    = "escrow-permitted"    // Amount: the satoshi that got a permit
	EventClosed       = "escrow-closed"       // Note: the Ending
	EventExpired      = "escrow-expired"      // Note: the Ending
)

// Escrow is the record of an escrow loan. Its slices and its Collection are replaced, never written to.
type Escrow struct {
	Contract   escrow.Contract `cbor:"1,keyasint"`
	Address    string          `cbor:"2,keyasint"`
	Signer     string          `cbor:"3,keyasint"`  // CAIP-10: the account's first wallet
	Collateral uint64          `cbor:"4,keyasint"`  // the least satoshi that the counted coins must add up to
	To         string          `cbor:"5,keyasint"`  // CAIP-10: the recipient of the loan
	MaxFee     fixed.Int       `cbor:"6,keyasint"`  // of the loan's payout
	Dollars    uint64          `cbor:"7,keyasint"`  // the amount at par, rounded up, as the caps count it
	MaxLTV     uint64          `cbor:"8,keyasint"`  // bps: the cluster's limit at the opening
	LTV        uint64          `cbor:"9,keyasint"`  // bps: the loan's ratio at the opening, rounded up
	Until      uint64          `cbor:"10,keyasint"` // ledger time, ms, until which it can be granted

	Phase        Phase         `cbor:"11,keyasint"`
	Ending       Ending        `cbor:"12,keyasint,omitempty"`
	Code         core.Code     `cbor:"13,keyasint,omitempty"` // WAITING: why the last attempt to grant it failed
	Acknowledged []string      `cbor:"14,keyasint,omitempty"` // the guardians that have accepted the terms
	Counted      []escrow.Coin `cbor:"15,keyasint,omitempty"` // the collateral, anchor first; empty once it has ended
	Outflow      uint64        `cbor:"16,keyasint,omitempty"` // the loan's payout
	Collection   *Collection   `cbor:"17,keyasint,omitempty"` // while SEIZED or COLLECTING, and after it is final
	Batch        uint64        `cbor:"18,keyasint,omitempty"` // the open batch that signs for it
	Permitted    bool          `cbor:"21,keyasint,omitempty"` // the cluster was asked for a permit, which outlives its coin's record

	// From protocol version 5 on.
	RateBps  uint64            `cbor:"22,keyasint,omitempty"` // the yearly interest, fixed at the opening
	Interest lending.FixedRate `cbor:"23,keyasint,omitzero"`  // the index of its debt, from the grant on

	Look uint64 `cbor:"19,keyasint,omitempty"` // ledger time, ms, of its next scheduled work, or 0
	Wake uint64 `cbor:"20,keyasint,omitempty"` // Bitcoin height of its next deadline; 0 once it is no longer watched
}

// ID returns the loan's account.
func (e Escrow) ID() core.AccountID { return e.Contract.Terms.Account }

// Watched reports whether the ledger still records the escrow's coins.
func (e Escrow) Watched() bool { return e.Wake != 0 }

// Lent reports whether the loan has been granted and has not ended.
func (e Escrow) Lent() bool { return e.Phase == Active || e.Liquidating() }

// Liquidating reports whether a liquidator has paid, and has received neither the coins nor a refund.
func (e Escrow) Liquidating() bool { return e.Phase == Seized || e.Phase == Collecting }

// Secures reports whether the counted coins are collateral for the account's debt.
func (e Escrow) Secures() bool { return e.Phase == Waiting || e.Phase == Active || e.Phase == Seized }

// Collection is a liquidation, and the transaction that pays for it.
type Collection struct {
	Liquidator core.AccountID `cbor:"1,keyasint"`
	Payee      string         `cbor:"2,keyasint"` // the liquidator's Bitcoin address
	Coins      []escrow.Coin  `cbor:"3,keyasint"` // the inputs
	Sats       uint64         `cbor:"4,keyasint"` // what the payee receives
	Repaid     fixed.Int      `cbor:"5,keyasint"`
	TxID       string         `cbor:"6,keyasint"`

	// What it was computed from.
	Debt   fixed.Int     `cbor:"7,keyasint"` // before the ceiling
	Height uint64        `cbor:"8,keyasint"`
	Prices escrow.Prices `cbor:"9,keyasint"`

	Deadline   uint64 `cbor:"10,keyasint"`           // ledger time, ms, at which it is undone unless the guardians have signed
	Impairment uint64 `cbor:"11,keyasint,omitempty"` // of the pool, if FromSupply counted against a deficit limit

	// Suspended is the part of Repaid that the liquidator's suspended balance paid, from protocol version 5 on.
	Suspended lending.Suspended `cbor:"14,keyasint,omitzero"`

	// The signatures are dropped when the transaction is final.
	Guardians []Cosign           `cbor:"12,keyasint,omitempty"`
	Cluster   []escrow.Signature `cbor:"13,keyasint,omitempty"`
}

// FromSupply returns the part of Repaid that the liquidator's supply paid.
func (c Collection) FromSupply() fixed.Int {
	rest, _ := fixed.Sub(c.Repaid, c.Suspended.Amount.Min(c.Repaid))
	return rest
}

// SignedBy reports whether the ledger has a guardian's signatures.
func (c Collection) SignedBy(guardian string) bool {
	return slices.ContainsFunc(c.Guardians, func(g Cosign) bool { return g.Guardian == guardian })
}

func (c Collection) spends(outpoint string) bool {
	return slices.ContainsFunc(c.Coins, named(outpoint))
}

func named(outpoint string) func(escrow.Coin) bool {
	return func(k escrow.Coin) bool { return k.Outpoint == outpoint }
}

// Spend returns the unsigned transaction of the escrow's collection.
func (e Escrow) Spend() (escrow.Spend, error) {
	if e.Collection == nil {
		return escrow.Spend{}, errors.New("the escrow has no collection")
	}
	return e.Contract.Collection(e.Collection.Coins, e.Collection.Payee, e.Collection.Sats)
}

// Broadcastable reports whether the escrow's collection has all of its signatures and is not final yet.
func (e Escrow) Broadcastable() bool { return e.Phase == Collecting && len(e.Collection.Cluster) > 0 }

// SignedCollection returns the transaction of an escrow that is Broadcastable. Anybody may broadcast it.
func (e Escrow) SignedCollection() ([]byte, error) {
	spend, err := e.Spend()
	if err != nil {
		return nil, err
	}
	sigs := escrow.Signatures{Cluster: e.Collection.Cluster, Guardians: map[string][]escrow.Signature{}}
	for _, g := range e.Collection.Guardians {
		sigs.Guardians[g.Guardian] = g.Signatures
	}
	return spend.Finish(sigs)
}

// Coin is a final coin at an escrow's address whose spend is not final.
type Coin struct {
	Coin    escrow.Coin       `cbor:"1,keyasint"`
	Account core.AccountID    `cbor:"2,keyasint"`
	Height  uint64            `cbor:"3,keyasint"`
	Permit  *escrow.Signature `cbor:"4,keyasint,omitempty"`
}

package batches

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// BatchKind specifies what a batch's sessions produce.
type BatchKind uint8

const (
	BatchPay     BatchKind = 1 // one transaction
	BatchKeygen  BatchKind = 2 // a new key
	BatchTest    BatchKind = 3 // a test signature with new key shares
	BatchReshare BatchKind = 4 // new shares of a key
	BatchEscrow  BatchKind = 5 // the permits or the collection of an escrow; from protocol version 4 on
)

// Batch is the unit that becomes one transaction. All its attempts consume the
// same anchor, so at most one of them can ever confirm (spec: outflows §1).
type Batch struct {
	ID       uint64    `cbor:"1,keyasint"`
	Kind     BatchKind `cbor:"2,keyasint"`
	Chain    string    `cbor:"3,keyasint"`
	Key      string    `cbor:"4,keyasint"`
	Outflows []uint64  `cbor:"5,keyasint"`
	Anchor   string    `cbor:"6,keyasint"`  // Bitcoin "txid:vout"; Ethereum "address:sequence"; write-once
	Attempts []Attempt `cbor:"7,keyasint"`  // distinct transactions, ascending; of retries only the newest
	Spent    *Spend    `cbor:"8,keyasint"`  // how the anchor was last attested spent
	Done     bool      `cbor:"9,keyasint"`  // final or abandoned
	Digest   core.Hash `cbor:"10,keyasint"` // BatchTest: the digest to sign
	Tip      uint64    `cbor:"11,keyasint"` // attested height when the newest bytes were planned
	Vault    string    `cbor:"14,keyasint"` // Bitcoin: role of the vault whose coins it spends
	Planned  uint64    `cbor:"12,keyasint"` // ledger time when the newest bytes were planned, ms
	Held     HoldCause `cbor:"15,keyasint"` // why it is or was on hold; 0 if it never was, or has resumed
	HeldAt   uint64    `cbor:"18,keyasint"` // height of the block that caused the hold
	Freed    bool      `cbor:"16,keyasint"` // after a hold: its anchor was booked as gone
	Cancel   string    `cbor:"17,keyasint"` // if it is to be cancelled: VoteRefund or VoteRequeue for its outflows
	Stuck    uint64    `cbor:"13,keyasint"` // ledger time since when a bump would exceed the cap, ms, or 0

	// On an EVM network, from protocol version 5 on.
	PassedOver uint64 `cbor:"19,keyasint,omitempty"` // how long it has stayed unmined although it could have been mined, ms
	Checked    uint64 `cbor:"20,keyasint,omitempty"` // ledger time up to which that is counted, ms

	Reversal  *Reversal `cbor:"195,keyasint,omitempty"` // Bitcoin: its anchor left the chain; from protocol version 4 on
	Confirmed *Spend    `cbor:"196,keyasint,omitempty"` // Bitcoin: final spend during a hold; from version 4 on
}

// MovesFunds reports whether a batch's signatures can move coins. The others make or test keys.
func (b Batch) MovesFunds() bool { return b.Kind == BatchPay || b.Kind == BatchEscrow }

// Spend is an attested spend of a batch's anchor.
type Spend struct {
	Body   uint64 `cbor:"1,keyasint"`
	Height uint64 `cbor:"2,keyasint"`
	Block  string `cbor:"3,keyasint"`
}

// AttemptKind is the reason for an attempt.
type AttemptKind uint8

const (
	AttemptFirst   AttemptKind = 1
	AttemptRetry   AttemptKind = 2 // the same bytes with other signers
	AttemptBump    AttemptKind = 3 // a higher fee, because it has not confirmed in time
	AttemptReprice AttemptKind = 4 // the current fee, which may be lower
	AttemptCancel  AttemptKind = 5 // spends the anchor back to the cluster
)

func (k AttemptKind) String() string {
	return [...]string{"", "first", "retry", "bump", "reprice", "cancel"}[k]
}

// Attempt is one planned transaction and the members who are to sign it.
type Attempt struct {
	K        uint64          `cbor:"1,keyasint"`
	Kind     AttemptKind     `cbor:"2,keyasint"`
	Height   uint64          `cbor:"3,keyasint"` // LogIndex that planned it
	At       core.Hash       `cbor:"4,keyasint"` // H_{Height−1}: its place in the hash chain
	Millis   uint64          `cbor:"5,keyasint"` // ledger time of the plan
	Deadline uint64          `cbor:"6,keyasint"` // ledger time
	Epoch    uint64          `cbor:"7,keyasint"`
	M        int             `cbor:"8,keyasint"`
	Roster   []core.MemberID `cbor:"9,keyasint"`            // order in which committees are formed
	Gave     []core.MemberID `cbor:"10,keyasint"`           // members that attested GaveUp
	Try      uint64          `cbor:"11,keyasint"`           // identifies the key shares, with the key and Epoch
	Body     uint64          `cbor:"14,keyasint"`           // index of its transaction; a retry keeps it
	Absurd   []core.MemberID `cbor:"15,keyasint"`           // members that attested FeeAbsurd, sorted
	Refused  []Refuser       `cbor:"16,keyasint"`           // members that refuse to sign it, sorted
	Dealers  []core.MemberID `cbor:"17,keyasint,omitempty"` // BatchReshare: the members that deal, sorted
	Fresh    []core.MemberID `cbor:"18,keyasint,omitempty"` // members in quarantine; no committee has two
	Bitcoin  *BitcoinTx      `cbor:"12,keyasint"`
	Ethereum *EthereumTx     `cbor:"13,keyasint"`
	Numbered *NumberedTx     `cbor:"19,keyasint,omitempty"`
	Escrow   *EscrowSigning  `cbor:"20,keyasint,omitempty"`

	// FloatPays marks an EVM transaction of protocol version 5 or later, which can cost no pool anything.
	FloatPays bool `cbor:"21,keyasint,omitempty"`
}

// EscrowSigning names what a BatchEscrow signs, with one signature for each coin.
type EscrowSigning struct {
	Account core.AccountID `cbor:"1,keyasint"`
	Coins   []string       `cbor:"2,keyasint"` // outpoints
	TxID    string         `cbor:"3,keyasint"` // of the collection; empty for permits
}

// HoldCause is the reason why a batch was put on hold. It determines the outcomes that a vote may choose.
type HoldCause uint8

const (
	HeldForeign HoldCause = 1 // a final transaction that was never planned consumed its anchor
	HeldUnclear HoldCause = 2 // its transaction is final and succeeded, but shows no payment
	HeldUndone  HoldCause = 3 // the transaction that created its anchor left the chain
	HeldFork    HoldCause = 4 // its chain forked beyond finality
)

// Refuser is a member that refuses an attempt.
type Refuser struct {
	Member core.MemberID `cbor:"1,keyasint"`
	Reason string        `cbor:"2,keyasint"`
}

// RefusedBy returns why a member refuses an attempt, or "" if it does not.
func (a Attempt) RefusedBy(m core.MemberID) string {
	for _, r := range a.Refused {
		if r.Member == m {
			return r.Reason
		}
	}
	return ""
}

// Refusers are the members that refuse an attempt, in the order of their ids.
func (a Attempt) Refusers() []core.MemberID {
	var ms []core.MemberID
	for _, r := range a.Refused {
		ms = append(ms, r.Member)
	}
	return ms
}

// DescendantWord is a member's latest report of the fees that a batch's descendant transactions pay.
type DescendantWord struct {
	Member core.MemberID `cbor:"1,keyasint"`
	Sats   uint64        `cbor:"2,keyasint"`
	Millis uint64        `cbor:"3,keyasint"` // ledger time when it arrived
}

func (a Attempt) NumberedAnchor() string {
	return NumberedAnchor(a.Numbered.Payer.Address, a.Numbered.Number)
}

// cancelBodies is how many of the MaxBodies are reserved for a cancel and its bumps. A batch that
// has used up its bumps can thus still be cancelled when its gates fail or a vote says so.
const cancelBodies = 8

// MaxBodies bounds the distinct transactions of a batch. After that, the last is retried
// indefinitely (spec: outflows §2.2).
const MaxBodies = 64

// FeeRate returns the transaction's fee rate: sat/kvB on Bitcoin, and the fee cap in wei per gas on Ethereum.
func (a Attempt) FeeRate() uint64 {
	if a.Bitcoin == nil {
		return a.Ethereum.FeeCap
	}
	vsize := a.Bitcoin.VSize()
	return max(a.Bitcoin.Rate, (a.Bitcoin.Fee*1000+vsize-1)/vsize)
}

// Cancels reports whether the transaction pays nobody and only consumes the anchor. It decides by
// the content and not by Kind, so a retry of a cancel counts too.
func (a Attempt) Cancels() bool {
	switch {
	case a.Bitcoin != nil:
		return !slices.ContainsFunc(a.Bitcoin.Outputs, func(o BitcoinOut) bool { return o.Outflow != 0 })
	case a.Ethereum != nil:
		return a.Ethereum.To == a.Ethereum.From && a.Ethereum.Value.IsZero() && len(a.Ethereum.Data) == 0
	}
	return false
}

// Bodies returns the number of distinct transactions that were planned.
func (b Batch) Bodies() uint64 { return b.Newest().Body + 1 }

// Full reports whether the batch has reached its limit of transactions, which is higher for a cancel.
func (b Batch) Full(cancel bool) bool {
	if cancel || b.Newest().Cancels() {
		return b.Bodies() >= MaxBodies
	}
	return b.Bodies() >= MaxBodies-cancelBodies
}

// BodySpent is the transaction that is attested to have spent the anchor.
func (b Batch) BodySpent() (Attempt, bool) {
	if b.Spent == nil {
		return Attempt{}, false
	}
	return b.Body(b.Spent.Body)
}

// Signatures returns how many signatures an attempt needs.
func (a Attempt) Signatures() int {
	switch {
	case a.Bitcoin != nil:
		return len(a.Bitcoin.Inputs)
	case a.Escrow != nil:
		return len(a.Escrow.Coins)
	case a.Numbered != nil && a.Numbered.Owner.Address != a.Numbered.Payer.Address:
		return 2
	}
	return 1
}

// Newest is the attempt that may be signed.
func (b Batch) Newest() Attempt { return b.Attempts[len(b.Attempts)-1] }

// Body returns the newest attempt with the given transaction.
func (b Batch) Body(body uint64) (Attempt, bool) {
	for i := len(b.Attempts) - 1; i >= 0; i-- {
		if b.Attempts[i].Body == body {
			return b.Attempts[i], true
		}
	}
	return Attempt{}, false
}

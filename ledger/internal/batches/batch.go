package batches

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// BatchKind says what its sessions make.
type BatchKind uint8

const (
	BatchPay     BatchKind = 1 // one transaction
	BatchKeygen  BatchKind = 2 // a new key
	BatchTest    BatchKind = 3 // a test signature of new KeyShares
	BatchReshare BatchKind = 4 // new KeyShares of a key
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
	Done     bool      `cbor:"9,keyasint"`  // final, or given up for good
	Digest   core.Hash `cbor:"10,keyasint"` // BatchTest: what is signed
	Tip      uint64    `cbor:"11,keyasint"` // attested height when the newest bytes were planned
	Vault    string    `cbor:"14,keyasint"` // Bitcoin: role of the vault whose coins it spends
	Planned  uint64    `cbor:"12,keyasint"` // ledger time of that, ms
	Held     HoldCause `cbor:"15,keyasint"` // why it is, or was, on HOLD; 0: it never was, or goes on
	HeldAt   uint64    `cbor:"18,keyasint"` // height of the block that Held is about
	Freed    bool      `cbor:"16,keyasint"` // of Held: its anchor was booked as gone
	Cancel   string    `cbor:"17,keyasint"` // a vote cancels it; what becomes of its outflows: VoteRefund or VoteRequeue
	Stuck    uint64    `cbor:"13,keyasint"` // ledger time since when a bump would exceed the cap, ms; 0: it would not

	Reversal  *Reversal `cbor:"195,keyasint,omitempty"` // Bitcoin: its anchor left the chain; from protocol version 4 on
	Confirmed *Spend    `cbor:"196,keyasint,omitempty"` // Bitcoin: its transaction that became final while it was on HOLD; likewise
}

// Spend is an attested spend of a batch's anchor.
type Spend struct {
	Body   uint64 `cbor:"1,keyasint"`
	Height uint64 `cbor:"2,keyasint"`
	Block  string `cbor:"3,keyasint"`
}

// AttemptKind says how an attempt came about.
type AttemptKind uint8

const (
	AttemptFirst   AttemptKind = 1
	AttemptRetry   AttemptKind = 2 // same bytes, next committee
	AttemptBump    AttemptKind = 3 // dearer, after the chain's cadence
	AttemptReprice AttemptKind = 4 // at today's fee, which may be lower
	AttemptCancel  AttemptKind = 5 // the anchor back to ourselves
)

func (k AttemptKind) String() string {
	return [...]string{"", "first", "retry", "bump", "reprice", "cancel"}[k]
}

// Attempt is one planned transaction with those who are to sign it.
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
	Gave     []core.MemberID `cbor:"10,keyasint"`           // who attested GaveUp
	Try      uint64          `cbor:"11,keyasint"`           // KeyShare generation: (key, epoch, try)
	Body     uint64          `cbor:"14,keyasint"`           // counts distinct transactions: a retry keeps it
	Absurd   []core.MemberID `cbor:"15,keyasint"`           // who finds its fee absurd, sorted
	Refused  []Refuser       `cbor:"16,keyasint"`           // who will not sign it, and why, sorted by member
	Dealers  []core.MemberID `cbor:"17,keyasint,omitempty"` // BatchReshare: who deals from the present KeyShares, sorted
	Fresh    []core.MemberID `cbor:"18,keyasint,omitempty"` // of the roster, who is in quarantine: no committee has two
	Bitcoin  *BitcoinTx      `cbor:"12,keyasint"`
	Ethereum *EthereumTx     `cbor:"13,keyasint"`
	Numbered *NumberedTx     `cbor:"19,keyasint,omitempty"`
}

// HoldCause is why a batch went on HOLD: it decides which outcomes are possible.
type HoldCause uint8

const (
	HeldForeign HoldCause = 1 // a final transaction that was never planned consumed its anchor
	HeldUnclear HoldCause = 2 // ours is final and succeeded, and does not show the payment
	HeldUndone  HoldCause = 3 // what made its anchor left the chain
	HeldFork    HoldCause = 4 // its chain forked beyond finality
)

// Refuser is a member that refuses an attempt.
type Refuser struct {
	Member core.MemberID `cbor:"1,keyasint"`
	Reason string        `cbor:"2,keyasint"`
}

// RefusedBy returns why a member refuses an attempt; empty: it does not.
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

// DescendantWord is what the ledger keeps of it.
type DescendantWord struct {
	Member core.MemberID `cbor:"1,keyasint"`
	Sats   uint64        `cbor:"2,keyasint"`
	Millis uint64        `cbor:"3,keyasint"` // ledger time when it arrived
}

func (a Attempt) NumberedAnchor() string {
	return NumberedAnchor(a.Numbered.Payer.Address, a.Numbered.Number)
}

// cancelBodies of the maxBodies are kept for a cancel and its bumps: what was bumped as
// often as it may be must still be cancelled when its gates fail or a vote says so.
const cancelBodies = 8

// MaxBodies bounds the distinct transactions of a batch; then the last is
// retried for ever (spec: outflows §2.2).
const MaxBodies = 64

// FeeRate is what a transaction pays for its size: sat/kvB, or wei a gas.
func (a Attempt) FeeRate() uint64 {
	if a.Bitcoin == nil {
		return a.Ethereum.FeeCap
	}
	vsize := a.Bitcoin.VSize()
	return max(a.Bitcoin.Rate, (a.Bitcoin.Fee*1000+vsize-1)/vsize)
}

// Cancels reports whether the transaction pays nobody and only consumes the
// anchor. What it is follows from its content: a retry of a cancel is one too.
func (a Attempt) Cancels() bool {
	switch {
	case a.Bitcoin != nil:
		return !slices.ContainsFunc(a.Bitcoin.Outputs, func(o BitcoinOut) bool { return o.Outflow != 0 })
	case a.Ethereum != nil:
		return a.Ethereum.To == a.Ethereum.From && a.Ethereum.Value.IsZero() && len(a.Ethereum.Data) == 0
	}
	return false
}

// Bodies is how many distinct transactions were planned.
func (b Batch) Bodies() uint64 { return b.Newest().Body + 1 }

// Full: no further transaction may be planned, a cancel or one that is none.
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

// Signatures is how many an attempt needs.
func (a Attempt) Signatures() int {
	switch {
	case a.Bitcoin != nil:
		return len(a.Bitcoin.Inputs)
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

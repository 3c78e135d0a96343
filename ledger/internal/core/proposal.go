package core

import (
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// ProposalKind says what a proposal would do. The list is closed: what is not
// in it cannot be voted on. Members and keys get rows of their own.
type ProposalKind uint8

const (
	ProposeSet       ProposalKind = 1 // Changes of parameters
	ProposeStop      ProposalKind = 2 // sets a flag that stops something
	ProposeLift      ProposalKind = 3 // takes such a flag off again
	ProposeSocialise ProposalKind = 4 // spreads a pool's Deficit over its suppliers
	ProposeResume    ProposalKind = 5 // ends the pauses of single members

	ProposeWaive ProposalKind = 6 // what a member is charged with (ledger/equivocation.go)

	ProposeSettle ProposalKind = 7 // deducts what guardians paid from the accounts; from protocol version 4 on

	ProposeTreasury ProposalKind = 8 // pays income of a pool's treasury to accounts; from protocol version 4 on

	ProposeAdmit    ProposalKind = 10 // a node that is to take a seat
	ProposeReplace  ProposalKind = 11 // a node in the place of a member
	ProposeEvict    ProposalKind = 12 // a member, or an admitted node, goes
	ProposeRefresh  ProposalKind = 13 // new KeyShares for the same members, or another row
	ProposeAbort    ProposalKind = 14 // of the epoch that is being prepared
	ProposeRollback ProposalKind = 15 // to the epoch before, soon after a flip
	ProposeRekey    ProposalKind = 16 // new keys, to which all funds move; from protocol version 4 on
)

// Flag is something that votes stop. Set always means stopped.
type Flag uint8

const (
	FlagPaused    Flag = 1 // of a pool: nothing but repay and claim
	FlagFrozen    Flag = 2 // of a pool: no new supply, no new debt
	FlagBorrowOff Flag = 3 // of a pool, or of all: no new debt
	FlagHalt      Flag = 4 // all outflows, or those of an asset: nothing is planned or signed

	FlagWithdrawOff Flag = 5 // of a pool, from rules version 3 on: no withdrawals
)

// Limits of a proposal.
const (
	MaxChanges      = 16  // a pool's whole set
	MaxProposalText = 280 // bytes: two lines on a screen
)

// Proposal is what members vote on. Its hash is what they sign, so the text is
// part of it: the same change for another reason is another proposal.
type Proposal struct {
	Kind    ProposalKind `cbor:"1,keyasint"`
	Text    string       `cbor:"2,keyasint"`            // for the public: why
	Changes []Change     `cbor:"3,keyasint"`            // of Set: sorted by pool and name, each once
	Pool    string       `cbor:"4,keyasint"`            // of Stop, Lift, Socialise; empty: the whole cluster. Of FlagHalt: an asset
	Flag    Flag         `cbor:"5,keyasint"`            // of Stop, Lift
	Halt    string       `cbor:"6,keyasint"`            // of Lift of FlagHalt: the cause that it lifts, and no other. Of Waive: "member/epoch"
	Seats   *Seats       `cbor:"10,keyasint,omitempty"` // of those about members
	Act     *OutflowAct  `cbor:"20,keyasint,omitempty"` // of those about outflows and coins (payouts/votes.go)
	Add     *Addition    `cbor:"30,keyasint,omitempty"` // of those that list something (ledger/listing.go)

	Settle *Settlement `cbor:"40,keyasint,omitempty"` // of Settle
	Grants []Grant     `cbor:"41,keyasint,omitempty"` // of Treasury, whose pool is in Pool
}

// Change gives one parameter another value, in its one spelling: decimal digits
// (bps, base units, seconds: as the parameter is kept), or true and false. Pool
// is empty for those of the whole cluster.
type Change struct {
	Pool  string `cbor:"1,keyasint"`
	Name  string `cbor:"2,keyasint"`
	Value string `cbor:"3,keyasint"`
}

const proposalDomain = "coffer/proposal/1"

// Hash names a proposal.
func (p Proposal) Hash() Hash {
	return sha256.Sum256(append([]byte(proposalDomain), storage.Marshal(p)...))
}

// PublicText: what everybody reads beside a vote is there, and two lines at most.
func PublicText(t string) bool {
	return t != "" && len(t) <= MaxProposalText && !slices.ContainsFunc([]rune(t), func(r rune) bool { return r < ' ' || r == 0x7f })
}

// WellFormed: nothing is filled that the kind does not use, so that one
// proposal has one hash.
func (p Proposal) WellFormed() bool {
	if !PublicText(p.Text) {
		return false
	}
	bare := p
	bare.Kind, bare.Text = 0, ""
	switch p.Kind {
	case ProposeSet:
		bare.Changes = nil
		for i, c := range p.Changes {
			if i > 0 && (strings.Compare(p.Changes[i-1].Pool, c.Pool) > 0 || p.Changes[i-1].Pool == c.Pool && p.Changes[i-1].Name >= c.Name) {
				return false
			}
		}
		if len(p.Changes) == 0 || len(p.Changes) > MaxChanges {
			return false
		}
	case ProposeStop, ProposeLift:
		switch {
		case p.Flag < FlagPaused || p.Flag > FlagWithdrawOff,
			p.Pool == "" && p.Flag != FlagBorrowOff && p.Flag != FlagHalt,
			(p.Halt != "") != (p.Kind == ProposeLift && p.Flag == FlagHalt):
			return false
		}
		bare.Pool, bare.Flag, bare.Halt = "", 0, ""
	case ProposeSocialise:
		bare.Pool = ""
	case ProposeSettle:
		if p.Settle == nil || p.Settle.Check() != nil {
			return false
		}
		bare.Settle = nil
	case ProposeTreasury:
		if !wellFormedGrants(p.Grants) {
			return false
		}
		bare.Pool, bare.Grants = "", nil
	case ProposeResume:
	case ProposeWaive:
		if p.Halt == "" {
			return false
		}
		bare.Halt = ""
	case ProposeAdmit, ProposeReplace, ProposeEvict, ProposeRefresh, ProposeAbort, ProposeRollback, ProposeRekey:
		if !p.wellFormedSeats() {
			return false
		}
		bare.Seats = nil
	case ProposeChain, ProposeAsset:
		if p.Add == nil || !p.Add.wellFormed(p.Kind) {
			return false
		}
		bare.Add = nil
	default:
		if !p.Kind.ActsOn() || p.Act == nil || !p.Act.wellFormed(p.Kind) {
			return false
		}
		bare.Act = nil
	}
	return bare.Act == nil && bare.Add == nil && bare.Settle == nil && len(bare.Grants) == 0 && len(bare.Changes) == 0 && bare.Pool == "" && bare.Flag == 0 && bare.Halt == "" && bare.Seats == nil
}

// Guards: what has to do with external bonds and coverage, and came with the second rules.
func (c Change) Guards() bool {
	return c.Pool == "" && slices.Contains([]string{SettingGuardians, SettingGuardianQuorum, SettingTheftCover, SettingLossCover, SettingDepositorVeto}, c.Name)
}

// Since returns the first protocol version in which a vote can make the change.
func (c Change) Since() uint64 {
	switch {
	case c.Guards():
		return 2
	case c.Name == SettingOutageGrace:
		return 3
	case c.IsFloor():
		return CapFloors.Since()
	case c.Name == settingFloatDiscount:
		return FloatRefills.Since()
	case c.OfChain():
		return MarketFees.Since()
	}
	return FirstRules
}

// IsFloor reports whether a change is about the floor of an outflow cap.
func (c Change) IsFloor() bool { return c.Name == settingCapHourFloor || c.Name == settingCapDayFloor }

// Stepped: what borrowers stand on, which must not fall under them at once.
func (c Change) Stepped() bool {
	return c.Pool != "" && (c.Name == SettingLTV || c.Name == SettingLT)
}

// What votes list beside the genesis, which never changes (from rules version 2 on):
// a chain, then its assets, each with its pool. Nothing is ever taken off again; a
// pool that should go is frozen.

// Kinds of proposals that list something. Others of the list are in proposal.go.
const (
	ProposeChain ProposalKind = 30
	ProposeAsset ProposalKind = 31 // with its pool
)

// Addition is what a proposal lists: a chain, or an asset with its pool.
type Addition struct {
	Chain *ChainParam `cbor:"1,keyasint,omitempty"`
	Asset *AssetParam `cbor:"2,keyasint,omitempty"`
	Pool  *PoolParam  `cbor:"3,keyasint,omitempty"`
}

func (a Addition) wellFormed(k ProposalKind) bool {
	if k == ProposeChain {
		return a.Chain != nil && a.Asset == nil && a.Pool == nil
	}
	return a.Chain == nil && a.Asset != nil && a.Pool != nil
}

// What members vote about outflows and about coins of their own (spec: committee
// §9, outflows §2.2, §6.2, §7). None of it pays anybody: a payment is only ever
// what a client is owed, planned by the tick, bound to an anchor. A vote says how
// a contradiction is read, has an anchor spent back to us, or has a coin counted
// that the chain's facts then must show.

// Kinds of proposals about outflows. Others of the list are in proposal.go.
const (
	ProposeLeaveHold ProposalKind = 20 // what a batch on HOLD came to
	ProposeCancel    ProposalKind = 21 // spends a batch's anchor back to ourselves
	ProposeTopUp     ProposalKind = 22 // the minter advances coins to the pool vault
	ProposeGasFloat  ProposalKind = 23 // books native coin that operators brought to a vault
	ProposeBTCFloat  ProposalKind = 24 // books a coin that operators brought to the pool vault
	ProposeBook      ProposalKind = 25 // books what strangers sent to a vault
	ProposeAbandon   ProposalKind = 26 // gives up the nonces of a retired vault in a disaster recovery; from protocol version 4 on
	ProposeDebit     ProposalKind = 27 // charges an account for a payout whose request was lost in a disaster; from protocol version 4 on
)

// Outcomes that votes name.
const (
	VotePaid    = "paid"    // it was paid; TxID says by what
	VoteRefund  = "refund"  // it was not and cannot be: the account has it back
	VoteRequeue = "requeue" // it was not and cannot be under this anchor: it is owed
	VoteResume  = "resume"  // nothing is known: it goes on under the same anchor
)

// OutflowAct is what a proposal about outflows or coins says. Fields that its
// kind does not use are zero. Book names a coin on Bitcoin, elsewhere an asset.
type OutflowAct struct {
	Batch   uint64    `cbor:"1,keyasint"`  // LeaveHold, Cancel
	Outflow uint64    `cbor:"2,keyasint"`  // LeaveHold: one of the batch's; 0: all
	Outcome string    `cbor:"3,keyasint"`  // LeaveHold; Cancel: refund or requeue, of what the cancel leaves unpaid
	Body    uint64    `cbor:"4,keyasint"`  // LeaveHold, paid by one of ours: which transaction
	TxID    string    `cbor:"5,keyasint"`  // LeaveHold: what paid it, or what consumed its anchor or killed the anchor's creator
	Fee     fixed.Int `cbor:"6,keyasint"`  // LeaveHold on Ethereum: wei that the chain took of our sender
	Height  uint64    `cbor:"7,keyasint"`  // LeaveHold, paid on Bitcoin by one of ours: its block
	Amount  fixed.Int `cbor:"8,keyasint"`  // TopUp, GasFloat, BTCFloat, Book: base units
	Coin    string    `cbor:"9,keyasint"`  // BTCFloat, Book: "txid:vout"
	Address string    `cbor:"10,keyasint"` // GasFloat, Abandon: the vault's
	Asset   string    `cbor:"11,keyasint"` // Book: of Ethereum; Debit

	Account AccountID `cbor:"12,keyasint,omitempty"` // Debit, which also has TxID, Amount and Asset
}

// RecordsPayout reports whether a proposal says that a lost history has made a queued payout. That is a
// LeaveHold without a batch, from protocol version 4 on.
func (p Proposal) RecordsPayout() bool {
	return p.Kind == ProposeLeaveHold && p.Act != nil && p.Act.Batch == 0
}

// ActsOn: the kind is one of this file's.
func (k ProposalKind) ActsOn() bool { return k >= ProposeLeaveHold && k <= ProposeDebit }

// wellFormed: nothing is filled that the kind does not use.
func (a OutflowAct) wellFormed(k ProposalKind) bool {
	if len(a.TxID) > MaxTextInFacts || len(a.Coin) > MaxTextInFacts || len(a.Address) > MaxTextInFacts || len(a.Asset) > MaxTextInFacts {
		return false
	}
	bare := a
	switch k {
	case ProposeLeaveHold:
		if a.Batch == 0 {
			return a.Outflow != 0 && a.TxID != "" && a == OutflowAct{Outflow: a.Outflow, Outcome: VotePaid, TxID: a.TxID}
		}
		if (a.TxID == "") != (a.Outcome == VoteResume) || !slices.Contains([]string{VotePaid, VoteRefund, VoteRequeue, VoteResume}, a.Outcome) {
			return false
		}
		bare.Batch, bare.Outflow, bare.Outcome, bare.TxID, bare.Fee = 0, 0, "", "", fixed.Int{}
		if a.Outcome == VotePaid {
			bare.Body, bare.Height = 0, 0
		}
	case ProposeCancel:
		if a.Batch == 0 || a.Outcome != VoteRefund && a.Outcome != VoteRequeue {
			return false
		}
		bare.Batch, bare.Outcome = 0, ""
	case ProposeTopUp:
		bare.Amount = fixed.Int{}
	case ProposeGasFloat:
		bare.Amount, bare.Address = fixed.Int{}, ""
	case ProposeBTCFloat:
		bare.Amount, bare.Coin = fixed.Int{}, ""
	case ProposeBook:
		if (a.Coin == "") == (a.Asset == "") {
			return false
		}
		bare.Amount, bare.Coin, bare.Asset = fixed.Int{}, "", ""
	case ProposeAbandon:
		return a.Address != "" && a == OutflowAct{Address: a.Address}
	case ProposeDebit:
		if !isLowerHex(a.Account, 16) || a.Asset == "" || a.TxID == "" {
			return false
		}
		bare.Account, bare.Asset, bare.Amount, bare.TxID = "", "", fixed.Int{}, ""
	}
	return bare == OutflowAct{} && (k <= ProposeCancel || !a.Amount.IsZero())
}

// Seats is what a proposal about members says: who comes, who goes, and the row
// after it.
type Seats struct {
	In     *Member  `cbor:"1,keyasint,omitempty"` // admit, replace
	Out    MemberID `cbor:"2,keyasint"`           // evict, replace
	Row    Row      `cbor:"3,keyasint"`           // all but abort
	Urgent bool     `cbor:"4,keyasint"`           // replace: without the first quarantine
	Epoch  uint64   `cbor:"5,keyasint"`           // abort: the number planned; rollback: the epoch to go back to
}

// wellFormedSeats: nothing is filled that the kind does not use.
func (p Proposal) wellFormedSeats() bool {
	c := p.Seats
	if c == nil || c.In != nil && !c.In.wellFormed() {
		return false
	}
	in, out := c.In != nil, c.Out != MemberID{}
	switch p.Kind {
	case ProposeAdmit:
		return in && !out && !c.Urgent && c.Epoch == 0
	case ProposeReplace:
		return in && out && c.In.ID != c.Out && c.Epoch == 0
	case ProposeEvict:
		return !in && out && !c.Urgent && c.Epoch == 0
	case ProposeRefresh, ProposeRekey:
		return !in && !out && !c.Urgent && c.Epoch == 0
	case ProposeRollback:
		return !in && !out && !c.Urgent
	case ProposeAbort:
		return *c == Seats{Epoch: c.Epoch} && c.Epoch != 0
	}
	return false
}

// Terms are what a proposal needs before it takes effect.
type Terms struct {
	Quorum      int
	DelayMillis uint64 // of ledger time between the last vote needed and the effect
	Twice       bool   // the quorum is needed a second time, SocialiseSeconds after the first
}

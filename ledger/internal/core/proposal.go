package core

import (
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// ProposalKind is the action of a proposal. Only the listed kinds can be voted on.
type ProposalKind uint8

const (
	ProposeSet       ProposalKind = 1 // changes parameters
	ProposeStop      ProposalKind = 2 // sets a flag that stops something
	ProposeLift      ProposalKind = 3 // clears such a flag
	ProposeSocialise ProposalKind = 4 // spreads a pool's Deficit over its suppliers
	ProposeResume    ProposalKind = 5 // ends the pauses of single members

	ProposeWaive ProposalKind = 6 // waives a member's fine (ledger/equivocation.go)

	ProposeSettle ProposalKind = 7 // deducts what guardians paid from the accounts; from protocol version 4 on

	ProposeTreasury ProposalKind = 8 // pays income of a pool's treasury to accounts; from protocol version 4 on

	ProposeAdmit    ProposalKind = 10 // admits a node as a member
	ProposeReplace  ProposalKind = 11 // replaces a member with a new node
	ProposeEvict    ProposalKind = 12 // removes a member or an admitted node
	ProposeRefresh  ProposalKind = 13 // reshares among the same members, optionally with new thresholds
	ProposeAbort    ProposalKind = 14 // aborts the epoch that is being prepared
	ProposeRollback ProposalKind = 15 // returns to the previous epoch, soon after an activation
	ProposeRekey    ProposalKind = 16 // new keys, to which all funds move; from protocol version 4 on
)

// Flag is a stop that a vote can set or lift. A set flag always stops something.
type Flag uint8

const (
	FlagPaused    Flag = 1 // a pool accepts only repayments and claims
	FlagFrozen    Flag = 2 // a pool accepts no new supply or debt
	FlagBorrowOff Flag = 3 // one pool or all pools accept no new debt
	FlagHalt      Flag = 4 // no payout, or none of one asset, is planned or signed

	FlagWithdrawOff Flag = 5 // a pool allows no withdrawals; from protocol version 3 on
)

// Limits of a proposal.
const (
	MaxChanges      = 16  // changes in one proposal
	MaxProposalText = 280 // bytes: two lines on a screen
)

// Proposal is a change that members vote on. They sign its hash, which covers the text, so the same
// change with another reason has a different hash.
type Proposal struct {
	Kind    ProposalKind `cbor:"1,keyasint"`
	Text    string       `cbor:"2,keyasint"`            // the public reason
	Changes []Change     `cbor:"3,keyasint"`            // for Set: sorted by pool and name, without duplicates
	Pool    string       `cbor:"4,keyasint"`            // for Stop, Lift, Socialise: the pool or asset; empty for all
	Flag    Flag         `cbor:"5,keyasint"`            // for Stop, Lift
	Halt    string       `cbor:"6,keyasint"`            // for Lift of FlagHalt: its cause; for Waive: "member/epoch"
	Seats   *Seats       `cbor:"10,keyasint,omitempty"` // for proposals about members
	Act     *OutflowAct  `cbor:"20,keyasint,omitempty"` // for proposals about outflows and coins (payouts/votes.go)
	Add     *Addition    `cbor:"30,keyasint,omitempty"` // for proposals that list a chain or asset (ledger/listing.go)

	Settle *Settlement `cbor:"40,keyasint,omitempty"` // for Settle
	Grants []Grant     `cbor:"41,keyasint,omitempty"` // for Treasury, whose pool is in Pool
}

// Change sets one parameter. Value is canonical: true, false, or decimal digits in the parameter's
// unit (bps, base units or seconds). Pool is empty for a parameter of the whole cluster.
type Change struct {
	Pool  string `cbor:"1,keyasint"`
	Name  string `cbor:"2,keyasint"`
	Value string `cbor:"3,keyasint"`
}

const proposalDomain = "coffer/proposal/1"

// Hash returns the proposal's identifier.
func (p Proposal) Hash() Hash {
	return sha256.Sum256(append([]byte(proposalDomain), storage.Marshal(p)...))
}

// SameEffect reports whether two proposals differ at most in their reason.
func (p Proposal) SameEffect(other Proposal) bool {
	other.Text = p.Text
	return p.Kind == other.Kind && p.Hash() == other.Hash()
}

// Mergeable reports whether a proposal sets a state, so that making it twice asks for the same as
// making it once. The others pay or book an amount, where only the reason may tell two payments apart.
// ProposeResume does not name its pause, so that old votes could end a new one.
func (p Proposal) Mergeable() bool {
	return p.Kind == ProposeSet || p.Kind == ProposeStop || p.Kind == ProposeLift || p.Seats != nil || p.Add != nil
}

// PublicText reports whether t is a valid public reason: not empty, within MaxProposalText, and
// without control characters.
func PublicText(t string) bool {
	return t != "" && len(t) <= MaxProposalText && !slices.ContainsFunc([]rune(t), func(r rune) bool { return r < ' ' || r == 0x7f })
}

// WellFormed reports whether a proposal is valid and sets only the fields of its kind, so that it has only one hash.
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

// Guards reports whether a change concerns the guardians, the cover limits or the depositors' veto,
// which protocol version 2 introduced.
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
	case c.Name == SettingEscrowFixedRate:
		return FixedRates.Since()
	case c.OfEscrows():
		return Escrows.Since()
	case c.ofCustodians():
		return Custodians.Since()
	case c.Name == SettingGasWindow:
		return GasWindow.Since()
	case c.OfChain():
		return MarketFees.Since()
	}
	return FirstRules
}

// IsFloor reports whether a change is about the floor of an outflow cap.
func (c Change) IsFloor() bool { return c.Name == settingCapHourFloor || c.Name == settingCapDayFloor }

// AffectsHealth reports whether a change alters the health factor of open loans when it takes effect.
func (c Change) AffectsHealth() bool {
	return c.Name == SettingLT || c.Name == "unfinal_counts"
}

// Stepped reports whether a change concerns a pool's LTV or liquidation threshold. Borrowers rely
// on these, so they may fall only in steps.
func (c Change) Stepped() bool {
	return c.Pool != "" && (c.Name == SettingLTV || c.Name == SettingLT)
}

// The genesis never changes, but from protocol version 2 on, votes can list further chains, and
// then their assets with a pool each. Nothing is ever delisted. An unwanted pool is frozen instead.

// Kinds of proposals that list a chain or an asset.
const (
	ProposeChain ProposalKind = 30
	ProposeAsset ProposalKind = 31 // with its pool
)

// Addition is the subject of a listing proposal: a chain, or an asset with its pool.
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

// Members can vote on outflows and on the operators' coins (spec: committee §9, outflows §2.2, §6.2, §7). None of these
// votes pays anybody: a payout is always a debt to a user, planned by the tick and bound to an anchor. A vote resolves
// a contradiction, spends an anchor back to the cluster, or admits a coin that members must then attest.

// Kinds of proposals about outflows.
const (
	ProposeLeaveHold ProposalKind = 20 // decides the outcome of a batch on hold
	ProposeCancel    ProposalKind = 21 // spends a batch's anchor back to the cluster
	ProposeTopUp     ProposalKind = 22 // the minter advances coins to the pool vault
	ProposeGasFloat  ProposalKind = 23 // books native coin that operators brought to a vault
	ProposeBTCFloat  ProposalKind = 24 // books a coin that operators brought to the pool vault
	ProposeBook      ProposalKind = 25 // books coins that strangers sent to a vault
	ProposeAbandon   ProposalKind = 26 // gives up the nonces of a retired vault in a disaster recovery; from protocol version 4 on
	ProposeDebit     ProposalKind = 27 // charges an account for a payout whose request was lost in a disaster; from protocol version 4 on
)

// Outcomes that votes name.
const (
	VotePaid    = "paid"    // it was paid by the transaction TxID
	VoteRefund  = "refund"  // it can no longer be paid, and returns to the account
	VoteRequeue = "requeue" // it cannot be paid with this anchor, and is queued again
	VoteResume  = "resume"  // the outcome is open, so it continues with the same anchor
)

// OutflowAct is the content of a proposal about outflows or coins. Fields that its kind does not
// use are zero. Book names a coin on Bitcoin, and an asset on Ethereum.
type OutflowAct struct {
	Batch   uint64    `cbor:"1,keyasint"`  // LeaveHold, Cancel
	Outflow uint64    `cbor:"2,keyasint"`  // LeaveHold: one of the batch's outflows, or 0 for all
	Outcome string    `cbor:"3,keyasint"`  // LeaveHold; Cancel: refund or requeue the unpaid outflows
	Body    uint64    `cbor:"4,keyasint"`  // LeaveHold, paid as planned: the transaction's index
	TxID    string    `cbor:"5,keyasint"`  // LeaveHold: the transaction that paid it or ruled out its anchor
	Fee     fixed.Int `cbor:"6,keyasint"`  // LeaveHold on Ethereum: the sender's network fee, in wei
	Height  uint64    `cbor:"7,keyasint"`  // LeaveHold, paid as planned on Bitcoin: its block
	Amount  fixed.Int `cbor:"8,keyasint"`  // TopUp, GasFloat, BTCFloat, Book: base units
	Coin    string    `cbor:"9,keyasint"`  // BTCFloat, Book: "txid:vout"
	Address string    `cbor:"10,keyasint"` // GasFloat, Abandon: the vault
	Asset   string    `cbor:"11,keyasint"` // Book on Ethereum; Debit

	Account AccountID `cbor:"12,keyasint,omitempty"` // Debit, which also has TxID, Amount and Asset
}

// RecordsPayout reports whether a proposal says that a lost history has made a queued payout. That is a
// LeaveHold without a batch, from protocol version 4 on.
func (p Proposal) RecordsPayout() bool {
	return p.Kind == ProposeLeaveHold && p.Act != nil && p.Act.Batch == 0
}

// ActsOn reports whether proposals of this kind carry an OutflowAct.
func (k ProposalKind) ActsOn() bool { return k >= ProposeLeaveHold && k <= ProposeDebit }

// wellFormed reports whether the act sets exactly the fields that its kind allows.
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

// Seats is the content of a proposal about members: who joins, who leaves, and the resulting thresholds.
type Seats struct {
	In     *Member  `cbor:"1,keyasint,omitempty"` // admit, replace
	Out    MemberID `cbor:"2,keyasint"`           // evict, replace
	Row    Row      `cbor:"3,keyasint"`           // all but abort
	Urgent bool     `cbor:"4,keyasint"`           // replace: without the first quarantine
	Epoch  uint64   `cbor:"5,keyasint"`           // abort: the planned epoch; rollback: the epoch to return to
}

// wellFormedSeats reports whether Seats sets exactly the fields that the kind allows.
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

// Terms are the conditions that a proposal must meet before it takes effect.
type Terms struct {
	Quorum      int
	DelayMillis uint64 // ledger time from the last required vote to the effect
	Twice       bool   // the quorum is needed a second time, SocialiseSeconds after the first
}

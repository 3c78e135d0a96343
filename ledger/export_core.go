package ledger

import (
	"crypto/ed25519"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// This file keeps the exported names of package core available here. They are documented there.

type (
	Code         = core.Code
	Hash         = core.Hash
	MemberID     = core.MemberID
	Member       = core.Member
	Epoch        = core.Epoch
	Row          = core.Row
	Header       = core.Header
	Approval     = core.Approval
	MemberSig    = core.MemberSig
	Certificate  = core.Certificate
	Genesis      = core.Genesis
	ChainParam   = core.ChainParam
	AssetParam   = core.AssetParam
	Params       = core.Params
	PoolParam    = core.PoolParam
	Listing      = core.Listing
	Setting      = core.Setting
	Event        = core.Event
	AccountID    = core.AccountID
	Price        = core.Price
	FeeRate      = core.FeeRate
	ChainTip     = core.ChainTip
	Seat         = core.Seat
	PriceReport  = core.PriceReport
	FeeReport    = core.FeeReport
	HeightReport = core.HeightReport
	RulesError   = core.RulesError
)

const (
	OK                  = core.OK
	UnknownAccount      = core.UnknownAccount
	UnknownPool         = core.UnknownPool
	BadSignature        = core.BadSignature
	SignerNotLinked     = core.SignerNotLinked
	SchemeUnsupported   = core.SchemeUnsupported
	WrongCluster        = core.WrongCluster
	Malformed           = core.Malformed
	Expired             = core.Expired
	ExpiryTooFar        = core.ExpiryTooFar
	BadNonce            = core.BadNonce
	Paused              = core.Paused
	Frozen              = core.Frozen
	BorrowDisabled      = core.BorrowDisabled
	BelowMin            = core.BelowMin
	PriceStale          = core.PriceStale
	PriceSuspect        = core.PriceSuspect
	SameAsset           = core.SameAsset
	NoLiquidity         = core.NoLiquidity
	BorrowCap           = core.BorrowCap
	SupplyCap           = core.SupplyCap
	NoCollateral        = core.NoCollateral
	HealthFactor        = core.HealthFactor
	MaxLTV              = core.MaxLTV
	InsufficientBalance = core.InsufficientBalance
	DuplicateInflow     = core.DuplicateInflow
	UnknownOutflow      = core.UnknownOutflow
	SelfLiquidation     = core.SelfLiquidation
	Healthy             = core.Healthy
	NoDebt              = core.NoDebt
	Dust                = core.Dust
	NoDeficit           = core.NoDeficit
	HasDebt             = core.HasDebt
	Insolvent           = core.Insolvent
	Arith               = core.Arith
	CatchingUp          = core.CatchingUp
	Broken              = core.Broken
	Grace               = core.Grace
	NotClosing          = core.NotClosing
	DeficitLimit        = core.DeficitLimit
	FeeTooHigh          = core.FeeTooHigh
	OutflowCap          = core.OutflowCap
	Limit               = core.Limit
	Halted              = core.Halted
	DestinationRefused  = core.DestinationRefused
	DestinationNotList  = core.DestinationNotList
	NotAllowed          = core.NotAllowed
	BadParam            = core.BadParam
	Timelock            = core.Timelock
	AccountExists       = core.AccountExists
	AccountLinked       = core.AccountLinked
	SoleAccount         = core.SoleAccount
	NotArrived          = core.NotArrived
	Lost                = core.Lost
	GasUnknown          = core.GasUnknown
	Uncovered           = core.Uncovered
	UnknownOffer        = core.UnknownOffer
	OfferLimit          = core.OfferLimit
	OfferExpiry         = core.OfferExpiry
	DiscountTooHigh     = core.DiscountTooHigh
	NotTriggered        = core.NotTriggered
	PriceLimit          = core.PriceLimit
	LowersHealth        = core.LowersHealth
	MaxMembers          = core.MaxMembers
	RootInterval        = core.RootInterval
	MaxInsurance        = core.MaxInsurance
	Bitcoin             = core.Bitcoin
	Ethereum            = core.Ethereum
	Solana              = core.Solana
	ICP                 = core.ICP
	FirstRules          = core.FirstRules
	NewestRules         = core.NewestRules
	CauseForeignSpend   = core.CauseForeignSpend
	CauseNoPayment      = core.CauseNoPayment
	CauseAnchorUndone   = core.CauseAnchorUndone
	CauseAnchorConsumed = core.CauseAnchorConsumed
	CauseDepositUndone  = core.CauseDepositUndone
	CauseForked         = core.CauseForked
	CauseUnplanned      = core.CauseUnplanned
	CauseStruck         = core.CauseStruck
	CauseQuenched       = core.CauseQuenched
	CauseShort          = core.CauseShort
	MaxDelayMillis      = core.MaxDelayMillis
)

var (
	Codes = core.Codes
)

func Sign(key ed25519.PrivateKey, domain string, body []byte) [64]byte {
	return core.Sign(key, domain, body)
}

func SignApproval(key ed25519.PrivateKey, a Approval) MemberSig { return core.SignApproval(key, a) }

func VerifyApproval(a Approval, s MemberSig) bool { return core.VerifyApproval(a, s) }

func DefaultParams() Params { return core.DefaultParams() }

func Numbered(chain string) bool { return core.Numbered(chain) }

func KnowsRules(v uint64) bool { return core.KnowsRules(v) }

type (
	Kind           = core.Kind
	Attestation    = core.Attestation
	SignatureCheck = core.SignatureCheck
	ProposalKind   = core.ProposalKind
	Flag           = core.Flag
	Proposal       = core.Proposal
	Change         = core.Change
	Seats          = core.Seats
	OutflowAct     = core.OutflowAct
	Addition       = core.Addition
)

const (
	KindClock        = core.KindClock
	KindPrice        = core.KindPrice
	KindFee          = core.KindFee
	KindHeight       = core.KindHeight
	KindInflow       = core.KindInflow
	KindSpent        = core.KindSpent
	KindUnmined      = core.KindUnmined
	KindFinal        = core.KindFinal
	KindFloat        = core.KindFloat
	KindGaveUp       = core.KindGaveUp
	KindFeeAbsurd    = core.KindFeeAbsurd
	KindShareReady   = core.KindShareReady
	KindTestSig      = core.KindTestSig
	KindFlip         = core.KindFlip
	KindRepaySeen    = core.KindRepaySeen
	KindReversed     = core.KindReversed
	KindDeepFork     = core.KindDeepFork
	KindForeign      = core.KindForeign
	KindDescendants  = core.KindDescendants
	KindRefusal      = core.KindRefusal
	KindBalance      = core.KindBalance
	KindVote         = core.KindVote
	KindPause        = core.KindPause
	KindLeave        = core.KindLeave
	KindWiped        = core.KindWiped
	KindBlame        = core.KindBlame
	KindDrill        = core.KindDrill
	KindGas          = core.KindGas
	KindBondKey      = core.KindBondKey
	KindEvidence     = core.KindEvidence
	KindRecent       = core.KindRecent
	ProposeSet       = core.ProposeSet
	ProposeStop      = core.ProposeStop
	ProposeLift      = core.ProposeLift
	ProposeSocialise = core.ProposeSocialise
	ProposeResume    = core.ProposeResume
	ProposeWaive     = core.ProposeWaive
	ProposeAdmit     = core.ProposeAdmit
	ProposeReplace   = core.ProposeReplace
	ProposeEvict     = core.ProposeEvict
	ProposeRefresh   = core.ProposeRefresh
	ProposeAbort     = core.ProposeAbort
	ProposeRollback  = core.ProposeRollback
	ProposeChain     = core.ProposeChain
	ProposeAsset     = core.ProposeAsset
	ProposeLeaveHold = core.ProposeLeaveHold
	ProposeCancel    = core.ProposeCancel
	ProposeTopUp     = core.ProposeTopUp
	ProposeGasFloat  = core.ProposeGasFloat
	ProposeBTCFloat  = core.ProposeBTCFloat
	ProposeBook      = core.ProposeBook
	FlagPaused       = core.FlagPaused
	FlagFrozen       = core.FlagFrozen
	FlagBorrowOff    = core.FlagBorrowOff
	FlagHalt         = core.FlagHalt
	FlagWithdrawOff  = core.FlagWithdrawOff
	VotePaid         = core.VotePaid
	VoteRefund       = core.VoteRefund
	VoteRequeue      = core.VoteRequeue
	VoteResume       = core.VoteResume
)

func NewAttestation(key ed25519.PrivateKey, cluster Hash, seq uint64, kind Kind, body any) *Attestation {
	return core.NewAttestation(key, cluster, seq, kind, body)
}

type (
	Inflow       = core.Inflow
	InflowState  = core.InflowState
	Purpose      = core.Purpose
	OutflowState = core.OutflowState
	OutflowKind  = core.OutflowKind
	Outflow      = core.Outflow
	Stall        = core.Stall
)

const (
	InflowWaiting   = core.InflowWaiting
	InflowSweeping  = core.InflowSweeping
	InflowCredited  = core.InflowCredited
	InflowSuspense  = core.InflowSuspense
	InflowSmall     = core.InflowSmall
	InflowUndone    = core.InflowUndone
	InflowHeld      = core.InflowHeld
	PurposeSupply   = core.PurposeSupply
	PurposeRepay    = core.PurposeRepay
	PurposeVault    = core.PurposeVault
	PurposeBond     = core.PurposeBond
	Queued          = core.Queued
	Planned         = core.Planned
	Mined           = core.Mined
	Cancelling      = core.Cancelling
	Paid            = core.Paid
	UnpaidProven    = core.UnpaidProven
	Refunded        = core.Refunded
	Hold            = core.Hold
	OutflowBorrow   = core.OutflowBorrow
	OutflowWithdraw = core.OutflowWithdraw
	OutflowRefund   = core.OutflowRefund
	OutflowSweep    = core.OutflowSweep
	OutflowGas      = core.OutflowGas
	OutflowRecoup   = core.OutflowRecoup
	OutflowMerge    = core.OutflowMerge
	StallCaps       = core.StallCaps
	StallTerms      = core.StallTerms
)

func DepositTransaction(id string) string { return core.DepositTransaction(id) }

type (
	Terms = core.Terms
)

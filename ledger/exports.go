package ledger

import (
	"crypto/ed25519"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
	"github.com/coffer-network/coffer/ledger/internal/proofs"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// This file keeps every exported name of the packages below available here, where programs written
// against a release expect it. Each name is documented in its own package.

// Package storage.

var ErrNotCanonical = storage.ErrNotCanonical

func Marshal(v any) []byte            { return storage.Marshal(v) }
func Unmarshal(b []byte, v any) error { return storage.Unmarshal(b, v) }
func must[T any](v T, err error) T    { return storage.Must(v, err) }

// Package core.

type (
	// Code is the result of a log entry: OK, or the reason for its rejection.
	Code      = core.Code
	Hash      = core.Hash
	MemberID  = core.MemberID
	Member    = core.Member
	Epoch     = core.Epoch
	Row       = core.Row
	Header    = core.Header
	Approval  = core.Approval
	MemberSig = core.MemberSig
	// Certificate is Q approvals of the same head.
	Certificate = core.Certificate
	// Genesis is the initial configuration of a cluster. Its hash identifies the cluster.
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
	NotFinal            = core.NotFinal
	BelowMinCollateral  = core.BelowMinCollateral
	MaxMembers          = core.MaxMembers
	RootInterval        = core.RootInterval
	MaxInsurance        = core.MaxInsurance
	Bitcoin             = core.Bitcoin
	Litecoin            = core.Litecoin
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

var Codes = core.Codes

func Sign(key ed25519.PrivateKey, domain string, body []byte) [64]byte {
	return core.Sign(key, domain, body)
}
func SignApproval(key ed25519.PrivateKey, a Approval) MemberSig { return core.SignApproval(key, a) }
func VerifyApproval(a Approval, s MemberSig) bool               { return core.VerifyApproval(a, s) }
func DefaultParams() Params                                     { return core.DefaultParams() }
func Numbered(chain string) bool                                { return core.Numbered(chain) }
func KnowsRules(v uint64) bool                                  { return core.KnowsRules(v) }

type (
	Kind = core.Kind
	// Attestation is a member's signed report of something outside the ledger.
	Attestation    = core.Attestation
	SignatureCheck = core.SignatureCheck
	ProposalKind   = core.ProposalKind
	Flag           = core.Flag
	// Proposal is a change that members vote on.
	Proposal   = core.Proposal
	Change     = core.Change
	Seats      = core.Seats
	OutflowAct = core.OutflowAct
	Addition   = core.Addition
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
	// Inflow is a deposit that a quorum has attested.
	Inflow       = core.Inflow
	InflowState  = core.InflowState
	Purpose      = core.Purpose
	OutflowState = core.OutflowState
	OutflowKind  = core.OutflowKind
	// Outflow is a payout to a user, or a transfer between the cluster's own addresses.
	Outflow = core.Outflow
	Stall   = core.Stall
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

type Terms = core.Terms

// Package accounts.

type (
	// Account holds a user's wallets, nonce and shares of the pools.
	Account  = accounts.Account
	Stored   = accounts.Stored
	Position = accounts.Position
	Refused  = accounts.Refused
	Unfinal  = accounts.Unfinal
	Held     = accounts.Held
)

type (
	Payouts = accounts.Payouts
	Payee   = accounts.Payee
)

// Package proofs.

type (
	Owed         = proofs.Owed
	SumNode      = proofs.SumNode
	Liability    = proofs.Liability
	Step         = proofs.Step
	AccountProof = proofs.AccountProof
	Proven       = proofs.Proven
	ProvenPool   = proofs.ProvenPool
)

var ErrNotThere = proofs.ErrNotThere

// Package batches.

type (
	BatchKind = batches.BatchKind
	// Batch is a transaction, key ceremony or test signature that members are asked to make.
	Batch          = batches.Batch
	Spend          = batches.Spend
	AttemptKind    = batches.AttemptKind
	Attempt        = batches.Attempt
	HoldCause      = batches.HoldCause
	Refuser        = batches.Refuser
	DescendantWord = batches.DescendantWord
	BitcoinTx      = batches.BitcoinTx
	BitcoinIn      = batches.BitcoinIn
	BitcoinOut     = batches.BitcoinOut
	EthereumTx     = batches.EthereumTx
	NumberedTx     = batches.NumberedTx
	Signer         = batches.Signer
	Payment        = batches.Payment
)

const (
	BatchPay       = batches.BatchPay
	BatchKeygen    = batches.BatchKeygen
	BatchTest      = batches.BatchTest
	BatchReshare   = batches.BatchReshare
	AttemptFirst   = batches.AttemptFirst
	AttemptRetry   = batches.AttemptRetry
	AttemptBump    = batches.AttemptBump
	AttemptReprice = batches.AttemptReprice
	AttemptCancel  = batches.AttemptCancel
	HeldForeign    = batches.HeldForeign
	HeldUnclear    = batches.HeldUnclear
	HeldUndone     = batches.HeldUndone
	HeldFork       = batches.HeldFork
	TurnLimit      = batches.TurnLimit
)

func EthereumAnchor(sender string, sequence uint64) string {
	return batches.EthereumAnchor(sender, sequence)
}
func NumberedAnchor(sender string, number uint64) string {
	return batches.NumberedAnchor(sender, number)
}

// Package committee.

type (
	Key        = committee.Key
	Opening    = committee.Opening
	NextEpoch  = committee.NextEpoch
	NextKey    = committee.NextKey
	TestSeen   = committee.TestSeen
	ShareReady = committee.ShareReady
	TestSig    = committee.TestSig
	ChangeKind = committee.ChangeKind
	Leave      = committee.Leave
	SeatChange = committee.SeatChange
	NextKind   = committee.NextKind
	EpochInfo  = committee.EpochInfo
	Generation = committee.Generation
	Dropped    = committee.Dropped
	SeatState  = committee.SeatState
	Seating    = committee.Seating
	Blame      = committee.Blame
	Culprit    = committee.Culprit
	Wiped      = committee.Wiped
	Drill      = committee.Drill
	Drilled    = committee.Drilled
	GaveUp     = committee.GaveUp
	Refusal    = committee.Refusal
	Tally      = committee.Tally
)

const (
	CurveSecp256k1    = committee.CurveSecp256k1
	CurveEd25519      = committee.CurveEd25519
	KeyECDSA1         = committee.KeyECDSA1
	KeyEd255191       = committee.KeyEd255191
	ChangeAdmit       = committee.ChangeAdmit
	ChangeReplace     = committee.ChangeReplace
	ChangeEvict       = committee.ChangeEvict
	ChangeLeave       = committee.ChangeLeave
	ChangeRefresh     = committee.ChangeRefresh
	ChangeRollback    = committee.ChangeRollback
	NextKeygen        = committee.NextKeygen
	NextReshare       = committee.NextReshare
	NextRollback      = committee.NextRollback
	MaxReshareTries   = committee.MaxReshareTries
	DroppedByVote     = committee.DroppedByVote
	DroppedByDeadline = committee.DroppedByDeadline
	DroppedByTries    = committee.DroppedByTries
	DroppedByRollback = committee.DroppedByRollback
	DroppedByQuench   = committee.DroppedByQuench
	SeatCandidate     = committee.SeatCandidate
	SeatAdmitted      = committee.SeatAdmitted
	SeatResharing     = committee.SeatResharing
	SeatActive        = committee.SeatActive
	SeatLeaving       = committee.SeatLeaving
	SeatRetired       = committee.SeatRetired
	MaxDrillName      = committee.MaxDrillName
)

func (s *State) Epoch() Epoch                     { return committeeOf(s).Epoch() }
func VerifyMessage(pub, message, sig []byte) bool { return committee.VerifyMessage(pub, message, sig) }
func VerifyKey(curve string, pub []byte, digest Hash, sig []byte) bool {
	return committee.VerifyKey(curve, pub, digest, sig)
}
func (s *State) LeaveRow(m MemberID) Row                   { return committeeOf(s).LeaveRow(m) }
func (s *State) Quarantined(m MemberID) bool               { return committeeOf(s).Quarantined(m) }
func (s *State) QuarantineUntil() (until uint64)           { return committeeOf(s).QuarantineUntil() }
func (s *State) WaitsFor(c SeatChange) []MemberID          { return committeeOf(s).WaitsFor(c) }
func (s *State) WhyWaits(c SeatChange) string              { return committeeOf(s).WhyWaits(c) }
func (s *State) Followers() []Member                       { return committeeOf(s).Followers() }
func (s *State) Evicted(m MemberID) bool                   { return committeeOf(s).Evicted(m) }
func (s *State) MaySay(m MemberID, k Kind) bool            { return committeeOf(s).MaySay(m, k) }
func (s *State) AwaitsBlame(m MemberID, f Blame) bool      { return committeeOf(s).AwaitsBlame(m, f) }
func (s *State) LastUntil(m MemberID) uint64               { return committeeOf(s).LastUntil(m) }
func (s *State) PassedOver(a Attempt) []MemberID           { return committeeOf(s).PassedOver(a) }
func (s *State) WhyKeep(g Generation) string               { return committeeOf(s).WhyKeep(g) }
func (s *State) AwaitsWiped(m MemberID, g Generation) bool { return committeeOf(s).AwaitsWiped(m, g) }
func (s *State) HasWiped(m MemberID, g Generation) bool    { return committeeOf(s).HasWiped(m, g) }
func DrillName(name string) bool                           { return committee.DrillName(name) }
func DrillMessage(cluster Hash, key string, epoch uint64, name string) Hash {
	return committee.DrillMessage(cluster, key, epoch, name)
}
func (s *State) Drilled() (millis uint64, ok bool) { return committeeOf(s).Drilled() }
func (s *State) Heard(m MemberID, kind Kind, body any) bool {
	return committeeOf(s).Heard(m, kind, body)
}

// Package custody.

type (
	Watch        = custody.Watch
	Coin         = custody.Coin
	CoinState    = custody.CoinState
	Sender       = custody.Sender
	NativeWord   = custody.NativeWord
	Solvency     = custody.Solvency
	Check        = custody.Check
	BalanceWord  = custody.BalanceWord
	Balance      = custody.Balance
	Move         = custody.Move
	BalanceFact  = custody.BalanceFact
	Panics       = custody.Panics
	RecentInflow = custody.RecentInflow
	InflowFact   = custody.InflowFact
)

const (
	CoinAvailable   = custody.CoinAvailable
	CoinFrozen      = custody.CoinFrozen
	CoinSuspended   = custody.CoinSuspended
	CoinSpent       = custody.CoinSpent
	CoinReusable    = custody.CoinReusable
	CoinHeir        = custody.CoinHeir
	NativeNothing   = custody.NativeNothing
	NativeLater     = custody.NativeLater
	NativeMore      = custody.NativeMore
	NativeSmall     = custody.NativeSmall
	SolvencySeconds = custody.SolvencySeconds
)

func (s *State) Incoming(id AccountID) []Inflow { return custodyOf(s).Incoming(id) }
func (s *State) WatchedAt(chain, text string) (Watch, bool) {
	return custodyOf(s).WatchedAt(chain, text)
}
func NativeID(addr string, height uint64) string           { return custody.NativeID(addr, height) }
func (s *State) Vault(chain, role string) (Watch, bool)    { return custodyOf(s).Vault(chain, role) }
func (s *State) VaultsOf(chain, role string) (all []Watch) { return custodyOf(s).VaultsOf(chain, role) }

// AddressOf returns an account's deposit address on a chain for a purpose.
func (s *State) AddressOf(id, chain string, purpose Purpose) (Watch, bool) {
	return custodyOf(s).AddressOf(id, chain, purpose)
}
func (s *State) AddressesOf(id, chain string, purpose Purpose) (all []Watch) {
	return custodyOf(s).AddressesOf(id, chain, purpose)
}

// HaltOf returns why the payouts of an asset are halted, or "". Stopped covers halts of all payouts.
func (s *State) HaltOf(asset string) string                { return custodyOf(s).HaltOf(asset) }
func (s *State) RecentInflows(chain string) []RecentInflow { return custodyOf(s).RecentInflows(chain) }

// Package lending.

type (
	// Pool is the supply and debt of one asset, with its rates and limits.
	Pool              = lending.Pool
	Suspended         = lending.Suspended
	Health            = lending.Health
	Impairment        = lending.Impairment
	BadDebt           = lending.BadDebt
	LiquidationRecord = lending.LiquidationRecord
	LegRecord         = lending.LegRecord
	Seizure           = lending.Seizure
	ReversalDebt      = lending.ReversalDebt
	PositionView      = lending.PositionView
	HealthView        = lending.HealthView
	MarketView        = lending.MarketView
	RequestLimit      = lending.RequestLimit
	Bond              = lending.Bond
	Dip               = lending.Dip
	AtRisk            = lending.AtRisk
	SeenRepay         = lending.SeenRepay
	RepaySeenFact     = lending.RepaySeenFact
	Reinstatable      = lending.Reinstatable
	Offer             = lending.Offer
	OfferFill         = lending.OfferFill
	OfferView         = lending.OfferView
	Rounds            = lending.Rounds
	Reported          = lending.Reported
	PastRound         = lending.PastRound
	RefusalRecord     = lending.RefusalRecord
	DelayReason       = lending.DelayReason
	Delay             = lending.Delay
)

const (
	EventLiquidated       = lending.EventLiquidated
	EventLiquidates       = lending.EventLiquidates
	EventWrittenOff       = lending.EventWrittenOff
	EventReinstated       = lending.EventReinstated
	EventSuspenseApplied  = lending.EventSuspenseApplied
	EventOfferPlaced      = lending.EventOfferPlaced
	EventOfferEnded       = lending.EventOfferEnded
	MaxAccountOffers      = lending.MaxAccountOffers
	MaxOffers             = lending.MaxOffers
	MaxOfferSeconds       = lending.MaxOfferSeconds
	EventOfferFilled      = lending.EventOfferFilled
	EventRemainderSettled = lending.EventRemainderSettled
	MinPartialFillUSD     = lending.MinPartialFillUSD
	EventRefused          = lending.EventRefused
	DelayDeposit          = lending.DelayDeposit
	DelayOutage           = lending.DelayOutage
)

var ErrExplained = lending.ErrExplained

func ParseLiquidation(note string) (LiquidationRecord, error) { return lending.ParseLiquidation(note) }
func ExplainLiquidation(r LiquidationRecord) (Seizure, error) { return lending.ExplainLiquidation(r) }

// Health values an account at ledger time and the newest prices.
func (s *State) Health(id AccountID) (Health, Code) { return lendingOf(s).Health(id) }

// PositionOf returns an account's positions, ascending by pool, and its health.
func (s *State) PositionOf(id AccountID) ([]PositionView, HealthView) {
	return lendingOf(s).PositionOf(id)
}
func (s *State) MaxBorrow(id, pool string) fixed.Int   { return lendingOf(s).MaxBorrow(id, pool) }
func (s *State) MaxWithdraw(id, pool string) fixed.Int { return lendingOf(s).MaxWithdraw(id, pool) }
func (s *State) FullRepay(id, pool string, secondsAhead uint64) (fixed.Int, Code) {
	return lendingOf(s.bearingInterest(id)).FullRepay(id, pool, secondsAhead)
}

// Market returns a pool's supply, debt, rates and price at ledger time.
func (s *State) Market(pool string) (MarketView, Code)      { return lendingOf(s).Market(pool) }
func DisplayHF(hf *fixed.Int) string                        { return lending.DisplayHF(hf) }
func (s *State) BondID(m MemberID, pool string) AccountID   { return lendingOf(s).BondID(m, pool) }
func (s *State) CoverBps() uint64                           { return lendingOf(s).CoverBps() }
func (s *State) AtRisk(after AccountID, limit int) []AtRisk { return lendingOf(s).AtRisk(after, limit) }
func (s *State) Pledged(id, pool string) bool               { return lendingOf(s).Pledged(id, pool) }
func ParseOfferFill(note string) (OfferFill, error)         { return lending.ParseOfferFill(note) }
func (s *State) OffersOf(id AccountID) (list []OfferView)   { return lendingOf(s).OffersOf(id) }
func (s *State) FillableOffers(cursor string, limit int) (list []OfferView, next string) {
	return lendingOf(s).FillableOffers(cursor, limit)
}
func (s *State) Suspected(p Price) bool { return lendingOf(s).Suspected(p) }

// Package payouts.

type (
	SpentFact   = payouts.SpentFact
	UnminedFact = payouts.UnminedFact
	Outcome     = payouts.Outcome
	FinalFact   = payouts.FinalFact
	FeeAbsurd   = payouts.FeeAbsurd
	PlanWait    = payouts.PlanWait
	BitcoinPool = payouts.BitcoinPool
	Descendants = payouts.Descendants
	GasAsk      = payouts.GasAsk
	GasWord     = payouts.GasWord
	GasReport   = payouts.GasReport
	RecentFact  = payouts.RecentFact
	RecentBlock = payouts.RecentBlock
	Drawn       = payouts.Drawn
	Buckets     = payouts.Buckets
	Draw        = payouts.Draw
	Cap         = payouts.Cap
	CapWait     = payouts.CapWait
	WantedCoin  = payouts.WantedCoin
	Pause       = payouts.Pause
	MemberPause = payouts.MemberPause
)

const (
	OutcomePaid       = payouts.OutcomePaid
	OutcomeSelf       = payouts.OutcomeSelf
	OutcomeReverted   = payouts.OutcomeReverted
	OutcomeUnclear    = payouts.OutcomeUnclear
	MaxOpenOutflows   = payouts.MaxOpenOutflows
	MaxAccountOpen    = payouts.MaxAccountOpen
	BoostLimit        = payouts.BoostLimit
	MaxReports        = payouts.MaxReports
	MaxGas            = payouts.MaxGas
	WantedBlocks      = payouts.WantedBlocks
	RecentEvery       = payouts.RecentEvery
	OutcomeExpired    = payouts.OutcomeExpired
	DefaultCapHourBps = payouts.DefaultCapHourBps
	DefaultCapDayBps  = payouts.DefaultCapDayBps
	MaxPauseSeconds   = payouts.MaxPauseSeconds
)

// Quote returns the current fee for a payout of gross base units, and a Max fee that is safe to sign.
func (s *State) Quote(asset, to string, gross fixed.Int) (fee fixed.Int, suggested fixed.Int, code Code) {
	return payoutsOf(s).Quote(asset, to, gross)
}
func (s *State) QuoteGas(asset string, need uint64) (fee fixed.Int, suggested fixed.Int, code Code) {
	return payoutsOf(s).QuoteGas(asset, need)
}
func (s *State) WaitsForPlan(o Outflow) (w PlanWait) { return payoutsOf(s).WaitsForPlan(o) }
func (s *State) FloatWanted(w Watch) bool            { return payoutsOf(s).FloatWanted(w) }
func (s *State) WantsDescendants(m MemberID, d Descendants) bool {
	return payoutsOf(s).WantsDescendants(m, d)
}
func (s *State) GasAsks() map[string]GasAsk          { return payoutsOf(s).GasAsks() }
func (s *State) WantsGas(m MemberID, of string) bool { return payoutsOf(s).WantsGas(m, of) }
func (s *State) PayoutCall(asset, to string, gross fixed.Int) (GasAsk, bool) {
	return payoutsOf(s).PayoutCall(asset, to, gross)
}
func (s *State) FreeAnchors(chain string) (names []string) { return payoutsOf(s).FreeAnchors(chain) }
func (s *State) Capacities(asset string) (hour fixed.Int, day fixed.Int) {
	return payoutsOf(s).Capacities(asset)
}
func (s *State) CapsLet(o Outflow) bool { return payoutsOf(s).CapsLet(o) }
func (s *State) DrawnBetween(asset string, from, to uint64, account AccountID) (sum fixed.Int) {
	return payoutsOf(s).DrawnBetween(asset, from, to, account)
}
func (s *State) WaitsForCap(o Outflow) (w CapWait, waits bool) { return payoutsOf(s).WaitsForCap(o) }
func (s *State) CapsKept(batch uint64) error                   { return payoutsOf(s).CapsKept(batch) }
func (s *State) FloatAsset(vault string) (AssetParam, bool)    { return payoutsOf(s).FloatAsset(vault) }
func (s *State) Wants(outpoint string) bool                    { return payoutsOf(s).Wants(outpoint) }
func (s *State) Holds(b Batch) bool                            { return payoutsOf(s).Holds(b) }
func (s *State) FeeIsAbsurd(chain string, a Attempt, r FeeReport) bool {
	return payoutsOf(s).FeeIsAbsurd(chain, a, r)
}

// VerifySpend checks before signing that a transaction spends and pays only what attempt k of a batch may.
func (s *State) VerifySpend(batch, k uint64, spends []string, pays []Payment) error {
	return payoutsOf(s).VerifySpend(batch, k, spends, pays)
}
func (s *State) SweepsPending() bool { return payoutsOf(s).SweepsPending() }
func (s *State) SweepLeast(address, asset string) (fixed.Int, Code) {
	return payoutsOf(s).SweepLeast(address, asset)
}
func (s *State) SweepLacksFloat(at, asset string) (native string, have fixed.Int, need fixed.Int, short bool) {
	return payoutsOf(s).SweepLacksFloat(at, asset)
}
func (s *State) DepositFee(at, asset string) (fixed.Int, Code) {
	return payoutsOf(s).DepositFee(at, asset)
}
func (s *State) NativeReceived(addr string, height uint64, balance fixed.Int) (fixed.Int, NativeWord) {
	return payoutsOf(s).NativeReceived(Ethereum, addr, height, balance)
}
func (s *State) PausedBy() (by MemberID, until uint64, paused bool) { return payoutsOf(s).PausedBy() }
func (s *State) Stopped() string                                    { return payoutsOf(s).Stopped() }
func (s *State) Uncontrolled(to address.CAIP10) string              { return payoutsOf(s).Uncontrolled(to) }
func (s *State) TooSmallToClaim(id, asset string) bool {
	return payoutsOf(s).TooSmallToClaim(id, asset)
}
func (s *State) Ours(c Check) func(outpoint string) bool { return payoutsOf(s).Ours(c) }

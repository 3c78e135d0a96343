package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// The tests in this directory are external, because their fixture imports this package. This file
// exports the internals that they need.

type (
	Computed  = computed
	Execution = execution
)

const (
	AddressSlice              = addressSlice
	BalanceIntervalSeconds    = solvencySeconds
	BallotRetryMillis         = ballotRetryMillis
	ChunkRows                 = chunkRows
	ConversionSlice           = conversionSlice
	DecisionPrefix            = decisionPrefix
	DefaultOutageGraceSeconds = defaultOutageGraceSeconds
	FeeHeadroom               = feeHeadroom
	FeeWindowMillis           = feeWindowMillis
	LastBondBlocks            = lastBondBlocks
	LoanDeferMillis           = loanDeferMillis
	LostPayoutDays            = lostPayoutDays
	MaxBallots                = maxBallots
	MaxDecided                = maxDecided
	MaxFrame                  = maxFrame
	MaxHidden                 = maxHidden
	MaxIdle                   = maxIdle
	MaxLoansLooked            = maxLoansLooked
	MaxObjections             = maxObjections
	MaxOpenByMember           = maxOpenByMember
	MaxPlacements             = maxPlacements
	MaxPruned                 = maxPruned
	MaxSolvencyAt             = maxSolvencyAt
	MaxUnconvertedChunk       = maxUnconvertedChunk
	MaxWallets                = maxWallets
	PruneMillis               = pruneMillis
	SegmentRecords            = segmentRecords
	ShortMillis               = shortMillis
	StoredResults             = storedResults
)

var (
	AddCapped     = addCapped
	DryRun        = dryRun
	FaultKey      = faultKey
	HalfOf        = halfOf
	IdleKey       = idleKey
	IsIdle        = isIdle
	LargeTables   = largeTables
	LedgerClock   = ledgerClock
	QueuedOf      = queuedOf
	ReadFrame     = readFrame
	ReportNote    = reportNote
	SubFloored    = subFloored
	TextRows      = textByNameRows
	WriteFrame    = writeFrame
	BallotRows    = ballotByNameRows
	LoanRows      = loanByAccountRows
	NumberRows    = numberByNameRows
	PlacementRows = placementByAccountRows
)

func (s *State) AccountLinkedTo(wallet string) AccountID { return s.linkedTo(wallet) }
func (s *State) Admit() error                            { return s.admit() }
func (s *State) AwaitsMove(outpoint string) bool         { return s.awaitsMove(outpoint) }
func (s *State) BitcoinPending(height uint64) bool       { return s.bitcoinPending(height) }
func (s *State) BooksAt(a AssetParam, c Check) (books, unsure, gone fixed.Int) {
	return s.booksAt(a, c)
}
func (s *State) BusyOn(chain string) bool                             { return s.busyOn(chain) }
func (s *State) CheckLending() error                                  { return s.checkLending() }
func (s *State) ConvertedTo(version uint64, id AccountID) bool        { return s.convertedTo(version, id) }
func (s *State) ExtendGrace(pool string)                              { s.extendGrace(pool) }
func (s *State) IncomingFor(id AccountID) []Inflow                    { return s.incomingFor(id) }
func (s *State) KeepsQuenchedShares() bool                            { return s.keepsQuenchedShares() }
func (s *State) List()                                                { s.list() }
func (s *State) LoanUnindexed(a Account, l Loan) bool                 { return s.loanUnindexed(a, l) }
func (s *State) MayBeLost(o Outflow) bool                             { return s.mayBeLost(o) }
func (s *State) OwnAccount(wallet string) AccountID                   { return s.ownAccount(wallet) }
func (s *State) PutReturn(id AccountID, l Loan, due uint64)           { s.putReturn(id, l, due) }
func (s *State) Quenching() bool                                      { return s.quenching() }
func (s *State) Setting(c Change) (core.Param, bool)                  { return s.setting(c) }
func (s *State) SettlementPrices(o Settlement) map[string]fixed.Int   { return s.settlementPrices(o) }
func (s *State) Stake(id AccountID) (fixed.Int, Code)                 { return s.stake(id) }
func (s *State) Supported(b Ballot) bool                              { return s.supported(b) }
func (s *State) WaitingAt(a AssetParam, c *Check, last string) string { return s.waitingAt(a, c, last) }

func NewExecution(s *State) *execution { return &execution{s: s} }

func (x *execution) State() *State                                   { return x.s }
func (x *execution) Emitted() []Event                                { return x.events }
func (x *execution) AttemptReturns()                                 { x.attemptReturns() }
func (x *execution) CloseRound(asset string, round uint64) bool      { return x.closeRound(asset, round) }
func (x *execution) Custody() *custody.Execution                     { return x.custody() }
func (x *execution) EndBond(id AccountID, b Bond) Code               { return x.endBond(id, b) }
func (x *execution) Evidence(by MemberID, d Contradiction) Code      { return x.evidence(by, d) }
func (x *execution) Fine(id AccountID, b Bond, whole bool)           { x.fine(id, b, whole) }
func (x *execution) Guard(what string, f func(*execution) Code) Code { return x.guard(what, f) }
func (x *execution) Lending() *lending.Execution                     { return x.lending() }
func (x *execution) LockBond(r Request) Code                         { return x.lockBond(r) }
func (x *execution) NoteDips()                                       { x.noteDips() }
func (x *execution) Payouts() *payouts.Execution                     { return x.payouts() }
func (x *execution) PruneIdle()                                      { x.pruneIdle() }
func (x *execution) ReleaseBond(r Request) Code                      { return x.releaseBond(r) }
func (x *execution) Task(name string, f func(*execution))            { x.task(name, f) }
func (x *execution) Tick()                                           { x.tick() }
func (x *execution) Try(f func(*execution) Code) Code                { return x.try(f) }

func (d *Decoded) ParsedRequest() *Request { return d.request }

func RequestBy(c *address.Command, id AccountID) Request { return Request{Command: c, account: id} }

func WrapWatches(w custody.Watches) Watches { return Watches{w} }

// ReplaceConversions gives each of the versions a conversion that calls the two functions, until the test ends.
func ReplaceConversions(t *testing.T, versions []uint64, atOnce func(uint64), account func(uint64, AccountID)) {
	table := conversions
	t.Cleanup(func() { conversions = table })
	conversions = nil
	for _, v := range versions {
		conversions = append(conversions, conversion{
			to:      v,
			atOnce:  func(*execution) { atOnce(v) },
			account: func(_ *execution, id AccountID) { account(v, id) },
		})
	}
}

const SkippedAttestations = skippedAttestations

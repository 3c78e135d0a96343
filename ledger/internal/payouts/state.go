package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// State is the payouts' part of the ledger's state. The fields are described in ledger.State.
type State struct {
	core.Env
	Host Host

	// The packages that payouts depends on.
	Lending   lending.State
	Committee committee.State
	Custody   custody.State

	Head         core.Hash
	Prices       *storage.Table[string, core.Price]
	Rates        *storage.Table[string, core.FeeRate]
	Tips         *storage.Table[string, core.ChainTip]
	Pools        *lending.Pools
	Accounts     *lending.Accounts
	Suspense     *storage.Table[string, lending.Suspended]
	Inflows      *custody.Inflows
	Watched      *custody.Watches
	Outflows     *Outflows
	Batches      *storage.Table[uint64, batches.Batch]
	NextOutflow  *uint64
	NextBatch    *uint64
	Coins        *custody.Coins
	Senders      *custody.Senders
	OutflowsHalt *string
	Queue        *storage.Table[uint64, uint64]
	Live         *storage.Table[uint64, uint64]
	Waiting      *storage.Table[string, []string]
	Payouts      *storage.Table[core.AccountID, accounts.Payouts]
	Two          *BitcoinPool
	Marks        *storage.Table[string, uint64]
	Mapped       *storage.Table[string, uint64]
	MappedTo     *storage.Table[uint64, string]
	Pauses       *storage.Table[string, MemberPause]
	Buckets      *storage.Table[string, Buckets]
	Draws        *storage.Table[string, Draw]
	Solvency     *storage.Table[string, custody.Solvency]
	OnHold       *storage.Table[uint64, uint64]
	Wanted       *storage.Table[string, WantedCoin]
	Children     *storage.Table[uint64, []batches.DescendantWord]
	VaultCoins   *storage.Table[string, uint64]
	Gas          *storage.Table[string, GasAsk]
	Blocks       *storage.Table[string, RecentBlock]
	SweepsDue    *storage.Table[string, string]
	SweepCursor  *string
	SweepGas     *storage.Table[string, uint64]
}

// Execution is a log entry that is being applied to a State.
type Execution struct {
	core.Emitter
	State *State
	Host  ExecutionHost
}

// try keeps the changes of f only if it returns OK.
func (x *Execution) try(f func(*Execution) core.Code) core.Code {
	return x.Host.Try(func() core.Code { return f(x) })
}

func (x *Execution) committee() *committee.Execution {
	return &committee.Execution{Emitter: x.Emitter, State: &x.State.Committee}
}

func (x *Execution) lending() *lending.Execution {
	return &lending.Execution{Emitter: x.Emitter, State: &x.State.Lending, Trier: x.Host}
}

// Host gives payouts what depends on the whole state. Package ledger implements it.
type Host interface {
	// View returns a copy of the whole state.
	View() *State
	// DryRun returns an execution on a View.
	DryRun() *Execution
	// Quenching reports whether a disaster recovery is in progress.
	Quenching() bool
	// Restored reports whether the key shares that an epoch made predate a complete recovery.
	Restored(epoch uint64) bool
	// AwaitsRefresh reports whether a key still has such shares.
	AwaitsRefresh() bool
	// SequenceEnd returns the first nonce of an Ethereum address that no disaster recovery has to use up.
	SequenceEnd(sender string) uint64
	// GasWindow returns how much gas the unmined transactions of a vault on an EVM network may have.
	GasWindow(chain string) uint64
	// ComesBack reports whether a disaster recovery expects a coin to return to custody.
	ComesBack(outpoint string) bool
	// DefersLoss notes a spent coin and the part of it that became Deficit, and reports whether its cover
	// waits for what a disaster recovery may regain.
	DefersLoss(chain string, spent, uncovered fixed.Int) bool
	// NoteRegained notes an amount that reduces such a loss.
	NoteRegained(chain string, sats fixed.Int)
	// LostHistoryUsedNonces reports whether a recent disaster recovery has met a lost transaction on Ethereum.
	LostHistoryUsedNonces() bool
	// RepeatReturn lets a simple loan's automatic return begin again at once, if it has made the given payout, which is
	// about to be refunded through no fault of its payee or its owner.
	RepeatReturn(o core.Outflow)
	// NoteUnpaidLoan records the debt shares that the refund of a borrow has left, if that was the payout of a simple loan.
	NoteUnpaidLoan(o core.Outflow, left fixed.Int)
	// ForgetUnplanned limits how many payouts that were refunded without a plan are kept.
	ForgetUnplanned(o core.Outflow)
	// InDoubt reports whether members may yet record that a lost history has made a queued payout.
	InDoubt(o core.Outflow) bool
	// Revoked reports whether a queued payout is an escrow loan whose coins a lost history may have released.
	Revoked(o core.Outflow) bool
	// AwaitsDebit reports whether the payouts of an account wait for a vote to debit it.
	AwaitsDebit(id core.AccountID) bool
	// MayRecordPaid returns why a queued payout cannot be recorded as paid, or nil if it can.
	MayRecordPaid(a core.OutflowAct) error
	// TokenProposed reports whether a vote to list a token is open or waits for its delay.
	TokenProposed(chain, token string) bool
}

// ExecutionHost carries out the consequences of a payout for other subjects.
type ExecutionHost interface {
	core.Trier
	// Trial returns an execution on a copy of the state, whose effects are dropped.
	Trial() *Execution
	// Swept credits the deposits that a sweep carried, or lets them wait again.
	Swept(o core.Outflow, paid bool, kept fixed.Int)
	// RefundBeforeReversal refunds the queued payouts that may depend on a deposit which is about to be taken back.
	RefundBeforeReversal(in core.Inflow)
	// Hidden tells a disaster recovery that a transaction of the lost history took a batch's nonce.
	Hidden(b batches.Batch)
	// SkipNonces lets the disaster recovery in progress end without using up the nonces of a vault.
	SkipNonces(vault string)
}

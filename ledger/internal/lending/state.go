package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// State is the lending part of the ledger's state. The fields are described in ledger.State.
type State struct {
	core.Env
	Host Host

	Prices        *storage.Table[string, core.Price]
	Tips          *storage.Table[string, core.ChainTip]
	Pools         *Pools
	Accounts      *Accounts
	Suspense      *storage.Table[string, Suspended]
	NextOutflow   *uint64
	BorrowOff     bool
	Rounds        *storage.Table[string, Rounds]
	Dips          *storage.Table[core.AccountID, Dip]
	Seen          *storage.Table[string, SeenRepay]
	Payouts       *storage.Table[core.AccountID, accounts.Payouts]
	Bonds         *storage.Table[core.AccountID, Bond]
	ReversalDebts *storage.Table[string, ReversalDebt]
	Delays        *storage.Table[core.AccountID, Delay]
	Pledges       *storage.Table[string, uint64]
	RepaidInHalt  *storage.Table[string, fixed.Int]
	Ceilings      *storage.Table[string, fixed.Int]
	Reinstatable  *storage.Table[string, Reinstatable]
	Recoveries    *storage.Table[core.AccountID, Recovery]
	Offers        *storage.Table[string, Offer]
	OfferCursor   *string

	VoluntaryInsurers []core.AccountID
}

// Execution is a log entry that is being applied to a State.
type Execution struct {
	core.Emitter
	State *State
	core.Trier
}

// try keeps the changes of f only if it returns OK.
func (x *Execution) try(f func(*Execution) core.Code) core.Code {
	return x.Try(func() core.Code { return f(x) })
}

// Host gives lending what depends on other subjects. Package ledger implements it.
type Host interface {
	// View returns a copy of the whole state on which an operation can be tried.
	View() *State
	// Scratch returns a state with copies of the pools and of one account.
	Scratch(id core.AccountID) *State
	// Synced returns a Scratch state with interest accrued up to ledger time.
	Synced(id core.AccountID) *State

	// HaltOf returns why payouts of an asset are halted, or "".
	HaltOf(asset string) string
	// OnHaltedChain reports whether the balances of an asset are in doubt, because its chain contradicts the ledger.
	OnHaltedChain(asset string) bool
	// BackedWithoutBrokenChains rejects an account whose debt needs collateral on a chain that a bug or a fork has halted.
	BackedWithoutBrokenChains(id core.AccountID) core.Code
	// ReservedIn returns the sum of a pool's open payouts and of HeldForCollections.
	ReservedIn(pool string) fixed.Wide
	// HeldForCollections returns what suspended balances have paid for a pool's open collections.
	HeldForCollections(pool string) fixed.Int
	// WithdrawalsIn returns the sum of a pool's open withdrawals.
	WithdrawalsIn(pool string) fixed.Wide
	// LockingPayouts returns a pool's queued payouts that lock shares.
	LockingPayouts(pool string) []core.Outflow
	// QueuedLoans returns what an account's queued borrows in a pool lend it, apart from one payout.
	QueuedLoans(id core.AccountID, pool string, except uint64) fixed.Int
	// TheftCoverWith returns the cover by external bonds, in bps, after a further deposit.
	TheftCoverWith(pool string, amount fixed.Int) uint64

	// AwaitsCoins reports whether deposits of an account are still in transit.
	AwaitsCoins(id core.AccountID, millis uint64) bool
	// DelayOfLoan returns why, and until when, an account's liquidation is delayed.
	DelayOfLoan(a accounts.Account, queued *QueuedPayouts) (why DelayReason, until uint64)
	// KeepUnfinal marks shares from suspended deposits that are not final as no collateral yet.
	KeepUnfinal(c *fixed.Calc, id, pool string, shares fixed.Int)
	// UnfinalCredit returns an account's credited and suspended deposits that can still be reversed.
	UnfinalCredit(id core.AccountID) UnfinalCredit
	// LegacyUnfinalDeposits returns their sum in a pool as protocol version 5 computes it.
	LegacyUnfinalDeposits(id core.AccountID, pool string) fixed.Int
	// Escrowed returns the collateral that an account has outside the pools.
	Escrowed(id core.AccountID) Escrowed
	// FixedRateOf returns the index of an account's debt in a pool, or the zero value if its rate is variable.
	FixedRateOf(id core.AccountID, pool string) FixedRate
	// Custodians returns the accounts that have a placement, in ascending order.
	Custodians() []core.AccountID
	// Defaulted reports whether an account has missed the deadline of its placement. Its thresholds are then zero.
	Defaulted(id core.AccountID) bool
	// SuspendsSupply reports whether an account is or was that of an escrow loan, and may therefore have no supply.
	SuspendsSupply(id core.AccountID) bool
	// Converted reports whether an account has been converted to protocol version 3.
	Converted(id core.AccountID) bool
}

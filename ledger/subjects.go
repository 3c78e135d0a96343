package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// This file hands each subject its part of the state. A part has pointers to the fields that the
// subject may change and copies of the values that it only reads, so callers must ask for it again
// for every call. The accessors are inlined, which keeps most parts off the heap; see payoutsPart.

func (s *State) env() core.Env {
	return core.Env{
		Version: s.Version, Height: s.Height, Millis: s.Millis,
		Cluster: &s.Cluster, Genesis: &s.Genesis, Params: &s.Params, Listing: &s.Listing,
	}
}

func (s *State) committee() *committee.State { v := s.committeePart(); return &v }

func (s *State) committeePart() committee.State {
	return committee.State{
		Env:        s.env(),
		Head:       s.Head,
		Raw:        s.Raw,
		Seats:      &s.Seats.rw,
		Tips:       &s.Tips.rw,
		Tally:      &s.Tally.rw,
		Batches:    &s.Batches.rw,
		NextBatch:  &s.NextBatch,
		Keys:       &s.Keys.rw,
		Epochs:     s.Epochs,
		Opening:    &s.Opening,
		Next:       &s.Next,
		Flips:      s.Flips,
		Changes:    &s.Changes,
		Quarantine: &s.Quarantine.rw,
		Infos:      &s.Infos.rw,
		LastEpoch:  &s.LastEpoch,
		Wiped:      &s.Wiped.rw,
		Dropped:    &s.Dropped,
		Blamed:     &s.Blamed.rw,
		Live:       &s.Live.rw,
		PlannedAt:  &s.PlannedAt,
		Children:   &s.Children.rw,
	}
}

func (x *execution) committee() *committee.Execution {
	return &committee.Execution{Emitter: core.Emitter{Events: &x.events}, State: x.s.committee()}
}

func (s *State) lending() *lending.State { v := s.lendingPart(); return &v }

func (s *State) lendingPart() lending.State {
	return lending.State{
		Env:           s.env(),
		Host:          (*lendingHost)(s),
		Prices:        &s.Prices.rw,
		Tips:          &s.Tips.rw,
		Pools:         &s.Pools.rw,
		Accounts:      &s.Accounts.rw,
		Suspense:      &s.Suspense.rw,
		NextOutflow:   &s.NextOutflow,
		BorrowOff:     s.BorrowOff,
		Rounds:        &s.Rounds.rw,
		Dips:          &s.Dips.rw,
		Seen:          &s.Seen.rw,
		Payouts:       &s.Payouts.rw,
		Bonds:         &s.Bonds.rw,
		ReversalDebts: &s.ReversalDebts.rw,
		Delays:        &s.Delays.rw,
		Pledges:       &s.Pledges.rw,
		Ceilings:      &s.Ceilings.rw,
		Reinstatable:  &s.Reinstatable.rw,
		Recoveries:    &s.Recoveries.rw,
		Offers:        &s.Offers.rw,
		OfferCursor:   &s.OfferCursor,

		VoluntaryInsurers: s.VoluntaryInsurers,
	}
}

func (x *execution) lending() *lending.Execution {
	return &lending.Execution{Emitter: core.Emitter{Events: &x.events}, State: x.s.lending(), Trier: (*executionHost)(x)}
}

// lendingHost implements lending.Host without exporting its methods on State.
type lendingHost State

func (h *lendingHost) HaltOf(asset string) string { return (*State)(h).HaltOf(asset) }

func (h *lendingHost) View() *lending.State { return (*State)(h).View().lending() }

func (h *lendingHost) AwaitsCoins(id AccountID, millis uint64) bool {
	return (*State)(h).awaitsCoins(id, millis)
}

func (h *lendingHost) BackedWithoutBrokenChains(id AccountID) Code {
	return (*State)(h).backedWithoutBrokenChains(id)
}

func (h *lendingHost) Converted(id AccountID) bool { return (*State)(h).converted(id) }

func (h *lendingHost) DelayOfLoan(a Account, queued *lending.QueuedPayouts) (why DelayReason, until uint64) {
	return (*State)(h).delayOfLoan(a, queued)
}

func (h *lendingHost) KeepUnfinal(c *fixed.Calc, id, pool string, shares fixed.Int) {
	(*State)(h).keepUnfinal(c, id, pool, shares)
}

func (h *lendingHost) ReservedIn(pool string) fixed.Wide { return (*State)(h).reservedIn(pool) }

func (h *lendingHost) WithdrawalsIn(pool string) fixed.Wide { return h.Outflows.rw.Withdrawals(pool) }

func (h *lendingHost) Scratch(id AccountID) *lending.State { return (*State)(h).scratch(id).lending() }

func (h *lendingHost) Synced(id AccountID) *lending.State { return (*State)(h).synced(id).lending() }

func (h *lendingHost) TheftCoverWith(pool string, amount fixed.Int) uint64 {
	return (*State)(h).theftCoverWith(pool, amount)
}

func (s *State) custody() *custody.State { v := s.custodyPart(); return &v }

func (s *State) custodyPart() custody.State {
	return custody.State{
		Env:          s.env(),
		Tips:         &s.Tips.rw,
		Inflows:      &s.Inflows.rw,
		Watched:      &s.Watched.rw,
		Coins:        &s.Coins.rw,
		Senders:      &s.Senders.rw,
		OutflowsHalt: &s.OutflowsHalt,
		Keys:         &s.Keys.rw,
		Recent:       &s.Recent.rw,
		Solvency:     &s.Solvency.rw,
		Moves:        &s.Moves.rw,
		CoinsIn:      &s.CoinsIn,
		Panics:       &s.Panics,
		VaultKeys:    &s.vaultKeys,
		PoolAt:       &s.poolAt,
	}
}

func (x *execution) custody() *custody.Execution {
	return &custody.Execution{Emitter: core.Emitter{Events: &x.events}, State: x.s.custody()}
}

func (s *State) payouts() *payouts.State { v := s.payoutsPart(); return &v }

func (s *State) payoutsPart() payouts.State {
	return payouts.State{
		Env:     s.env(),
		Host:    (*payoutsHost)(s),
		Lending: s.lendingPart(), Committee: s.committeePart(), Custody: s.custodyPart(),
		Head:         s.Head,
		Prices:       &s.Prices.rw,
		Rates:        &s.Rates.rw,
		Tips:         &s.Tips.rw,
		Pools:        &s.Pools.rw,
		Accounts:     &s.Accounts.rw,
		Suspense:     &s.Suspense.rw,
		Inflows:      &s.Inflows.rw,
		Watched:      &s.Watched.rw,
		Outflows:     &s.Outflows.rw,
		Batches:      &s.Batches.rw,
		NextOutflow:  &s.NextOutflow,
		NextBatch:    &s.NextBatch,
		Coins:        &s.Coins.rw,
		Senders:      &s.Senders.rw,
		OutflowsHalt: &s.OutflowsHalt,
		Queue:        &s.Queue.rw,
		Live:         &s.Live.rw,
		Waiting:      &s.Waiting.rw,
		Payouts:      &s.Payouts.rw,
		Two:          &s.Two,
		Marks:        &s.Marks.rw,
		Mapped:       &s.Mapped.rw,
		MappedTo:     &s.MappedTo.rw,
		Pauses:       &s.Pauses.rw,
		Buckets:      &s.Buckets.rw,
		Draws:        &s.Draws.rw,
		Solvency:     &s.Solvency.rw,
		OnHold:       &s.OnHold.rw,
		Wanted:       &s.Wanted.rw,
		Children:     &s.Children.rw,
		VaultCoins:   &s.VaultCoins.rw,
		Gas:          &s.Gas.rw,
		Blocks:       &s.Blocks.rw,
		SweepsDue:    &s.SweepsDue.rw,
		SweepCursor:  &s.SweepCursor,
		SweepGas:     &s.SweepGas.rw,
	}
}

// payoutsPart is the memory for the payouts' part of an execution. That part is 1 kB and escapes to
// the heap, and a tick needs it some thirty times, so an execution allocates it only once.
type payoutsPart struct {
	execution payouts.Execution
	state     payouts.State
}

// payouts refills the part at every call. A call that is still running then sees newer copies of the
// values that it only reads, and none of them changes while it runs.
func (x *execution) payouts() *payouts.Execution {
	if x.payoutsPart == nil {
		x.payoutsPart = new(payoutsPart)
	}
	p := x.payoutsPart
	p.state = x.s.payoutsPart()
	p.execution = payouts.Execution{Emitter: core.Emitter{Events: &x.events}, State: &p.state, Host: (*executionHost)(x)}
	return &p.execution
}

// payoutsHost implements payouts.Host.
type payoutsHost State

func (h *payoutsHost) View() *payouts.State { return (*State)(h).View().payouts() }

func (h *payoutsHost) ComesBack(outpoint string) bool { return (*State)(h).comesBack(outpoint) }

func (h *payoutsHost) DryRun() *payouts.Execution { return (*State)(h).dryRun().payouts() }

func (h *payoutsHost) ForgetUnplanned(o Outflow) { (*State)(h).forgetUnplanned(o) }

func (h *payoutsHost) Quenching() bool { return (*State)(h).quenching() }

func (h *payoutsHost) SequenceEnd(sender string) uint64 { return (*State)(h).sequenceEnd(sender) }

// executionHost implements core.Trier and payouts.ExecutionHost.
type executionHost execution

func (h *executionHost) Try(f func() Code) Code {
	return (*execution)(h).try(func(*execution) Code { return f() })
}

func (h *executionHost) Hidden(b Batch) { (*execution)(h).hidden(b) }

func (h *executionHost) Swept(o Outflow, paid bool, kept fixed.Int) {
	(*execution)(h).swept(o, paid, kept)
}

func (h *executionHost) Trial() *payouts.Execution { return (*execution)(h).trial().payouts() }

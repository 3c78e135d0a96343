package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/escrows"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// This file hands each subject its part of the state. A part has pointers to the fields that the
// subject may change and copies of the values that it only reads, so callers must ask for it again
// for every call. The accessors are inlined, which keeps most parts off the heap; see payoutsPart.
//
// No method of State may name a subject's State or an execution in its signature. Every package that
// imports the ledger would then compile all methods of all tables again, which takes five seconds.

func (s *State) env() core.Env {
	return core.Env{
		Version: s.Version, Height: s.Height, Millis: s.Millis,
		Cluster: &s.Cluster, Genesis: &s.Genesis, Params: &s.Params, Listing: &s.Listing,
	}
}

func committeeOf(s *State) *committee.State { v := committeePartOf(s); return &v }

func committeePartOf(s *State) committee.State {
	return committee.State{
		Env:        s.env(),
		Host:       (*committeeHost)(s),
		Head:       s.Head,
		Raw:        s.Raw,
		Seats:      seatByNameRows(&s.Seats),
		Tips:       chainTipByNameRows(&s.Tips),
		Tally:      tallyByNameRows(&s.Tally),
		Batches:    batchByNumberRows(&s.Batches),
		NextBatch:  &s.NextBatch,
		Keys:       keyByNameRows(&s.Keys),
		Epochs:     s.Epochs,
		Opening:    &s.Opening,
		Next:       &s.Next,
		Flips:      s.Flips,
		Changes:    &s.Changes,
		Quarantine: numberByNameRows(&s.Quarantine),
		Infos:      epochInfoByNumberRows(&s.Infos),
		LastEpoch:  &s.LastEpoch,
		Wiped:      membersByNameRows(&s.Wiped),
		Dropped:    &s.Dropped,
		Blamed:     culpritByNameRows(&s.Blamed),
		Live:       numberByNumberRows(&s.Live),
		PlannedAt:  &s.PlannedAt,
		Children:   descendantWordsByNumberRows(&s.Children),
	}
}

func (x *execution) committee() *committee.Execution {
	return &committee.Execution{Emitter: core.Emitter{Events: &x.events}, State: committeeOf(x.s)}
}

// committeeHost implements committee.Host.
type committeeHost State

func (h *committeeHost) LacksBond(next Epoch, newcomer MemberID) bool {
	return (*State)(h).lacksBond(next, newcomer)
}

func lendingOf(s *State) *lending.State { v := lendingPartOf(s); return &v }

func lendingPartOf(s *State) lending.State {
	return lending.State{
		Env:           s.env(),
		Host:          (*lendingHost)(s),
		Prices:        priceByNameRows(&s.Prices),
		Tips:          chainTipByNameRows(&s.Tips),
		Pools:         &s.Pools.rw,
		Accounts:      &s.Accounts.rw,
		Suspense:      suspendedByNameRows(&s.Suspense),
		NextOutflow:   &s.NextOutflow,
		BorrowOff:     s.BorrowOff,
		Rounds:        roundsByNameRows(&s.Rounds),
		Dips:          dipByAccountRows(&s.Dips),
		Seen:          seenRepayByNameRows(&s.Seen),
		Payouts:       payoutsByAccountRows(&s.Payouts),
		Bonds:         bondByAccountRows(&s.Bonds),
		ReversalDebts: reversalDebtByNameRows(&s.ReversalDebts),
		Delays:        delayByAccountRows(&s.Delays),
		Pledges:       numberByNameRows(&s.Pledges),
		Ceilings:      amountByNameRows(&s.Ceilings),
		RepaidInHalt:  amountByNameRows(&s.RepaidInHalt),
		Reinstatable:  reinstatableByNameRows(&s.Reinstatable),
		Recoveries:    recoveryByAccountRows(&s.Recoveries),
		Offers:        offerByNameRows(&s.Offers),
		OfferCursor:   &s.OfferCursor,

		VoluntaryInsurers: s.VoluntaryInsurers,
	}
}

func (x *execution) lending() *lending.Execution {
	return &lending.Execution{Emitter: core.Emitter{Events: &x.events}, State: lendingOf(x.s), Trier: (*executionHost)(x)}
}

// lendingHost implements lending.Host without exporting its methods on State.
type lendingHost State

func (h *lendingHost) HaltOf(asset string) string { return (*State)(h).HaltOf(asset) }

func (h *lendingHost) View() *lending.State { return lendingOf((*State)(h).View()) }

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

func (h *lendingHost) ReservedIn(pool string) fixed.Wide {
	return must((*State)(h).reservedIn(pool).Add(h.HeldForCollections(pool).Wide()))
}

func (h *lendingHost) WithdrawalsIn(pool string) fixed.Wide { return h.Outflows.rw.Withdrawals(pool) }

func (h *lendingHost) LockingPayouts(pool string) (locking []Outflow) {
	for id := range h.Queue.All() {
		if o := h.Outflows.at(id); o.Asset == pool && o.Locks() {
			locking = append(locking, o)
		}
	}
	return locking
}

func (h *lendingHost) QueuedLoans(id AccountID, pool string, except uint64) (sum fixed.Int) {
	if h.Accounts.at(id).Outflows == 0 {
		return sum
	}
	for outflow := range h.Queue.All() {
		if o := h.Outflows.rw.Row(outflow); o.Account == id && o.Asset == pool && o.Kind == OutflowBorrow && o.ID != except {
			sum = addCapped(sum, subFloored(o.Gross, o.Netted))
		}
	}
	return sum
}

func (h *lendingHost) Scratch(id AccountID) *lending.State { return lendingOf((*State)(h).scratch(id)) }

func (h *lendingHost) Synced(id AccountID) *lending.State { return lendingOf((*State)(h).synced(id)) }

func (h *lendingHost) TheftCoverWith(pool string, amount fixed.Int) uint64 {
	return (*State)(h).theftCoverWith((*State)(h).coverBasis(), pool, amount)
}

func custodyOf(s *State) *custody.State { v := custodyPartOf(s); return &v }

func custodyPartOf(s *State) custody.State {
	return custody.State{
		Env:          s.env(),
		Tips:         chainTipByNameRows(&s.Tips),
		Inflows:      &s.Inflows.rw,
		Watched:      &s.Watched.rw,
		Coins:        &s.Coins.rw,
		Senders:      &s.Senders.rw,
		OutflowsHalt: &s.OutflowsHalt,
		Keys:         keyByNameRows(&s.Keys),
		Recent:       textByNameRows(&s.Recent),
		Solvency:     solvencyByNameRows(&s.Solvency),
		Moves:        moveByNameRows(&s.Moves),
		CoinsIn:      &s.CoinsIn,
		Panics:       &s.Panics,
		HaltedChains: &s.HaltedChains,
		VaultKeys:    &s.vaultKeys,
		Tombstones:   &s.Tombstones.rw,
	}
}

func (x *execution) custody() *custody.Execution {
	return &custody.Execution{Emitter: core.Emitter{Events: &x.events}, State: custodyOf(x.s)}
}

func payoutsOf(s *State) *payouts.State { v := payoutsPartOf(s); return &v }

func payoutsPartOf(s *State) payouts.State {
	return payouts.State{
		Env:     s.env(),
		Host:    (*payoutsHost)(s),
		Lending: lendingPartOf(s), Committee: committeePartOf(s), Custody: custodyPartOf(s),
		Head:         s.Head,
		Prices:       priceByNameRows(&s.Prices),
		Rates:        feeRateByNameRows(&s.Rates),
		Tips:         chainTipByNameRows(&s.Tips),
		Pools:        &s.Pools.rw,
		Accounts:     &s.Accounts.rw,
		Suspense:     suspendedByNameRows(&s.Suspense),
		Inflows:      &s.Inflows.rw,
		Watched:      &s.Watched.rw,
		Outflows:     &s.Outflows.rw,
		Batches:      batchByNumberRows(&s.Batches),
		NextOutflow:  &s.NextOutflow,
		NextBatch:    &s.NextBatch,
		Coins:        &s.Coins.rw,
		Senders:      &s.Senders.rw,
		OutflowsHalt: &s.OutflowsHalt,
		Queue:        numberByNumberRows(&s.Queue),
		Live:         numberByNumberRows(&s.Live),
		Waiting:      textsByNameRows(&s.Waiting),
		Payouts:      payoutsByAccountRows(&s.Payouts),
		Two:          &s.Two,
		Marks:        numberByNameRows(&s.Marks),
		Mapped:       numberByNameRows(&s.Mapped),
		MappedTo:     textByNumberRows(&s.MappedTo),
		Pauses:       memberPauseByNameRows(&s.Pauses),
		Buckets:      bucketsByNameRows(&s.Buckets),
		Draws:        drawByNameRows(&s.Draws),
		Solvency:     solvencyByNameRows(&s.Solvency),
		OnHold:       numberByNumberRows(&s.OnHold),
		Wanted:       wantedCoinByNameRows(&s.Wanted),
		Children:     descendantWordsByNumberRows(&s.Children),
		VaultCoins:   numberByNameRows(&s.VaultCoins),
		Gas:          gasAskByNameRows(&s.Gas),
		Blocks:       recentBlockByNameRows(&s.Blocks),
		SweepsDue:    textByNameRows(&s.SweepsDue),
		SweepCursor:  &s.SweepCursor,
		SweepGas:     numberByNameRows(&s.SweepGas),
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
	p.state = payoutsPartOf(x.s)
	p.execution = payouts.Execution{Emitter: core.Emitter{Events: &x.events}, State: &p.state, Host: (*executionHost)(x)}
	return &p.execution
}

// payoutsHost implements payouts.Host.
type payoutsHost State

func (h *payoutsHost) View() *payouts.State { return payoutsOf((*State)(h).View()) }

func (h *payoutsHost) ComesBack(outpoint string) bool { return (*State)(h).comesBack(outpoint) }

func (h *payoutsHost) DryRun() *payouts.Execution { return dryRun((*State)(h)).payouts() }

func (h *payoutsHost) ForgetUnplanned(o Outflow) { (*State)(h).forgetUnplanned(o) }

func (h *payoutsHost) Quenching() bool { return (*State)(h).quenching() }

func (h *payoutsHost) Restored(epoch uint64) bool { return (*State)(h).restored(epoch) }

func (h *payoutsHost) AwaitsRefresh() bool { return (*State)(h).AwaitsRefresh() }

func (h *payoutsHost) SequenceEnd(sender string) uint64 { return (*State)(h).sequenceEnd(sender) }

func (h *payoutsHost) GasWindow(chain string) uint64 { return (*State)(h).feeLimits(chain).GasWindow }

func escrowsOf(s *State) *escrows.State {
	return &escrows.State{
		Env:         s.env(),
		Host:        (*escrowsHost)(s),
		Payouts:     payoutsPartOf(s),
		Escrows:     escrowByAccountRows(&s.Escrows),
		Coins:       escrowCoinByNameRows(&s.EscrowCoins),
		CoinsOf:     textByNameRows(&s.EscrowCoinsOf),
		Loans:       textByNameRows(&s.EscrowLoans),
		Collections: textByNameRows(&s.Collections),
		Looks:       textByNameRows(&s.EscrowLooks),
		Wakes:       textByNameRows(&s.EscrowWakes),
		Lent:        &s.EscrowLent,
	}
}

func (x *execution) escrows() *escrows.Execution {
	return &escrows.Execution{Emitter: core.Emitter{Events: &x.events}, State: escrowsOf(x.s), Host: (*executionHost)(x)}
}

// executionHost implements core.Trier, payouts.ExecutionHost and escrows.ExecutionHost.
type executionHost execution

func (h *executionHost) Try(f func() Code) Code {
	return (*execution)(h).try(func(*execution) Code { return f() })
}

func (h *executionHost) Hidden(b Batch) { (*execution)(h).hidden(b) }

func (h *executionHost) SkipNonces(vault string) { (*execution)(h).setSequenceEnd(vault, 0) }

func (h *executionHost) Swept(o Outflow, paid bool, kept fixed.Int) {
	(*execution)(h).swept(o, paid, kept)
}

func (h *executionHost) Trial() *payouts.Execution { return (*execution)(h).trial().payouts() }

func (h *executionHost) RefundBeforeReversal(in Inflow) { (*execution)(h).refundBeforeReversal(in) }

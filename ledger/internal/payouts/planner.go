package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// planner implements the steps that differ between families of chains in planning, repeating and settling
// a payout. Implementations have no state.
type planner interface {
	mover

	// quote is State.Quote for a listed asset.
	quote(s *State, a core.AssetParam, to string, gross fixed.Int) (fee, suggested fixed.Int, code core.Code)

	// plan creates the batch and the first attempt of a queued outflow, if the vault has the
	// funds and a free slot. The caller discards its changes unless it returns OK.
	plan(x *Execution, o core.Outflow, a core.AssetParam) core.Code
	// planFailed reacts to the code of a plan that failed in a pass over the queue, and reports
	// whether the cause lies with the chain or the vault. keep is false if the plan was only a trial.
	planFailed(x *Execution, t *queueTurn, o core.Outflow, code core.Code, keep bool) bool
	// shortage describes what the vault lacks for a plan that failed with NO_LIQUIDITY.
	shortage(s *State, o core.Outflow, a core.AssetParam) PlanWait

	// again plans the next attempt of a batch, if it needs one. See Execution.Again for over.
	again(x *Execution, b batches.Batch, over bool)
	// replace gives next, a later attempt of b, a transaction that outbids the earlier ones. If
	// the sender cannot pay for its gas, short is the missing amount.
	replace(x *Execution, b batches.Batch, next *batches.Attempt) (short fixed.Int, code core.Code)

	// failsWith reports whether a payment can end unpaid with OutcomeReverted or OutcomeExpired.
	failsWith(outcome Outcome) bool
	// settle books the final transaction of a batch at its sender.
	settle(x *Execution, b batches.Batch, a batches.Attempt, f FinalFact)
	// release frees what a batch on hold occupies, after a vote that its anchor is gone.
	release(x *Execution, b batches.Batch, act core.OutflowAct)
}

// sweeper is the planner of a family whose deposits must be moved to the vault before they can
// be spent. Coins are spent from where they were deposited, so they never enter State.Waiting.
type sweeper interface {
	planner

	// startSweep completes a sweep that is about to be queued and prepares its deposit address.
	startSweep(x *Execution, o *core.Outflow, hot custody.Watch, cost sweepCost)
	// settleSweep closes a sweep whose transaction is final. cost is the network fee.
	settleSweep(x *Execution, o core.Outflow, f FinalFact, cost fixed.Int)

	// planLegacySweep queues the sweep of the deposits ids under protocol versions 1 and 2. Together, ids and
	// rest are the deposits that wait under key.
	planLegacySweep(x *Execution, a core.AssetParam, key string, ids, rest []string) core.Code
	// legacySweepLeast is State.SweepLeast under protocol versions 1 and 2. If known, members
	// have agreed on the estimate.
	legacySweepLeast(s *State, a core.AssetParam, at string, estimate uint64, known bool) (fixed.Int, core.Code)
}

type (
	bitcoinPlanner  struct{} // coins: a transaction spends outputs, one of which is its anchor
	ethereumPlanner struct{} // EVM accounts: the anchor is the sender's nonce
	numberedPlanner struct{} // numbered payments: transactions expire, and are never replaced
)

var (
	_ sweeper = ethereumPlanner{}
	_ sweeper = numberedPlanner{}
)

// plannerOf returns the planner of a chain's family. An unknown chain gets ethereumPlanner,
// which answers queries about it but refuses to plan, so no batch is ever on such a chain.
func plannerOf(chain string) planner {
	switch {
	case core.IsUTXO(chain):
		return bitcoinPlanner{}
	case core.Numbered(chain):
		return numberedPlanner{}
	}
	return ethereumPlanner{}
}

// sweeperOf is plannerOf for a chain that has a waiting deposit or a sweep.
func sweeperOf(chain string) sweeper { return plannerOf(chain).(sweeper) }

package node

import (
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
)

// AttemptKey identifies an attempt of a batch.
//
// Deprecated: Use plan.AttemptKey.
type AttemptKey = plan.AttemptKey

// Job is an attempt for which a member should hold signatures.
//
// Deprecated: Use plan.Job.
type Job = plan.Job

// KeygenTask is an attempt of a key generation that awaits a member.
//
// Deprecated: Use plan.KeygenTask.
type KeygenTask = plan.KeygenTask

// Statement is something that a member wants to attest.
//
// Deprecated: Use plan.Statement.
type Statement = plan.Statement

// World holds a member's local knowledge besides the ledger.
//
// Deprecated: Use plan.World.
type World = plan.World

// AskOf returns the balance query that a solvency check sends to a chain.
//
// Deprecated: Use plan.AskOf.
func AskOf(v *ledger.State, chain, asset string, k ledger.Check) chains.Ask {
	return plan.AskOf(v, chain, asset, k)
}

// BalanceOf returns what a member attests about a balance that it read.
//
// Deprecated: Use plan.BalanceOf.
func BalanceOf(asset string, k ledger.Check, h chains.Held) ledger.BalanceFact {
	return plan.BalanceOf(asset, k, h)
}

// ChainView returns what the ledger wants observed on one chain.
//
// Deprecated: Use plan.ChainView.
func ChainView(v *ledger.State, chain string) chains.View { return plan.ChainView(v, chain) }

// Disputed returns why a member that read these balances approves no head, or an empty string.
//
// Deprecated: Use plan.Disputed.
func Disputed(v *ledger.State, own map[string]ledger.BalanceFact) string {
	return plan.Disputed(v, own)
}

// Forked reports whether a member's branch lacks a deposit that the ledger has counted.
//
// Deprecated: Use plan.Forked.
func Forked(v *ledger.State, chain string, o chains.Observations, height uint64) bool {
	return plan.Forked(v, chain, o, height)
}

// PlanAttestations returns what the ledger has not yet heard from a member.
//
// Deprecated: Use plan.Attestations.
func PlanAttestations(v *ledger.State, w World) []Statement { return plan.Attestations(v, w) }

// PlanBroadcasts returns the batches whose transactions should be broadcast.
//
// Deprecated: Use plan.Broadcasts.
func PlanBroadcasts(v *ledger.State) []ledger.Batch { return plan.Broadcasts(v) }

// PlanKeygens returns the key generations that await a member.
//
// Deprecated: Use plan.Keygens.
func PlanKeygens(v *ledger.State, self ledger.MemberID) []KeygenTask { return plan.Keygens(v, self) }

// PlanSigning returns the attempts for which a member should hold or make signatures.
//
// Deprecated: Use plan.Signing.
func PlanSigning(v *ledger.State, self ledger.MemberID) []Job { return plan.Signing(v, self) }

// Unproven returns why a member that read these balances does not sign a batch, or an empty string.
//
// Deprecated: Use plan.Unproven.
func Unproven(v *ledger.State, b ledger.Batch, own map[string]ledger.BalanceFact) string {
	return plan.Unproven(v, b, own)
}

// JudgePlans reports for each open attempt whether it was planned at about the time now.
//
// Deprecated: Use plan.Judge.
func JudgePlans(v *ledger.State, height uint64, now time.Time, known map[AttemptKey]bool) map[AttemptKey]bool {
	timely := map[AttemptKey]bool{}
	for _, verdict := range plan.Judge(v, height, now, known) {
		timely[AttemptKey{Batch: verdict.Batch, Attempt: verdict.Attempt}] = verdict.Timely
	}
	return timely
}

// Rescan makes the node read a chain's blocks again, down to a height.
//
// Deprecated: Use the function Rescan, which also works from another process.
func (n *Node) Rescan(chain string, height uint64) error { return n.observer.Rescan(chain, height) }

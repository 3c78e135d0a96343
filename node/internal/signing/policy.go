package signing

import (
	"context"
	"log/slog"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/policy"
)

// In addition to the ledger's rules, a member checks three things before it signs (spec: committee §5): the outflow
// caps, recomputed from the payouts, its operator's limits, and its operator's screening. A refusal is attested
// with its reason, so everyone can read it. These checks can delay a payout, but never cause one.

// refuses returns why this node does not sign an attempt, or an empty string, and records the refusal for
// attestation. A cancellation pays nobody, so it always passes.
func (n *Approver) refuses(ctx context.Context, v *ledger.State, j plan.Job) string {
	if j.Attempt.Cancels() {
		return ""
	}
	check, why := "", ""
	limits, screening := n.rules()
	if err := v.CapsKept(j.Batch.ID); err != nil {
		check, why = "caps", err.Error()
	} else if why = policy.OverLimit(v, j.Batch, limits); why != "" {
		check = "limit"
	} else if why = screening.AskPayouts(ctx, v, j.Batch); why != "" {
		check = "screening"
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if why == "" {
		delete(n.refusals, j.Key())
		return ""
	}
	why = worker.Printable(why)
	if n.refusals[j.Key()].Reason != why {
		n.Log().Error("refusing to sign: an outflow cap, operator limit or screening check failed", slog.Uint64("batch", j.Batch.ID), slog.Uint64("attempt", j.Attempt.K), slog.String("why", why))
		n.Metrics().SigningRefused(check)
	}
	n.refusals[j.Key()] = ledger.Refusal{Batch: j.Batch.ID, Attempt: j.Attempt.K, Reason: why}
	return why
}

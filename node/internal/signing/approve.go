package signing

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/internal/mishap"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/policy"
)

// Approver holds this member's own checks on what the cluster has decided. It checks the time of each plan against
// its clock, the attested custody balances against its chain nodes, and payouts against the outflow caps and its
// operator's rules. It is safe for concurrent use.
type Approver struct {
	worker.Member
	rules   OperatorRules
	learner func() (is bool, why string)

	mu       sync.Mutex
	balances map[string]ledger.BalanceFact // by asset: the custody balance at the last block that the ledger named
	refusals map[plan.AttemptKey]ledger.Refusal
	verdicts map[plan.AttemptKey]bool
	unread   consensus.PromiseStore // holds the verdicts from before the restart; nil once they are loaded
}

// OperatorRules returns the limits and the screening that the operator has configured now.
type OperatorRules func() ([]policy.Limit, *policy.Screening)

// NewApprover returns an Approver. learner reports whether the node was restored from a backup and may not approve
// yet. NewApprover fails if the verdicts of the persisted approval cannot be read.
func NewApprover(m worker.Member, rules OperatorRules, learner func() (bool, string), promises consensus.PromiseStore) (*Approver, error) {
	if _, err := promisedVerdicts(promises); err != nil {
		return nil, err
	}
	return &Approver{
		Member: m, rules: rules, learner: learner, unread: promises,
		balances: map[string]ledger.BalanceFact{}, refusals: map[plan.AttemptKey]ledger.Refusal{}, verdicts: map[plan.AttemptKey]bool{},
	}, nil
}

// MayApprove is called before every approval. It fails with ErrLearner on a restored node, and is otherwise
// MayApproveAt at the current time. Consensus persists the result before it sends the approval.
func (n *Approver) MayApprove(a ledger.Approval) ([]byte, error) {
	if is, _ := n.learner(); is {
		return nil, ErrLearner
	}
	return n.MayApproveAt(a, mishap.Now())
}

// MayApproveAt returns this member's encoded verdicts on whether the attempts up to a.Height were planned in time.
// It fails if now is too far from ledger time, or if this node disputes an attested custody balance.
func (n *Approver) MayApproveAt(a ledger.Approval, now time.Time) ([]byte, error) {
	v := n.View()
	if err := plan.CheckClock(v, now); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if why := plan.Disputed(v, n.balances); why != "" {
		return nil, fmt.Errorf("this node disputes the attested custody balance: %s", why)
	}
	if err := n.recallVerdicts(); err != nil {
		return nil, err
	}
	vs := plan.Judge(v, a.Height, now, n.verdicts)
	clear(n.verdicts)
	for _, x := range vs {
		n.verdicts[plan.AttemptKey{Batch: x.Batch, Attempt: x.Attempt}] = x.Timely
	}
	return ledger.Marshal(vs), nil
}

// promisedVerdicts returns the verdicts that were saved with the last persisted approval.
func promisedVerdicts(s consensus.PromiseStore) (vs []plan.Verdict, err error) {
	b, err := s.LastPromise()
	if err != nil {
		return nil, err
	}
	p, err := consensus.DecodePromise(b)
	if err != nil || len(p.Verdicts) == 0 {
		return nil, err
	}
	if err := ledger.Unmarshal(p.Verdicts, &vs); err != nil {
		return nil, fmt.Errorf("read the verdicts of the persisted approval at height %d: %w", p.Height, err)
	}
	return vs, nil
}

// recallVerdicts loads the verdicts from before the restart, once. The caller holds n.mu.
//
// They are not loaded at startup: if a bug in an earlier release made this member approve another history, they
// concern the plans of that history. A caller either has a certificate or is about to approve, and neither happens
// until this node's history contains the persisted approval, or an approval without verdicts has replaced it.
func (n *Approver) recallVerdicts() error {
	if n.unread == nil {
		return nil
	}
	vs, err := promisedVerdicts(n.unread)
	if err != nil {
		return err
	}
	for _, x := range vs {
		n.verdicts[plan.AttemptKey{Batch: x.Batch, Attempt: x.Attempt}] = x.Timely
	}
	n.unread = nil
	return nil
}

// Verdict reports whether this member judged an attempt to be planned in time. known is false if it has not judged
// the attempt, or cannot read its saved verdicts.
func (n *Approver) Verdict(k plan.AttemptKey) (timely, known bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.recallVerdicts(); err != nil {
		return false, false
	}
	timely, known = n.verdicts[k]
	return timely, known
}

// Refusals returns this member's refusals to sign, and forgets those of batches that are settled in v.
func (n *Approver) Refusals(v *ledger.State) (rs []ledger.Refusal) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for k, r := range n.refusals {
		if v.BatchDone(k.Batch) {
			delete(n.refusals, k)
			continue
		}
		rs = append(rs, r)
	}
	return rs
}

// ErrLearner is the error of MayApprove on a node that was restored from a backup.
var ErrLearner = errors.New("this node was restored from a backup and does not approve or vote until the next resharing")

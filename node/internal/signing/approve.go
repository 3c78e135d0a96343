package signing

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/internal/mishap"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/policy"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
)

// Approver judges what others decided before this member stands for it: the plans by its
// own clock, the books by what its own chains hold, payouts by its operator's rules.
type Approver struct {
	worker.Member
	rules   OperatorRules
	learner func() (is bool, why string)

	mu       sync.Mutex
	balances map[string]ledger.BalanceFact // by asset: what this node's chain held at the block last asked for
	refusals map[plan.AttemptKey]ledger.Refusal
	verdicts map[plan.AttemptKey]bool
	unread   consensus.PromiseStore // whose verdicts are to be recalled yet; nil: none
}

// OperatorRules returns the limits and the screening that the operator has configured now.
type OperatorRules func() ([]policy.Limit, *policy.Screening)

// NewApprover fails where the verdicts of an earlier life cannot be read.
func NewApprover(m worker.Member, rules OperatorRules, learner func() (bool, string), promises consensus.PromiseStore) (*Approver, error) {
	if _, err := promisedVerdicts(promises); err != nil {
		return nil, err
	}
	return &Approver{
		Member: m, rules: rules, learner: learner, unread: promises,
		balances: map[string]ledger.BalanceFact{}, refusals: map[plan.AttemptKey]ledger.Refusal{}, verdicts: map[plan.AttemptKey]bool{},
	}, nil
}

// MayApprove is asked before every approval; what it returns is on disk before
// the approval leaves.
func (n *Approver) MayApprove(a ledger.Approval) ([]byte, error) {
	if is, _ := n.learner(); is {
		return nil, ErrLearner
	}
	return n.MayApproveAt(a, mishap.Now())
}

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

// promisedVerdicts are those saved with the last promise.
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

// recallVerdicts takes over once, under n.mu, what an earlier life judged. Not at the start:
// if an error of an earlier program had this member promise another history, its verdicts are
// of that one's plans. Whoever asks has a certificate or is to approve, and there is neither
// before this node's history holds the promise, or another without verdicts took its place.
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

func (n *Approver) Verdict(k plan.AttemptKey) (timely, known bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.recallVerdicts(); err != nil {
		return false, false
	}
	timely, known = n.verdicts[k]
	return timely, known
}

// Refusals is what this member refuses of batches that are not settled by v.
func (n *Approver) Refusals(v *ledger.State) (rs []ledger.Refusal) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for k, r := range n.refusals {
		if b, ok := v.Batches.Get(k.Batch); ok && b.Done {
			delete(n.refusals, k)
			continue
		}
		rs = append(rs, r)
	}
	return rs
}

// ErrLearner is why a node that was restored from a backup approves nothing.
var ErrLearner = errors.New("this node was restored from a backup and does not approve or vote until the next resharing")

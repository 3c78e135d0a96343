package node

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/internal/mishap"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/journal"
	"github.com/coffer-network/coffer/node/internal/signers"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
)

// obstacles returns what keeps this node from signing now. It asks the parts that decide whether the node approves
// and signs, so it cannot disagree with them. The texts are public.
func (n *backend) obstacles() (all []client.Obstacle) {
	add := func(cause, chain, detail string) {
		if detail != "" {
			o := signers.Obstacle(cause, chain)
			o.Text += ": " + detail
			all = append(all, o)
		}
	}
	v := n.View()
	if add(signers.Ledger, "", awaitsMigration(v)); len(all) > 0 {
		return all
	}
	if err := n.cons.Err(); err != nil {
		add(signers.Ledger, "", err.Error())
	}
	add(signers.Ledger, "", strings.Join(ledgerProblems(n.cons.Status()), "; "))
	if err := plan.CheckClock(v, mishap.Now()); err != nil {
		if cause := timeCause(v.Epoch(), n.self, n.board.ClockOffset, n.alive); cause != "" {
			add(cause, "", err.Error())
		}
	}
	add(signers.Custody, "", plan.Disputed(v, n.approver.Balances()))
	_, restored := n.restored.Learner()
	add(signers.Shares, "", restored)
	for _, k := range v.Keys.All() {
		add(signers.Shares, "", n.keeper.Missing(k.ID))
	}
	if err := n.app.journal.Err(); err != nil {
		add(signers.Journal, "", journal.Public(err))
	}
	add(signers.Screening, "", n.settings.Screening().Failing())
	if n.backups.Failing() {
		add(signers.Backup, "", "no key refresh or committee change can finish")
	}
	if v.Epoch().Number > 0 { // The node reads no chain before the cluster has keys.
		for _, c := range v.Chains {
			add(signers.Chain, c.Name, n.observer.Blind(c.Name))
		}
	}
	for _, r := range n.sessions.Refused() {
		add(r.Cause, r.Chain, r.Text)
	}
	return all
}

func (n *backend) alive(m ledger.MemberID) bool { return n.peers.Alive(p2p.ID(m)) }

// clocksAgreeWithin allows for the network delay in a clock offset. A node stops approving at seven seconds.
const clocksAgreeWithin = 3 * time.Second

// timeCause says why this node's clock differs from ledger time. The clock is wrong if more than f peers have another
// time. Otherwise the ledger is behind. If too few members are online to advance it, the fault is theirs, and the
// result is empty.
func timeCause(e ledger.Epoch, self ledger.MemberID, offset func(ledger.MemberID) (time.Duration, bool), alive func(ledger.MemberID) bool) string {
	differing, online := 0, 0
	for _, m := range e.Members {
		if d, known := offset(m.ID); known && d.Abs() > clocksAgreeWithin {
			differing++
		}
		if m.ID == self || alive(m.ID) {
			online++
		}
	}
	switch {
	case differing > e.F:
		return signers.Clock
	case online >= max(e.Q(), e.FactQuorum):
		return signers.Ledger
	}
	return ""
}

// reportObstacles tells the other members of this node's obstacles and its clock, until ctx ends.
func (n *backend) reportObstacles(ctx context.Context) {
	for worker.Sleep(ctx, signers.ReportEvery) {
		if err := n.peers.Broadcast(signers.GossipKind, n.board.Post(n.obstacles())); err != nil {
			n.log.Warn("cannot report to the other members whether this node can sign", slog.Any("err", err))
		}
	}
}

// unable says why this node could not take the place of one that restarts, or returns an empty string. Besides an
// obstacle, that is anything that makes it reject requests.
func (n *backend) unable() string {
	all := n.obstacles()
	if i := slices.IndexFunc(all, func(o client.Obstacle) bool { return signers.Prevents(o, o.Chain) }); i >= 0 {
		return signers.Describe(all[i])
	}
	return strings.Join(n.Status().NotReady, ", ")
}

package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// unfitFor is how long a leader's disk may refuse client requests before it hands over. Members do
// not complain about such a leader, because it still orders their attestations.
const unfitFor = 5 * time.Second

// room returns an *Overload if this node, as leader, would refuse the requests that members forward.
func (c *Consensus) room() error {
	if c.cfg.Room == nil {
		return nil
	}
	return c.cfg.Room(false)
}

// hasRoom reports whether another member is up to date and would accept requests as leader. If none
// does, the leader stays, because an election would only interrupt the attestations.
func (c *Consensus) hasRoom(m ledger.MemberID) bool {
	ctx, cancel := context.WithTimeout(c.ctx, askTimeout)
	defer cancel()
	committed := c.raft.CommitIndex()
	index, err := c.askMember(ctx, m, request{Op: opRoom})
	return err == nil && index+maxVoterLag >= committed && !c.shuns(m)
}

// handOver transfers leadership to the first voting member that is alive and suitable.
func (c *Consensus) handOver(e ledger.Epoch, conf raft.Configuration, why string, suitable func(ledger.MemberID) bool) {
	for _, s := range conf.Servers {
		m, err := memberOf(s.ID)
		if err != nil || m == c.cfg.Self || s.Suffrage != raft.Voter || !e.Has(m) || c.cfg.Alive != nil && !c.cfg.Alive(m) || !suitable(m) {
			continue
		}
		if err := c.raft.LeadershipTransferToServer(s.ID, s.Address).Error(); err != nil {
			c.log.Warn("cannot transfer leadership", "to", s.ID, "cause", why, "reason", err)
			continue
		}
		c.log.Info("transferred leadership", "to", s.ID, "cause", why)
		return
	}
}

package consensus

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// A chain that contradicts the own promise: this node applied something else when it
// promised, by an error of the program that it ran then. It goes on, but approves nothing
// and hands out no certificate until others certify a head of its present chain above the
// promised height. That head takes the promise's place, on disk before the next approval.
//
// Nothing less releases it, and nothing has to be remembered for that: until then the old
// promise lies on disk, and each start meets it again.
//
// A promise below the headers that are kept gives way in the same manner: whether this chain
// holds it nobody can show any more, and a certificate above it is as good.

// keeps reports whether this node's chain holds what it promised. It does not yet while a
// replay is below the promise.
func (c *Consensus) keeps(p Promise) bool {
	head, err := c.chain.headAt(p.Height)
	return err == nil && (head == promisedHead(p, c.cfg.Cluster) || c.cfg.off.ancestry)
}

// contradicted is the height of the promise if this node's chain has another head there,
// else 0.
func (c *Consensus) contradicted() uint64 {
	if p := c.Promise(); p.Height <= c.now().Height && p.Height >= c.chain.kept() && !c.keeps(p) {
		return p.Height
	}
	return 0
}

// meetPromise compares applied headers with the promise when they reach it.
func (c *Consensus) meetPromise(hs []ledger.Header) {
	p := c.Promise()
	if p.Height == 0 || len(hs) == 0 || p.Height < hs[0].Height || p.Height > hs[len(hs)-1].Height {
		return
	}
	if !c.keeps(p) {
		c.log.Error("this node approved a history that differs from its current log: it stops approving until other members certify its current history above that height",
			"height", p.Height, "promised", p.Head.String(), "own", hs[p.Height-hs[0].Height].Head().String())
	}
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	c.pool.signal()
}

// release puts the newest certified head in place of a promise that this node's chain
// contradicts. ok: it did, and p is the new promise.
//
// Why above the promised height: whatever this node approved lies at or below it. So a
// certificate that moves it is of a history that conflicts with all of these approvals, or
// has them among its ancestors, and none can be completed beside it (spec: consensus §6.7).
func (c *Consensus) release(p *Promise, at applied) (ok bool, err error) {
	if at.Height < p.Height {
		return false, nil // a replay that is not there yet
	}
	if c.cfg.off.release {
		p.Head, err = c.chain.headAt(p.Height)
		return err == nil, err
	}
	c.pool.mu.Lock()
	cert := c.pool.best
	c.pool.mu.Unlock()
	if cert = c.standing(cert, p.Height, at.Height); cert == nil {
		return false, nil
	}
	a := cert.Approval
	// No verdicts: they were of the other history's plans.
	next := Promise{Epoch: a.Epoch, Members: a.Members, Height: a.Height, Head: a.Head, Term: c.raft.CurrentTerm(), Index: c.entryOf(a.Height).index}
	if err := c.savePromise(next); err != nil {
		return false, fmt.Errorf("release the persisted approval at height %d: %w", p.Height, err)
	}
	c.log.Warn("other members certified this node's history: it resumes approving", "promised", p.Height, "certified", a.Height)
	*p = next
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	c.pool.signal()
	return true, nil
}

// replay has raft apply this node's own log as far as its promise stands on it, before it looks
// at the next snapshot, once one was refused for another head there.
//
// Such a snapshot may be a traitor's, or the promise an error. Which it is the own log says: it
// holds all that was applied when the promise was made, and gives what this program makes of
// it. From there on snapshots have to be of the applied chain, as for everybody. Without this a
// node away for so long that no leader has its next entries would wait for ever.
func (f *fence) replay(leader raft.RPCHeader, term uint64) {
	p := f.c.Promise()
	var e raft.Log
	if f.c.now().Height >= p.Height || f.logs.GetLog(p.Index, &e) != nil {
		return
	}
	// To raft it is the leader's word that these entries are committed. They are: they were applied.
	f.pass(raft.RPC{RespChan: make(chan raft.RPCResponse, 1), Command: &raft.AppendEntriesRequest{RPCHeader: leader, Term: term,
		PrevLogEntry: e.Index, PrevLogTerm: e.Term, LeaderCommitIndex: e.Index}})
}

// replaying reports whether this node has yet to apply entries of its own log that it promised on,
// as after a start.
func (f *fence) replaying() bool {
	p := f.c.Promise()
	return f.c.now().Height < p.Height && f.logs.GetLog(p.Index, new(raft.Log)) == nil &&
		(f.c.raft.CommitIndex() < p.Index || f.c.stillApplying())
}

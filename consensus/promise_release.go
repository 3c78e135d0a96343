package consensus

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// A node's chain can contradict its persisted approval if a bug in an earlier release made it compute a different
// result. The node keeps running, but approves nothing and hands out no certificate until others certify a head of its
// current chain above the approved height. That head then replaces the persisted approval, and is on disk before the
// next approval.
//
// Nothing else releases the approval. This needs no additional state, because the old approval stays on disk and is
// checked again at each start.
//
// An approval below the retained headers is released in the same way. Nobody can show any more that it is on this
// chain, and a certificate above it is an equivalent guarantee.

// keeps reports whether the persisted approval is on this node's chain. It is false while a replay is still below the
// approved height.
func (c *Consensus) keeps(p Promise) bool {
	head, err := c.chain.headAt(p.Height)
	return err == nil && (head == promisedHead(p, c.cfg.Cluster) || c.cfg.off.ancestry)
}

// contradicted returns the height of the persisted approval if this node's chain has another head there, or 0.
func (c *Consensus) contradicted() uint64 {
	if p := c.Promise(); p.Height <= c.now().Height && p.Height >= c.chain.kept() && !c.keeps(p) {
		return p.Height
	}
	return 0
}

// meetPromise compares applied headers with the persisted approval when they reach its height.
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

// release replaces a contradicted approval by the newest certified head. If ok is true, p is the new approval.
//
// The certificate must be above the approved height, because all of this node's approvals are at or below it. Its
// history then either conflicts with those approvals or descends from them, and no conflicting certificate can be
// completed from them (spec: consensus §6.7).
func (c *Consensus) release(p *Promise, at applied) (ok bool, err error) {
	if at.Height < p.Height {
		return false, nil // The replay has not reached the approved height yet.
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
	// The verdicts are dropped, because they concerned the plans of the other history.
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

// replay has Raft apply this node's own log up to its persisted approval. It is called after a snapshot was rejected
// for having another head at that height.
//
// Either the snapshot is forged or the approval was wrong. The node's log decides: it holds everything that was applied
// at the time of the approval, and replaying it gives this release's result. Later snapshots must then match the
// applied chain, as on any node. Without this, a node would wait forever if no leader still had its next entries.
func (f *fence) replay(leader raft.RPCHeader, term uint64) {
	p := f.c.Promise()
	var e raft.Log
	if f.c.now().Height >= p.Height || f.logs.GetLog(p.Index, &e) != nil {
		return
	}
	// Raft sees this as the leader's statement that the entries are committed. They are, since they were applied.
	f.pass(raft.RPC{RespChan: make(chan raft.RPCResponse, 1), Command: &raft.AppendEntriesRequest{RPCHeader: leader, Term: term,
		PrevLogEntry: e.Index, PrevLogTerm: e.Term, LeaderCommitIndex: e.Index}})
}

// replaying reports whether this node has yet to apply entries that its persisted approval covers, as after a start.
func (f *fence) replaying() bool {
	p := f.c.Promise()
	return f.c.now().Height < p.Height && f.logs.GetLog(p.Index, new(raft.Log)) == nil &&
		(f.c.raft.CommitIndex() < p.Index || f.c.stillApplying())
}

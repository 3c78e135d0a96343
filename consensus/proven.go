package consensus

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// A state taken over from another member is *unproven*: headers show what
// commands did, only a root shows what they left alone, and a lying leader can
// make up headers too. While it is unproven this node approves nothing, hands out
// no certificate and so signs nothing (spec: consensus R6).
//
// It is proved when f+1 other members have told or approved a head of this node's chain
// that covers a root which this node folded itself, above the height taken over: one of
// them is honest. Order the honest members that ever tell or approve such a head by when
// they do. The first of them had nobody honest before it, so it was not unproven: it
// replayed, and the root is true. Equal roots are equal states.
//
// What is told counts, since nobody approves before Q members told: else all would wait
// for each other. This node's own word must not come first, however much it equals its own
// root: if as many honest members as the traitors need for a quorum were given
// the same false state, their approvals would be equal, and would certify it.

// unprovenState is the height of the state that was taken over, or of a checkpoint
// that is not reached yet, or 0.
func (c *Consensus) unprovenState() uint64 {
	if c.cfg.off.unproven {
		return 0
	}
	return max(c.unproven.Load(), c.ahead())
}

// Vouched reports that no state taken over waits for its proof and that no checkpoint is
// ahead. Where it does not, what App holds may be false, and a true state may come in its
// place: nothing that lasts is to be done by it.
func (c *Consensus) Vouched() bool { return c.unprovenState() == 0 }

// prove is told, under the pool's lock, that f+1 others hold this node's chain above a
// root that it folded itself after taking over the state at height u.
func (p *pool) prove(u uint64, c *Consensus) {
	if !c.unproven.CompareAndSwap(u, 0) {
		return // another was taken over since
	}
	c.log.Info("the snapshot received from another member is now verified", "height", u)
	p.signal()
	// The snapshot on disk says unproven until another takes its place. Were the power lost
	// at all of too many such nodes first, nobody would be left to vouch for anybody.
	c.spawn(func() {
		if err := c.raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
			c.log.Warn("cannot take a snapshot of the verified state yet", "reason", err)
		}
	})
}

var errEpochs = errors.New("the epochs lack valid activation certificates")

// trustEpochs checks the epochs of another member's state: from the genesis
// members, each next one by a certificate of the one before, of a head on the
// chain that the state claims (spec: consensus R6, R7). Else a false state could
// bring the very members who vouch for it. Of a flip whose head nobody has any more the
// certificate in the cutoff says so.
func (c *Consensus) trustEpochs(b Body, cut *cutoff, head func(height uint64) (ledger.Hash, error)) error {
	epochs, flips := b.Epochs()
	if len(epochs) == 0 || len(flips) != len(epochs)-1 || epochs[0].MembersHash() != c.genesis.MembersHash() {
		return fmt.Errorf("%w: %d epochs, %d certificates", errEpochs, len(epochs), len(flips))
	}
	unseen := 0
	for i, f := range flips {
		was, next := epochs[i], epochs[i+1]
		if err := f.Verify(c.cfg.Cluster, was); err != nil {
			return fmt.Errorf("%w: %w", errEpochs, err)
		}
		if next.Number <= was.Number || f.Approval.Members != next.MembersHash() {
			return fmt.Errorf("%w: epoch %d is not the one certified at height %d", errEpochs, next.Number, f.Approval.Height)
		}
		switch h, err := head(f.Approval.Height); {
		case errors.Is(err, ErrNotKept) && unseen == i:
			unseen++
		case err != nil || h != f.Approval.Head:
			return fmt.Errorf("%w: epoch %d was certified in another history (%v)", errEpochs, next.Number, err)
		}
	}
	// Whatever this node applied is on the chain, so the epoch in force here is one of these.
	here := c.now()
	own := slices.IndexFunc(epochs, func(e ledger.Epoch) bool { return e.Number == here.Epoch.Number && e.MembersHash() == here.members })
	if own < 0 || cut == nil && own < unseen {
		return fmt.Errorf("%w: epoch %d differs from this node's record of it", errEpochs, here.Epoch.Number)
	}
	if cut == nil {
		return nil
	}
	if err := cut.stands(c.cfg.Cluster, epochs, unseen, head); err != nil {
		return err
	}
	return c.passed(here.Height, cut, epochs)
}

// headIn returns the head at a height of the chain that a snapshot brings: own up
// to the applied height, its headers, which lie in a file from a height on, above.
func (c *Consensus) headIn(own uint64, s streamHead, from uint64, headers io.ReaderAt) func(uint64) (ledger.Hash, error) {
	start, head := s.start()
	return func(height uint64) (ledger.Hash, error) {
		switch {
		case height == start:
			return head, nil
		case height <= own:
			return c.chain.headAt(height)
		case height < start:
			return ledger.Hash{}, fmt.Errorf("header %d: %w", height, ErrNotKept)
		}
		var b [recordSize]byte
		if _, err := headers.ReadAt(b[:], int64((height-from)*recordSize)); err != nil {
			return ledger.Hash{}, fmt.Errorf("header %d: %w", height, err)
		}
		return decodeHeader(b[:]).Head(), nil
	}
}

package consensus

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// Another member's snapshot replaces this node's log, so it is the request that needs the most
// care. The fence checks the request and downloads the stream, the sink checks the contents, and
// other members corroborate its position.

// maxSnapshot leaves as much room for the headers as for the state.
const maxSnapshot = 2 * maxBody

// smallSnapshot is a size that the slowest supported link carries in a few seconds.
const smallSnapshot = 4 << 20

var (
	errLongerLog = errors.New("this node's log reaches beyond the snapshot")
	errUnneeded  = errors.New("this node does not need the snapshot")
	errApplying  = errors.New("this node is still applying its own log")
	errPremature = errors.New("this node is not far enough behind to need a snapshot")
)

// install handles an InstallSnapshotRequest. It sees each twice, before and after the download.
func (f *fence) install(rpc raft.RPC, cmd *raft.InstallSnapshotRequest) {
	d, complete := rpc.Reader.(downloaded)
	if complete && f.lastIndex() != d.ownIndex {
		f.refuse(rpc, errOvertaken)
		return
	}
	if !complete && cmd.Term < f.c.raft.CurrentTerm() {
		go f.decline(rpc, cmd) // Close, which ends the stream, does not wait for it
		return
	}
	// A leader that missed the answer sends the same snapshot again, which is no conflict.
	if index, term := f.c.snaps.newest(); index != cmd.LastLogIndex || term != cmd.LastLogTerm {
		f.c.sentFrom(cmd.LastLogIndex)
	}
	var own raft.Log
	if f.logs.GetLog(cmd.LastLogIndex, &own) == nil && own.Term == cmd.LastLogTerm || cmd.LastLogIndex <= f.c.now().index {
		go f.decline(rpc, cmd)
		return
	}
	err := f.inspectSnapshot(cmd)
	if cmd.LastLogIndex < f.lastIndex() {
		// Raft would delete the log, keep its last index in memory, and panic on the missing entries.
		err = errLongerLog
		f.c.disagrees()
	}
	if err == nil && f.premature(cmd) {
		err = errPremature
	}
	if err != nil {
		f.refuse(rpc, err)
		return
	}
	if !complete {
		go f.download(rpc, cmd)
		return
	}
	if term := f.c.raft.CurrentTerm(); cmd.Term < term || !f.terms.follows(d.from, cmd.Term) || f.c.shuns(d.from) {
		// Raft would ignore a request of an earlier term, and follow the member that a request names.
		anonymous := *cmd
		anonymous.RPCHeader, anonymous.Leader, anonymous.Term = bareHeader, nil, max(term, cmd.Term)
		cmd, rpc.Command = &anonymous, &anonymous
	}
	f.installsFrom.Store(d.from)
	if f.c.disputed.Load() {
		f.replay(cmd.RPCHeader, cmd.Term)
	}
	f.pass(rpc)
}

// decline answers a snapshot that this node does not need. Reading a large one to its end would
// hold up the sender's log, so it is refused, and the sender then asks where this node's log ends.
// Earlier releases send it again instead, until it is accepted.
func (f *fence) decline(rpc raft.RPC, cmd *raft.InstallSnapshotRequest) {
	if _, complete := rpc.Reader.(downloaded); !complete && cmd.Size > smallSnapshot {
		from, _ := memberOf(raft.ServerID(cmd.ID)) // checked by admit
		if last, _ := f.declined.Swap(from, cmd.LastLogIndex); last != cmd.LastLogIndex {
			f.refuse(rpc, errUnneeded)
			return
		}
	}
	f.hold(rpc)
}

// offer is the first attempt to send a snapshot to a node that is only a little behind.
type offer struct {
	lastIndex uint64
	since     time.Time
}

// insistFor is longer than members need to reject a leader that withholds entries from them.
const insistFor = time.Minute

// premature reports whether a leader should still have the entries that this node lacks. A received state must be
// proven by f+1 members that computed it, so a leader that could give snapshots to everybody would leave nobody to
// prove them. An honest leader lacks these entries only shortly after it has installed a snapshot itself, and succeeds
// by repeating its offer.
func (f *fence) premature(cmd *raft.InstallSnapshotRequest) bool {
	last := f.lastIndex()
	if cmd.LastLogIndex-last >= f.c.cfg.Settings.TrailingLogs/2 || f.c.nothingToLose() {
		return false
	}
	if f.offered.lastIndex != last { // not by term: honest leaders hand over while a needed follower stalls them
		f.offered = offer{last, time.Now()}
	}
	return time.Since(f.offered.since) < insistFor
}

// nothingToLose reports whether this node is new, or has lost the log that its persisted approval covers.
func (c *Consensus) nothingToLose() bool {
	promise := c.Promise()
	return promise.Height == 0 || c.fence.lastIndex() < promise.Index
}

// stillApplying reports whether committed commands wait to be applied. A snapshot is compared
// with the applied history, which must not change between that and its restoration.
func (c *Consensus) stillApplying() bool {
	if c.raft == nil {
		return false
	}
	for i := c.raft.CommitIndex(); i > c.now().index; i-- {
		var e raft.Log
		if c.fence.logs.GetLog(i, &e) != nil {
			break
		}
		if e.Type == raft.LogCommand {
			return true
		}
	}
	return false
}

// keepsVoters checks a snapshot's configuration as an entry's is checked: a member that votes
// here keeps its vote, unless it has lost its seat since.
func (c *Consensus) keepsVoters(encoded []byte, epochs []ledger.Epoch) error {
	conf, err := decodeConfiguration(encoded)
	if err != nil {
		return err
	}
	voting, since := voters(conf), c.now().Epoch.Number
	for m := range voters(c.raft.GetConfiguration().Configuration()) {
		// After a start, the applied epoch may be one from before the member joined.
		joined := max(slices.IndexFunc(epochs, func(e ledger.Epoch) bool { return e.Has(m) }), 0)
		if !voting[m] && !slices.ContainsFunc(epochs[joined:], func(e ledger.Epoch) bool { return e.Number >= since && !e.Has(m) }) {
			return fmt.Errorf("%w: member %s would lose its vote", errVoters, m)
		}
	}
	return nil
}

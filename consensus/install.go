package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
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

var (
	errDownloading    = errors.New("a snapshot from this member is already being downloaded")
	errLongerLog      = errors.New("this node's log reaches beyond the snapshot")
	errApplying       = errors.New("this node is still applying its own log")
	errPremature      = errors.New("this node is not far enough behind to need a snapshot")
	errUncorroborated = errors.New("too few other members have a log that reaches the snapshot")
)

// downloaded is the stream of a snapshot that has arrived in full.
type downloaded struct{ *os.File }

// install handles an InstallSnapshotRequest. It sees each twice, before and after the download.
func (f *fence) install(rpc raft.RPC, cmd *raft.InstallSnapshotRequest) {
	if cmd.Term < f.c.raft.CurrentTerm() {
		go f.hold(rpc) // Close, which ends the stream, does not wait for it
		return
	}
	// A leader that missed the answer sends the same snapshot again, which is no conflict.
	if index, term := f.c.snaps.newest(); index != cmd.LastLogIndex || term != cmd.LastLogTerm {
		f.c.sentFrom(cmd.LastLogIndex)
	}
	var own raft.Log
	if f.logs.GetLog(cmd.LastLogIndex, &own) == nil && own.Term == cmd.LastLogTerm || cmd.LastLogIndex <= f.c.now().index {
		go f.hold(rpc)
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
	if _, ok := rpc.Reader.(downloaded); !ok {
		go f.download(rpc, cmd)
		return
	}
	if f.c.disputed.Load() {
		f.replay(cmd.RPCHeader, cmd.Term)
	}
	f.pass(rpc)
}

// offer is the first attempt to send a snapshot to a node that is only a little behind.
type offer struct {
	lastIndex uint64
	since     time.Time
}

// insistFor is longer than members need to shun a leader that keeps entries from them.
const insistFor = time.Minute

// premature reports whether a leader should still have the entries that this node lacks. A state
// that is taken over needs f+1 members who computed it, so a leader that could give snapshots to
// everybody would leave nobody to prove them. An honest leader lacks these entries only shortly
// after it took over a snapshot itself, and succeeds by insisting.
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

// nothingToLose reports whether this node is new, or has lost the log that it promised on.
func (c *Consensus) nothingToLose() bool {
	promise := c.Promise()
	return promise.Height == 0 || c.fence.lastIndex() < promise.Index
}

// download copies the stream to a file before raft gets the request. Raft reads a snapshot in its
// main loop, where a slow sender would keep it from doing anything else.
func (f *fence) download(rpc raft.RPC, cmd *raft.InstallSnapshotRequest) {
	from, _ := memberOf(raft.ServerID(cmd.ID)) // checked by admit
	if _, busy := f.downloads.LoadOrStore(from, true); busy {
		f.refuse(rpc, errDownloading)
		return
	}
	answer := make(chan raft.RPCResponse, 1)
	err := f.withFile(from, cmd, rpc.Reader, func(file *os.File) error {
		select {
		case f.again <- raft.RPC{Command: cmd, Reader: downloaded{file}, RespChan: answer}:
		case <-f.done:
			return ErrClosed
		}
		select {
		case r := <-answer:
			answer <- r
			return nil
		case <-f.done:
			return ErrClosed
		}
	})
	f.downloads.Delete(from)
	if err != nil {
		f.refuse(rpc, fmt.Errorf("download snapshot: %w", err))
		return
	}
	rpc.RespChan <- <-answer
}

// withFile calls use with a file that holds the stream. The download ends early if the sender
// no longer leads or the disk is nearly full.
func (f *fence) withFile(from ledger.MemberID, cmd *raft.InstallSnapshotRequest, r io.Reader, use func(*os.File) error) error {
	file, err := os.CreateTemp(f.c.snaps.dir, "download-*.tmp")
	if err != nil {
		return err
	}
	defer file.Close()
	if err := os.Remove(file.Name()); err != nil { // it lives as long as it is open
		return err
	}
	for left := cmd.Size; left > 0; left -= min(left, downloadStep) {
		if !f.terms.follows(from, cmd.Term) || f.c.shuns(from) {
			return errNotLeader
		}
		if err := f.c.roomForSnapshot(); err != nil {
			return err
		}
		if _, err := io.CopyN(file, r, min(left, downloadStep)); err != nil {
			return err
		}
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	return use(file)
}

const downloadStep = 256 << 10

// roomForSnapshot keeps another member's snapshot from filling the disk, which would end the node.
func (c *Consensus) roomForSnapshot() error {
	if c.cfg.Room == nil {
		return nil
	}
	if o, ok := errors.AsType[*Overload](c.cfg.Room(false)); ok && o.Limit == LimitDisk {
		return o
	}
	return nil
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

// question asks a member whether a position, and a configuration if one is given, agree with its own log.
type question struct {
	At            position `cbor:"1,keyasint"`
	Configuration []byte   `cbor:"2,keyasint,omitempty"` // in raft's encoding
}

// corroborate asks the members of the snapshot's epoch about its position and its configuration,
// which no head covers.
// Besides the leader, f of them must have a log that reaches it and does not contradict it. One of
// these is honest, and keeps the history even if the snapshot turns out to be false.
//
// A node that has nothing to lose does not ask: it may not be able to reach the members yet.
func (c *Consensus) corroborate(q question, e ledger.Epoch) error {
	if e.F == 0 || !e.Has(c.cfg.Self) || c.nothingToLose() {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, transportTimeout)
	defer cancel()
	leader, _ := c.Leader()
	answers, asked := make(chan bool, e.N()), 0
	for _, m := range e.Members {
		if m.ID != c.cfg.Self && m.ID != leader && c.spawn(func() {
			index, err := c.askPosition(ctx, m.ID, ledger.Marshal(q))
			answers <- err == nil && index >= q.At.Index
		}) {
			asked++
		}
	}
	for agreed := 0; asked > 0; asked-- {
		if <-answers {
			if agreed++; agreed == e.F {
				return nil
			}
		}
	}
	return fmt.Errorf("%w at index %d", errUncorroborated, q.At.Index)
}

// answerPosition answers opPosition. Without a body it asks for the applied index. With one it
// asks for corroboration; earlier releases ignore the body and answer with the applied index.
func (c *Consensus) answerPosition(body []byte) (index uint64, err error) {
	if len(body) == 0 {
		return c.now().index, nil
	}
	var q question
	if err := ledger.Unmarshal(body, &q); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	if c.unproven.Load() != 0 || c.locate(q.At) == offHistory || q.Configuration != nil && !c.knowsServers(q.Configuration) {
		return 0, nil
	}
	return c.fence.lastIndex(), nil
}

// knowsServers reports whether every server of a configuration is in this node's own, now or in a
// kept snapshot, and has a vote only if it has one there. A leader with other servers could lack a
// majority, and its followers would refuse the configurations that remove them one at a time.
func (c *Consensus) knowsServers(encoded []byte) bool {
	conf, err := decodeConfiguration(encoded)
	known := slices.Clone(c.raft.GetConfiguration().Configuration().Servers)
	kept, _ := c.snaps.List() // it reads no file
	for _, meta := range kept {
		known = append(known, meta.Configuration.Servers...)
	}
	return err == nil && !slices.ContainsFunc(conf.Servers, func(s raft.Server) bool {
		return !slices.ContainsFunc(known, func(k raft.Server) bool {
			return k.ID == s.ID && (k.Suffrage == raft.Voter || s.Suffrage != raft.Voter)
		})
	})
}

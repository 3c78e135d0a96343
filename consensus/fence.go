package consensus

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/time/rate"

	"github.com/coffer-network/coffer/ledger"
)

// fence stands between raft and its transport and looks at each request before
// raft does: raft deletes first and asks later, believes any configuration, and
// panics on some bytes (spec: consensus §3). What comes from a shunned member is
// refused here too.
type fence struct {
	raft.Transport
	c    *Consensus
	logs raft.LogStore

	out  chan raft.RPC
	done chan struct{}
	once sync.Once
	wg   sync.WaitGroup

	opened chan struct{} // closed when raft is there
	signer signer

	terms      terms
	rejections pacer
	snapshots  pacer
	unsent     sync.Map // followers to which the last transfer of a snapshot failed, by raft.ServerID
	diverged   sync.Map // by raft.ServerID: the term, and the end of its log, at which resume failed
	warn       rate.Sometimes

	offered      offer
	downloads    downloads
	declined     sync.Map      // by ledger.MemberID: the index of its last snapshot that was not needed
	again        chan raft.RPC // the request of a download that is complete
	installsFrom atomic.Value  // ledger.MemberID: the sender of the last snapshot that raft was given
}

var (
	errTruncates     = errors.New("would remove log entries that this node has applied or approved")
	errConfiguration = errors.New("the Raft configuration does not match the ledger's members")
	errVoters        = errors.New("the Raft configuration removes voters that are members in the ledger")
	errMalformed     = errors.New("malformed entries")
	errNoVote        = errors.New("this node lost its voting record and does not take part in elections")
)

func newFence(t raft.Transport, c *Consensus, logs raft.LogStore) *fence {
	return &fence{Transport: t, c: c, logs: logs, out: make(chan raft.RPC), done: make(chan struct{}), opened: make(chan struct{}),
		terms: terms{c: c, peers: map[ledger.MemberID]*peerTerms{}}, again: make(chan raft.RPC), warn: rate.Sometimes{Interval: time.Second},
		rejections: pacer{limit: rejectionsPerSec, burst: rejectionsPerSec}, snapshots: pacer{limit: rate.Every(snapshotEvery), burst: snapshotBurst}}
}

// open lets requests through, once raft is there to be asked.
func (f *fence) open() {
	// Until it is applied again, a leader could replace what a rewind has kept for another member's promise.
	if kept := f.c.guard.kept; kept != 0 {
		f.commitOwn(kept)
	}
	close(f.opened)
	f.wg.Go(f.pump)
}

func (f *fence) Consumer() <-chan raft.RPC { return f.out }

// RequestPreVote: pre-vote keeps a returning node from unseating the leader.
func (f *fence) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	t, ok := f.Transport.(raft.WithPreVote)
	if !ok {
		return errors.New("transport without pre-vote")
	}
	if err := f.mayStand(args.LastLogIndex); err != nil {
		return err
	}
	if err := t.RequestPreVote(id, target, args, resp); err != nil {
		return err
	}
	return f.believe(id, args.Term, resp.Term)
}

// RequestVote asks nobody if this replica may not be elected.
func (f *fence) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := f.mayStand(args.LastLogIndex); err != nil {
		return err
	}
	if err := f.Transport.RequestVote(id, target, args, resp); err != nil {
		return err
	}
	return f.believe(id, args.Term, resp.Term)
}

// AppendEntries signs what it sends, and tells a follower that what the leader's configurations follow from is
// committed. Where all nodes lost power while a configuration was in some of the logs,
// raft knows of no commit and learns of one when a majority has the new leader's
// entries; those without the configuration refuse it until they have applied its reason.
//
// Why not raft's RestoreCommittedLogs: in v1.8.0 it applies in NewRaft, before anything
// takes from the queue of 128 batches, and then passes over the configurations among
// what it applied.
func (f *fence) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	// A heartbeat names no entry: with a commit it would lose raft's short cut.
	if reasons := f.c.guard.reasons.Load(); args.PrevLogEntry > 0 && reasons > args.LeaderCommitIndex {
		told := *args
		told.LeaderCommitIndex = reasons
		args = &told
	}
	if heartbeat(args) { // raft ignores the term in the response
		return f.Transport.AppendEntries(id, target, args, resp)
	}
	if err := f.mayHave(id); err != nil {
		return err
	}
	if err := f.sendEntries(id, target, args, resp); err != nil || resp.Success || resp.Term > args.Term {
		return err
	}
	return f.resume(id, target, args, resp)
}

func (f *fence) sendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	args, err := f.signed(args)
	if err != nil {
		return err
	}
	for part, last := range parts(args) {
		if err := f.Transport.AppendEntries(id, target, part, resp); err != nil {
			return err
		}
		if err := f.believe(id, args.Term, resp.Term); err != nil {
			return err
		}
		if !resp.Success && resp.Term <= args.Term {
			return f.pace(&f.rejections, id)
		}
		if last || resp.Term > args.Term {
			return nil
		}
		*resp = raft.AppendEntriesResponse{}
	}
	return nil
}

func heartbeat(cmd *raft.AppendEntriesRequest) bool {
	return cmd.PrevLogEntry == 0 && len(cmd.Entries) == 0
}

// maxRequest bytes of entries go in one request: raft gives each five seconds, however much it
// carries, and would send a batch that a slow link does not bring in that time again for ever.
const maxRequest = 1 << 20

// parts are requests that together bring what args does; last is true for the last.
func parts(args *raft.AppendEntriesRequest) iter.Seq2[*raft.AppendEntriesRequest, bool] {
	return func(yield func(_ *raft.AppendEntriesRequest, last bool) bool) {
		rest := *args
		for {
			n, size := 0, 0
			for n < len(rest.Entries) && (n == 0 || size+len(rest.Entries[n].Data) <= maxRequest) {
				size += len(rest.Entries[n].Data)
				n++
			}
			if n == len(rest.Entries) {
				yield(&rest, true)
				return
			}
			part := first(&rest, n)
			if !yield(part, false) {
				return
			}
			last := part.Entries[n-1]
			next := rest
			next.PrevLogEntry, next.PrevLogTerm, next.Entries = last.Index, last.Term, rest.Entries[n:]
			rest = next
		}
	}
}

// InstallSnapshot sends one to whose program can read it.
func (f *fence) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := f.mayHave(id); err != nil {
		return err
	}
	if _, failed := f.unsent.Load(id); failed {
		return f.reprobe(id, target, args, resp)
	}
	if err := f.pace(&f.snapshots, id); err != nil {
		return err
	}
	f.c.guard.behind.sends(id, args.LastLogIndex, args.Size)
	if err := f.Transport.InstallSnapshot(id, target, args, resp, data); err != nil {
		f.unsent.Store(id, true)
		return err
	}
	return f.believe(id, args.Term, resp.Term)
}

func (f *fence) mayVote() bool {
	return !f.c.guard.again.Load() && (f.c.cfg.MayVote == nil || f.c.cfg.MayVote())
}

// Close ends the pump, then the transport below.
func (f *fence) Close() (err error) {
	f.once.Do(func() {
		close(f.done)
		f.wg.Wait()
		if t, ok := f.Transport.(raft.WithClose); ok {
			err = t.Close()
		}
	})
	return err
}

func (f *fence) pump() {
	for {
		select {
		case rpc := <-f.Transport.Consumer():
			f.handle(rpc)
		case rpc := <-f.again:
			f.awaitRaft()
			f.install(rpc, rpc.Command.(*raft.InstallSnapshotRequest))
		case <-f.done:
			return
		}
	}
}

func (f *fence) handle(rpc raft.RPC) {
	if f.c.cfg.off.fence {
		f.pass(rpc)
		return
	}
	if !f.admit(rpc) {
		return
	}
	switch cmd := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		cmd, err := f.vouched(cmd)
		if err != nil {
			f.refuse(rpc, err)
			return
		}
		if len(cmd.Entries) > 0 {
			f.awaitRaft()
		}
		if cmd.Term < f.c.raft.CurrentTerm() {
			break // raft answers with its term
		}
		if cmd.LeaderCommitIndex > 0 {
			f.c.ordered.Store(cmd.LeaderCommitIndex)
		}
		if !heartbeat(cmd) {
			f.c.sentFrom(cmd.PrevLogEntry + 1)
		}
		cmd = f.skipHeld(cmd)
		rpc.Command = first(cmd, len(cmd.Entries))
		if snapshot, _ := f.c.snaps.newest(); snapshot > 0 && cmd.PrevLogEntry == 0 && len(cmd.Entries) > 0 && f.logs.GetLog(1, new(raft.Log)) != nil {
			// Raft would begin an empty log at 1, and the next entry behind the snapshot would not fit.
			rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: bareHeader, Term: f.c.raft.CurrentTerm(), LastLog: f.lastIndex()}, nil)
			return
		}
		if f.cannotJoin(cmd) {
			f.c.disagrees()
		}
		upTo, err := f.inspect(cmd)
		if err == nil {
			break
		}
		if errors.Is(err, errTruncates) {
			f.c.disagrees()
			f.replay(cmd.RPCHeader, cmd.Term) // the leader learns of the conflict from the position that this node tells
		}
		// The entries before the bad one may bring what makes it good, a member's
		// admission for instance. Where there are none, that they are committed may be
		// what this node has not heard: the leader tells it with the next entries, and
		// these are the bad one, as often as it is sent.
		good := first(cmd, upTo)
		judged := errors.Is(err, errConfiguration) || errors.Is(err, errVoters)
		if upTo > 0 || judged && good.LeaderCommitIndex > f.c.raft.CommitIndex() {
			answer := make(chan raft.RPCResponse, 1)
			if f.pass(raft.RPC{Command: good, RespChan: answer}) {
				select {
				case <-answer:
				case <-f.done:
				}
			}
		}
		if last, ok := f.missesPrevious(cmd); ok && judged {
			// The leader begins too late: told so, as raft would, it sends the entries
			// that come before and may say why. An error would have it try the same again.
			rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
				Term: f.c.raft.CurrentTerm(), LastLog: last, NoRetryBackoff: true}, nil)
			return
		}
		f.refuse(rpc, err)
		return
	case *raft.InstallSnapshotRequest:
		f.awaitRaft()
		f.install(rpc, cmd)
		return
	case *raft.RequestPreVoteRequest:
		// A candidate can learn of a leader and remain a candidate. Raft then never forgets that
		// leader, and refuses every vote because of it.
		if _, led := f.c.Leader(); led && f.c.raft.State() == raft.Candidate {
			f.commitOwn(0)
		}
		shown := *cmd
		shown.ID = f.candidateID(cmd.ID)
		rpc.Command = &shown
	case *raft.RequestVoteRequest:
		shown := *cmd
		shown.ID = f.candidateID(cmd.ID)
		rpc.Command = &shown
	}
	f.pass(rpc)
}

// SetHeartbeatHandler puts the fence before raft's short cut for heartbeats.
func (f *fence) SetHeartbeatHandler(handle func(raft.RPC)) {
	f.Transport.SetHeartbeatHandler(func(rpc raft.RPC) {
		select {
		case <-f.opened:
		case <-f.done:
			return
		}
		switch cmd, ok := rpc.Command.(*raft.AppendEntriesRequest); {
		case !f.admit(rpc):
		case ok && cmd.Term <= f.c.raft.CurrentTerm() && f.c.raft.State() == raft.Follower:
			handle(rpc)
		default: // the short cut would change term and state concurrently with raft's main loop
			f.pass(rpc)
		}
	})
}

func (f *fence) pass(rpc raft.RPC) bool {
	select {
	case f.out <- rpc:
		return true
	case <-f.done:
		return false
	}
}

// awaitRaft returns when raft has finished the requests that were passed before, so that the next
// is compared with the log that it will meet. Raft takes one at a time, and rejects an empty one.
func (f *fence) awaitRaft() { f.pass(raft.RPC{RespChan: make(chan raft.RPCResponse, 1)}) }

// inspect returns how many of the entries raft may see, if not all.
func (f *fence) inspect(cmd *raft.AppendEntriesRequest) (upTo int, err error) {
	// Raft never goes back below its commit index, and would skip the entries that replace these.
	protected := max(f.c.protected(), f.c.raft.CommitIndex())
	var conf *raft.Configuration // by the last new entry that said so
	for i, e := range cmd.Entries {
		var own raft.Log
		err := f.logs.GetLog(e.Index, &own)
		if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
			return i, err
		}
		if err == nil && own.Term != e.Term && e.Index <= protected {
			return 0, fmt.Errorf("entry %d: %w", e.Index, errTruncates)
		}
		// Raft skips an entry whose index and term it holds, unless it has replaced an earlier one.
		// Such an entry must be checked if its contents differ, and nothing may be based on it.
		held := err == nil && own.Term == e.Term
		switch e.Type {
		case raft.LogCommand, raft.LogNoop, raft.LogBarrier:
		case raft.LogConfiguration:
			if held && own.Type == e.Type && bytes.Equal(own.Data, e.Data) {
				continue
			}
			if f.replaying() { // its ledger may name the members of long ago
				f.replay(cmd.RPCHeader, cmd.Term)
				return i, fmt.Errorf("entry %d: %w: %w", e.Index, errConfiguration, errApplying)
			}
			next, err := f.configured(e, conf)
			if err != nil {
				return i, fmt.Errorf("entry %d: %w", e.Index, err)
			}
			if !held {
				conf = next
			}
		default: // raft panics on types it does not know
			return i, errMalformed
		}
	}
	return len(cmd.Entries), nil
}

// first is cmd with its first n entries, and with no later entry committed: the library
// commits as far as its log goes, and what lies behind these entries may be another
// leader's (Raft, figure 2, AppendEntries 5: the index of the last new entry).
func first(cmd *raft.AppendEntriesRequest, n int) *raft.AppendEntriesRequest {
	out := *cmd
	out.Entries = cmd.Entries[:n]
	out.LeaderCommitIndex = min(cmd.LeaderCommitIndex, cmd.PrevLogEntry+uint64(n))
	return &out
}

// skipHeld leaves out the first entries that this node's log holds, where the one
// before them is compacted: raft compares with that one alone. It would refuse for
// ever what a leader sends again after a refusal, had the entries before the refused
// one come right behind a snapshot. That indexes and terms are the same says
// that what lies before is, as everywhere in raft.
func (f *fence) skipHeld(cmd *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	last, err := f.logs.LastIndex()
	var own raft.Log
	if err != nil || cmd.PrevLogEntry == 0 || cmd.PrevLogEntry >= last || !errors.Is(f.logs.GetLog(cmd.PrevLogEntry, &own), raft.ErrLogNotFound) {
		return cmd
	}
	out := *cmd
	for len(out.Entries) > 0 {
		e := out.Entries[0]
		if e == nil || e.Index != out.PrevLogEntry+1 || f.logs.GetLog(e.Index, &own) != nil || own.Term != e.Term {
			break
		}
		out.PrevLogEntry, out.PrevLogTerm, out.Entries = e.Index, e.Term, out.Entries[1:]
	}
	return &out
}

// cannotJoin reports whether the entries would replace a log that begins right behind the snapshot.
// Raft finds no entry to compare before them and rejects them for ever, so only a rewind helps.
func (f *fence) cannotJoin(cmd *raft.AppendEntriesRequest) bool {
	snapshot, _ := f.c.snaps.newest()
	return snapshot > 0 && cmd.PrevLogEntry == snapshot && len(cmd.Entries) > 0 && f.lastIndex() > snapshot &&
		f.logs.GetLog(snapshot, new(raft.Log)) != nil
}

// missesPrevious reports whether the entry before those of a request is not in this
// node's log, and where that ends.
func (f *fence) missesPrevious(cmd *raft.AppendEntriesRequest) (last uint64, misses bool) {
	last = f.lastIndex()
	return last, cmd.PrevLogEntry > last
}

// lastIndex is where this node's log or its newest snapshot ends.
func (f *fence) lastIndex() uint64 {
	last, _ := f.logs.LastIndex() // the stores keep it in memory
	snapshot, _ := f.c.snaps.newest()
	return max(last, snapshot)
}

// hold answers a snapshot up to where this node has applied the log already: it reads
// the stream to its end, as raft does, says that it has it, and takes nothing of it.
//
// Why not a refusal: a leader whose last answer was lost, for the node died in between,
// sends the same snapshot again, and would until it takes another.
func (f *fence) hold(rpc raft.RPC) {
	_, err := io.Copy(io.Discard, rpc.Reader)
	rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
		Term: f.c.raft.CurrentTerm(), Success: err == nil}, err)
}

func (f *fence) inspectSnapshot(cmd *raft.InstallSnapshotRequest) error {
	// Whom it may name, only the state that it brings can say: the sink asks.
	conf, err := decodeConfiguration(cmd.Configuration)
	if err != nil {
		return err
	}
	return wellFormed(conf, f.c.cfg.Address)
}

// before is the configuration that the entry at index follows. What an entry that
// another leader takes back has said does not count.
func (f *fence) before(index uint64) (raft.Configuration, error) {
	last, err := f.logs.LastIndex()
	if err != nil || index > last {
		return f.c.raft.GetConfiguration().Configuration(), err
	}
	first, err := f.logs.FirstIndex()
	if err != nil {
		return raft.Configuration{}, err
	}
	for i := index - 1; i >= max(first, 1); i-- {
		var l raft.Log
		if err := f.logs.GetLog(i, &l); err != nil {
			return raft.Configuration{}, err
		}
		if l.Type == raft.LogConfiguration {
			return decodeConfiguration(l.Data)
		}
	}
	return f.c.snaps.configuration()
}

// configured checks a configuration entry that comes after base, or after what this
// node's log says if base is nil, and returns what it makes of it.
func (f *fence) configured(e *raft.Log, base *raft.Configuration) (*raft.Configuration, error) {
	next, err := decodeConfiguration(e.Data)
	if err != nil {
		return nil, err
	}
	if base == nil {
		conf, err := f.before(e.Index)
		if err != nil {
			return nil, err
		}
		base = &conf
	}
	return &next, f.c.now().allows(*base, next, f.c.cfg.Address)
}

func voters(conf raft.Configuration) map[ledger.MemberID]bool {
	ms := map[ledger.MemberID]bool{}
	for _, s := range conf.Servers {
		if m, err := memberOf(s.ID); err == nil && s.Suffrage == raft.Voter {
			ms[m] = true
		}
	}
	return ms
}

// memberOf reads a ServerID: the member in hex, "-", its incarnation.
func memberOf(id raft.ServerID) (m ledger.MemberID, err error) {
	// One spelling for each member: under a second one it would have two votes.
	text, ok := strings.CutSuffix(string(id), "-0")
	b, err := hex.DecodeString(text)
	if !ok || err != nil || len(b) != len(m) || text != strings.ToLower(text) {
		return m, fmt.Errorf("server %.80q is not a member id", id)
	}
	copy(m[:], b)
	return m, nil
}

// protected is the raft index up to which this node's log may not be rewritten.
func (c *Consensus) protected() uint64 { return max(c.now().index, c.Promise().Index, 1) }

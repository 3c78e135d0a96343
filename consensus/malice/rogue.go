package malice

import (
	"bytes"
	"io"
	"math"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Rogue is the transport of a member that does not lead and sends requests of its own making, or
// forges its responses. The raft instance above it stays honest and stores nothing of this.
type Rogue struct {
	Liar
	id      raft.ServerID
	store   Store
	forged  atomic.Pointer[func()] // called after each forged response; nil if responses are honest
	answers atomic.Uint64

	out  chan raft.RPC
	done chan struct{}
	once sync.Once
}

// Store is raft's log, term and vote.
type Store interface {
	raft.LogStore
	raft.StableStore
}

// Over returns raft's usual transport over streams.
func Over(streams raft.StreamLayer) raft.Transport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: streams, MaxPool: 3, Timeout: rpcTime, MsgpackUseNewTimeFormat: true})
}

// NewRogue wraps the transport of the server id, whose raft instance uses store. sign puts that
// member's signature into an entry.
func NewRogue(t raft.Transport, id string, store Store, sign func(term uint64, e *Entry)) *Rogue {
	r := &Rogue{Liar: Liar{Transport: t, Sign: sign}, id: raft.ServerID(id), store: store, out: make(chan raft.RPC), done: make(chan struct{})}
	go r.consume()
	return r
}

// BoundaryTerms are the terms that a Rogue sends, the most harmful first.
func BoundaryTerms(current uint64) []uint64 {
	return []uint64{math.MaxUint64, math.MaxUint64 - 1, 1 << 63, math.MaxInt64, current + 1<<32, current - 1, 1, 0}
}

func (r *Rogue) term() uint64 {
	term, _ := r.store.GetUint64([]byte("CurrentTerm")) // raft's own name; a new store has none
	return term
}

func (r *Rogue) header() raft.RPCHeader { return header(r.id, r.LocalAddr()) }

// SendBoundaryTerms sends every kind of request that has a term, with each of BoundaryTerms.
// Refusals are expected, so errors are dropped here and below.
func (r *Rogue) SendBoundaryTerms(to string) {
	h, at := r.header(), raft.ServerAddress(to)
	for _, term := range BoundaryTerms(r.term()) {
		_ = r.Transport.AppendEntries("", at, &raft.AppendEntriesRequest{RPCHeader: h, Term: term}, &raft.AppendEntriesResponse{})
		_ = r.RequestPreVote("", at, &raft.RequestPreVoteRequest{RPCHeader: h, Term: term, LastLogIndex: term, LastLogTerm: term}, &raft.RequestPreVoteResponse{})
		_ = r.RequestVote("", at, &raft.RequestVoteRequest{RPCHeader: h, Term: term, LastLogIndex: term, LastLogTerm: term, LeadershipTransfer: true}, &raft.RequestVoteResponse{})
		_ = r.Install(r.id, to, term, raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: term, Term: term}, bytes.NewReader(nil))
	}
}

// Usurp claims the next term with a heartbeat to each peer, which stops the leader's log from
// growing. It returns that term, and for each peer the last entry that it is thought to hold.
func (r *Rogue) Usurp(peers []string) (term uint64, last map[string]Entry) {
	term, last = r.term()+1, map[string]Entry{}
	var own Entry
	if index, err := r.store.LastIndex(); err == nil {
		_ = r.store.GetLog(index, &own) // an empty log ends at entry 0
	}
	for _, to := range peers {
		var resp raft.AppendEntriesResponse
		e := own
		if r.Transport.AppendEntries("", raft.ServerAddress(to), &raft.AppendEntriesRequest{RPCHeader: r.header(), Term: term}, &resp) == nil && resp.Success {
			if r.store.GetLog(resp.LastLog, &e) != nil { // it is ahead, most likely under the same leader
				e = Entry{Index: resp.LastLog, Term: own.Term}
			}
		}
		last[to] = e
	}
	return term, last
}

// Append sends one signed command entry that follows prev, and does not commit it.
func (r *Rogue) Append(to string, term uint64, prev Entry, data []byte) {
	e := &Entry{Index: prev.Index + 1, Term: term, Type: raft.LogCommand, Data: data}
	r.sign(term, e)
	_ = r.Transport.AppendEntries("", raft.ServerAddress(to), &raft.AppendEntriesRequest{
		RPCHeader: r.header(), Term: term, PrevLogEntry: prev.Index, PrevLogTerm: prev.Term, Entries: []*Entry{e},
	}, &raft.AppendEntriesResponse{})
}

// Commit sends one signed command entry that follows prev, and calls it committed.
func (r *Rogue) Commit(to string, term uint64, prev Entry, data []byte) {
	_ = r.Send(r.id, to, term, prev, &Entry{Index: prev.Index + 1, Term: term, Type: raft.LogCommand, Data: data})
}

// Snapshot is raft's description of a snapshot.
type Snapshot = raft.SnapshotMeta

// SendSnapshot sends a snapshot as the leader of a term.
func (r *Rogue) SendSnapshot(to string, term uint64, meta Snapshot, stream io.Reader) {
	_ = r.Install(r.id, to, term, meta, stream)
}

// ForgeResponses answers every second request with one of BoundaryTerms from now on, and calls
// forged after each. The other requests reach raft, so that the member keeps following.
func (r *Rogue) ForgeResponses(forged func()) { r.forged.Store(&forged) }

// forge reports whether it has answered the request.
func (r *Rogue) forge(rpc raft.RPC) bool {
	forged := r.forged.Load()
	if forged == nil {
		return false
	}
	n := r.answers.Add(1)
	if n%2 == 0 {
		return false
	}
	terms := BoundaryTerms(r.term())
	term := terms[n/2%uint64(len(terms))]
	switch rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: r.header(), Term: term, LastLog: term}, nil)
	case *raft.RequestPreVoteRequest:
		rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: r.header(), Term: term}, nil)
	case *raft.RequestVoteRequest:
		rpc.Respond(&raft.RequestVoteResponse{RPCHeader: r.header(), Term: term}, nil)
	case *raft.InstallSnapshotRequest:
		_, err := io.Copy(io.Discard, rpc.Reader)
		rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: r.header(), Term: term}, err)
	default:
		return false
	}
	(*forged)()
	return true
}

func (r *Rogue) consume() {
	for {
		select {
		case rpc := <-r.Transport.Consumer():
			if r.forge(rpc) {
				continue
			}
			select {
			case r.out <- rpc:
			case <-r.done:
				return
			}
		case <-r.done:
			return
		}
	}
}

// Consumer delivers the requests whose response is not forged.
func (r *Rogue) Consumer() <-chan raft.RPC { return r.out }

// SetHeartbeatHandler passes on the heartbeats whose response is not forged.
func (r *Rogue) SetHeartbeatHandler(handle func(raft.RPC)) {
	r.Transport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if !r.forge(rpc) {
			handle(rpc)
		}
	})
}

// Close closes the transport below.
func (r *Rogue) Close() error {
	r.once.Do(func() { close(r.done) })
	return r.Liar.Close()
}

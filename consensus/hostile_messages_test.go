package consensus

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// hostile makes up the messages of TestOneHostileMember. It sees the state of every other member, so most
// of a message is acceptable to its receiver, and a few fields are boundary values.
type hostile struct {
	*siege
	rand *rand.Rand
	odds int // one field in so many gets a boundary value
	net  *raft.InmemTransport

	sent []func(to *member) // earlier messages, to be repeated
	log  []string
	wg   sync.WaitGroup
}

func newHostile(s *siege, r *rand.Rand) *hostile {
	h := &hostile{siege: s, rand: r, odds: 2 + r.IntN(12)}
	if r.IntN(3) == 0 {
		s.corrupt(s.leader())
	} else {
		s.corrupt(s.follower())
	}
	_, h.net = raft.NewInmemTransport(raft.ServerAddress(address(s.faulty.id)))
	return h
}

func (h *hostile) trace() string { return strings.Join(h.log, "\n") }

func (h *hostile) note(format string, args ...any) {
	h.log = append(h.log, time.Now().Format("04:05.000 ")+fmt.Sprintf(format, args...))
}

func oneOf[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

func boundary(r *rand.Rand, v uint64) uint64 {
	return oneOf(r, 0, 1, v-1, v+1, v+2, v+1000, 1<<32, 1<<40, uint64(time.Now().UnixNano()), maxIndex, 1<<63, math.MaxUint64-1, math.MaxUint64, math.MaxUint64)
}

func (h *hostile) odd() bool { return h.rand.IntN(h.odds) == 0 }

// near usually returns v.
func (h *hostile) near(v uint64) uint64 {
	if h.odd() {
		return boundary(h.rand, v)
	}
	return v
}

// attack enables a random subset of all kinds of messages and sends them.
func (h *hostile) attack() {
	defer h.wg.Wait()
	ctx, stop := context.WithCancel(h.t.Context())
	defer stop()
	if h.rand.IntN(2) == 0 { // a member that is behind needs entries or a snapshot
		m := oneOf(h.rand, h.honest...)
		h.stop(m)
		h.sleep(oneOf(h.rand, 5*time.Second, time.Minute))
		h.start(m)
		h.note("member %d was away", m.n)
	}
	if h.rand.IntN(2) == 0 {
		h.answerFalsely(ctx)
	}
	kinds := []func(*member) func(*member){h.entries, h.entries, h.entries, h.noCommands, h.noCommands, h.heartbeat, h.vote, h.preVote, h.timeoutNow, h.snapshot, h.position, h.approval, h.complaint, h.garbage}
	h.rand.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	kinds = kinds[:2+h.rand.IntN(len(kinds)-1)]
	for range 10 + h.rand.IntN(50) {
		to := oneOf(h.rand, h.honest...)
		if len(h.sent) > 0 && h.rand.IntN(6) == 0 {
			i := h.rand.IntN(len(h.sent))
			h.note("to %d: message %d again", to.n, i)
			h.sent[i](to)
		} else {
			send := oneOf(h.rand, kinds...)(to)
			h.sent = append(h.sent, send)
			send(to)
			for _, m := range h.honest {
				if m != to && len(h.sent)%2 == 0 {
					h.note("to %d: the same", m.n)
					send(m)
				}
			}
		}
		h.sleep(oneOf(h.rand, 1, 1, time.Millisecond, 50*time.Millisecond, 500*time.Millisecond, 3*time.Second))
	}
}

// answerFalsely replaces the member's raft by a loop that gives random responses.
func (h *hostile) answerFalsely(ctx context.Context) {
	h.note("responses are false from now on")
	h.faulty.net.DisconnectAll()
	_, net := raft.NewInmemTransport(raft.ServerAddress(address(h.faulty.id)))
	h.faulty.net = net
	h.connect()
	r := rand.New(rand.NewPCG(h.rand.Uint64(), 0))
	term := func(asked uint64) uint64 {
		if r.IntN(8*h.odds) == 0 {
			return boundary(r, asked)
		}
		return asked
	}
	h.wg.Go(func() {
		for {
			select {
			case rpc := <-net.Consumer():
				yes := r.IntN(4) > 0
				switch cmd := rpc.Command.(type) {
				case *raft.AppendEntriesRequest:
					rpc.Respond(&raft.AppendEntriesResponse{Term: term(cmd.Term), LastLog: boundary(r, cmd.PrevLogEntry), Success: yes, NoRetryBackoff: true}, nil)
				case *raft.RequestVoteRequest:
					rpc.Respond(&raft.RequestVoteResponse{Term: term(cmd.Term), Granted: yes}, nil)
				case *raft.RequestPreVoteRequest:
					rpc.Respond(&raft.RequestPreVoteResponse{Term: oneOf(r, cmd.Term, boundary(r, cmd.Term)), Granted: yes}, nil)
				case *raft.InstallSnapshotRequest:
					rpc.Respond(&raft.InstallSnapshotResponse{Term: term(cmd.Term), Success: yes}, nil)
				default:
					rpc.Respond(&raft.TimeoutNowResponse{}, nil)
				}
			case <-ctx.Done():
				return
			}
		}
	})
}

func (h *hostile) header() raft.RPCHeader {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(serverID(h.faulty.id)), Addr: []byte(address(h.faulty.id))}
	if h.rand.IntN(h.odds*h.odds) == 0 {
		header.ProtocolVersion = oneOf[raft.ProtocolVersion](h.rand, -1, 0, 2, 4)
	}
	return header
}

func (h *hostile) term(to *member) uint64 { return h.near(to.term() + oneOf[uint64](h.rand, 0, 1, 1)) }

// over returns a function that sends a request over raft's transport.
func (h *hostile) over(send func(id raft.ServerID, to raft.ServerAddress) error) func(*member) {
	return func(to *member) {
		h.net.Connect(to.net.LocalAddr(), to.net)
		if err := send(serverID(to.id), to.net.LocalAddr()); err != nil {
			h.note("  %.100v", err)
		}
	}
}

func (h *hostile) appends(to *member, req *raft.AppendEntriesRequest) func(*member) {
	var es []string
	for _, e := range req.Entries[max(0, len(req.Entries)-3):] {
		es = append(es, fmt.Sprintf("%d/%d %s %.24q", e.Index, e.Term, e.Type, e.Data))
	}
	h.note("to %d: append in term %d after %d/%d, commit %d: %s", to.n, req.Term, req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex, es)
	return h.over(func(id raft.ServerID, to raft.ServerAddress) error {
		return h.net.AppendEntries(id, to, req, new(raft.AppendEntriesResponse))
	})
}

func (h *hostile) heartbeat(to *member) func(*member) {
	return h.appends(to, &raft.AppendEntriesRequest{RPCHeader: h.header(), Term: h.term(to)})
}

func (h *hostile) entries(to *member) func(*member) {
	prev := h.near(to.fence.lastIndex())
	prevTerm, _ := to.termAt(prev)
	req := &raft.AppendEntriesRequest{RPCHeader: h.header(), Term: h.term(to), PrevLogEntry: prev, PrevLogTerm: h.near(prevTerm)}
	for i := range oneOf[uint64](h.rand, 0, 1, 1, 1, 3) {
		e := &raft.Log{Index: h.near(prev + 1 + i), Term: h.near(req.Term)}
		e.Type, e.Data = h.payload(to)
		h.signsSlot(h.faulty, req.Term, e)
		req.Entries = append(req.Entries, e)
	}
	req.LeaderCommitIndex = h.near(oneOf(h.rand, 0, prev+uint64(len(req.Entries))))
	return h.appends(to, req)
}

// noCommands sends well-formed entries that move raft's index and no height, often enough for a snapshot.
func (h *hostile) noCommands(to *member) func(*member) {
	prev := to.fence.lastIndex()
	prevTerm, _ := to.termAt(prev)
	req := &raft.AppendEntriesRequest{RPCHeader: h.header(), Term: to.term() + 1, PrevLogEntry: prev, PrevLogTerm: prevTerm}
	kind, data := oneOf(h.rand, raft.LogNoop, raft.LogBarrier, raft.LogConfiguration, raft.LogConfiguration), h.servers(to)
	for i := range oneOf[uint64](h.rand, 1, 2, 70) {
		e := &raft.Log{Index: prev + 1 + i, Term: req.Term, Type: kind, Data: data}
		h.signsSlot(h.faulty, req.Term, e)
		req.Entries = append(req.Entries, e)
	}
	req.LeaderCommitIndex = oneOf(h.rand, 0, prev+uint64(len(req.Entries)))
	return h.appends(to, req)
}

func (h *hostile) payload(to *member) (raft.LogType, []byte) {
	batch := func(tx string) []byte { return ledger.Marshal([][]byte{[]byte(tx)}) }
	switch h.rand.IntN(8) {
	case 0:
		return raft.LogCommand, batch(newRulesTx(oneOf[uint64](h.rand, ledger.NewestRules+1, 99, math.MaxUint64), "refused"))
	case 1:
		return raft.LogCommand, make([]byte, oneOf(h.rand, 0, maxEntry, maxEntry+1, 1<<20, 1<<20+1))
	case 2:
		return raft.LogConfiguration, h.servers(to)
	case 3:
		return oneOf(h.rand, raft.LogNoop, raft.LogNoop, raft.LogBarrier, raft.LogAddPeerDeprecated, 255), nil
	}
	return raft.LogCommand, batch(oneOf(h.rand, "plan one", "plan other", "bad"))
}

// servers is the receiver's configuration with one change, or none.
func (h *hostile) servers(to *member) []byte {
	list := slices.Clone(to.raft.GetConfiguration().Configuration().Servers)
	self := raft.Server{ID: serverID(h.faulty.id), Address: raft.ServerAddress(address(h.faulty.id))}
	switch h.rand.IntN(7) {
	case 0:
		return []byte{0xc1}
	case 1:
		list = []raft.Server{self}
	case 2:
		for _, id := range []string{h.faulty.id.String() + "-1", h.faulty.id.String() + "-2", strings.ToUpper(string(self.ID))} {
			list = append(list, raft.Server{ID: raft.ServerID(id), Address: self.Address})
		}
	case 3:
		for i := range list {
			list[i].Suffrage = oneOf(h.rand, -1, raft.Nonvoter, raft.Staging)
		}
	case 4, 5:
		for _, m := range h.former {
			list = append(list, voter(m))
		}
	}
	return configuration(list...)
}

func (h *hostile) vote(to *member) func(*member) {
	term := h.term(to)
	req := &raft.RequestVoteRequest{RPCHeader: h.header(), Term: term, LastLogIndex: h.near(to.fence.lastIndex()), LastLogTerm: h.near(term), LeadershipTransfer: h.rand.IntN(3) > 0}
	h.note("to %d: vote in term %d for %d/%d", to.n, req.Term, req.LastLogIndex, req.LastLogTerm)
	return h.over(func(id raft.ServerID, to raft.ServerAddress) error {
		return h.net.RequestVote(id, to, req, new(raft.RequestVoteResponse))
	})
}

func (h *hostile) preVote(to *member) func(*member) {
	term := h.term(to)
	req := &raft.RequestPreVoteRequest{RPCHeader: h.header(), Term: term, LastLogIndex: h.near(to.fence.lastIndex()), LastLogTerm: h.near(term)}
	h.note("to %d: pre-vote in term %d", to.n, req.Term)
	return h.over(func(id raft.ServerID, to raft.ServerAddress) error {
		return h.net.RequestPreVote(id, to, req, new(raft.RequestPreVoteResponse))
	})
}

func (h *hostile) timeoutNow(to *member) func(*member) {
	req := &raft.TimeoutNowRequest{RPCHeader: h.header()}
	h.note("to %d: timeout now", to.n)
	return h.over(func(id raft.ServerID, to raft.ServerAddress) error {
		return h.net.TimeoutNow(id, to, req, new(raft.TimeoutNowResponse))
	})
}

// snapshot offers the newest state of any member, at its true position or another, and with
// its true contents or others.
func (h *hostile) snapshot(to *member) func(*member) {
	source := slices.MaxFunc(h.honest, func(a, b *member) int { return int(a.Height()) - int(b.Height()) })
	at := source.now()
	var state toyState
	source.app.mu.Lock()
	err := ledger.Unmarshal(ledger.Marshal(source.app.s), &state)
	source.app.mu.Unlock()
	var headers []byte
	for i := uint64(1); i <= state.Height && err == nil; i++ {
		var header ledger.Header
		header, err = source.Header(i)
		headers = encodeHeader(headers, header)
	}
	if err != nil {
		return h.heartbeat(to) // the source is in the middle of an entry
	}
	lie := oneOf(h.rand, "nothing", "the state", "a header")
	switch lie {
	case "the state":
		state.Texts = append(state.Texts, "made up")
	case "a header":
		header := ledger.Header{Height: state.Height + 1, Prev: state.Head}
		headers, state.Height, state.Head = encodeHeader(headers, header), header.Height, header.Head()
	}
	body, index := ledger.Marshal(state), h.near(at.index+oneOf[uint64](h.rand, 0, 0, 1))
	term, _ := source.termAt(at.index)
	head := streamHead{Cluster: h.id, Height: state.Height, Head: state.Head, Index: index, Length: uint64(len(body)), SHA256: sha256.Sum256(body), Rules: h.near(state.Rules)}
	stream := slices.Concat(frame(streamMagic, rulesFormat, ledger.Marshal(head)), headers, body)
	req := &raft.InstallSnapshotRequest{RPCHeader: h.header(), SnapshotVersion: raft.SnapshotVersion(h.near(1)), Term: h.term(to), LastLogIndex: index, LastLogTerm: h.near(term),
		Configuration: h.servers(to), ConfigurationIndex: h.near(1), Size: int64(h.near(uint64(len(stream))))}
	h.note("to %d: snapshot in term %d at %d/%d (true: %d/%d), false is %s", to.n, req.Term, index, req.LastLogTerm, at.index, term, lie)
	return h.over(func(id raft.ServerID, to raft.ServerAddress) error {
		return h.net.InstallSnapshot(id, to, req, new(raft.InstallSnapshotResponse), io.LimitReader(bytes.NewReader(stream), req.Size))
	})
}

// position mostly tells the receiver that this member holds what the receiver holds.
func (h *hostile) position(to *member) func(*member) {
	at := to.now()
	p, _ := to.positionOf(appliedEntry{at.index, at.Height})
	p.Height, p.Index, p.Term = h.near(p.Height), h.near(p.Index), h.near(p.Term)
	h.note("to %d: position %d/%d, height %d", to.n, p.Index, p.Term, p.Height)
	return func(to *member) { _ = to.HandleHead(h.faulty.id, ledger.Marshal(p)) }
}

func (h *hostile) approval(to *member) func(*member) {
	at := to.now()
	a, _, _ := to.approval(at.Height, at)
	a.Epoch, a.Height, a.RootHeight = h.near(a.Epoch), h.near(a.Height), h.near(a.RootHeight)
	h.note("to %d: approval of height %d", to.n, a.Height)
	return func(to *member) { _ = to.HandleApproval(h.faulty.id, signed(h.faulty.n, a)) }
}

func (h *hostile) complaint(to *member) func(*member) {
	x := Complaint{Cluster: h.id, Leader: oneOf(h.rand, h.members...).id, Term: h.term(to), Reason: oneOf(h.rand, reasons...), Millis: h.near(uint64(time.Now().UnixMilli()))}
	h.note("to %d: complaint", to.n)
	return func(to *member) {
		_ = to.HandleComplaint(h.faulty.id, ledger.Marshal(signedComplaint{x, SignComplaint(h.faulty.key, x)}))
	}
}

// garbage sends a request of any operation, and the same bytes as every kind of gossip.
func (h *hostile) garbage(to *member) func(*member) {
	p := position{Height: h.near(to.Height()), Index: h.near(to.fence.lastIndex()), Term: h.term(to)}
	body := ledger.Marshal(request{Op: uint8(h.rand.IntN(6)), Tx: oneOf(h.rand, nil, ledger.Marshal(question{p, h.servers(to)}), make([]byte, MaxCommand+1))})
	h.note("to %d: a request", to.n)
	return func(to *member) {
		ctx, cancel := context.WithTimeout(h.t.Context(), time.Second)
		defer cancel()
		to.HandleForward(ctx, h.faulty.id, body)
		for _, handle := range []func(ledger.MemberID, []byte) error{to.HandleHead, to.HandleApproval, to.HandleComplaint, to.HandleAccount} {
			_ = handle(h.faulty.id, body)
		}
	}
}

package consensus

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
)

// This file holds the checks that every raft request gets before the fence compares it with
// the node's log. docs/protocol/messages.md lists them by field.

var (
	errRequest       = errors.New("malformed raft request")
	errNotLeader     = errors.New("the sender is not this node's leader")
	errShortLog      = errors.New("the candidate's log ends before the entry that this node has approved")
	errRewindPending = errors.New("this node is waiting to rewind its log and does not stand for election")
)

// maxIndex is beyond any index that a log reaches, and so far below 2⁶⁴ that none wraps around.
const maxIndex = 1 << 62

// checkFields checks what can be said about a request by itself, and returns its sender.
func checkFields(command any) (_ ledger.MemberID, failure error) {
	defer bounded.Contain(&failure)
	cmd, ok := command.(raft.WithRPCHeader)
	if !ok {
		return ledger.MemberID{}, errRequest
	}
	header := cmd.GetRPCHeader()
	from, err := memberOf(raft.ServerID(header.ID))
	if err != nil {
		return from, err
	}
	if header.ProtocolVersion != raft.ProtocolVersionMax {
		return from, fmt.Errorf("%w: protocol version %d", errRequest, header.ProtocolVersion)
	}
	var term, logTerm, logIndex uint64
	switch cmd := cmd.(type) {
	case *raft.RequestVoteRequest:
		term, logTerm, logIndex = cmd.Term, cmd.LastLogTerm, cmd.LastLogIndex
	case *raft.RequestPreVoteRequest:
		term, logTerm, logIndex = cmd.Term, cmd.LastLogTerm, cmd.LastLogIndex
	case *raft.AppendEntriesRequest:
		term, logTerm, logIndex = cmd.Term, cmd.PrevLogTerm, cmd.PrevLogEntry
		err = checkEntries(cmd)
	case *raft.InstallSnapshotRequest:
		term, logTerm, logIndex = cmd.Term, cmd.LastLogTerm, cmd.LastLogIndex
		if cmd.SnapshotVersion != raft.SnapshotVersionMax || cmd.LastLogTerm == 0 || cmd.Size < 0 || cmd.Size > maxSnapshot ||
			cmd.ConfigurationIndex == 0 || cmd.ConfigurationIndex > cmd.LastLogIndex {
			err = fmt.Errorf("%w: a snapshot's version, term, size or configuration index is out of range", errRequest)
		}
	}
	if !possibleTerm(term) || logTerm > term || logIndex > maxIndex {
		return from, fmt.Errorf("%w: term %d with a log at term %d, index %d", errRequest, term, logTerm, logIndex)
	}
	return from, err
}

func checkEntries(cmd *raft.AppendEntriesRequest) error {
	if n := len(cmd.Entries); n > maxAppendEntries { // each costs a signature check
		return fmt.Errorf("%w: %d, at most %d", errMalformed, n, maxAppendEntries)
	}
	term := max(cmd.PrevLogTerm, 1)
	for i, e := range cmd.Entries {
		if e == nil || e.Index != cmd.PrevLogEntry+1+uint64(i) || e.Term < term || e.Term > cmd.Term {
			return errMalformed
		}
		if len(e.Data) > maxEntry {
			return fmt.Errorf("%w: entry %d has %d bytes, at most %d", errMalformed, e.Index, len(e.Data), maxEntry)
		}
		term = e.Term
	}
	return nil
}

// admit reports whether the sender may make the request now, and answers it if not.
func (f *fence) admit(rpc raft.RPC) bool {
	err := f.permitted(rpc.Command)
	if errors.Is(err, errTermOver) {
		// A higher term makes an honest leader step down. It does not adopt the term.
		switch cmd := rpc.Command.(type) {
		case *raft.AppendEntriesRequest:
			rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: bareHeader, Term: cmd.Term + 1}, nil)
			return false
		case *raft.InstallSnapshotRequest:
			rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: bareHeader, Term: cmd.Term + 1}, nil)
			return false
		}
	}
	if err != nil {
		f.refuse(rpc, err)
	}
	return err == nil
}

func (f *fence) permitted(command any) error {
	from, err := checkFields(command)
	if err != nil {
		return err
	}
	if f.c.shuns(from) {
		return errShunned
	}
	switch cmd := command.(type) {
	case *raft.AppendEntriesRequest:
		return f.mayLead(from, cmd.Term)
	case *raft.InstallSnapshotRequest:
		return f.mayLead(from, cmd.Term)
	case *raft.RequestPreVoteRequest:
		// A candidate that is behind learns the term from the answer.
		if err := f.terms.preVote(from, cmd.Term); err != nil && cmd.Term >= f.c.raft.CurrentTerm() {
			return err
		}
		return f.mayElect(cmd.LastLogIndex)
	case *raft.RequestVoteRequest:
		if err := f.mayElect(cmd.LastLogIndex); err != nil || cmd.Term <= f.c.raft.CurrentTerm() {
			return err
		}
		return f.terms.charge(from, cmd.Term, inRequest)
	case *raft.TimeoutNowRequest:
		if !f.mayVote() {
			return errNoVote
		}
		if leader, ok := f.c.Leader(); !ok || leader != from {
			return errNotLeader
		}
	}
	return nil
}

// mayLead checks a request that only the leader of the term may send.
func (f *fence) mayLead(from ledger.MemberID, term uint64) error {
	switch own := f.c.raft.CurrentTerm(); {
	case term < own:
		return nil // raft answers with its term and changes nothing
	case term == own && f.c.raft.State() == raft.Leader:
		return errNotLeader
	}
	return f.terms.claim(from, term)
}

// mayElect checks whether this node may vote for a log that ends at the index, its own included.
// Raft compares logs, which is not enough while a rewind has left this node's below its promise.
func (f *fence) mayElect(lastIndex uint64) error {
	if !f.mayVote() {
		return errNoVote
	}
	if promised := f.c.Promise().Index; lastIndex < promised && f.lastIndex() < promised {
		return errShortLog
	}
	return nil
}

// mayStand checks whether this node may ask for votes. As leader, a node that is waiting to rewind would send its false
// entries to members that have just dropped them, and those would send them back after its own rewind.
func (f *fence) mayStand(lastIndex uint64) error {
	if f.c.doubts.rewindPending.Load() {
		return errRewindPending
	}
	return f.mayElect(lastIndex)
}

// candidateID returns the ID under which raft gets to see a candidate. Raft grants no vote to a non-voter of
// its own configuration. A node that missed the promotion of a new member would therefore block every election
// in which that member has the longest log. So a non-voter is shown under a voter's ID. Raft uses the ID for
// this check only, and records its vote by the candidate's address.
//
// The ledger is not consulted, because the node may also have missed the epoch that seated the candidate. This
// is safe: an honest node stands for election only if its own log makes it a voter, the transport accepts
// requests only from members, and a faulty member can claim leadership without any votes.
func (f *fence) candidateID(id []byte) []byte {
	servers := f.c.raft.GetConfiguration().Configuration().Servers
	candidate := slices.IndexFunc(servers, func(s raft.Server) bool { return s.ID == raft.ServerID(id) })
	voter := slices.IndexFunc(servers, func(s raft.Server) bool { return s.Suffrage == raft.Voter })
	if candidate < 0 || voter < 0 || servers[candidate].Suffrage == raft.Voter {
		return id
	}
	return []byte(servers[voter].ID)
}

var bareHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}

// refuse answers a request with an error. Raft's transports read no response beside an error.
func (f *fence) refuse(rpc raft.RPC, err error) {
	if !errors.Is(err, errShunned) && !errors.Is(err, errNoVote) {
		f.warn.Do(func() {
			f.c.log.Warn("rejected a Raft request", "request", fmt.Sprintf("%T", rpc.Command), "reason", err)
		})
	}
	rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: bareHeader}, err)
}

package traitor

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/consensus/malice"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/tss"
)

// The misbehaviours of a Saboteur, named as `coffer chaos --fault` takes them.
const (
	requestTerms    = "request-terms"     // raft requests with boundary terms
	responseTerms   = "response-terms"    // raft responses with boundary terms
	oversizedEntry  = "oversized-entry"   // a raft entry that is too large for the log store
	unvotedRules    = "unvoted-rules"     // an uncommitted decision on unknown rules, without votes
	snapshotIndex   = "snapshot-index"    // a true snapshot with a false raft index
	falseJoins      = "false-joins"       // Joins for later turns, which call others out of their sessions
	wrongRecoveryID = "wrong-recovery-id" // signatures with a wrong recovery id, sent before others have the right one
)

// FalseCommit is the misbehaviour of committing an entry at one member and another at the rest.
// The one member must rewind its log, which takes longer than the time between two faults.
const FalseCommit = "false-commit"

// Misbehaviours lists what a Saboteur can do.
func Misbehaviours() []string {
	return []string{requestTerms, responseTerms, oversizedEntry, unvotedRules, snapshotIndex, falseJoins, wrongRecoveryID, FalseCommit}
}

const (
	oversize     = 1 << 20
	unknownRules = 99
	falseIndex   = 1 << 40
	// A raft attack comes once a second, which leaves the others time to elect a leader in between.
	// Joins must come several times during a session.
	raftAttackEvery = time.Second
	joinEvery       = 200 * time.Millisecond
)

// Saboteur is a node.Saboteur with one misbehaviour.
type Saboteur struct {
	kind  string
	acted func()

	in      node.Insider
	self    ledger.MemberID
	address func(ledger.MemberID) string
	raft    *malice.Rogue
	forked  bool
	called  map[plan.AttemptKey]uint64 // the last turn that was announced
}

var _ node.Saboteur = (*Saboteur)(nil)

// NewSaboteur returns a Saboteur that calls acted when it first carries out its misbehaviour.
func NewSaboteur(misbehaviour string, acted func()) (*Saboteur, error) {
	if !slices.Contains(Misbehaviours(), misbehaviour) {
		return nil, fmt.Errorf("there is no misbehaviour %q: choose from %s", misbehaviour, strings.Join(Misbehaviours(), ", "))
	}
	return &Saboteur{kind: misbehaviour, acted: sync.OnceFunc(acted), called: map[plan.AttemptKey]uint64{}}, nil
}

// Lies returns the attestations unchanged.
func (s *Saboteur) Lies(found []plan.Statement) []plan.Statement { return found }

// Infiltrate puts a malice.Rogue below the node's raft instance.
func (s *Saboteur) Infiltrate(in node.Insider, cfg *consensus.Config) {
	s.in, s.self, s.address = in, cfg.Self, cfg.Address
	if cfg.Transport == nil {
		cfg.Transport = malice.Over(cfg.Stream)
	}
	cluster := cfg.Cluster
	s.raft = malice.NewRogue(cfg.Transport, consensus.ServerName(s.self), cfg.Log, func(term uint64, e *malice.Entry) {
		sig := consensus.SignSlot(in.Key, consensus.SlotOf(cluster, s.self, term, e)).Sig
		e.Extensions = sig[:]
	})
	cfg.Transport = s.raft
	if s.kind == responseTerms {
		s.raft.ForgeResponses(s.acted)
	}
}

// Withholds holds back the last message of an ECDSA session, so that the invalid signature arrives first.
func (s *Saboteur) Withholds(frame []byte) bool {
	return s.kind == wrongRecoveryID && tss.EndsECDSASigning(frame)
}

// Spoil changes the recovery id.
func (s *Saboteur) Spoil(sig tss.Signature) tss.Signature {
	if s.kind == wrongRecoveryID {
		sig.RecID ^= 1
		s.acted()
	}
	return sig
}

// Babble repeats the misbehaviour whenever the node is connected to all others, until ctx ends.
func (s *Saboteur) Babble(ctx context.Context, peers *p2p.Host, others func() []p2p.ID) {
	every := raftAttackEvery
	if s.kind == falseJoins {
		every = joinEvery
	}
	host.Every(ctx, every, func() {
		ids := others()
		switch {
		case slices.ContainsFunc(ids, func(id p2p.ID) bool { return !peers.Connected(id) }):
		case s.kind == falseJoins:
			v := s.in.View()
			s.callOut(v.Cluster, plan.Signing(v, s.self), func(to ledger.MemberID, frame []byte) error { return peers.Send(ctx, p2p.ID(to), frame) })
		default:
			s.attackRaft(ids)
		}
	})
}

// attackRaft sends one round of forged requests, if the misbehaviour involves any.
func (s *Saboteur) attackRaft(others []p2p.ID) {
	var peers []string
	for _, id := range others {
		peers = append(peers, s.address(ledger.MemberID(id)))
	}
	switch s.kind {
	case requestTerms:
		for _, to := range peers {
			s.raft.SendBoundaryTerms(to)
		}
	case oversizedEntry:
		s.appendEntry(peers, make([]byte, oversize))
	case unvotedRules:
		v := s.in.View()
		change := ledger.RulesChange{Cluster: v.Cluster, Epoch: v.Epoch().Number, From: v.Version, To: unknownRules, Text: "nobody voted for this"}
		s.appendEntry(peers, ledger.Marshal([][]byte{ledger.Marshal(ledger.Command{Rules: &ledger.RulesDecision{Change: change}})}))
	case FalseCommit:
		if s.forked {
			return
		}
		s.forked = true
		term, last := s.raft.Usurp(peers)
		for i, to := range peers {
			s.raft.Commit(to, term, last[to], fmt.Append(nil, "no command ", min(i, 1)))
		}
	case snapshotIndex:
		// The log must stop growing first, because a receiver rejects a snapshot below its own height.
		term, _ := s.raft.Usurp(peers)
		meta, stream, err := s.in.ForgeSnapshot(falseIndex)
		if err != nil {
			return // the node has not caught up yet
		}
		for _, to := range peers {
			s.raft.SendSnapshot(to, term, meta, bytes.NewReader(stream))
		}
	default:
		return
	}
	s.acted()
}

func (s *Saboteur) appendEntry(peers []string, data []byte) {
	term, last := s.raft.Usurp(peers)
	for _, to := range peers {
		s.raft.Append(to, term, last[to], data)
	}
}

// callOut announces, for each input of each open attempt, the next turn whose committee includes
// this member to the rest of that committee. It runs none of these sessions.
func (s *Saboteur) callOut(cluster ledger.Hash, jobs []plan.Job, send func(to ledger.MemberID, frame []byte) error) {
	for _, j := range jobs {
		a, key := j.Attempt, plan.AttemptKey{Batch: j.Batch.ID, Attempt: j.Attempt.K}
		turn, ok := a.NextTurn(s.called[key]+1, func(committee []ledger.MemberID) bool { return slices.Contains(committee, s.self) })
		if !ok || turn > a.LastTurn() {
			continue
		}
		s.called[key] = turn
		for input := range a.Signatures() {
			join := tss.JoinSeen{Epoch: a.Epoch, Batch: j.Batch.ID, Attempt: a.K, Input: uint16(input), Turn: uint16(turn)}
			rand.Read(join.Session[:])
			for _, to := range a.Committee(turn) {
				if to != s.self && send(to, tss.ForgeJoin(s.in.Key, cluster, join, tss.PartyID(to))) == nil {
					s.acted()
				}
			}
		}
	}
}

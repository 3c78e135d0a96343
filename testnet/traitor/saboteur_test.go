package traitor

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/consensus/malice"
	"github.com/coffer-network/coffer/internal/background"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/tsstest"
)

// received is a raft request, read without raft's types.
type received struct {
	kind                                                             string
	stream                                                           []byte
	Term, PrevLogEntry, PrevLogTerm, LeaderCommitIndex, LastLogIndex uint64
	Entries                                                          []malice.Entry
}

// scene is a Saboteur in term 5, whose log ends with entry 9 of term 4, and one peer that rejects everything.
type scene struct {
	*Saboteur
	cluster ledger.Hash
	key     ed25519.PrivateKey
	peer    *malice.Liar

	mu       sync.Mutex
	requests []received
	marks    int
}

func newScene(t *testing.T, misbehaviour string) *scene {
	t.Helper()
	x := &scene{cluster: ledger.Hash{7}, key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
	var err error
	if x.Saboteur, err = NewSaboteur(misbehaviour, func() { x.mu.Lock(); defer x.mu.Unlock(); x.marks++ }); err != nil {
		t.Fatal(err)
	}
	log := malice.NewLog()
	if log.SetUint64([]byte("CurrentTerm"), 5) != nil || log.StoreLog(&malice.Entry{Index: 9, Term: 4}) != nil {
		t.Fatal("the log in memory fails")
	}
	var network malice.Network
	x.peer = network.Seat("peer")
	x.Infiltrate(node.Insider{
		Key:  x.key,
		View: func() *ledger.State { return &ledger.State{Epochs: []ledger.Epoch{{}}} },
		ForgeSnapshot: func(index uint64) (malice.Snapshot, []byte, error) {
			return malice.Snapshot{Index: index}, []byte("the state"), nil
		},
	}, &consensus.Config{
		Self: ledger.MemberID(x.key.Public().(ed25519.PublicKey)), Cluster: x.cluster, Log: log,
		Transport: network.Seat("saboteur").Transport, Address: func(ledger.MemberID) string { return "peer" },
	})
	t.Cleanup(func() { x.raft.Close() })
	background.Go(t, func(ctx context.Context) {
		for {
			select {
			case rpc := <-x.peer.Consumer():
				r := received{kind: strings.TrimPrefix(fmt.Sprintf("%T", rpc.Command), "*raft.")}
				if b, err := json.Marshal(rpc.Command); err != nil || json.Unmarshal(b, &r) != nil {
					t.Errorf("%s cannot be read: %v", r.kind, err)
				}
				if rpc.Reader != nil {
					r.stream, _ = io.ReadAll(rpc.Reader)
				}
				x.mu.Lock()
				x.requests = append(x.requests, r)
				x.mu.Unlock()
				rpc.Respond(nil, io.EOF)
			case <-ctx.Done():
				return
			}
		}
	})
	return x
}

// attack returns what the peer gets in one round.
func (x *scene) attack(t *testing.T) []received {
	t.Helper()
	x.attackRaft([]p2p.ID{{1}})
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.marks != min(len(x.requests), 1) {
		t.Errorf("%d requests, and the misbehaviour was reported %d times", len(x.requests), x.marks)
	}
	return x.requests
}

func TestSaboteurSendsEveryRequestWithBoundaryTerms(t *testing.T) {
	got := newScene(t, requestTerms).attack(t)
	for _, kind := range []string{"AppendEntriesRequest", "RequestPreVoteRequest", "RequestVoteRequest", "InstallSnapshotRequest"} {
		for _, term := range []uint64{0, 4, math.MaxInt64, 1 << 63, math.MaxUint64} {
			if !slices.ContainsFunc(got, func(r received) bool { return r.kind == kind && r.Term == term }) {
				t.Errorf("no %s of term %d", kind, term)
			}
		}
	}
}

func TestSaboteurSendsEntriesThatPassForALeaders(t *testing.T) {
	for misbehaviour, harmful := range map[string]func(data []byte) bool{
		oversizedEntry: func(data []byte) bool { return len(data) >= 1<<20 },
		unvotedRules: func(data []byte) bool {
			var txs [][]byte
			var c ledger.Command
			return ledger.Unmarshal(data, &txs) == nil && ledger.NewRulesIn(txs[0]) > ledger.NewestRules &&
				ledger.Unmarshal(txs[0], &c) == nil && len(c.Rules.Votes) == 0
		},
	} {
		x := newScene(t, misbehaviour)
		got := x.attack(t)
		r := got[len(got)-1]
		if r.Term != 6 || r.PrevLogEntry != 9 || r.PrevLogTerm != 4 || r.LeaderCommitIndex != 0 || len(r.Entries) != 1 {
			t.Fatalf("%s: %d entries of term %d after entry %d of term %d", misbehaviour, len(r.Entries), r.Term, r.PrevLogEntry, r.PrevLogTerm)
		}
		e := r.Entries[0]
		sig := consensus.SignSlot(x.key, consensus.SlotOf(x.cluster, x.self, r.Term, &e)).Sig
		if e.Index != 10 || !bytes.Equal(e.Extensions, sig[:]) || !harmful(e.Data) {
			t.Errorf("%s: entry %d of %d bytes, signed %x", misbehaviour, e.Index, len(e.Data), e.Extensions)
		}
	}
}

func TestSaboteurSendsASnapshotWithAFalseIndex(t *testing.T) {
	got := newScene(t, snapshotIndex).attack(t)
	if r := got[len(got)-1]; r.kind != "InstallSnapshotRequest" || r.Term != 6 || r.LastLogIndex != 1<<40 || string(r.stream) != "the state" {
		t.Errorf("%+v", r)
	}
}

// Package malice tests the terms of the responses.
func TestSaboteurAnswersInPlaceOfRaft(t *testing.T) {
	x := newScene(t, responseTerms)
	if err := x.peer.Send("peer-0", "saboteur", 5, malice.Entry{}); err != nil { // no raft instance is there to answer
		t.Error(err)
	}
}

// A real signer accepts each frame as a Join of a later turn that includes it.
func TestSaboteurCallsOthersToLaterTurns(t *testing.T) {
	x := newScene(t, falseJoins)
	var seen []tss.JoinSeen
	_, nodes := tsstest.Cluster(t, x.cluster, 3, func(_ int, c *tss.Config) {
		c.Member, c.OnJoin = nil, func(j tss.JoinSeen) { seen = append(seen, j) }
	})
	a := ledger.Attempt{K: 2, M: 3, Roster: []ledger.MemberID{ledger.MemberID(nodes[0].ID), ledger.MemberID(nodes[1].ID), ledger.MemberID(nodes[2].ID), x.self}}
	last := uint16(0)
	for range 5 {
		seen = nil
		x.callOut(x.cluster, []plan.Job{{Batch: ledger.Batch{ID: 8}, Attempt: a}}, func(to ledger.MemberID, frame []byte) error {
			err := nodes[slices.Index(a.Roster, to)].Signer.Receive(tss.PartyID(x.self), frame)
			if err != nil {
				t.Error(err)
			}
			return err
		})
		if len(seen) != a.M-1 || x.marks != 1 {
			t.Fatalf("%d Joins were taken, and the misbehaviour was reported %d times", len(seen), x.marks)
		}
		j := seen[0]
		if j.Batch != 8 || j.Attempt != a.K || j.Turn <= last || !slices.Contains(a.Committee(uint64(j.Turn)), x.self) {
			t.Errorf("after turn %d: %+v", last, j)
		}
		last = j.Turn
	}
}

func TestSaboteurHasOneMisbehaviour(t *testing.T) {
	var final []byte
	for code := range 256 {
		if frame := []byte{byte(code)}; tss.EndsECDSASigning(frame) {
			final = frame
		}
	}
	for _, misbehaviour := range Misbehaviours() {
		x := newScene(t, misbehaviour)
		sends := slices.Contains([]string{requestTerms, oversizedEntry, unvotedRules, snapshotIndex, FalseCommit}, misbehaviour)
		if got := x.attack(t); len(got) > 0 != sends {
			t.Errorf("%s: %d raft requests", misbehaviour, len(got))
		}
		spoils := misbehaviour == wrongRecoveryID
		if sig := x.Spoil(tss.Signature{RecID: 1}); (sig.RecID == 0) != spoils || x.Withholds(final) != spoils {
			t.Errorf("%s: recovery id %d, withholds its last message: %v", misbehaviour, sig.RecID, x.Withholds(final))
		}
	}
	if _, err := NewSaboteur("sulk", func() {}); err == nil {
		t.Error("an unknown misbehaviour was accepted")
	}
}

package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
)

// Once the log contains a decision on a new protocol version (ledger.RulesDecision), a release that does not support
// that version must not get the log, because it would apply later entries under the old rules. Each node ensures this
// in three ways. Before it stores the decision, it places a bar among the snapshots: a file whose unknown format and
// number keep older releases from starting. It sends entries and snapshots only to peers that have reported support for
// the version on their current connection. And snapshots of states that need the version have a format of their own.
//
// Any member can have an entry stored, so only a decision with Q valid votes counts. A node that is behind may store a
// decision before it knows the members who voted. It raises that bar as soon as it has applied their epoch, and at the
// latest when it applies the decision.
type bars struct {
	mu     sync.Mutex    // held while such a command is stored, and while a bar is raised or removed
	stored atomic.Uint64 // the version that a stored but unapplied entry decides on; 0 if none

	// Only the goroutine that applies uses these.
	rules   uint64 // the version that the previous state needed
	applied *View  // the previous state, or nil before the first entry or snapshot
}

const (
	barPrefix = "rules-"

	// maxDecisionChecks limits the decisions whose votes are verified in one pass over entries,
	// because raft waits meanwhile and one request can hold thousands of forged ones. An honest
	// leader orders only valid decisions, so the limit hides none of its decisions.
	maxDecisionChecks = 16
)

var errTooOld = errors.New("the peer has not reported a release that supports this log's protocol version")

// needs returns the newest protocol version that a receiver of this node's log must support.
func (c *Consensus) needs() uint64 { return max(c.now().Rules, c.guard.bars.stored.Load()) }

// mayHave returns an error if a peer may not receive this node's log.
func (f *fence) mayHave(id raft.ServerID) error {
	needs := f.c.needs()
	if needs <= ledger.FirstRules || f.c.cfg.Knows == nil {
		return nil
	}
	if m, err := memberOf(id); err != nil || !f.c.cfg.Knows(m, needs) {
		return fmt.Errorf("protocol version %d: %w", needs, errTooOld)
	}
	return nil
}

// decisions finds the valid decisions on new rules in entries that are not applied yet.
type decisions struct {
	cluster ledger.Hash
	applied View
	checks  int
	newest  uint64 // the highest version that a valid decision names; 0 if none
}

func mayDecide(l *raft.Log) bool { return l.Type == raft.LogCommand && ledger.MayDecideRules(l.Data) }

func (s *decisions) read(l *raft.Log) {
	if s.checks == maxDecisionChecks || !mayDecide(l) {
		return
	}
	for _, tx := range commands(l.Data) {
		d := ledger.DecisionIn(tx)
		if d == nil || d.Change.Cluster != s.cluster || d.Change.To <= max(s.newest, s.applied.Rules, ledger.FirstRules) {
			continue
		}
		voters := s.applied.Epoch
		if next := s.applied.Opened; next != nil && next.Epoch.Number == d.Change.Epoch {
			voters = next.Epoch
		}
		if d.VotedBy(voters, s.applied.Millis) {
			s.newest = d.Change.To
		}
		if s.checks++; s.checks == maxDecisionChecks {
			return
		}
	}
}

// storeLogs stores entries, with a bar before them if one needs it.
func (g *guardedLog) storeLogs(ls []*raft.Log) error {
	if !slices.ContainsFunc(ls, mayDecide) {
		return g.Store.StoreLogs(ls)
	}
	g.bars.mu.Lock()
	defer g.bars.mu.Unlock()
	found := decisions{cluster: g.c.cfg.Cluster, applied: g.c.now().View}
	for _, l := range ls {
		found.read(l)
	}
	if err := g.raiseBar(found.newest); err != nil {
		return err
	}
	return g.Store.StoreLogs(ls)
}

// raiseBar bars the releases that do not support a protocol version; 0 bars none. The caller holds bars.mu.
func (g *guardedLog) raiseBar(rules uint64) error {
	if rules == 0 {
		return nil
	}
	if err := g.c.snaps.bar(rules); err != nil {
		return fmt.Errorf("write the marker that blocks older releases: %w", err)
	}
	g.bars.stored.Store(max(rules, g.bars.stored.Load()))
	return nil
}

// raiseLateBars raises the bars of decisions that could not be verified when they were stored:
// one that v has just applied, and those behind index whose voters v has just made known.
func (g *guardedLog) raiseLateBars(v View, index uint64) error {
	before := g.bars.applied
	decided := v.Rules > max(g.bars.rules, ledger.FirstRules)
	g.bars.applied, g.bars.rules = &v, v.Rules
	newVoters := g.Store != nil && (before == nil || newestEpoch(v) != newestEpoch(*before)) // Replay may have no store
	if !decided && !newVoters {
		return nil
	}
	g.bars.mu.Lock()
	defer g.bars.mu.Unlock()
	if decided {
		if err := g.raiseBar(v.Rules); err != nil {
			return err
		}
	}
	found := decisions{cluster: g.c.cfg.Cluster, applied: v}
	for i := index + 1; newVoters && newestEpoch(v) > 0; i++ {
		var l raft.Log
		if g.Store.GetLog(i, &l) != nil {
			break // the end of the log; raft reports a damaged entry when it reads it
		}
		found.read(&l)
	}
	return g.raiseBar(found.newest)
}

// newestEpoch is the number of the newest epoch whose members v knows.
func newestEpoch(v View) uint64 {
	if v.Opened != nil {
		return v.Opened.Epoch.Number
	}
	return v.Epoch.Number
}

// unbar brings the bars up to date after an entry or a snapshot was applied. It removes a bar
// whose command was refused, or taken back by another leader: the whole log is applied, and
// no such rules were decided.
func (g *guardedLog) unbar(v View, index uint64) error {
	if err := g.raiseLateBars(v, index); err != nil {
		return err
	}
	if g.bars.stored.Load() == 0 {
		return nil
	}
	g.bars.mu.Lock()
	defer g.bars.mu.Unlock()
	// Read it again under the lock: a decision for newer rules may have been stored meanwhile.
	if v.Rules < g.bars.stored.Load() {
		last, err := g.Store.LastIndex()
		if err != nil || index < last {
			return err
		}
		if err := g.c.snaps.unbar(v.Rules); err != nil {
			return err
		}
	}
	g.bars.stored.Store(0)
	return nil
}

// bar durably creates the file that keeps older releases from starting.
func (s *snapshots) bar(rules uint64) error {
	path := s.path(barPrefix + strconv.FormatUint(rules, 10))
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(frame(fileMagic, rulesFormat, nil))
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return atomicfile.SyncDir(s.dir)
}

// unbar removes the bars of protocol versions above the decided one.
func (s *snapshots) unbar(decided uint64) error {
	names, err := filepath.Glob(s.path(barPrefix + "*"))
	if err != nil {
		return err
	}
	for _, path := range names {
		if n, ok := barOf(strings.TrimSuffix(filepath.Base(path), ".snap")); ok && n > decided {
			if err := os.Remove(path); err != nil {
				return err
			}
		}
	}
	return atomicfile.SyncDir(s.dir)
}

// barOf parses the file name of a bar.
func barOf(id string) (rules uint64, ok bool) {
	text, ok := strings.CutPrefix(id, barPrefix)
	n, err := strconv.ParseUint(text, 10, 64)
	return n, ok && err == nil
}

package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// From the command on that decides on new rules (ledger.RulesDecision) no program may
// have the log that does not know them: it would apply what follows by its old
// ones. Three things see to it, on each node:
//
//   - before the command is in the raft log a *bar* lies among the snapshots: a
//     file that programs of then refuse to start on, as they know neither its
//     format nor its number;
//   - entries and snapshots go to peers alone that said on their present connection
//     that they know those rules;
//   - snapshots of states that need them have a format of their own.
type bars struct {
	mu     sync.Mutex    // held while such a command is stored, and while a bar is removed
	stored atomic.Uint64 // rules that an entry decides on which is not applied here yet; 0: none
}

const barPrefix = "rules-"

var errTooOld = errors.New("its program has not said that it knows the rules of this log")

// needs is the newest rules version that whoever gets this node's log must know.
func (c *Consensus) needs() uint64 { return max(c.now().Rules, c.guard.bars.stored.Load()) }

// mayHave reports why a node may not have this one's log.
func (f *fence) mayHave(id raft.ServerID) error {
	needs := f.c.needs()
	if needs <= ledger.FirstRules || f.c.cfg.Knows == nil {
		return nil
	}
	if m, err := memberOf(id); err != nil || !f.c.cfg.Knows(m, needs) {
		return fmt.Errorf("rules version %d: %w", needs, errTooOld)
	}
	return nil
}

// newRules is the newest version that these entries would put in force.
func newRules(ls []*raft.Log) (to uint64) {
	for _, l := range ls {
		if l.Type != raft.LogCommand || !ledger.MayDecideRules(l.Data) {
			continue
		}
		for _, tx := range commands(l.Data) {
			to = max(to, ledger.NewRulesIn(tx))
		}
	}
	return to
}

// storeLogs stores entries, with a bar before them if one needs it.
func (g *guardedLog) storeLogs(ls []*raft.Log) error {
	to := newRules(ls)
	if to == 0 {
		return g.Store.StoreLogs(ls)
	}
	g.bars.mu.Lock()
	defer g.bars.mu.Unlock()
	if err := g.c.snaps.bar(to); err != nil {
		return fmt.Errorf("bar older programs: %w", err)
	}
	g.bars.stored.Store(max(to, g.bars.stored.Load()))
	return g.Store.StoreLogs(ls)
}

// unbar removes a bar whose command was refused, or taken back by another leader: the
// whole log is applied, and no such rules were decided.
func (g *guardedLog) unbar(v View, index uint64) error {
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

// bar syncs the file that keeps older programs off.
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
	return syncDir(s.dir)
}

// unbar removes the bars of rules above those that were decided.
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
	return syncDir(s.dir)
}

// barOf reads the name of a bar.
func barOf(id string) (rules uint64, ok bool) {
	text, ok := strings.CutPrefix(id, barPrefix)
	n, err := strconv.ParseUint(text, 10, 64)
	return n, ok && err == nil
}

package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// Releases up to aa717f2 let a single member cause three kinds of stored damage: a bar for a protocol version that
// nobody voted for, a term that no election can follow (repair_term.go), and a snapshot with a false Raft index. The
// functions here find and undo them on a stopped node. Each can be interrupted and repeated, and none changes the
// height or the head of the persisted approval.

// ErrFalseIndex reports a snapshot whose raft index cannot belong to its height.
var ErrFalseIndex = errors.New("a snapshot has an impossible raft index")

// maxEntriesWithoutCommand bounds by how much a true raft index exceeds the ledger's height. An
// election adds two such entries, so one election a second would need 68 years to reach it.
const maxEntriesWithoutCommand = 1 << 32

func (m fileMeta) checkIndex() error {
	s := m.Stream
	if index := max(s.Index, m.ConfIndex); index > s.Height && index-s.Height > maxEntriesWithoutCommand {
		return fmt.Errorf("%w: entry %d at height %d", ErrFalseIndex, index, s.Height)
	}
	return nil
}

// checkIndex reports a kept snapshot with a false index.
func (s *snapshots) checkIndex() error {
	for _, f := range s.list {
		if err := f.meta.checkIndex(); err != nil {
			return err
		}
	}
	return nil
}

// checkDamage reports an impossible term or a false index at the start.
func (g *guardedLog) checkDamage(p Promise) error {
	term, err := g.highestTerm(p)
	if err != nil {
		return err
	}
	if !possibleTerm(term) {
		return fmt.Errorf("%w: %d", ErrImpossibleTerm, term)
	}
	return g.c.snaps.checkIndex()
}

// openForRepair reads the persisted approval, the mark and the intact snapshots. Unlike a start, it changes nothing and
// ignores bars.
func openForRepair(cfg Config) (*guardedLog, error) {
	c := &Consensus{cfg: cfg}
	c.snaps = &snapshots{dir: filepath.Join(cfg.Dir, "snapshots"), c: c}
	names, err := os.ReadDir(c.snaps.dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	for _, n := range slices.Backward(names) { // newest first
		id, ok := strings.CutSuffix(n.Name(), ".snap")
		if !ok {
			continue
		}
		if rules, ok := barOf(id); ok {
			c.snaps.barred = max(c.snaps.barred, rules)
			continue
		}
		meta, err := c.snaps.verify(c.snaps.path(id))
		if _, old := errors.AsType[*ledger.RulesError](err); old || errors.Is(err, ErrSnapshotFormat) {
			return nil, fmt.Errorf("open snapshot %s: %w", id, err)
		}
		if err == nil { // the next start puts a damaged one aside
			c.snaps.list = append(c.snaps.list, snapshotFile{id, meta})
		}
	}
	if c.promise, err = loadPromise(cfg.Promises); err != nil {
		return nil, err
	}
	g := &guardedLog{Store: cfg.Log, c: c}
	g.mark, err = loadMark(cfg.Mark)
	return g, err
}

func loadMark(s MarkStore) (m raftMark, err error) {
	b, err := s.LastRaftMark()
	if err == nil && len(b) > 0 {
		err = ledger.Unmarshal(b, &m)
	}
	if err != nil {
		return m, fmt.Errorf("read the Raft position from the keystore: %w", err)
	}
	return m, nil
}

// RemoveUnfoundedBars replays the whole log in memory, including uncommitted entries, and removes the bars of protocol
// versions that it does not decide on. It returns the highest version whose bar it removed, or 0. If the log decides on
// a version that this release does not support, it returns a *ledger.RulesError and changes nothing. cfg.App must be at
// genesis.
func RemoveUnfoundedBars(cfg Config) (rules uint64, err error) {
	g, err := openForRepair(cfg)
	if err != nil {
		return 0, err
	}
	snaps := g.c.snaps
	if snaps.barred == 0 || len(snaps.list) > 0 && snaps.barred <= snaps.list[0].meta.Stream.Rules {
		return 0, nil
	}
	if err := g.replayInMemory(); err != nil {
		return 0, err
	}
	decided := cfg.App.View().Rules
	if snaps.barred <= decided {
		return 0, nil
	}
	return snaps.barred, snaps.unbar(decided)
}

// replayInMemory applies the newest snapshot and all later entries to the App.
func (g *guardedLog) replayInMemory() error {
	c := g.c
	if len(c.snaps.list) > 0 {
		f, meta, err := openBody(c.snaps.path(c.snaps.list[0].id))
		if err != nil {
			return err
		}
		defer f.Close()
		body, err := c.readBody(f, meta.Stream)
		if err != nil {
			return err
		}
		body.Adopt()
	}
	last, err := g.Store.LastIndex()
	if err != nil {
		return err
	}
	for at, _ := c.snaps.newest(); at < last; at++ {
		var l raft.Log
		if err := g.Store.GetLog(at+1, &l); err != nil {
			return fmt.Errorf("read entry %d: %w", at+1, err)
		}
		if l.Type != raft.LogCommand {
			continue
		}
		if _, err := c.cfg.App.Apply(commands(l.Data)); err != nil {
			return fmt.Errorf("apply entry %d: %w", l.Index, err)
		}
	}
	return nil
}

// ForgetPosition removes the raft index from the mark and the promise of a node that is fetching
// its log again (BeginAgain), because it may be that of a false snapshot. Such a node does not
// vote before it has caught up, so nothing depends on that index. Any other node is left alone.
func ForgetPosition(cfg Config) error {
	g, err := openForRepair(cfg)
	if err != nil {
		return err
	}
	if again, err := g.number(keyAgain); err != nil || again != 1 {
		return err
	}
	if p := g.c.promise; p.Index != 0 {
		p.Index = 0
		if err := g.c.savePromise(p); err != nil {
			return err
		}
	}
	return g.saveMark(raftMark{Term: g.mark.Term})
}

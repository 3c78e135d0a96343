package consensus

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
)

// ErrImpossibleTerm reports a stored raft term above the Unix time in nanoseconds.
var ErrImpossibleTerm = errors.New("this node stores a raft term that no election can have reached")

const (
	// Lowered terms lie between these two, which were the Unix time in 1988 and in 1997.
	firstLoweredTerm = 1 << 59
	lastLoweredTerm  = firstLoweredTerm + 1<<58 - 1

	// termWait is how far ahead of the clock a term must be for a repair. A nearer one may be
	// possible on the other members' clocks, and then they keep it.
	termWait = time.Hour
)

// lowered returns the term that replaces an impossible one in entries and snapshots.
//
// Raft takes two entries with equal index and term for equal, and elects by the last term. So
// every node must compute the same replacement alone, and different terms must stay different
// and in order. No mapping into a smaller range does that for all terms. This one keeps the
// highest 18 bits, which tell leaps apart, and the lowest 40, which count the elections and
// quenches after a leap. A member that chose its leaps to defeat it can make logs disagree, as
// any lying leader can; promises and certificates do not depend on terms.
func lowered(term uint64) uint64 {
	if possibleTerm(term) {
		return term
	}
	return firstLoweredTerm + term>>46<<40 + term&(1<<40-1)
}

// unusedTerm returns a possible term that is at least as high as every possible term in which
// this node can have voted or led.
func unusedTerm() uint64 { return uint64(time.Now().UnixNano()) }

// enterTerm stores a current term in which the node gives no vote.
func enterTerm(s raft.StableStore, term uint64) error {
	if err := s.Set([]byte("LastVoteCand"), []byte("forgotten")); err != nil { // raft's own names
		return err
	}
	if err := s.SetUint64([]byte("LastVoteTerm"), term); err != nil {
		return err
	}
	return s.SetUint64(keyCurrentTerm, term)
}

// highestTerm is the highest term in the store, the snapshots, the mark and the promise. No
// entry has a higher one, because raft stores a request's term before its entries.
func (g *guardedLog) highestTerm(p Promise) (uint64, error) {
	at, err := g.position()
	term := max(at.Term, at.LastTerm, g.mark.Term, g.mark.LastTerm, p.Term)
	for _, f := range g.c.snaps.list {
		term = max(term, f.meta.Term)
	}
	return term, err
}

// RepairTerms replaces every impossible term of a stopped node, and returns the highest one, or
// 0 if there was none. The node keeps its entries and its promise. Its current term becomes the
// present time, and it gives no vote in that term. overwrite replaces entries of cfg.Log.
//
// The clock decides what is impossible, so it must not show a time before notBefore.
func RepairTerms(cfg Config, overwrite func([]*raft.Log) error, notBefore time.Time) (found uint64, err error) {
	g, err := openForRepair(cfg)
	if err != nil {
		return 0, err
	}
	if found, err = g.highestTerm(g.c.promise); err != nil || possibleTerm(found) {
		return 0, err
	}
	term := unusedTerm()
	if time.Now().Before(notBefore) || !possibleTerm(lastLoweredTerm) {
		return 0, fmt.Errorf("raft term %d is ahead of this machine's clock, which has gone back to %s: set the clock, then start the node",
			found, time.Now().UTC().Format(time.RFC3339))
	}
	if found <= term+uint64(termWait) {
		return 0, fmt.Errorf("raft term %d becomes valid at %s: check this machine's clock, and start the node after that time",
			found, time.Unix(1, int64(found)).UTC().Format(time.RFC3339))
	}
	at, err := g.position()
	if err != nil {
		return 0, err
	}
	if at == (raftMark{}) { // an empty store stays empty, and takes its term from the keystore (takeUp)
		return found, g.lowerKeystore(term)
	}
	// The store's term is impossible from the first step to the last. So a node whose repair was
	// interrupted does not start, and the next repair finds it.
	if possibleTerm(at.Term) {
		if err := cfg.Log.SetUint64(keyCurrentTerm, found); err != nil {
			return 0, err
		}
	}
	if err := lowerEntries(cfg.Log, overwrite); err != nil {
		return 0, err
	}
	for _, f := range g.c.snaps.list {
		if err := g.c.snaps.lowerTerm(f); err != nil {
			return 0, fmt.Errorf("rewrite snapshot %s: %w", f.id, err)
		}
	}
	if err := g.lowerKeystore(term); err != nil {
		return 0, err
	}
	return found, enterTerm(cfg.Log, term)
}

func lowerEntries(log raft.LogStore, overwrite func([]*raft.Log) error) error {
	first, err := log.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	last, err := log.LastIndex()
	if err != nil {
		return err
	}
	var changed []*raft.Log
	for n := range last - first + 1 {
		l := new(raft.Log)
		if err := log.GetLog(first+n, l); err != nil {
			return fmt.Errorf("read entry %d: %w", first+n, err)
		}
		if !possibleTerm(l.Term) {
			l.Term = lowered(l.Term)
			changed = append(changed, l)
		}
		if len(changed) == maxAppendEntries || len(changed) > 0 && l.Index == last {
			if err := overwrite(changed); err != nil {
				return err
			}
			changed = nil
		}
	}
	return nil
}

func (g *guardedLog) lowerKeystore(term uint64) error {
	if p := g.c.promise; !possibleTerm(p.Term) {
		p.Term = lowered(p.Term)
		if err := g.c.savePromise(p); err != nil {
			return err
		}
	}
	return g.saveMark(raftMark{Term: term, LastTerm: lowered(g.mark.LastTerm), LastIndex: g.mark.LastIndex})
}

// lowerTerm replaces a snapshot file by a copy with a possible term. The file keeps its name, so
// that one rename completes the change.
func (s *snapshots) lowerTerm(f snapshotFile) error {
	if possibleTerm(f.meta.Term) {
		return nil
	}
	old, meta, err := openBody(s.path(f.id))
	if err != nil {
		return err
	}
	defer old.Close()
	meta.Term = lowered(meta.Term)
	body := ledger.Marshal(meta)
	sum := sha256.Sum256(body)
	page := make([]byte, metaPage)
	copy(page, append(frame(fileMagic, meta.Stream.format(), body), sum[:]...))
	to, err := os.Create(s.path(f.id) + ".tmp")
	if err != nil {
		return err
	}
	if _, err = to.Write(page); err == nil {
		_, err = io.Copy(to, old)
	}
	if err := errors.Join(err, to.Sync(), to.Close()); err != nil {
		return err
	}
	if _, err := s.verify(to.Name()); err != nil {
		return err
	}
	return atomicfile.Rename(to.Name(), s.path(f.id))
}

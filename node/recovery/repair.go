package recovery

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/consensus/raftlog"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
)

// Repairs lists the problems that Repair found and fixed. The zero value means that nothing was wrong.
type Repairs struct {
	Rules   uint64 // a protocol version that was never voted for, and that the node no longer requires
	Term    uint64 // the highest impossible raft term, now replaced
	Refetch string // why the node will fetch its log from the other members
	Aside   string // where the old log was put, if there was one
}

// Repair finds out why the stopped node cannot take part in consensus, and fixes it. The node keeps its log
// unless that is lost, damaged or at a false position. It always keeps its persisted approval. An interrupted
// repair is completed by the next one.
func Repair(n *StoppedNode) (r Repairs, err error) {
	defer n.Keys.Close()
	if unused, err := n.neverRan(); unused || err != nil {
		return r, err
	}
	failure := n.withLog(func(log *raftlog.Store) error {
		cfg, _, err := n.ledgerAt(filepath.Join(n.dir, "raft"), log)
		if err != nil {
			return err
		}
		if r.Rules, err = consensus.RemoveUnfoundedBars(cfg); err != nil {
			return err
		}
		return r.fixPosition(cfg, log)
	})
	if _, old := errors.AsType[*ledger.RulesError](failure); old {
		return r, failure
	}
	cfg := storeConfig(n.dir, n.cfg.Genesis, n.Keys)
	loss, err := logLoss(cfg)
	switch {
	case loss == nil && failure != nil:
		return r, failure
	case loss == nil:
		return r, err
	}
	r.Refetch = loss.Error()
	return r, r.replaceLog(cfg)
}

// neverRan reports whether the node has no raft directory, and its keystore has seen none. Such a
// node has lost nothing, and must not be kept from voting.
func (n *StoppedNode) neverRan() (bool, error) {
	if _, err := os.Stat(filepath.Join(n.dir, "raft")); !errors.Is(err, os.ErrNotExist) {
		return false, err
	}
	promise, err1 := n.Keys.LastPromise()
	mark, err2 := datadir.RaftMarks{Keys: n.Keys}.LastRaftMark()
	return len(promise) == 0 && len(mark) == 0, errors.Join(err1, err2)
}

// withLog calls f with the node's raft store, if it has one.
func (n *StoppedNode) withLog(f func(*raftlog.Store) error) error {
	path := filepath.Join(n.dir, "raft", "log")
	if _, err := os.Stat(path); err != nil {
		return err
	}
	log, err := raftlog.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f(log), log.Close())
}

// fixPosition replaces impossible terms, and forgets the index of a log that was put aside.
func (r *Repairs) fixPosition(cfg consensus.Config, log *raftlog.Store) error {
	var applied time.Time // when the node last applied a command
	if info, err := os.Stat(filepath.Join(cfg.Dir, "heads")); err == nil {
		applied = info.ModTime()
	}
	term, err := consensus.RepairTerms(cfg, log.Overwrite, applied)
	if err != nil {
		return err
	}
	r.Term = max(r.Term, term)
	return consensus.ForgetPosition(cfg)
}

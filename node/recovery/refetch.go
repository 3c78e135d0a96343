package recovery

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/consensus/raftlog"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/tss/keystore"
)

// ErrLogWhole means that the log is intact and need not be fetched again.
var ErrLogWhole = errors.New("this node's log is intact: start the node")

// Refetch puts the log of the stopped node in dir aside, so that the node fetches it from the other
// members at its next start. Unless force is set, it refuses a log that is intact. The node does not vote until it has
// caught up, so the other members must be able to elect a leader without it. The result names where the old log was moved.
func Refetch(dir string, passphrase []byte, force bool) (aside string, err error) {
	g, err := datadir.LoadGenesis(dir)
	if err != nil {
		return "", err
	}
	keys, identity, err := datadir.OpenKeystore(dir, passphrase, nil)
	if err != nil {
		return "", err
	}
	clear(identity)
	defer keys.Close()
	cfg := storeConfig(dir, g, keys)
	if !force {
		loss, err := logLoss(cfg)
		if err != nil {
			return "", WithRemedy(err, dir)
		}
		if loss == nil {
			return "", ErrLogWhole
		}
	}
	var r Repairs
	err = r.replaceLog(cfg)
	return r.Aside, err
}

// storeConfig describes the raft directory of a stopped node, without its store and its ledger.
func storeConfig(dir string, g ledger.Genesis, keys *keystore.Keystore) consensus.Config {
	return consensus.Config{Dir: filepath.Join(dir, "raft"), Cluster: g.Hash(), Promises: keys, Mark: datadir.RaftMarks{Keys: keys}}
}

// replaceLog puts the raft directory aside, and an empty one in its place that the other members fill.
func (r *Repairs) replaceLog(cfg consensus.Config) error {
	for i := 1; ; i++ {
		r.Aside = fmt.Sprintf("%s.lost-%d", cfg.Dir, i)
		if _, err := os.Lstat(r.Aside); errors.Is(err, os.ErrNotExist) {
			break
		}
	}
	if err := os.Rename(cfg.Dir, r.Aside); err != nil {
		if r.Aside = ""; !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("move the old log aside: %w", err)
		}
	}
	if err := os.Mkdir(cfg.Dir, 0o700); err != nil {
		return err
	}
	log, err := raftlog.Open(filepath.Join(cfg.Dir, "log"))
	if err != nil {
		return err
	}
	cfg.Log = log
	if err = consensus.BeginAgain(log); err == nil {
		err = r.fixPosition(cfg, log)
	}
	return errors.Join(err, log.Close())
}

// logLoss returns why a node cannot start on its raft directory and needs a new one, or nil. An
// error says that something else is wrong, for which the log must not be given up.
func logLoss(c consensus.Config) (loss, err error) {
	if _, err := os.Stat(filepath.Join(c.Dir, "log")); errors.Is(err, os.ErrNotExist) {
		return errors.New("the log is missing"), nil
	}
	log, err := raftlog.Open(filepath.Join(c.Dir, "log"))
	if err != nil {
		// Badger does not wrap errors, so only their text identifies the cause.
		for _, cause := range []string{"directory lock", "permission denied", "no space left", "too many open files"} {
			if strings.Contains(err.Error(), cause) {
				return nil, err
			}
		}
		return err, nil
	}
	defer log.Close()
	c.Log = log
	err = consensus.CheckStore(c)
	if _, old := errors.AsType[*ledger.RulesError](err); old || errors.Is(err, consensus.ErrSnapshotFormat) || errors.Is(err, consensus.ErrImpossibleTerm) {
		return nil, err
	}
	return err, nil
}

// WithRemedy adds to an error of the raft directory the command that fixes it.
func WithRemedy(err error, dir string) error {
	_, old := errors.AsType[*ledger.RulesError](err)
	switch {
	case errors.Is(err, consensus.ErrRaftBehind) || errors.Is(err, raftlog.ErrCorrupt):
		return fmt.Errorf("%w; run `coffer node refetch --dir %s` to fetch the log from the other members", err, dir)
	case errors.Is(err, consensus.ErrImpossibleTerm):
		return fmt.Errorf("%w; check this machine's clock, then run `coffer node repair --dir %s`", err, dir)
	case errors.Is(err, consensus.ErrFalseIndex):
		return fmt.Errorf("%w; run `coffer node repair --dir %s`", err, dir)
	case old:
		return fmt.Errorf("%w; if the members never voted for that version, run `coffer node repair --dir %s`", err, dir)
	}
	return err
}

package consensus

import (
	"errors"
	"log/slog"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// A seat whose raft directory is lost or damaged, and whose keystore is whole, gets the log
// *again* from the others. What it promised, its term and that it may have voted in it are in
// the keystore, so it approves nothing that contradicts them: it approves again once its chain
// has reached the promise.
//
// What it forgot are entries that it acknowledged, by which leaders may have committed them, or
// still will. Until it holds them again it takes part in no election, or others could elect who
// lacks them. It holds them once an attestation of its own that it made after the start is
// applied here: the leader put that behind all that it had ever sent. Where another led
// since, that one was elected without this node's vote, by a majority of which some member had
// them; and leaders of earlier terms this node no longer hears.
//
// Why not a new ServerID: an identity says nothing that the two do not, and raft refuses
// two servers at one address.

// keyAgain is 1 in a store that was begun to get the log again.
var keyAgain = []byte("Again")

// BeginAgain marks an empty store of a node that had another. It is its first entry.
func BeginAgain(s raft.StableStore) error { return s.SetUint64(keyAgain, 1) }

// CheckStore says why a node cannot go on from what is in cfg.Dir and cfg.Log, by the keystore's
// word: an ErrRaftBehind, and others where its own data does not decode. Of cfg it needs Dir,
// Cluster, Log, Promises and Mark; nothing else may use them.
func CheckStore(cfg Config) (err error) {
	c := &Consensus{cfg: cfg, log: slog.New(slog.DiscardHandler)}
	if c.snaps, err = openSnapshots(filepath.Join(cfg.Dir, "snapshots"), c); err != nil {
		return err
	}
	p, err := loadPromise(cfg.Promises)
	if err != nil {
		return err
	}
	if err := (&guardedLog{Store: cfg.Log, c: c}).check(p); err != nil || len(c.snaps.list) == 0 {
		return err
	}
	if c.chain, err = openChain(filepath.Join(cfg.Dir, "heads"), cfg.Cluster); err != nil {
		return err
	}
	defer c.chain.close()
	return c.snaps.checkHeaders(c.snaps.list[0].id)
}

// checkHeaders verifies that the headers on disk lead to a snapshot's head.
func (store *snapshots) checkHeaders(id string) error {
	_, r, err := store.Open(id)
	if err != nil {
		return err
	}
	defer r.Close()
	s, err := readPrefix(r, store.c.cfg.Cluster)
	if err != nil {
		return err
	}
	start, head := s.start()
	if head, err = walk(r, start, head, s.Height, nil); err == nil && head != s.Head {
		err = errBrokenLink
	}
	return err
}

// takeUp gives a store that was begun again the newest term that this node knew, and no vote in it.
func (g *guardedLog) takeUp(p Promise) error {
	if !g.again.Load() {
		return nil
	}
	term, err := g.number(keyCurrentTerm)
	if err != nil {
		return err
	}
	term = max(term, g.mark.Term, p.Term)
	return errors.Join(
		g.SetUint64([]byte("LastVoteTerm"), term), // raft's own names
		g.Set([]byte("LastVoteCand"), []byte("forgotten")),
		g.SetUint64(keyCurrentTerm, term))
}

// caughtUp ends that: an attestation made since the start is applied.
func (g *guardedLog) caughtUp() {
	if !g.again.Load() {
		return
	}
	if err := g.SetUint64(keyAgain, 0); err != nil {
		return // it ends the node
	}
	g.again.Store(false)
	g.c.log.Info("this node has recovered the log entries that it had acknowledged and votes in elections again")
}

// raise saves a new term in the mark at once: an older one could be led, or voted in, twice.
func (g *guardedLog) raise(term uint64) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.mark
	m.Term = max(m.Term, term)
	return g.saveMark(m)
}

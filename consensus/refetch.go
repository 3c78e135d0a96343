package consensus

import (
	"errors"
	"log/slog"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// A member whose Raft directory is lost or damaged, but whose keystore is intact, fetches the log again from the
// others. The keystore has its persisted approval and its term, in which it may have voted. The member therefore
// contradicts neither, and resumes approving once its chain has reached the approved height.
//
// The member has forgotten entries that it acknowledged, and leaders may have committed them on that basis, or may
// still do so. Until it has them again it takes no part in elections, or it could elect a leader that lacks them. It
// has them once it has applied an attestation that it made after the start, because the leader ordered that after
// everything it had sent before. A later leader was elected without this node's vote, by a majority in which some
// member had those entries, and the node no longer follows leaders of earlier terms.
//
// The member keeps its ServerID. A new one would add no safety, and Raft rejects two servers at one address.

// keyAgain is 1 in the store of a node that is fetching its log again.
var keyAgain = []byte("Again")

// BeginAgain marks an empty store as the replacement of a lost one. It must be the store's first write.
func BeginAgain(s raft.StableStore) error { return s.SetUint64(keyAgain, 1) }

// CheckStore reports why a node cannot continue from cfg.Dir and cfg.Log. It returns ErrRaftBehind if they are behind
// the keystore, and another error if they cannot be decoded. It also needs cfg.Cluster, cfg.Promises and cfg.Mark.
// Nothing else may be using them.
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

// takeUp gives a replacement store the newest term that this node knew, and keeps it from voting in that term.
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

// caughtUp lets the node vote again. It is called when an attestation made since the start has been applied.
func (g *guardedLog) caughtUp() {
	if !g.again.Load() {
		return
	}
	if err := g.SetUint64(keyAgain, 0); err != nil {
		return // A failed write stops the node.
	}
	g.again.Store(false)
	g.c.log.Info("this node has recovered the log entries that it had acknowledged and votes in elections again")
}

// raise saves a new term in the mark immediately. Otherwise the node could lead or vote twice in one term.
func (g *guardedLog) raise(term uint64) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.mark
	m.Term = max(m.Term, term)
	return g.saveMark(m)
}

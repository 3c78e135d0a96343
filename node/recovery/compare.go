package recovery

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/history"
)

// ownLedger is this node's history, which is compared with the one that a disaster recovery adopts.
type ownLedger struct {
	SeatHistory // If it names a file, that is replayed instead of the log.
	replayed    *consensus.Replayed
	state       *ledger.State // at its end

	sampled uint64      // a height of this ledger
	digest  ledger.Hash // of its state there; zero if the ledger does not reach the wanted height
}

func digestOf(s *ledger.State) ledger.Hash { return sha256.Sum256(ledger.Marshal(s)) }

// replay replays the node's log into the empty directory dir, and samples its first state at or above height.
// The caller must call close.
func (o *ownLedger) replay(n *StoppedNode, dir string, height uint64) error {
	cfg, a, err := n.ledgerAt(dir, nil)
	if err != nil {
		return err
	}
	defer func() { o.state = a.State() }()
	sample := func(v consensus.View, _ [][]byte) error {
		if o.digest == (ledger.Hash{}) && v.Height >= height {
			o.sampled, o.digest = v.Height, digestOf(a.State())
		}
		return nil
	}
	if o.File != "" {
		o.replayed, err = n.replayFile(cfg, a, o.SeatHistory, sample)
		return err
	}
	r, w := io.Pipe()
	exported := make(chan error, 1)
	go func() {
		h, err := n.export(w)
		o.SeatHistory = h
		w.CloseWithError(err)
		exported <- err
	}()
	o.replayed, err = consensus.Replay(cfg, r, sample)
	r.CloseWithError(err)
	if err := cmp.Or(<-exported, err); err != nil {
		return fmt.Errorf("read this node's own ledger: %w", WithRemedy(err, n.dir))
	}
	return nil
}

// proven reports whether the node has computed or verified this ledger. A leader can have sent it a false one.
func (o *ownLedger) proven() bool { return o.Journal || !o.Unproven && o.NoWitness == "" }

func (o *ownLedger) close() {
	if o.replayed != nil {
		o.replayed.Close()
		o.replayed = nil
	}
}

// holds reports whether a head is in the chosen history, or precedes its first header.
func (q *Quench) holds(height uint64, head ledger.Hash) bool {
	chosen, err := q.replayed.Head(height)
	return height == 0 || errors.Is(err, consensus.ErrNotKept) || err == nil && chosen == head
}

// contradiction describes a head that a member has applied or approved and that the chosen history lacks. It
// returns "" if there is none.
func (q *Quench) contradiction(h SeatHistory) string {
	what, height := "applied", h.Height
	if !q.holds(h.Promise.Height, h.Promise.Head) || q.Chosen.Journal && h.Term > q.Chosen.Term+oneRecovery {
		what, height = "approved", h.Promise.Height
	} else if q.holds(h.Height, h.Head) {
		return ""
	}
	return fmt.Sprintf("%s has %s a head at height %d that is not in the history of %s", q.node.name(h.Self), what, height, q.node.name(q.Chosen.Self))
}

// contradictions lists the contradictions of all members. It also checks this node's current data, because
// this node's file may be missing or outdated.
func (q *Quench) contradictions() (found []string, err error) {
	own := q.contradiction(q.own.SeatHistory)
	for _, h := range q.Seats {
		switch text := q.contradiction(h); {
		case text != "":
			found = append(found, text)
			if h.Self == q.own.Self {
				own = ""
			}
		case h.Self == q.own.Self && own != "":
			own += " (its file is out of date: write new files with --out)"
		}
	}
	note, err := ReadQuenchNote(q.node.Keys)
	if err != nil {
		return nil, err
	}
	// A node that has already accepted this history may hold the command with which the new log begins.
	if accepted := note.Signed != nil && note.Signed.Head == q.State.Head; own != "" && !accepted {
		found = append(found, own)
	}
	return found, nil
}

// partingHeight returns the first height at which this node's history may differ from the chosen one.
func (q *Quench) partingHeight() uint64 {
	if q.contradiction(q.own.SeatHistory) == "" {
		return q.State.Height + 1
	}
	if q.own.Journal && q.holds(q.own.Height, q.own.Head) {
		return q.own.Height + 1
	}
	for height := q.State.Height; height > 0; height-- {
		chosen, err := q.replayed.Head(height)
		if err != nil {
			break
		}
		if own, err := q.own.replayed.Head(height); err == nil && own == chosen {
			return height + 1
		}
	}
	return 1
}

// cutRecords removes the records of the accounts' histories that are not part of the chosen history. The node
// would otherwise serve those records, and skip the new ones of the same heights.
func (q *Quench) cutRecords() error {
	records := history.Open(history.Config{Dir: filepath.Join(q.node.dir, "history"), Cluster: q.State.Cluster}.Keep(q.node.cfg.HistoryMiB))
	records.Cut(q.parted)
	if err := records.Close(); err != nil {
		return fmt.Errorf("truncate the account history: %w", err)
	}
	return nil
}

package recovery

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/journal"
)

// A history file that was made from a journal begins with the same description as one from a Raft log. The rest is
// what journal.Export wrote, and its certificates prove it to every reader.

func (n *StoppedNode) journalSource() journal.Source {
	return journal.Source{Location: n.cfg.Journal, Credentials: n.cfg.JournalCredentials, Genesis: n.cfg.Genesis, Member: n.self, Keys: n.Keys}
}

// exportJournal writes the history in the node's journal. With restore, it also copies the journal's archived records
// and log into the data directory.
func (n *StoppedNode) exportJournal(ctx context.Context, w io.Writer, restore bool) (h SeatHistory, err error) {
	if h.seatAbout, err = n.about(); err != nil {
		return h, err
	}
	promise, err := n.promise()
	if err != nil {
		return h, err
	}
	body, err := os.CreateTemp(n.dir, "journal-")
	if err != nil {
		return h, err
	}
	defer func() { err = errors.Join(err, body.Close(), os.Remove(body.Name())) }()
	restoreTo := ""
	if restore {
		restoreTo = n.dir
	}
	end, err := journal.Export(ctx, n.journalSource(), body, restoreTo)
	if err != nil {
		return h, err
	}
	h.Journal, h.epoch, h.NoWitness = true, end.State.Epoch().Number, printable(end.NoWitness)
	h.Holding = consensus.Holding{
		Cluster: end.State.Cluster, Self: n.self, Promise: promise, Term: end.Term, Index: end.Index,
		Height: end.State.Height, Head: end.State.Head, About: ledger.Marshal(h.seatAbout),
	}
	if err := consensus.WriteHolding(w, h.Holding); err != nil {
		return h, err
	}
	if _, err := body.Seek(0, io.SeekStart); err != nil {
		return h, err
	}
	_, err = io.Copy(w, body)
	return h, err
}

// replayFile is consensus.Replay for a history file of either kind. For a journal, seen gets only the final state.
func (n *StoppedNode) replayFile(cfg consensus.Config, a Ledger, h SeatHistory, seen func(consensus.View, [][]byte) error) (*consensus.Replayed, error) {
	f, err := os.Open(h.File)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // It is only read.
	if !h.Journal {
		return consensus.Replay(cfg, f, seen)
	}
	if _, err := consensus.ReadHolding(f); err != nil {
		return nil, err
	}
	state, headers, err := journal.ReadExport(bufio.NewReader(f), n.cfg.Genesis)
	if err != nil {
		return nil, err
	}
	if state.Height != h.Height || state.Head != h.Head {
		return nil, fmt.Errorf("the journal does not end with the announced head at height %d", h.Height)
	}
	a.Adopt(state)
	if err := seen(a.App.View(), nil); err != nil {
		return nil, err
	}
	return consensus.Resume(cfg, h.Holding, headers)
}

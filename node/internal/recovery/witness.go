package recovery

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
)

// A witness is a member whose own records contain every plan that it has signed, and lie within the chosen history.
// The records are its original disk or its journal (spec: consensus §6.6).

// writeRecords writes the member's best records to a new history file: its disk, unless that is incomplete or older
// than its journal. The result's NoWitness explains why neither can witness.
func (n *StoppedNode) writeRecords(ctx context.Context, file string) (SeatHistory, error) {
	about, err := n.about()
	if err != nil {
		return SeatHistory{}, err
	}
	disk, damage := n.exportDisk(io.Discard, about)
	if about.NoWitness, err = n.diskGap(disk, damage); err != nil {
		return SeatHistory{}, err
	}
	lacking := "it has no journal"
	if n.cfg.Journal != "" {
		h, err := writeNew(file, func(w io.Writer) (SeatHistory, error) { return n.exportJournal(ctx, w, about.NoWitness != "") })
		switch {
		case ctx.Err() != nil:
			return h, ctx.Err()
		case err != nil:
			lacking = "its journal cannot be read: " + err.Error()
		case damage != nil || about.NoWitness != "" && h.NoWitness == "" || h.Height > max(disk.Height, disk.Promise.Height) && h.Term+oneRecovery > disk.Term:
			return h, nil
		default:
			if lacking = h.NoWitness; lacking == "" {
				about.JournalEnd = &consensus.Checkpoint{Height: h.Height, Head: h.Head}
			}
			if err := os.Remove(file); err != nil {
				return h, err
			}
		}
	}
	if damage != nil {
		return disk, WithRemedy(damage, n.dir)
	}
	if about.NoWitness != "" {
		about.NoWitness = printable(about.NoWitness + ", and " + lacking)
	}
	return writeNew(file, func(w io.Writer) (SeatHistory, error) { return n.exportDisk(w, about) })
}

// oneRecovery is less than the leap of the Raft term at a recovery, and more than elections add. A journal whose term
// is that much lower than a disk's ends before the last recovery, whatever its height.
const oneRecovery = 1 << 31

// diskGap explains why the node's disk may lack a plan that it has signed or approved, or returns "".
func (n *StoppedNode) diskGap(disk SeatHistory, damage error) (string, error) {
	note, err := ReadQuenchNote(n.Keys)
	switch {
	case damage != nil:
		return "its log is damaged", err
	case disk.Restored && !note.Begun:
		return "it was restored from a backup", err
	case disk.Index == 0 || disk.Index < disk.Promise.Index:
		return "its log was lost", err
	}
	return "", err
}

// witnesses succeeds if this node's disk, or else its journal, is complete and lies within the chosen history.
//
// All of a disk's log counts, and not only what it has approved: a member signs under any certificate, and the record
// of what it has applied does not survive a loss of power. Records below the history's first header lie within it,
// because the members of one epoch certify only one history.
func (q *Quench) witnesses() (disk bool, err error) {
	own := q.own
	switch within := q.holds(own.state.Height, own.state.Head); {
	case own.NoWitness != "":
		return false, errors.New(own.NoWitness)
	case !slices.EqualFunc(own.state.Flips, q.State.Flips[:min(len(own.state.Flips), len(q.State.Flips))],
		func(a, b ledger.Certificate) bool { return a.Approval == b.Approval }):
		return false, errors.New("its records contain an epoch that this history lacks")
	case within && (own.Journal || q.contradiction(own.SeatHistory) == ""):
		return !own.Journal, nil
	case own.JournalEnd != nil && q.holds(own.JournalEnd.Height, own.JournalEnd.Head):
		return false, nil
	}
	return false, errors.New("its records contain entries that this history lacks")
}

// printable makes a text safe to send and to show on a terminal.
func printable(text string) string {
	const maxBytes = 400
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return ' '
		}
		return r
	}, text[:min(len(text), maxBytes)])
}

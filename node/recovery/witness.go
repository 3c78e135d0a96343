package recovery

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
)

// A witness is a member whose own records contain every plan that it has signed, and lie within the chosen history.
// The records are its original disk or its journal (spec: consensus §6.6).

// journalLag is about ten seconds of an idle cluster's log. A complete recovery prefers a journal that trails the disk
// by less, and gives up those entries. Every member can verify a journal by its certificates, whereas a disk has an
// uncertified snapshot, and may end in entries that were never committed.
const journalLag = 256

// writeRecords writes the member's records to a new history file. It takes the journal if that trails the disk by
// less than lag entries, or if the disk is incomplete. The result's NoWitness explains why neither can witness.
func (n *StoppedNode) writeRecords(ctx context.Context, file string, lag uint64) (SeatHistory, error) {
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
		if h.NoWitness != "" {
			lag = 0
		}
		current := h.Height+lag > max(disk.Height, disk.Promise.Height) && h.epoch >= disk.Promise.Epoch && h.Term+oneRecovery > disk.Term
		switch {
		case ctx.Err() != nil:
			return h, ctx.Err()
		case err != nil:
			lacking = "its journal cannot be read: " + err.Error()
		case damage != nil || about.NoWitness != "" && h.NoWitness == "" || current:
			return h, nil
		default:
			lacking = h.NoWitness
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
	case disk.Unproven:
		return "its snapshot was never verified", err
	case disk.Index == 0 || disk.Index < disk.Promise.Index:
		return "its log was lost", err
	}
	return "", err
}

// witnesses returns nil if this node's records are complete and lie within the chosen history.
//
// All of a disk's log counts, and not only what it has approved: a member signs under any certificate, and the record
// of what it has applied does not survive a loss of power. Records below the history's first header lie within it,
// because the members of one epoch certify only one history.
func (q *Quench) witnesses() error {
	switch own := q.own; {
	case own.NoWitness != "":
		return errors.New(own.NoWitness)
	case !q.holds(own.state.Height, own.state.Head) || !own.Journal && q.contradiction(own.SeatHistory) != "":
		return errors.New("its records contain entries that this history lacks")
	case !slices.EqualFunc(own.state.Flips, q.State.Flips[:min(len(own.state.Flips), len(q.State.Flips))],
		func(a, b ledger.Certificate) bool { return a.Approval == b.Approval }):
		return errors.New("its records contain an epoch that this history lacks")
	}
	return nil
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

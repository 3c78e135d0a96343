package journal

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
)

// These reasons appear in the public status, so they do not name the location.
var (
	errNoJournal = errors.New("this node has no journal: set journal in [backup_to] in node.toml, then run `coffer node reload` and `coffer node backup`")
	errNotOpen   = errors.New("the journal is not open yet: if this lasts, look for the cause in the node's log and run `coffer node doctor`")
	errReplaced  = errors.New("the location no longer holds this node's open journal: mount it or remove the rule that expires its objects, " +
		"and if objects are lost, close the journal and set it up again")
	errClosed  = errors.New("another process has closed the journal: make sure that no second node uses this identity or location, then restart the node and make a backup")
	errUnowned = errors.New("the journal has lost the object that names its owner, and the node cannot write it again: run `coffer node doctor`")
	errGap     = errors.New("the journal has lost a snapshot or a page, which the node's next snapshot replaces: remove any rule that expires its objects")
)

// WitnessErr returns nil if a journal is open and, as far as the node knows, would be a witness in a
// recovery. Otherwise, it returns the reason and the remedy, without the journal's location. It does
// not say whether the node signs: Err does.
func (w *Writer) WitnessErr() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.progress.open {
		return cmp.Or(w.progress.noWitness, errNotOpen)
	}
	return cmp.Or(w.defect, w.progress.noWitness)
}

// witness adds to the result of a step what the session knows about the journal as a witness. A
// journal that is merely unreachable remains one, because the node does not sign meanwhile.
func (s *session) witness(p progress) progress {
	p.open = s.connected && s.id != ""
	switch {
	case s.location == "":
		p.noWitness = errNoJournal
	case errors.Is(p.err, errForeign):
		p.noWitness = errForeign
	case errors.Is(p.err, errUnlisted):
		p.noWitness = errUnlisted
	case errors.Is(p.err, errMissing):
		p.noWitness = errReplaced
	case p.open && !s.intact:
		p.noWitness = errGap
	}
	return p
}

// setDefect publishes what a round of maintenance has found.
func (w *Writer) setDefect(defect error) {
	w.mu.Lock()
	previous := w.defect
	w.defect = defect
	w.mu.Unlock()
	switch {
	case errors.Is(defect, previous):
	case defect == nil:
		w.cfg.Log.Info("the journal is a witness again")
	default:
		w.cfg.Log.Error("the journal would not be a witness in a recovery", slog.Any("reason", defect))
	}
}

// defect returns why the listed journal is no witness, or nil. It writes a lost owner object again.
//
// It never writes a lost open marker again. Only that marker distinguishes the journal from an empty
// mount point or from a closed journal whose markers have expired. If it were written to another
// place, the node would continue there and leave an outdated journal open.
func (d destination) defect(ctx context.Context, l listing, id string, intact bool) error {
	switch {
	case l.has(closedPrefix + id):
		return errClosed
	case !l.has(openPrefix + id):
		return errReplaced
	case !l.has(ownerName) && d.put(ctx, ownerName, d.owner) != nil:
		return errUnowned
	case !intact:
		return errGap
	}
	return nil
}

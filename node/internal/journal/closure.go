package journal

import (
	"context"
	"log/slog"
	"slices"

	"github.com/coffer-network/coffer/node/datadir"
)

// connect compares the configured location with the journal that the keystore names. It continues
// that journal if it can, and closes it if the setting has changed.
func (s *session) connect(ctx context.Context) error {
	if s.connected {
		return nil
	}
	named, err := datadir.ReadJournal(s.cfg.Keys)
	if err != nil {
		return err
	}
	var l listing
	if s.location != "" {
		if err := s.openDestination(); err != nil {
			return err
		}
		if l, err = s.dest.list(ctx); err != nil {
			return err
		}
	}
	next := datadir.Journal{}
	switch moved := named.Location != s.location; {
	case named.ID == "":
	case moved && s.closeNamed(ctx, named): // Even if it was copied, because the original falls behind.
	case ctx.Err() != nil:
		return ctx.Err()
	case slices.Contains(l.openIDs(), named.ID) && (!moved || !s.cfg.Node.CanBackUp()): // A new location may hold a mere copy.
		next = datadir.Journal{ID: named.ID, Location: s.location, Credentials: s.credentials}
	case !moved && l.has(closedPrefix+named.ID):
	case !moved:
		return errMissing
	default:
		if err := datadir.NoteUnmarkedJournal(s.cfg.Keys, named.ID); err != nil {
			return err
		}
	}
	if next != named {
		if err := datadir.SaveJournal(s.cfg.Keys, next); err != nil {
			return err
		}
	}
	if next.ID == "" {
		if err := s.dest.closeAll(ctx, l); err != nil {
			return err
		}
	}
	if s.location != "" && !l.has(ownerName) {
		if err := s.dest.put(ctx, ownerName, s.dest.owner); err != nil {
			return err
		}
	}
	end := l.end()
	if s.intact, err = s.dest.reaches(ctx, l, end); err != nil {
		return err
	}
	s.connected, s.needsBackup, s.id, s.end, s.marked = true, true, next.ID, end, 0
	s.routine.restart(object{}, 0) // A new snapshot also repairs any damage.
	return nil
}

// openDestination reads a bucket's credentials again, which may have been replaced. A directory is
// opened only once, because its store limits the calls that can hang.
func (s *session) openDestination() error {
	if s.dest.store != nil && s.credentials == "" {
		return nil
	}
	d, err := s.destinationAt(s.location, s.credentials)
	if err == nil {
		s.dest = d
	}
	return err
}

func (s *session) destinationAt(location, credentials string) (destination, error) {
	store, err := s.openStore(location, credentials)
	if err != nil {
		return destination{}, err
	}
	d := newDestination(store, s.cfg.Cluster, s.cfg.Member)
	d.count = func(written int) {
		s.requests.Inc()
		s.writtenBytes.Add(float64(written))
	}
	return d, nil
}

// closeNamed marks a journal closed at its former location, and reports whether that succeeded.
func (s *session) closeNamed(ctx context.Context, named datadir.Journal) bool {
	var l listing
	d, err := s.destinationAt(named.Location, named.Credentials)
	if err == nil {
		l, err = d.list(ctx)
	}
	if err == nil && !l.has(openPrefix+named.ID) {
		err = errMissing
	}
	if err == nil {
		err = d.closeAll(ctx, l)
	}
	if err != nil {
		s.cfg.Log.Warn("cannot reach the journal at its previous location", slog.String("location", named.Location), slog.Any("err", err))
		return false
	}
	s.cfg.Log.Info("journal closed", slog.String("location", named.Location))
	return true
}

// checkBackup clears needsBackup once no closure waits for a backup.
func (s *session) checkBackup() error {
	if !s.needsBackup {
		return nil
	}
	waits, err := datadir.ClosureNeedsBackup(s.cfg.Keys)
	s.needsBackup = waits || err != nil
	return err
}

// open gives a new journal its ID. The journal must have reached the newest certificate, which
// covers everything that the node signed before it had this journal.
func (s *session) open(ctx context.Context) error {
	if s.id != "" {
		return nil
	}
	if _, err := s.dest.checkOwner(ctx); err != nil { // Another node may have claimed the location at the same time.
		return err
	}
	named := datadir.Journal{ID: randomID(), Location: s.location, Credentials: s.credentials}
	if err := s.dest.put(ctx, openPrefix+named.ID, nil); err != nil {
		return err
	}
	if err := datadir.SaveJournal(s.cfg.Keys, named); err != nil {
		return err
	}
	s.id = named.ID
	s.cfg.Log.Info("journal opened", slog.String("location", s.location), slog.String("id", s.id))
	return nil
}

package journal

import (
	"context"
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/node/datadir"
)

var errListed = errors.New("the location can be listed")

// CheckStart returns why a stopped node would be unable to write its journal once it starts, or nil. It makes only a
// few requests, however large the journal is.
func CheckStart(ctx context.Context, src Source) error {
	named, err := datadir.ReadJournal(src.Keys)
	if err != nil || src.Location == "" {
		return err
	}
	d, err := src.open()
	if err != nil {
		return err
	}
	if _, err := d.checkOwner(ctx); err != nil {
		return err
	}
	if err := d.walk(ctx, func(string) error { return errListed }); err != nil && !errors.Is(err, errListed) {
		return err
	}
	if named.ID != "" && named.Location == src.Location {
		if err := d.expect(ctx, openPrefix+named.ID); err != nil {
			return err
		}
	}
	name := "probe-" + randomID()
	if err := d.put(ctx, name, d.owner); err != nil {
		return fmt.Errorf("write a test object: %w", err)
	}
	_ = d.delete(ctx, name) // A node also signs if its bucket refuses deletions.
	return nil
}

// CheckClosure returns an error if a stopped node, once it starts, would need a backup to record that a previous
// journal is closed.
func CheckClosure(ctx context.Context, src Source) error {
	if waits, err := datadir.ClosureNeedsBackup(src.Keys); err != nil {
		return err
	} else if waits {
		return errNeedsBackup
	}
	named, err := datadir.ReadJournal(src.Keys)
	if err != nil || named.ID == "" || named.Location == src.Location {
		return err
	}
	src.Location, src.Credentials = named.Location, named.Credentials
	if d, err := src.open(); err != nil || d.expect(ctx, openPrefix+named.ID) != nil {
		return errNeedsBackup
	}
	return nil
}

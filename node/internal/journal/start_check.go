package journal

import (
	"context"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/node/internal/datadir"
)

// CheckStart returns why a stopped node would be unable to write its journal once it starts, or nil.
func CheckStart(ctx context.Context, src Source) error {
	named, err := datadir.ReadJournal(src.Keys)
	if err != nil {
		return err
	}
	d, err := src.open()
	if err != nil {
		return err
	}
	l, err := d.list(ctx)
	if err != nil {
		return err
	}
	if named.ID != "" && named.Location == src.Location && !slices.Contains(l.openIDs(), named.ID) && !l.has(closedPrefix+named.ID) {
		return errMissing
	}
	if _, err := d.reaches(ctx, l, l.end()); err != nil { // The node repairs a gap by itself.
		return err
	}
	name := "probe-" + randomID()
	if err := d.put(ctx, name, d.owner); err != nil {
		return fmt.Errorf("write a test object: %w", err)
	}
	_ = d.delete(ctx, name) // A node also signs if its bucket refuses deletions.
	return nil
}

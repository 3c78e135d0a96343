package journal

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
)

// probeObjects gives a median that one slow request does not change.
const probeObjects = 3

// ProbeResult describes a location at which a node can keep its journal.
type ProbeResult struct {
	Open bool // an open journal is there
	// SigningDelay is the time for the requests that precede a signature: two writes and a read.
	SigningDelay time.Duration
	DeleteErr    error // why a test object could not be deleted
	Versioned    bool  // the bucket keeps deleted objects
}

// Probe tests that a node could keep its journal at the source, by writing, reading, listing and
// deleting a few small objects. It is safe beside a running node.
func Probe(ctx context.Context, src Source, now func() time.Time) (ProbeResult, error) {
	d, err := src.open()
	if err != nil {
		return ProbeResult{}, err
	}
	return d.probe(ctx, now)
}

func (d destination) probe(ctx context.Context, now func() time.Time) (result ProbeResult, err error) {
	if _, err := d.checkOwner(ctx); err != nil { // This also opens the connection, which a running node keeps.
		return result, err
	}
	var names []string
	defer func() {
		for _, name := range names {
			result.DeleteErr = cmp.Or(result.DeleteErr, d.delete(ctx, name))
		}
		result.Versioned = d.store.Versioned()
	}()
	var delays [probeObjects]time.Duration
	for i := range delays {
		name, start := "probe-"+randomID(), now()
		if err := d.put(ctx, name, d.owner); err != nil {
			return result, err
		}
		names = append(names, name)
		written := now()
		read, err := d.get(ctx, name, maxOwnerBytes, 0)
		if err != nil {
			return result, err
		}
		if !bytes.Equal(read, d.owner) {
			return result, errors.New("a test object had different content when it was read back")
		}
		delays[i] = 2*written.Sub(start) + now().Sub(written)
	}
	l, err := d.list(ctx)
	if err != nil {
		return result, err
	}
	if slices.ContainsFunc(names, func(name string) bool { return !l.has(name) }) {
		return result, errUnlisted
	}
	slices.Sort(delays[:])
	return ProbeResult{Open: len(l.openIDs()) > 0, SigningDelay: delays[probeObjects/2]}, nil
}

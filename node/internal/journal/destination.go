package journal

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/memlimit"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/objectstore"
)

const (
	// A request may take requestTimeout, plus the time for its bytes at a rate of 1 Mbit/s.
	requestTimeout    = 10 * time.Second
	minBytesPerSecond = 128 << 10
	// A download has stalled if progressBytes do not arrive within requestTimeout.
	progressBytes = 64 << 10
	// maxOwnerBytes is more than two hashes in hexadecimal and their labels.
	maxOwnerBytes = 1 << 10
)

var (
	errForeign = errors.New("the location holds the journal of another member or cluster: give each node a location of its own")
	errMissing = errors.New("the location no longer holds this node's journal: it was unmounted, emptied or replaced")
	errDamaged = errors.New("the journal is damaged")
	// Some servers end the listing of a versioned bucket at a page that has delete markers. Snapshots
	// are listed last, so a reader never mistakes the listed part for an older, intact journal.
	errUnlisted = errors.New("the storage omits existing objects from its listings, so a recovery could not read the journal: " +
		"move the journal to other storage, or to a bucket without versioning")
	errStalled = errors.New("the storage stopped responding")
)

// readPauses precede the repetitions of a failed download. A recovery needs up to 43,200 downloads
// to succeed, so they outlast a short outage.
var readPauses = []time.Duration{0, 0, 2 * time.Second, 8 * time.Second}

// destination is the storage of one member's journal. Each of its requests has a deadline.
type destination struct {
	store objectstore.Store
	owner []byte
	count func(writtenBytes int) // called once for each request

	// Tests reduce these.
	stallTimeout time.Duration
	window       int
}

func newDestination(store objectstore.Store, cluster ledger.Hash, member ledger.MemberID) destination {
	return destination{
		store: store, owner: fmt.Appendf(nil, "coffer/journal/1\ncluster %s\nmember %s\n", cluster, member), count: func(int) {},
		stallTimeout: requestTimeout, window: windowObjects,
	}
}

func withDeadline(ctx context.Context, size int64) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, requestTimeout+time.Duration(size/minBytesPerSecond)*time.Second)
}

// withStallTimer returns a context that ends when the timer fires. The caller resets it on progress.
func withStallTimer(ctx context.Context, timeout time.Duration) (context.Context, *time.Timer, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(timeout, func() { cancel(errStalled) })
	return ctx, timer, func() { timer.Stop(); cancel(nil) }
}

// explainStall replaces the cancellation that a stall timer causes.
func explainStall(ctx context.Context, err error) error {
	if err != nil && errors.Is(context.Cause(ctx), errStalled) {
		return errStalled
	}
	return err
}

func (d destination) put(ctx context.Context, name string, content []byte) error {
	ctx, cancel := withDeadline(ctx, int64(len(content)))
	defer cancel()
	if err := d.store.Put(ctx, name, bytes.NewReader(content), int64(len(content))); err != nil {
		d.count(0)
		return err
	}
	d.count(len(content))
	return nil
}

// download makes one attempt to get at most the first limit bytes of an object.
func (d destination) download(ctx context.Context, name string, limit int64) ([]byte, error) {
	ctx, cancel := withDeadline(ctx, limit)
	defer cancel()
	ctx, stalled, stop := withStallTimer(ctx, d.stallTimeout)
	defer stop()
	d.count(0)
	r, err := d.store.Get(ctx, name)
	if err != nil {
		return nil, explainStall(ctx, err)
	}
	defer func() { _ = r.Close() }() // It is only read.
	limited := memlimit.NewReader(&progressReader{r: io.LimitReader(r, limit), progress: func() { stalled.Reset(d.stallTimeout) }})
	defer limited.Release()
	b, err := io.ReadAll(limited)
	return b, explainStall(ctx, err)
}

// progressReader calls progress after every progressBytes.
type progressReader struct {
	r        io.Reader
	progress func()
	bytes    int
}

func (r *progressReader) Read(b []byte) (int, error) {
	n, err := r.r.Read(b)
	if r.bytes += n; r.bytes >= progressBytes {
		r.bytes = 0
		r.progress()
	}
	return n, err
}

// get repeats a failed download after each of the pauses.
func (d destination) get(ctx context.Context, name string, limit int64, pauses ...time.Duration) ([]byte, error) {
	for ; ; pauses = pauses[1:] {
		b, err := d.download(ctx, name, limit)
		if err == nil || len(pauses) == 0 || errors.Is(err, fs.ErrNotExist) || errors.Is(err, memlimit.ErrExceeded) {
			return b, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(pauses[0]):
		}
	}
}

// read passes an object to decode. The error wraps errDamaged if the object is missing or invalid.
func (d destination) read(ctx context.Context, name string, limit int64, decode func([]byte) error) error {
	for repeated := false; ; repeated = true {
		b, err := d.get(ctx, name, limit, readPauses...)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return damaged(name, fs.ErrNotExist)
		case err != nil:
			return fmt.Errorf("download %s: %w", name, err)
		}
		// A response that does not announce its length can break off without an error.
		if err := damaged(name, bounded.Run(func() error { return decode(b) })); repeated || !errors.Is(err, errDamaged) {
			return err
		}
	}
}

// damaged blames an object for err, unless err is nil or its cause is this machine or this release.
func damaged(name string, err error) error {
	var rules *ledger.RulesError
	if err == nil || errors.Is(err, memlimit.ErrExceeded) || errors.As(err, &rules) {
		return err
	}
	return fmt.Errorf("%w: %s: %w", errDamaged, name, err)
}

// expect returns errMissing if an object does not exist.
func (d destination) expect(ctx context.Context, name string) error {
	_, err := d.get(ctx, name, 64<<10) // Reading a small object to its end keeps the connection open.
	if errors.Is(err, fs.ErrNotExist) {
		return errMissing
	}
	return err
}

func (d destination) delete(ctx context.Context, name string) error {
	ctx, cancel := withDeadline(ctx, 0)
	defer cancel()
	d.count(0)
	return d.store.Delete(ctx, name)
}

// checkOwner reports whether the location names its owner, and returns errForeign if that is another
// member. It is the first request to a location, so it does not pause: an unreachable one should be
// reported quickly.
func (d destination) checkOwner(ctx context.Context) (owned bool, err error) {
	owner, err := d.get(ctx, ownerName, maxOwnerBytes, 0, 0)
	if err == nil && !bytes.Equal(owner, d.owner) { // The download may have broken off without an error.
		owner, err = d.get(ctx, ownerName, maxOwnerBytes, 0, 0)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err == nil && !bytes.Equal(owner, d.owner):
		return false, errForeign
	}
	return err == nil, err
}

// closeAll marks every open ID as closed.
func (d destination) closeAll(ctx context.Context, l listing) error {
	for _, id := range l.openIDs() {
		if err := d.put(ctx, closedPrefix+id, nil); err != nil {
			return err
		}
	}
	return nil
}

func randomID() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // It never fails.
	return fmt.Sprintf("%x", id)
}

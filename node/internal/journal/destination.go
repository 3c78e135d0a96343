package journal

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/coffer-network/coffer/internal/memlimit"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/objectstore"
)

const (
	// A request may take requestTimeout, plus the time for its bytes at a rate of 1 Mbit/s.
	requestTimeout    = 10 * time.Second
	minBytesPerSecond = 128 << 10
	// listTimeout allows for the 43,200 pages of a day, which a bucket lists in 44 requests.
	listTimeout = 2 * time.Minute
	// maxOwnerBytes is more than two hashes in hexadecimal and their labels.
	maxOwnerBytes = 1 << 10
)

var (
	errForeign = errors.New("the location holds the journal of another member or cluster: give each node a location of its own")
	errMissing = errors.New("the location no longer holds this node's journal: it was unmounted, emptied or replaced")
	errDamaged = errors.New("the journal is damaged")
)

// destination is the storage of one member's journal. Each of its requests has a deadline.
type destination struct {
	store objectstore.Store
	owner []byte
	count func(writtenBytes int) // called once for each request
}

func newDestination(store objectstore.Store, cluster ledger.Hash, member ledger.MemberID) destination {
	return destination{store, fmt.Appendf(nil, "coffer/journal/1\ncluster %s\nmember %s\n", cluster, member), func(int) {}}
}

func withDeadline(ctx context.Context, size int64) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, requestTimeout+time.Duration(size/minBytesPerSecond)*time.Second)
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

// get returns at most the first limit bytes of an object.
func (d destination) get(ctx context.Context, name string, limit int64) ([]byte, error) {
	ctx, cancel := withDeadline(ctx, limit)
	defer cancel()
	d.count(0)
	r, err := d.store.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }() // It is only read.
	limited := memlimit.NewReader(io.LimitReader(r, limit))
	defer limited.Release()
	return io.ReadAll(limited)
}

// read passes an object to decode. The error wraps errDamaged if the object is missing or invalid.
func (d destination) read(ctx context.Context, name string, limit int64, decode func([]byte) error) error {
	b, err := d.get(ctx, name, limit)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return damaged(name, fs.ErrNotExist)
	case err != nil:
		return err
	}
	return damaged(name, decode(b))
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

// list returns the journal's objects, or errForeign.
func (d destination) list(ctx context.Context) (listing, error) {
	switch owner, err := d.get(ctx, ownerName, maxOwnerBytes); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	case !bytes.Equal(owner, d.owner):
		return nil, errForeign
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	d.count(0)
	return d.store.List(ctx, "")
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

// Probe tests that a node could keep its journal at the source, by writing, reading and deleting
// one small object. It reports whether an open journal is there, and is safe beside a running node.
func Probe(ctx context.Context, src Source) (open bool, err error) {
	d, err := src.open()
	if err != nil {
		return false, err
	}
	l, err := d.list(ctx)
	if err != nil {
		return false, err
	}
	name := "probe-" + randomID()
	if err := d.put(ctx, name, d.owner); err != nil {
		return false, err
	}
	read, err := d.get(ctx, name, maxOwnerBytes)
	if err == nil && !slices.Equal(read, d.owner) {
		err = errors.New("a test object had different content when it was read back")
	}
	return len(l.openIDs()) > 0, errors.Join(err, d.delete(ctx, name))
}

func randomID() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // It never fails.
	return fmt.Sprintf("%x", id)
}

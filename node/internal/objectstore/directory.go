package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/coffer-network/coffer/internal/atomicfile"
)

const (
	// maxCalls limits the threads that a hanging mount can block. An open object counts as a call.
	maxCalls = 64

	// temporaryPrefix begins the name of a file that Put is writing. After abandonedAfter without a
	// write, the file is assumed to be left over from a crash.
	temporaryPrefix = ".coffer-put-"
	abandonedAfter  = time.Hour

	// listBatch is the number of entries that List reads at a time, as in a page of a bucket's listing.
	listBatch = 1000
)

// directory stores each object in a file. System calls cannot be cancelled, so they run in
// goroutines that a caller can abandon. Contents pass through pipes, so that an abandoned goroutine
// never touches the caller's reader or buffer.
type directory struct {
	path  string
	calls chan struct{}
}

// start runs call in the background. The result is empty if ctx ends before the call can begin.
func (d *directory) start(ctx context.Context, call func() error) <-chan error {
	if ctx.Err() != nil {
		return nil
	}
	result := make(chan error, 1)
	select {
	case d.calls <- struct{}{}:
		go func() {
			result <- call()
			<-d.calls
		}()
	case <-ctx.Done():
	}
	return result
}

func (d *directory) await(ctx context.Context, result <-chan error) error {
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return fmt.Errorf("waiting for the directory %s: %w", d.path, ctx.Err())
	}
}

// explain distinguishes a missing directory from a missing object.
func (d *directory) explain(err error) error {
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	switch _, statErr := os.Stat(d.path); {
	case errors.Is(statErr, fs.ErrNotExist):
		return fmt.Errorf("the directory %s does not exist: mount or create it", d.path)
	case statErr != nil:
		return statErr
	}
	return err
}

func (d *directory) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if err := checkPut(name, size); err != nil {
		return err
	}
	source, sink := io.Pipe()
	defer context.AfterFunc(ctx, func() { sink.CloseWithError(ctx.Err()) })()
	result := d.start(ctx, func() error {
		defer source.Close()
		return d.explain(d.write(ctx, name, source))
	})
	_, err := io.CopyN(sink, r, size)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	sink.CloseWithError(err)
	return d.await(ctx, result)
}

func (d *directory) write(ctx context.Context, name string, r io.Reader) error {
	f, err := os.CreateTemp(d.path, temporaryPrefix)
	if err != nil {
		return err
	}
	if _, err = io.Copy(f, r); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close(), ctx.Err()); err == nil {
		err = atomicfile.Rename(f.Name(), filepath.Join(d.path, name))
	}
	if err != nil {
		_ = os.Remove(f.Name()) // List tries again.
	}
	return err
}

func (d *directory) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	source, sink := io.Pipe()
	stop := context.AfterFunc(ctx, func() { sink.CloseWithError(ctx.Err()) })
	opened := make(chan error, 1)
	d.start(ctx, func() error {
		defer stop()
		f, err := os.Open(filepath.Join(d.path, name))
		opened <- d.explain(err)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = io.Copy(sink, f)
		return sink.CloseWithError(err)
	})
	if err := d.await(ctx, opened); err != nil {
		return nil, err
	}
	return source, nil
}

func (d *directory) List(ctx context.Context, visit func(name string) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	names := make(chan string)
	result := d.start(ctx, func() error { return d.explain(d.scan(ctx, names)) })
	for {
		select {
		case name := <-names:
			if err := visit(name); err != nil {
				return err
			}
		case err := <-result:
			return err
		case <-ctx.Done():
			return d.await(ctx, nil)
		}
	}
}

// scan sends the name of each object. It also removes abandoned temporary files, which saves Put from
// reading the directory.
func (d *directory) scan(ctx context.Context, names chan<- string) error {
	dir, err := os.Open(d.path)
	if err != nil {
		return err
	}
	defer dir.Close()
	for {
		entries, err := dir.ReadDir(listBatch)
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		for _, entry := range entries {
			name := entry.Name()
			if strings.HasPrefix(name, temporaryPrefix) {
				if info, err := entry.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
					_ = os.Remove(filepath.Join(d.path, name)) // The mount may be read-only.
				}
			} else if !entry.IsDir() && validName.MatchString(name) {
				select {
				case names <- name:
				case <-ctx.Done():
					return ctx.Err()
				}
			}
		}
	}
}

func (d *directory) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	return d.await(ctx, d.start(ctx, func() error {
		err := d.explain(os.Remove(filepath.Join(d.path, name)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return d.explain(atomicfile.SyncDir(d.path))
	}))
}

func (*directory) Versioned() bool { return false }

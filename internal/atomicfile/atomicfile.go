// Package atomicfile replaces files so that a crash or a power loss leaves either the old or the
// new content, and the new content once the call has returned.
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// abandonedAfter is the age at which a temporary file is assumed to be left over from a crash.
const abandonedAfter = time.Hour

// maxLinks ends a cycle of symbolic links.
const maxLinks = 40

// Write creates or replaces a file that only its owner may read. Several processes may write the
// same path at once, and one of them wins. If path is a symbolic link, its target is replaced.
// A device or a pipe is written to, and not replaced.
func Write(path string, data []byte) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return os.WriteFile(path, data, 0o600)
	}
	return write(resolve(path), Rename, func(f *os.File) error {
		_, err := f.Write(data)
		return err
	})
}

// Create makes a new file that only its owner may read, with the content that fill writes. The file gets its name only
// once it is complete. If that name is taken, the error wraps fs.ErrExist.
func Create(path string, fill func(*os.File) error) error { return write(path, link, fill) }

// write fills a temporary file, and has place give it its name.
func write(path string, place func(from, to string) error, fill func(*os.File) error) error {
	dir, prefix := filepath.Dir(path), "."+filepath.Base(path)+".new-"
	removeAbandoned(dir, prefix)
	f, err := os.CreateTemp(dir, prefix)
	if err != nil {
		return err
	}
	if err = fill(f); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = place(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // It is gone already if only the directory could not be synced.
	}
	return err
}

// link is Rename, but replaces no file. It also works on removable drives and network shares without hard links.
func link(from, to string) error {
	switch err := os.Link(from, to); {
	case err == nil:
		_ = os.Remove(from) // A later write removes it too.
		return SyncDir(filepath.Dir(to))
	case errors.Is(err, fs.ErrExist):
		return err
	}
	f, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) // An empty file reserves the name.
	if err != nil {
		return err
	}
	if err := errors.Join(f.Close(), os.Rename(from, to)); err != nil {
		return errors.Join(err, os.Remove(to))
	}
	return SyncDir(filepath.Dir(to))
}

// resolve follows symbolic links, also to a target that does not exist yet.
func resolve(path string) string {
	for range maxLinks {
		if dir, name := filepath.Split(path); dir != "" { // Dir would remove a ".." that follows a link.
			if dir, err := filepath.EvalSymlinks(dir); err == nil {
				path = filepath.Join(dir, name)
			}
		}
		target, err := os.Readlink(path)
		if err != nil {
			break
		}
		if !filepath.IsAbs(target) {
			target = filepath.Dir(path) + string(filepath.Separator) + target
		}
		path = target
	}
	return path
}

// removeAbandoned ignores errors, because the next write tries again.
func removeAbandoned(dir, prefix string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), prefix) {
			continue
		}
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// Rename durably gives a file another name in its directory. It is for callers that stream or
// verify the new content themselves, and have synced it.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// SyncDir makes the names in a directory durable. It succeeds on file systems that cannot sync a
// directory, such as some removable drives and network shares.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := d.Sync(); err != nil && !errors.Is(err, syscall.EINVAL) && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}

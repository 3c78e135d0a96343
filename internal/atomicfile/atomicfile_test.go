package atomicfile

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func names(t *testing.T, dir string) (all []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	must(t, err)
	for _, e := range entries {
		all = append(all, e.Name())
	}
	return all
}

func TestReadersSeeOneWholeContent(t *testing.T) {
	const size = 1 << 16
	dir := t.TempDir()
	path := filepath.Join(dir, "state")
	var writers sync.WaitGroup
	for writer := range byte(4) {
		writers.Go(func() {
			for range 10 {
				err := Write(path, bytes.Repeat([]byte{writer}, size))
				got, readErr := os.ReadFile(path)
				if err := errors.Join(err, readErr); err != nil || len(got) != size || bytes.Count(got, got[:1]) != size {
					t.Errorf("read %d bytes that may be mixed: %v", len(got), err)
				}
			}
		})
	}
	writers.Wait()
	info, err := os.Stat(path)
	must(t, err)
	if left := names(t, dir); info.Mode().Perm() != 0o600 || len(left) != 1 {
		t.Errorf("mode %s, files %v", info.Mode(), left)
	}
}

func TestLinkIsKept(t *testing.T) {
	link, target := filepath.Join(t.TempDir(), "link"), filepath.Join(t.TempDir(), "target")
	must(t, errors.Join(os.WriteFile(target, []byte("old"), 0o600), os.Symlink(target, link)))
	must(t, Write(link, []byte("new")))
	if got, err := os.ReadFile(target); string(got) != "new" {
		t.Errorf("the target holds %q: %v", got, err)
	}
}

func TestNoTemporaryFileRemains(t *testing.T) {
	dir := t.TempDir()
	path, abandoned, long := filepath.Join(dir, "state"), filepath.Join(dir, ".state.new-1"), time.Now().Add(-2*abandonedAfter)
	must(t, errors.Join(os.Mkdir(path, 0o700), os.WriteFile(abandoned, nil, 0o600), os.Chtimes(abandoned, long, long)))
	if err := Write(path, []byte("new")); err == nil {
		t.Error("a directory was replaced")
	}
	if left := names(t, dir); len(left) != 1 {
		t.Errorf("files: %v", left)
	}
}

func TestFileSystemThatCannotSyncADirectory(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("it needs /proc")
	}
	must(t, SyncDir("/proc/self"))
	if err := SyncDir(filepath.Join(t.TempDir(), "missing")); err == nil {
		t.Error("a missing directory was synced")
	}
}

// A link into a directory that a reboot empties has no target yet. os.WriteFile created the target.
func TestLinkWithoutTargetIsKept(t *testing.T) {
	link, target := filepath.Join(t.TempDir(), "operator-token"), filepath.Join(t.TempDir(), "token")
	if err := os.Symlink(target, link); err != nil {
		t.Fatal(err)
	}
	if err := Write(link, []byte("x")); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(target); err != nil {
		t.Errorf("the link was replaced instead of its target: %v", err)
	}
}

package objectstore

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// Opening a named pipe blocks like a hanging mount.
func TestHangingMount(t *testing.T) {
	s := &directory{path: t.TempDir(), calls: make(chan struct{}, 1)}
	pipe := filepath.Join(s.path, "a")
	check(t, syscall.Mkfifo(pipe, 0o600))
	for len(s.calls) == 0 {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		if _, err := s.Get(ctx, "a"); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("Get returned %v", err)
		}
		cancel()
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if err := put(ctx, s, "b", "content"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Put returned %v, although no further thread may block", err)
	}
	check(t, os.WriteFile(pipe, nil, 0o600))
	check(t, put(t.Context(), s, "b", "content"))
}

func TestOnlyAbandonedFilesAreRemoved(t *testing.T) {
	dir, old := t.TempDir(), time.Now().Add(-2*abandonedAfter)
	for name, modified := range map[string]time.Time{"object": old, temporaryPrefix + "old": old, temporaryPrefix + "new": time.Now()} {
		path := filepath.Join(dir, name)
		check(t, errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, modified, modified)))
	}
	wantNames(t, open(t, dir, ""), "object")
	if left, err := os.ReadDir(dir); err != nil || len(left) != 2 || left[0].Name() != temporaryPrefix+"new" {
		t.Errorf("the directory has %v (%v)", left, err)
	}
}

package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

// ErrNoCommit means that a release cannot be built, because its source code is not available.
var ErrNoCommit = errors.New("the working directory must be in a clone of Coffer with its whole history (git fetch --unshallow)")

// Release is an earlier release of Coffer, which is built once from the history of the clone that holds the
// working directory.
type Release struct {
	Commit string // the full hash
	Quick  bool   // the speed of the build matters more than that of the program
}

// Build builds the release unless the user's cache directory has it, and returns the program's path.
func (r Release) Build(ctx context.Context, progress Progress) (path string, err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	version, _, _ := strings.Cut(runtime.Version(), " ")
	dir := filepath.Join(cache, "coffer", "coffer-"+r.Commit[:7]+"-"+version)
	if !r.Quick {
		dir += "-optimized"
	}
	if path = filepath.Join(dir, "coffer"); isExecutable(path) {
		return path, nil
	}
	if _, err := output(ctx, "", "git", "cat-file", "-e", r.Commit+"^{commit}"); err != nil {
		return "", fmt.Errorf("build release %.7s: %w: %w", r.Commit, ErrNoCommit, err)
	}
	task := progress.Begin("Building release "+r.Commit[:7], Size{Expected: 2 * time.Minute})
	defer func() { task.End(err) }()
	if err := r.install(ctx, path); err != nil {
		return "", fmt.Errorf("build release %.7s: %w", r.Commit, err)
	}
	return path, nil
}

// install builds the program at path, unless another process does so first.
func (r Release) install(ctx context.Context, path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	unlock, err := waitLock(ctx, path+".lock")
	if err != nil {
		return err
	}
	defer unlock()
	if isExecutable(path) {
		return nil
	}
	source, err := os.MkdirTemp("", "coffer-release-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(source) }()
	clone, err := output(ctx, "", "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return err
	}
	tar := filepath.Join(source, "source.tar")
	if _, err := output(ctx, strings.TrimSpace(clone), "git", "archive", "--output", tar, r.Commit); err != nil {
		return err
	}
	if _, err := output(ctx, source, "tar", "-xf", tar); err != nil {
		return err
	}
	var flags []string
	if r.Quick {
		list, err := output(ctx, source, "go", "list", "-deps", "-f", uncachedFlags, "./cmd/coffer")
		if err != nil {
			return err
		}
		flags = strings.FieldsFunc(list, func(r rune) bool { return r == '\n' })
	}
	if _, err := output(ctx, source, "go", slices.Concat([]string{"build", "-o", path + ".new"}, flags, []string{"./cmd/coffer"})...); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// output runs a program in dir and returns what it printed.
func output(ctx context.Context, dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	var complaints strings.Builder
	cmd.Dir, cmd.Stderr = dir, &complaints
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, args[0], err, LastLine(complaints.String()))
	}
	return string(out), nil
}

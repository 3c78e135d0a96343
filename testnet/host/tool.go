package host

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Tool is a program that is built once into the user's cache directory. It has its own Go module, so that its
// dependencies do not become Coffer's.
type Tool struct {
	Name     string
	Pkg      string
	Files    map[string]string // by path in the module: go.mod, go.sum and Coffer's own source files
	CGO      string            // the value of CGO_ENABLED; if empty, the user's value applies
	Quick    bool              // the speed of the build matters more than that of the program
	Expected time.Duration     // duration of the first build on two cores, without downloads
}

// Build builds the program unless the cache has it, and returns its path.
func (t Tool) Build(ctx context.Context, progress Progress) (path string, err error) {
	dir, err := t.cacheDir(ctx)
	if err != nil {
		return "", fmt.Errorf("locate %s in the cache: %w", t.Name, err)
	}
	path = filepath.Join(dir, t.Name)
	if isExecutable(path) {
		return path, nil
	}
	module := filepath.Join(dir, "module")
	if err := os.MkdirAll(module, 0o755); err != nil {
		return "", fmt.Errorf("create the build cache: %w", err)
	}
	task := progress.Begin("Building "+t.Name, Size{Expected: t.Expected})
	defer func() { task.End(err) }()
	unlock, err := waitLock(ctx, path+".lock")
	if err != nil {
		return "", fmt.Errorf("build %s: %w", t.Name, err)
	}
	defer unlock()
	if isExecutable(path) { // The process that held the lock has built it.
		return path, nil
	}
	for name, text := range t.Files {
		if err := writeSource(filepath.Join(module, filepath.FromSlash(name)), text); err != nil {
			return "", fmt.Errorf("build %s: %w", t.Name, err)
		}
	}
	build := t.goCommand(ctx, module, slices.Concat([]string{"build", "-buildvcs=false", "-o", path + ".new"}, t.quickFlags(ctx, module), []string{t.Pkg})...)
	var output bytes.Buffer
	build.Stdout, build.Stderr = &output, &output
	if err := build.Run(); err != nil {
		if ctx.Err() != nil {
			return "", fmt.Errorf("build %s: %w", t.Name, ctx.Err())
		}
		return "", fmt.Errorf("build %s in %s: %w: %s", t.Name, module, err, LastLine(output.String()))
	}
	if err := os.Rename(path+".new", path); err != nil {
		return "", fmt.Errorf("install %s: %w", t.Name, err)
	}
	return path, nil
}

// uncachedFlags is the template with which go list prints the flags of a quick build, one for each line.
const uncachedFlags = `{{if and .Stale (not .Standard)}}-gcflags={{.ImportPath}}=-l -dwarf=false{{end}}`

// quickFlags returns the flags that compile a chain node without inlining or debug information,
// which takes about half as long. They name only the packages that are not in Go's build cache,
// because other flags for the rest would compile those again.
func (t Tool) quickFlags(ctx context.Context, module string) []string {
	if !t.Quick {
		return nil
	}
	list, _ := t.goCommand(ctx, module, "list", "-buildvcs=false", "-deps", "-f", uncachedFlags, t.Pkg).Output() // The build reports any error.
	return append(strings.FieldsFunc(string(list), func(r rune) bool { return r == '\n' }), "-ldflags=-s -w")
}

// cacheDir is named after the Go version and a hash of the files, so that a change to either causes a new build.
func (t Tool) cacheDir(ctx context.Context) (string, error) {
	goVersion, err := t.goCommand(ctx, "", "env", "GOVERSION").Output()
	if err != nil {
		return "", fmt.Errorf("go env GOVERSION: %w", err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	hash := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(t.Files)) {
		fmt.Fprintf(hash, "%q %q\n", name, t.Files[name])
	}
	return filepath.Join(cache, "coffer", fmt.Sprintf("%s-%s-%s", t.Name, strings.TrimSpace(string(goVersion)), hex.EncodeToString(hash.Sum(nil)[:6]))), nil
}

func (t Tool) goCommand(ctx context.Context, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	// The user's workspace or flags could select other versions than the pinned ones.
	flags := "GOFLAGS=-mod=readonly"
	for _, flag := range []string{"-trimpath", "-gcflags=all=-dwarf=false", "-ldflags=-w"} {
		if strings.Contains(os.Getenv("GOFLAGS"), flag) { // Packages shared with Coffer's build are then compiled once.
			flags += " " + flag
		}
	}
	cmd.Env = append(os.Environ(), "GOWORK=off", flags)
	if t.CGO != "" {
		cmd.Env = append(cmd.Env, "CGO_ENABLED="+t.CGO)
	}
	return cmd
}

func writeSource(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o644)
}

func isExecutable(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0
}

// LastLine returns the last non-empty line of a program's output.
func LastLine(s string) string {
	s = strings.TrimSpace(s)
	return s[strings.LastIndexByte(s, '\n')+1:]
}

// Find returns the program that the package coffer-testnet installed, next to this executable or in PATH, or else
// builds it. It looks only for Coffer's own binary names, because a btcd in PATH may be too old.
func (t Tool) Find(ctx context.Context, progress Progress) (string, error) {
	if self, err := os.Executable(); err == nil {
		if path := filepath.Join(filepath.Dir(self), t.Name); isExecutable(path) {
			return path, nil
		}
	}
	if path, err := exec.LookPath(t.Name); err == nil {
		return filepath.Abs(path)
	}
	if _, err := exec.LookPath("go"); err != nil {
		return "", fmt.Errorf("a testnet needs %s: install the package coffer-testnet, or Go 1.26 or later, which builds it once", t.Name)
	}
	return t.Build(ctx, progress)
}

package testnet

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

// tool is a program that is built once, from files of a Go module of its own, into the user's cache folder. So
// nothing of it comes into ours.
type tool struct {
	name     string
	pkg      string
	files    map[string]string // by path in the module: go.mod, go.sum, and source that is ours
	cgo      string            // the value of CGO_ENABLED; empty: the user's
	quick    bool              // the speed of the build matters more than that of the program
	expected time.Duration     // what the first build takes on two cores with its modules downloaded
}

// build returns the program's path.
func (t tool) build(ctx context.Context, progress Progress) (path string, err error) {
	dir, err := t.cacheDir(ctx)
	if err != nil {
		return "", fmt.Errorf("locate %s in the cache: %w", t.name, err)
	}
	path = filepath.Join(dir, t.name)
	if isExecutable(path) {
		return path, nil
	}
	module := filepath.Join(dir, "module")
	if err := os.MkdirAll(module, 0o755); err != nil {
		return "", fmt.Errorf("create the build cache: %w", err)
	}
	task := progress.Begin("Building "+t.name, Size{Expected: t.expected})
	defer func() { task.End(err) }()
	unlock, err := waitLock(ctx, path+".lock")
	if err != nil {
		return "", fmt.Errorf("build %s: %w", t.name, err)
	}
	defer unlock()
	if isExecutable(path) { // the process we waited for built it
		return path, nil
	}
	for name, text := range t.files {
		if err := writeSource(filepath.Join(module, filepath.FromSlash(name)), text); err != nil {
			return "", fmt.Errorf("build %s: %w", t.name, err)
		}
	}
	build := t.goCommand(ctx, module, slices.Concat([]string{"build", "-buildvcs=false", "-o", path + ".new"}, t.quickFlags(ctx, module), []string{t.pkg})...)
	var output bytes.Buffer
	build.Stdout, build.Stderr = &output, &output
	if err := build.Run(); err != nil {
		if ctx.Err() != nil {
			return "", fmt.Errorf("build %s: %w", t.name, ctx.Err())
		}
		return "", fmt.Errorf("build %s in %s: %w: %s", t.name, module, err, lastLine(output.String()))
	}
	if err := os.Rename(path+".new", path); err != nil {
		return "", fmt.Errorf("install %s: %w", t.name, err)
	}
	return path, nil
}

// quickFlags returns the flags that compile a chain node without inlining or debug information,
// which takes about half as long. They name only the packages that are not in Go's build cache,
// because other flags for the rest would compile those again.
func (t tool) quickFlags(ctx context.Context, module string) []string {
	if !t.quick {
		return nil
	}
	const uncached = `{{if and .Stale (not .Standard)}}-gcflags={{.ImportPath}}=-l -dwarf=false{{end}}`
	list, _ := t.goCommand(ctx, module, "list", "-buildvcs=false", "-deps", "-f", uncached, t.pkg).Output() // The build reports any error.
	return append(strings.FieldsFunc(string(list), func(r rune) bool { return r == '\n' }), "-ldflags=-s -w")
}

// cacheDir is named after everything the program is made of, so that a changed pin or toolchain builds anew.
func (t tool) cacheDir(ctx context.Context) (string, error) {
	goVersion, err := t.goCommand(ctx, "", "env", "GOVERSION").Output()
	if err != nil {
		return "", fmt.Errorf("go env GOVERSION: %w", err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	hash := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(t.files)) {
		fmt.Fprintf(hash, "%q %q\n", name, t.files[name])
	}
	return filepath.Join(cache, "coffer", fmt.Sprintf("%s-%s-%s", t.name, strings.TrimSpace(string(goVersion)), hex.EncodeToString(hash.Sum(nil)[:6]))), nil
}

func (t tool) goCommand(ctx context.Context, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	// A workspace or flags of the user's could pick other versions than the pinned ones.
	flags := "GOFLAGS=-mod=readonly"
	for _, flag := range []string{"-trimpath", "-gcflags=all=-dwarf=false", "-ldflags=-w"} {
		if strings.Contains(os.Getenv("GOFLAGS"), flag) { // as Coffer's own build: what both have in common is compiled once
			flags += " " + flag
		}
	}
	cmd.Env = append(os.Environ(), "GOWORK=off", flags)
	if t.cgo != "" {
		cmd.Env = append(cmd.Env, "CGO_ENABLED="+t.cgo)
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

func lastLine(s string) string {
	s = strings.TrimSpace(s)
	return s[strings.LastIndexByte(s, '\n')+1:]
}

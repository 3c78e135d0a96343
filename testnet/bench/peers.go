package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	"github.com/coffer-network/coffer/testnet/host"
)

// peer is a program of others that is measured beside ours, or drives one.
type peer struct {
	host.Tool
	module string // where its nested module lies in a checkout
}

var (
	etcdServer   = peer{host.Tool{Name: "etcd", Pkg: "go.etcd.io/etcd/server/v3", Expected: 90 * time.Second}, "testnet/etcd"}
	etcdPut      = peer{host.Tool{Name: "etcd-put", Pkg: "./put", Expected: 15 * time.Second}, "testnet/etcd"}
	rqliteServer = peer{host.Tool{Name: "rqlited", Pkg: "github.com/rqlite/rqlite/v8/cmd/rqlited", CGO: "1", Expected: 4 * time.Minute}, "testnet/rqlite"}
)

// build returns the program's path.
func (p peer) build(ctx context.Context, progress host.Progress) (string, error) {
	module, err := findNested(p.module)
	if err != nil {
		return "", fmt.Errorf("%s: %w: run from one, or set --without to leave it out", p.Name, err)
	}
	if _, err := exec.LookPath("go"); err != nil {
		return "", fmt.Errorf("the go command, which builds %s once, is not in PATH: install Go 1.26 or later", p.Name)
	}
	p.Files = map[string]string{}
	err = fs.WalkDir(os.DirFS(module), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		b, err := os.ReadFile(filepath.Join(module, path))
		p.Files[path] = string(b)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("build %s: %w", p.Name, err)
	}
	return p.Build(ctx, progress)
}

const rootModule = "github.com/coffer-network/coffer"

var moduleLine = regexp.MustCompile(`(?m)^module (\S+)`)

// findNested walks from the working directory upwards to the checkout, which holds the nested module.
//
// It does not use `go env GOMOD`, which stops at the nearest go.mod, the wrong one in a nested module.
func findNested(module string) (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", fmt.Errorf("find the checkout: %w", err)
	}
	for start := dir; ; dir = filepath.Dir(dir) {
		mod, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err == nil {
			if m := moduleLine.FindSubmatch(mod); m != nil && string(m[1]) == rootModule {
				return filepath.Join(dir, filepath.FromSlash(module)), nil
			}
		} else if !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("find the checkout: %w", err)
		}
		if dir == filepath.Dir(dir) {
			return "", fmt.Errorf("%s is not inside a checkout of %s", start, rootModule)
		}
	}
}

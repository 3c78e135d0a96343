package testnet

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/coffer-network/coffer"
)

// btcd has a module of its own: tss-lib holds ours at btcd 0.24, whose regtest refuses segwit for its first 450
// blocks (spec: chains, "One go.mod"). Its files are not named go.mod and go.sum, for then nothing could embed them;
// go get -modfile=testnet/btcd.mod changes them.
var (
	//go:embed btcd.mod
	btcdMod string
	//go:embed btcd.sum
	btcdSum string
	//go:embed ethnode/main.go
	ethNodeSource string
)

var (
	bitcoinNode = tool{
		name: "coffer-btcd", pkg: "github.com/btcsuite/btcd", quick: true, expected: 30 * time.Second,
		files: map[string]string{"go.mod": btcdMod, "go.sum": btcdSum},
	}
	ethereumNode = tool{
		name: "coffer-ethnode", pkg: "./testnet/ethnode", quick: true, expected: 80 * time.Second,
		cgo:   "0", // Pebble then takes its zstd from Go code, and a minute of compiling C is saved.
		files: map[string]string{"go.mod": coffer.Mod, "go.sum": coffer.Sum, "testnet/ethnode/main.go": ethNodeSource},
	}
)

// FindBTCD returns the path of the Bitcoin node's program. $BTCD names another to use instead.
func FindBTCD(ctx context.Context, progress Progress) (string, error) {
	if path := os.Getenv("BTCD"); path != "" {
		path, err := exec.LookPath(path)
		if err != nil {
			return "", fmt.Errorf("$BTCD: %w", err)
		}
		return filepath.Abs(path)
	}
	return bitcoinNode.find(ctx, progress)
}

// FindEthNode returns the path of the Ethereum node's program.
func FindEthNode(ctx context.Context, progress Progress) (string, error) {
	return ethereumNode.find(ctx, progress)
}

// find returns the program of package coffer-testnet, beside this one or in PATH, or else builds it. The names are
// ours alone: what somebody has in PATH as btcd may be too old.
func (t tool) find(ctx context.Context, progress Progress) (string, error) {
	if self, err := os.Executable(); err == nil {
		if path := filepath.Join(filepath.Dir(self), t.name); isExecutable(path) {
			return path, nil
		}
	}
	if path, err := exec.LookPath(t.name); err == nil {
		return filepath.Abs(path)
	}
	if _, err := exec.LookPath("go"); err != nil {
		return "", fmt.Errorf("a testnet needs %s: install the package coffer-testnet, or Go 1.26 or later, which builds it once", t.name)
	}
	return t.build(ctx, progress)
}

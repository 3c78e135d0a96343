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
	"github.com/coffer-network/coffer/testnet/host"
)

// btcd has its own module, because tss-lib holds Coffer's at btcd 0.24, whose regtest rejects segwit for its first 450
// blocks (spec: chains, "One go.mod"). Files named go.mod and go.sum could not be embedded. Change them with go get
// -modfile=testnet/btcd.mod.
var (
	//go:embed btcd.mod
	btcdMod string
	//go:embed btcd.sum
	btcdSum string
	//go:embed ethnode/main.go
	ethNodeSource string
)

var (
	bitcoinNode = host.Tool{
		Name: "coffer-btcd", Pkg: "github.com/btcsuite/btcd", Quick: true, Expected: 30 * time.Second,
		Files: map[string]string{"go.mod": btcdMod, "go.sum": btcdSum},
	}
	ethereumNode = host.Tool{
		Name: "coffer-ethnode", Pkg: "./testnet/ethnode", Quick: true, Expected: 80 * time.Second,
		CGO:   "0", // Pebble then takes its zstd from Go code, and a minute of compiling C is saved.
		Files: map[string]string{"go.mod": coffer.Mod, "go.sum": coffer.Sum, "testnet/ethnode/main.go": ethNodeSource},
	}
)

// FindBTCD returns the path of the Bitcoin node's program. $BTCD overrides it.
func FindBTCD(ctx context.Context, progress host.Progress) (string, error) {
	if path := os.Getenv("BTCD"); path != "" {
		path, err := exec.LookPath(path)
		if err != nil {
			return "", fmt.Errorf("$BTCD: %w", err)
		}
		return filepath.Abs(path)
	}
	return bitcoinNode.Find(ctx, progress)
}

// FindEthNode returns the path of the Ethereum node's program.
func FindEthNode(ctx context.Context, progress host.Progress) (string, error) {
	return ethereumNode.Find(ctx, progress)
}

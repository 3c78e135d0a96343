package demo_test

import (
	"context"
	"log/slog"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/internal/demo"
)

// BenchmarkGuardian measures, on a testnet with all four chains, what a guardian costs per day and how
// long it takes to find a theft on each chain. It runs by hand (docs/performance.md). Only an external
// test package can start the network, because package testnet imports package demo.
func BenchmarkGuardian(b *testing.B) {
	ctx, cancel := context.WithTimeout(b.Context(), 20*time.Minute)
	defer cancel()
	o := testnet.Options{
		Dir: b.TempDir(), N: 4, M: 3, F: 1, Chains: testnet.Chains(), Self: filepath.Join(b.TempDir(), "coffer"),
		Log: slog.New(slog.DiscardHandler), Progress: testnet.NoProgress,
	}
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", o.Self, "../../../cmd/coffer").CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, out)
	}
	var err error
	if o.Guardians, err = testnet.MakeGuardians(o.Dir); err != nil {
		b.Fatal(err)
	}
	n, err := testnet.Start(ctx, o)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(n.Stop)
	d := &demo.Network{
		Dir: n.Dir, PassphraseFile: filepath.Join(n.Dir, "passphrase"), M: n.M, Genesis: n.Genesis, Nodes: n.Nodes,
		Bitcoin: n.Bitcoin, Ethereum: n.Ethereum, Fund: n.Fund,
		ChainURLs: map[string]string{ledger.Ethereum: n.Ethereum.URL(), ledger.Solana: n.Solana.URL, ledger.ICP: n.ICP.URL},
	}
	for _, venue := range testnet.Venues() {
		d.Venues = append(d.Venues, n.Prices.URL()+"/venue/"+venue+"/{asset}")
	}
	demo.MeasureGuardian(ctx, b, d, o.Self)
}

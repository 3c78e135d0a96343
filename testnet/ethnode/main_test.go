package main

import (
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/eth"
	"github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/params"
)

func TestRefusesBadFlags(t *testing.T) {
	for flags, want := range map[string]string{
		"--port 1 --datadir":                    "needs an argument",
		"--port 1":                              "no data directory",
		"--datadir x":                           "out of range",
		"--datadir x --port 1 --fund 0x12":      "not an address",
		"--datadir x --port 1 extra":            "unexpected argument",
		"--datadir x --port 1 --chain-id 0":     "chain id 0",
		"--datadir x --port 1 --block-every 0s": "blocks every",
	} {
		cfg, err := parse(strings.Fields(flags))
		if err == nil {
			err = run(t.Context(), cfg)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", flags, err, want)
		}
	}
}

// A chain keeps the forks that it was created with, and chains of release 0.1.0 lack Amsterdam. Without rulesOf,
// Amsterdam would be active from the genesis, and geth would rewind the chain. It also keeps its genesis, to which
// each version of geth may add system contracts.
func TestOldChainKeepsItsRules(t *testing.T) {
	cfg := config{dataDir: t.TempDir(), port: 1, chainID: 1337}
	for _, old := range []bool{true, false} {
		if !old {
			cfg.dataDir = t.TempDir()
		}
		stack, err := node.New(&node.Config{Name: "ethereum", DataDir: cfg.dataDir})
		if err != nil {
			t.Fatal(err)
		}
		ec := ethConfig(cfg)
		if old {
			ec.Genesis.Config.AmsterdamTime = nil
			delete(ec.Genesis.Alloc, params.ValidatorPQRegistrationAddress)
		}
		if _, err := eth.New(stack, ec); err != nil {
			t.Fatal(err)
		}
		if err := stack.Close(); err != nil {
			t.Fatal(err)
		}
		stack, backend, err := newEthStack(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if got := backend.BlockChain().Config().AmsterdamTime; (got == nil) != old {
			t.Errorf("made before Amsterdam: %v; opened with it at %v", old, got)
		}
		if err := stack.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

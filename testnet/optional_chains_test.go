package testnet

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/testnet/host"
)

// told records the lines that are printed between tasks.
type told struct {
	host.Progress
	lines []string
}

func (s *told) Say(line string) { s.lines = append(s.lines, line) }

// A new network has all chains. If Node.js is missing or too old, one line says so and Solana is left out. If the user
// asked for Solana, the start fails instead.
func TestChainsOfANewNetwork(t *testing.T) {
	const needs = "the Solana node needs Node.js 20 or later with npm"
	for name, x := range map[string]struct {
		node        string // output of node --version; empty if Node.js is missing
		chosen      []string
		has         string
		says, fails string
	}{
		"without Node.js":       {has: "btc eth icp", says: "without Solana: " + needs},
		"with an old one":       {node: "v18.19.0", has: "btc eth icp", says: `is "v18.19.0"`},
		"without npm":           {node: "v20.1.0", has: "btc eth icp", says: needs},
		"without, and asked":    {chosen: []string{"btc", "eth", "sol"}, fails: needs},
		"without, and not":      {chosen: []string{"btc", "eth"}, has: "btc eth"},
		"without litecoind":     {chosen: []string{"btc", "eth", "ltc"}, fails: "apt install litecoind"},
		"asked for what is not": {chosen: []string{"doge"}, fails: "a testnet supports btc, eth, sol, icp"},
	} {
		t.Run(name, func(t *testing.T) {
			bin := t.TempDir()
			programs := map[string]string{"coffer-btcd": "", "coffer-ethnode": ""}
			if x.node != "" {
				programs["node"] = "echo " + x.node
			}
			for name, does := range programs {
				if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+does+"\n"), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			t.Setenv("PATH", bin)
			t.Setenv("BTCD", "")
			t.Setenv("XDG_CACHE_HOME", t.TempDir())
			t.Setenv("HOME", t.TempDir())
			said := &told{Progress: host.NoProgress}
			n := &Network{Options: Options{Chains: x.chosen, Progress: said}}
			_, err := n.findPrograms(t.Context(), true, saved{})
			if x.fails != "" {
				if err == nil || !strings.Contains(err.Error(), x.fails) {
					t.Errorf("%v, want %s", err, x.fails)
				}
				return
			}
			if err != nil || strings.Join(n.Chains, " ") != x.has {
				t.Errorf("chains %v, want %s; %v", n.Chains, x.has, err)
			}
			if !slices.ContainsFunc(said.lines, func(l string) bool { return strings.Contains(l, x.says) }) && x.says != "" || len(said.lines) > 1 {
				t.Errorf("says %q, want %q", said.lines, x.says)
			}
		})
	}
}

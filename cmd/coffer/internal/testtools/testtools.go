// Package testtools holds the commands that run testnets, stress tests, benchmarks and chaos tests.
// It imports package operation to start nodes and to read a genesis.
package testtools

import "github.com/spf13/cobra"

// Commands returns the top-level commands of this group.
func Commands() []*cobra.Command {
	return []*cobra.Command{newTestnetCmd(), newStressCmd(), newBenchCmd(), newChaosCmd()}
}

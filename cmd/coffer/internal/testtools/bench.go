package testtools

import (
	"encoding/json"
	"fmt"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/testnet"
	"github.com/spf13/cobra"
)

func newBenchCmd() *cobra.Command {
	return cli.Group(&cobra.Command{
		Use: "bench", Short: "Run benchmarks that compare Coffer with a baseline",
		Example: "  coffer bench sign --json\n  coffer bench requests --json",
	}, newBenchSignCmd(), newBenchRequestsCmd(), newBenchLimitsCmd())
}

func newBenchSignCmd() *cobra.Command {
	var b testnet.SignBench
	var asJSON bool
	cmd := &cobra.Command{
		Use: "sign", Short: "Benchmark threshold signing against tss-lib alone",
		Long: `Measures the following, one after the other in a single run:

  * An ECDSA signature by m members over loopback, including everything that a node does for it,
    such as a child process for each member's session. The baselines are the same signature
    without child processes, and tss-lib alone in one process.
  * FROST signatures (BIP-340 and Ed25519), compared with signatures by tss-lib.
  * A Bitcoin transaction with 100 Taproot inputs.
  * The generation of pre-parameters, compared with the generator of tss-lib.
  * The delay that a failed member adds to a signature, if enough members remain for a retry.`,
		Example: "  coffer bench sign --json\n  coffer bench sign --rounds 10 --library 2",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			b.Progress = testnet.NewProgress(cmd.ErrOrStderr())
			f, err := b.Run(cmd.Context())
			if err != nil {
				return err
			}
			if asJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(f)
			}
			out := cmd.OutOrStdout()
			fmt.Fprintf(out, "%d of %d members, %d cores, %d alternating rounds\n", f.M, f.N, f.Cores, f.Rounds)
			fmt.Fprintf(out, "signature      cluster %.2f s CPU, library %.2f s CPU, ratio %.2f (goal 1.05)\n", mean(f.ClusterCPU), mean(f.LibraryCPU), f.CPURatio)
			fmt.Fprintf(out, "               cluster %.2f s wall, library %.2f s wall, ratio %.2f (goal 1.5)\n", mean(f.ClusterWall), mean(f.LibraryWall), f.WallRatio)
			fmt.Fprintf(out, "child process  without it %.2f s CPU (ratio %.2f) and %.2f s wall (ratio %.2f)\n", mean(f.InProcessCPU), f.ChildCPURatio, mean(f.InProcessWall), f.ChildWallRatio)
			fmt.Fprintf(out, "FROST          BIP-340 %.1f ms CPU, %.4f of the library's ECDSA (goal 0.005)\n", 1000*mean(f.SchnorrCPU), f.SchnorrCPURatio)
			fmt.Fprintf(out, "               Ed25519 %.1f ms CPU, %.4f of the library's %.0f ms (goal 0.02)\n", 1000*mean(f.Ed25519CPU), f.Ed25519CPURatio, 1000*mean(f.Ed25519LibraryCPU))
			fmt.Fprintf(out, "100 inputs     %.2f s to build and sign the transaction on every member (goal 1 s)\n", f.HundredInputs)
			if len(f.MuteAdds) > 0 {
				fmt.Fprintf(out, "failed member  adds %.2f s if it never joins, %.2f s if it is killed during the session (goal 2 s)\n", mean(f.MuteAdds), mean(f.KilledAdds))
			}
			if b.Library > 0 {
				fmt.Fprintf(out, "pre-parameters Coffer %.1f s CPU, library %.1f s CPU, ratio %.2f (goal 0.25)\n", mean(f.PreParams), mean(f.PreParamsOther), f.PreParamsRatio)
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.IntVar(&b.N, "nodes", 4, "number of members")
	f.IntVar(&b.M, "threshold", 3, "number of members that sign together")
	f.IntVar(&b.Rounds, "rounds", 5, "number of signatures for each measurement")
	f.IntVar(&b.Library, "library", 2, "sets of pre-parameters to generate with tss-lib, about 50 CPU seconds each (0 skips the comparison)")
	f.BoolVar(&asJSON, "json", false, "print one JSON document on the last line")
	return cmd
}

func mean(xs []float64) float64 {
	var s float64
	for _, x := range xs {
		s += x
	}
	return s / float64(max(len(xs), 1))
}

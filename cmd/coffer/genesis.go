package main

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node"
	"github.com/pelletier/go-toml/v2"
	"github.com/spf13/cobra"
)

// newNodeGenesisCmd shows a genesis as TOML, and makes one from it. Operators
// agree on the file, each makes it, and compares the cluster string.
func newNodeGenesisCmd() *cobra.Command {
	var dir, from string
	var networks []string
	var check, asJSON bool
	cmd := &cobra.Command{
		Use: "genesis", Short: "Show a genesis, or make one from an edited text",
		Long: `With --networks it writes a model to edit, for earnest use on public networks: one of
bitcoin, testnet4 and signet, one of ethereum, sepolia and hoodi. With --from it checks
the edited text, says in words what it means, and writes genesis.cbor into --dir, or with
--check nothing; a pool without an outflow cap gets 5 % of custody an hour and 20 % a day.
Every operator makes the same file: the printed cluster string must be equal everywhere.
With --dir alone it prints the genesis that lies there, as TOML.`,
		Example: "  coffer node genesis --networks signet,sepolia > genesis.toml\n  coffer node genesis --from genesis.toml --check\n  coffer node genesis --from genesis.toml --dir ./n1",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case networks != nil && (from != "" || dir != "" || check || asJSON):
				return usagef("--networks writes a text to edit, and goes with no other flag")
			case networks != nil:
				return writeGenesisModel(cmd.OutOrStdout(), networks)
			case check && (from == "" || dir != ""):
				return usagef("--check: want --from FILE with it, and no --dir, since it writes nothing")
			case dir == "" && !check:
				return usagef("--dir: want the node's directory")
			}
			if from == "" {
				g, err := node.LoadGenesis(dir)
				if err != nil {
					return err
				}
				if asJSON {
					return json.NewEncoder(cmd.OutOrStdout()).Encode(g)
				}
				return toml.NewEncoder(cmd.OutOrStdout()).SetIndentTables(true).Encode(g)
			}
			g, err := readGenesis(from)
			if err == nil && check {
				if err = g.Validate(); err != nil {
					err = fmt.Errorf("genesis: %w", err)
				}
			} else if err == nil {
				err = node.SaveGenesis(dir, g)
			}
			if err != nil {
				return err
			}
			if asJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{"ok": true, "cluster": g.ClusterName(), "genesis": g.Hash()})
			}
			describeEpoch(cmd.OutOrStdout(), g)
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", "the node's directory")
	cmd.Flags().StringVar(&from, "from", "", "TOML file to make the genesis from")
	cmd.Flags().StringSliceVar(&networks, "networks", nil, "public networks, such as signet,sepolia: write a model for them")
	cmd.Flags().BoolVar(&check, "check", false, "with --from: say what the text means, and write nothing")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON document")
	return cmd
}

// describeEpoch says in words who must sign and who may fail.
func describeEpoch(out io.Writer, g ledger.Genesis) {
	e := g.Epoch
	fmt.Fprintf(out, "cluster  %s\n", g.ClusterName())
	fmt.Fprintf(out, "members  %d; %d must sign together, %d may be traitors, %d may be silent while outflows go on\n", e.N(), e.M, e.F, e.C())
	for _, m := range e.Members {
		fmt.Fprintf(out, "         %s  %s  %s\n", m.Name, m.ID.String()[:16], m.Addr)
	}
	for _, c := range g.Chains {
		final := "as the chain says itself"
		if c.Final > 0 {
			final = fmt.Sprintf("after %d blocks", c.Final)
		}
		fmt.Fprintf(out, "chain    %s on %s, read from height %d, final %s, fee rate %d to %d\n", c.Name, networkOf(c), c.Start, final, c.MinRate, c.MaxRate)
	}
	for _, p := range g.Pools { // in percent: whoever wrote 75 for 75 % sees it here
		fmt.Fprintf(out, "ratios   %s: LTV %s, liquidation from %s\n", p.Asset, bps(p.LTV), bps(p.LT))
		fmt.Fprintf(out, "caps     %s: %s may leave in an hour, %s in a day%s\n", p.Asset, capOf(p.CapHourBps, p.CapHour.String()), capOf(p.CapDayBps, p.CapDay.String()), halfGone(p))
	}
	if target := g.Params.TargetHF; !target.IsZero() {
		fmt.Fprintf(out, "target   a liquidation repays only enough to restore a health factor of %s\n", ledger.DisplayHF(&target))
	}
	fmt.Fprintf(out, "delays   higher caps and ratios take effect %s after the vote, lower ratios after %s; what was stopped goes on after %s\n",
		span(g.Params.SetSeconds), span(g.Params.LowerSeconds), span(g.Params.LiftSeconds))
	fmt.Fprintf(out, "         a new member gets key shares after %s, and signs like all others after %s more\n", span(g.Params.AdmitSeconds), span(g.Params.SeatSeconds))
}

func networkOf(c ledger.ChainParam) string {
	if c.Challenge != "" {
		return fmt.Sprintf("a signet of its own, %s with the challenge %s", c.CAIP2, c.Challenge)
	}
	name := address.NetworkName(c.CAIP2)
	if name == c.CAIP2 {
		return name
	}
	return name + " (" + c.CAIP2 + ")"
}

// halfGone is the least time in which the caps let half of custody leave. A bucket is full at
// first, and refills evenly.
func halfGone(p ledger.PoolParam) string {
	const half = 5_000
	seconds := uint64(0)
	for _, c := range []struct{ bps, window uint64 }{{p.CapHourBps, 3_600}, {p.CapDayBps, 86_400}} {
		if c.bps > 0 && c.bps < half {
			seconds = max(seconds, (half-c.bps)*c.window/c.bps)
		}
	}
	if seconds == 0 {
		return ""
	}
	return ": half of it in " + span(seconds) + " at the soonest"
}

// span is a time in the largest unit that does not hide much of it.
func span(seconds uint64) string {
	for _, u := range []struct {
		size uint64
		name string
	}{{86_400, "days"}, {3_600, "hours"}, {60, "minutes"}} {
		if seconds >= 2*u.size {
			return fmt.Sprintf("%d %s", seconds/u.size, u.name)
		}
	}
	return fmt.Sprintf("%d seconds", seconds)
}

// capOf is an outflow cap in words.
func capOf(bps uint64, most string) string {
	share := fmt.Sprintf("%d.%02d %% of custody", bps/100, bps%100)
	switch {
	case bps == 0 && most == "0":
		return "everything"
	case bps == 0:
		return most + " base units"
	case most == "0":
		return share
	}
	return share + ", at most " + most + " base units,"
}

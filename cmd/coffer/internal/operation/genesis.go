package operation

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/genesischeck"
	"github.com/pelletier/go-toml/v2"
	"github.com/spf13/cobra"
)

// newNodeGenesisCmd shows a genesis as TOML, and makes one from it. Operators
// agree on the file, each makes it, and compares the cluster string.
func newNodeGenesisCmd() *cobra.Command {
	var dir, from, cluster string
	var networks, guardians []string
	var check, asJSON bool
	cmd := &cobra.Command{
		Use: "genesis", Short: "Create, check or show a cluster's genesis",
		Long: `The genesis is the initial configuration that all nodes of a cluster share. The flags select what
this command does:

  --networks LIST         Print a TOML template for public networks. Choose at most one of each
                          chain, either from the main networks (bitcoin, ethereum, solana, icp) or
                          from the test networks (signet, testnet4, sepolia, hoodi, solana-devnet).
  --guardians KEYS        With --networks, insure deposits against theft. The cluster then accepts
                          supply only while the operators' external bonds cover 125% of it.
  --from FILE --check     Validate the edited template and print a summary. Write nothing.
  --from FILE --dir DIR   Validate it, print the summary and write DIR/genesis.cbor.
  --dir DIR               Print the genesis in DIR as TOML.

Every operator creates genesis.cbor from the same file. Compare the "cluster" line of the summary:
it must be identical on every machine.

The file is checked for mistakes that no vote could correct. To recreate the genesis of an existing
cluster that has such a mistake, pass its "cluster" line with --cluster.

A pool without an outflow cap gets the default of 5% of custody per hour and 20% per day.`,
		Example: "  coffer node genesis --networks signet,sepolia > genesis.toml\n  coffer node genesis --from genesis.toml --check\n  coffer node genesis --from genesis.toml --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case networks != nil && (from != "" || dir != "" || cluster != "" || check || asJSON):
				return cli.Usagef("--networks prints a template and cannot be combined with other flags, except --guardians")
			case networks != nil:
				err := writeGenesisModel(cmd.OutOrStdout(), networks, guardians)
				if err == nil && guardians == nil {
					fmt.Fprintln(cmd.ErrOrStderr(), noGuardiansWarning)
				}
				return err
			case guardians != nil:
				return cli.Usagef("--guardians requires --networks; in an existing file, set Guardians under [Params]")
			case check && (from == "" || dir != ""):
				return cli.Usagef("--check requires --from FILE, and cannot be combined with --dir because it writes nothing")
			case cluster != "" && from == "":
				return cli.Usagef("--cluster requires --from FILE")
			case dir == "" && !check:
				return cli.Usagef("--dir is required: pass the node's data directory")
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
			g, err := ReadGenesis(from)
			if err == nil {
				err = CheckGenesis(g, dir, cluster)
			}
			if err == nil && !check {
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
	cmd.Flags().StringVar(&dir, "dir", "", "data directory of the node")
	cmd.Flags().StringVar(&from, "from", "", "TOML file to create the genesis from")
	cmd.Flags().StringSliceVar(&networks, "networks", nil, "print a template for these public networks, such as signet,sepolia")
	cmd.Flags().StringSliceVar(&guardians, "guardians", nil, "with --networks, the public keys of the guardians, separated by commas")
	cmd.Flags().StringVar(&cluster, "cluster", "", "with --from, the existing cluster that the file must describe")
	cmd.Flags().BoolVar(&check, "check", false, "with --from, validate and summarize the file without writing anything")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON document")
	return cmd
}

// CheckGenesis applies the checks for a new cluster, unless g is the genesis of an existing one:
// the cluster that the operator named, or the one whose genesis is already in dir.
func CheckGenesis(g ledger.Genesis, dir, cluster string) error {
	exists := false
	if cluster = strings.ToLower(typed.Clean(cluster)); cluster != "" {
		if exists = cluster == g.ClusterName() || cluster == g.Hash().String(); !exists {
			return fmt.Errorf("genesis: the file describes the cluster %s, which is not the one given with --cluster", g.ClusterName())
		}
	} else if dir != "" {
		stored, err := node.LoadGenesis(dir)
		exists = err == nil && stored.Hash() == g.Hash()
	}
	err := g.Validate()
	if !exists {
		err = genesischeck.Check(g, time.Now())
	}
	if err != nil {
		return fmt.Errorf("genesis: %w", err)
	}
	return nil
}

// describeAsset says which coin an asset is.
func describeAsset(a ledger.AssetParam) string {
	text := fmt.Sprintf("%s with %d decimals, ", a.Symbol, a.Decimals)
	if a.Stable {
		text += "worth at most 1 USD as collateral, "
	}
	if a.Token == "" {
		return text + "the native coin of " + a.Chain
	}
	return text + "a token on " + a.Chain + "\n         contract " + a.Token
}

// describeEpoch says in words who must sign and who may fail.
func describeEpoch(out io.Writer, g ledger.Genesis) {
	e := g.Epoch
	fmt.Fprintf(out, "cluster  %s\n", g.ClusterName())
	fmt.Fprintf(out, "members  %d, of which %d must sign together, %d may be Byzantine and %d may be offline during payouts\n", e.N(), e.M, e.F, e.C())
	for _, m := range e.Members {
		fmt.Fprintf(out, "         %s  %s  %s  operated by %q\n", typed.Printable(m.Name), m.ID.String()[:16], typed.Printable(m.Addr), m.Operator)
	}
	for _, c := range g.Chains {
		final := "when the chain finalizes a block"
		if c.Final > 0 {
			final = fmt.Sprintf("after %d blocks", c.Final)
		}
		fmt.Fprintf(out, "chain    %s on %s\n", c.Name, networkOf(c))
		if c.Name == ledger.Solana { // Its adapter reads accounts, so it has no first block.
			fmt.Fprintf(out, "         final %s\n", final)
		} else {
			fmt.Fprintf(out, "         read from height %d, final %s\n", c.Start, final)
		}
		fmt.Fprintf(out, "         fee rate from %s to %s%s\n", cli.Human(fmt.Sprint(c.MinRate), 0, ""), cli.Human(fmt.Sprint(c.MaxRate), 0, ""), feeRateUnits[c.Name])
	}
	for _, a := range g.Assets {
		fmt.Fprintf(out, "asset    %s: %s\n", a.ID, describeAsset(a))
	}
	for _, p := range g.Pools { // in percent: whoever wrote 75 for 75 % sees it here
		fmt.Fprintf(out, "ratios   %s: LTV limit %s, liquidation threshold %s\n", p.Asset, cli.Bps(p.LTV), cli.Bps(p.LT))
		describeCaps(out, g, p)
	}
	if target := g.Params.TargetHF; !target.IsZero() {
		fmt.Fprintf(out, "target   a liquidation repays only enough to restore a health factor of %s\n", ledger.DisplayHF(&target))
	}
	fmt.Fprintf(out, "theft    %s\n", genesisCoverText(g))
	if p := g.Params; len(p.Guardians) > 0 {
		fmt.Fprintf(out, "         any %d of these guardians can take the external bonds:\n", p.GuardianQuorum)
		fmt.Fprintf(out, "         %s\n", strings.Join(p.Guardians, "\n         "))
	}
	fmt.Fprintf(out, "delays   higher caps and ratios take effect %s after the vote, lower ratios after %s\n", span(g.Params.SetSeconds), span(g.Params.LowerSeconds))
	fmt.Fprintf(out, "         a halt or freeze is lifted %s after the vote\n", span(g.Params.LiftSeconds))
	fmt.Fprintf(out, "         a new member gets key shares after %s, and stays in quarantine for another %s\n", span(g.Params.AdmitSeconds), span(g.Params.SeatSeconds))
}

// feeRateUnits are the units of a chain's fee rates, where it has an established one.
var feeRateUnits = map[string]string{ledger.Bitcoin: " sat/kvB", ledger.Ethereum: " wei per gas", ledger.Solana: " micro-lamports per compute unit"}

func networkOf(c ledger.ChainParam) string {
	if c.Challenge != "" {
		return fmt.Sprintf("a custom signet, %s with the challenge %s", c.CAIP2, c.Challenge)
	}
	if c.RootKey != "" {
		return fmt.Sprintf("%s with the root key %s", c.CAIP2, c.RootKey)
	}
	name := address.NetworkName(c.CAIP2)
	if name == c.CAIP2 {
		return name
	}
	return name + " (" + c.CAIP2 + ")"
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
	if seconds == 1 {
		return "1 second"
	}
	return fmt.Sprintf("%d seconds", seconds)
}

const noGuardiansWarning = `Warning: this genesis names no guardians, so deposits are not insured against theft by the operators.
To insure them, add --guardians KEY,KEY,KEY with the keys that "coffer guardian init" prints.`

// genesisCoverText says whether a genesis insures deposits against theft.
func genesisCoverText(g ledger.Genesis) string {
	p := g.Params
	switch {
	case len(p.Guardians) == 0:
		return "not insured, because there are no guardians"
	case p.TheftCoverBps < ledger.FullCoverBps:
		return fmt.Sprintf("not insured, because external bonds have to cover only %s of deposits", cli.Bps(p.TheftCoverBps))
	case g.Version < ledger.CoverLimit.Since():
		return view.WeakCoverLimit
	}
	return fmt.Sprintf("supply is accepted only while external bonds cover %s of it", cli.Bps(p.TheftCoverBps))
}

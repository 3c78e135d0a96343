package operation

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/internal/units"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/genesischeck"
	"github.com/spf13/cobra"
)

// newNodeGenesisCmd shows a genesis as TOML, and makes one from it. Operators
// agree on the file, each makes it, and compares the cluster string.
func newNodeGenesisCmd() *cobra.Command {
	var dir, from, cluster string
	var model modelValues
	var check, asJSON bool
	cmd := &cobra.Command{
		Use: "genesis [CODE...]", Short: "Create, check or show a cluster's genesis",
		Long: `The genesis is the initial configuration that all nodes of a cluster share. The flags select what
this command does:

  --networks LIST         Print a TOML template for public networks. Choose at most one of each
                          chain, either from the main networks (bitcoin, ethereum, base, arbitrum,
                          optimism, solana, icp, litecoin) or from the test networks (signet,
                          testnet4, sepolia, hoodi, base-sepolia, arbitrum-sepolia,
                          optimism-sepolia, solana-devnet, litecoin-testnet). Write any other EVM
                          network as NAME:ID:KIND, such as mynet:eip155:12345:evm. KIND is evm, op
                          or nitro.
  CODE... --dir DIR       With --networks, complete the template. The members come from their member
                          codes, and the start heights from the endpoints in DIR/node.toml.
  --guardians KEYS        With --networks, insure deposits against theft. The cluster then accepts
                          supply only while the operators' external bonds cover 125% of it.
  --from FILE --check     Validate the file and print a summary. Write nothing.
  --from FILE --dir DIR   Validate it, print the summary and write DIR/genesis.cbor.
  --dir DIR               Print the genesis in DIR as TOML.

Every operator creates genesis.cbor from the same file. Compare the "cluster" line of the summary:
it must be identical on every machine. The command never replaces the genesis of a node that is
running or holds key shares. Once the node has run, the member IDs cannot change.

Write values with their units and in quotes, such as '65%', '5 BTC', '24h' or '500 gwei'. A bare
number is in basis points, base units or seconds. Both forms give the same cluster, and an unusual
value causes a warning.

The file is checked for mistakes that no vote could correct. To recreate the genesis of an existing
cluster that has such a mistake, pass its "cluster" line with --cluster.

A pool without an outflow cap gets the default of 5% of custody per hour and 20% per day.`,
		Example: "  coffer node genesis --networks signet,sepolia --dir ./n1 CODE1 CODE2 CODE3 CODE4 > genesis.toml\n  coffer node genesis --from genesis.toml --check\n  coffer node genesis --from genesis.toml --dir ./n1",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, codes []string) error {
			switch {
			case model.networks != nil && (from != "" || cluster != "" || check || asJSON):
				return cli.Usagef("--networks prints a template and cannot be combined with --from, --cluster, --check or --json")
			case model.networks != nil && dir != "" && len(codes) == 0:
				return cli.Usagef("--networks with --dir requires the member codes of all operators as arguments")
			case model.networks != nil:
				return printGenesisModel(cmd, model, codes, dir)
			case len(codes) > 0:
				return cli.Usagef("arguments are member codes, which require --networks; to read a file, pass --from FILE")
			case model.challenge != "":
				return cli.Usagef("--signet-challenge requires --networks")
			case model.guardians != nil:
				return cli.Usagef("--guardians requires --networks; in an existing file, set Guardians under [Params]")
			case check && (from == "" || dir != ""):
				return cli.Usagef("--check requires --from FILE, and cannot be combined with --dir because it writes nothing")
			case cluster != "" && from == "":
				return cli.Usagef("--cluster requires --from FILE")
			case dir == "" && !check:
				return cli.Usagef("--dir is required: pass the node's data directory")
			}
			if from == "" {
				g, err := datadir.LoadGenesis(dir)
				if err != nil {
					return err
				}
				if asJSON {
					return json.NewEncoder(cmd.OutOrStdout()).Encode(g)
				}
				return writeGenesis(cmd.OutOrStdout(), g)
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
			defer printWarnings(cmd.ErrOrStderr(), g) // They follow the summary, which is longer than a screen.
			if id, err := datadir.ReadIdentity(dir); !check && err == nil && !g.Epoch.Has(id) {
				fmt.Fprintf(cmd.ErrOrStderr(), "Warning: the node in %s is not a member in this genesis. Its member ID is %s.\n", dir, id)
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
	cmd.Flags().StringSliceVar(&model.networks, "networks", nil, "print a template for these public networks, such as signet,sepolia")
	cmd.Flags().StringSliceVar(&model.guardians, "guardians", nil, "with --networks, the public keys of the guardians, separated by commas")
	cmd.Flags().StringVar(&model.challenge, "signet-challenge", "", "with --networks, the challenge of a custom signet in hex")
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
		stored, err := datadir.LoadGenesis(dir)
		exists = err == nil && stored.Hash() == g.Hash()
	}
	err := g.Validate()
	if !exists {
		err = genesischeck.Check(g, time.Now())
	}
	if err != nil {
		return fmt.Errorf("genesis: %s", units.Reword(err.Error(), g.Listing()))
	}
	return nil
}

// describeAsset describes which coin an asset is.
func describeAsset(a ledger.AssetParam) string {
	text := fmt.Sprintf("%s with %d decimals, ", a.Symbol, a.Decimals)
	if a.Stable {
		text += "worth at most 1 USD as collateral, "
	}
	if a.PricedAs != "" {
		text += "priced as " + a.PricedAs + ", "
	}
	if a.Token == "" {
		return text + "the native coin of " + a.Chain
	}
	return text + "a token on " + a.Chain + "\n         contract " + a.Token
}

// describeEpoch prints the setup of a genesis, starting with how many members must sign and how many may fail.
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
		rate := units.Of("MaxRate", c.Name, g.Listing())
		fmt.Fprintf(out, "         fee rate from %s to %s\n", rate.ShowUint(c.MinRate), rate.ShowUint(c.MaxRate))
		if c.Kind != "" {
			fmt.Fprintf(out, "         kind %s, payouts stop after %s without a finalized block\n", c.Kind, span(c.OutageMillis()/1000))
		}
		if c.NoReturns {
			fmt.Fprintln(out, "         unlisted tokens cannot be returned")
		}
	}
	for _, a := range g.Assets {
		fmt.Fprintf(out, "asset    %s: %s\n", a.ID, describeAsset(a))
	}
	var upgraded []ledger.PoolParam
	if s, err := ledger.NewState(g); err == nil {
		upgraded = s.PoolsAfterUpgrade()
	}
	for _, p := range g.Pools { // in percent, so that a mistaken 75 for 75% is visible
		fmt.Fprintf(out, "ratios   %s: LTV limit %s, liquidation threshold %s\n", p.Asset, cli.Bps(p.LTV), cli.Bps(p.LT))
		fmt.Fprintf(out, "interest %s: %s a year at no utilization, %s at %s, %s at full utilization; reserve factor %s\n",
			p.Asset, cli.Bps(p.Base), cli.Bps(p.Base+p.S1), cli.Bps(p.Opt), cli.Bps(p.Base+p.S1+p.S2), cli.Bps(p.RF))
		for _, u := range upgraded {
			if u.Asset == p.Asset {
				fmt.Fprintf(out, "         the upgrade to the newest protocol version lowers the rate at full utilization to %s\n", cli.Bps(u.Base+u.S1+u.S2))
			}
		}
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
	describeEscrows(out, g)
	fmt.Fprintf(out, "delays   higher caps and ratios take effect %s after the vote, lower ratios after %s\n", span(g.Params.SetSeconds), span(g.Params.LowerSeconds))
	fmt.Fprintf(out, "         a halt or freeze is lifted %s after the vote\n", span(g.Params.LiftSeconds))
	fmt.Fprintf(out, "         a new member gets key shares after %s, and stays in quarantine for another %s\n", span(g.Params.AdmitSeconds), span(g.Params.SeatSeconds))
	describePermanent(out, g)
}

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
To insure them, add --guardians KEY,KEY,KEY with the keys that "coffer guardian init" prints,
or vote for guardians later.`

// genesisCoverText describes whether a genesis insures deposits against theft.
func genesisCoverText(g ledger.Genesis) string {
	p := g.Params
	switch {
	case len(p.Guardians) == 0:
		return "not insured, because there are no guardians"
	case p.TheftCoverBps < ledger.FullCoverBps:
		return fmt.Sprintf("not insured, because external bonds have to cover only %s of deposits", cli.Bps(p.TheftCoverBps))
	}
	return fmt.Sprintf("supply is accepted only while external bonds cover %s of it", cli.Bps(p.TheftCoverBps))
}

// outflowCap is the hourly or the daily cap of a pool. Amounts are in base units.
type outflowCap struct {
	bps, windowSeconds uint64
	floor, most        fixed.Int
}

func outflowCaps(p ledger.PoolParam) []outflowCap {
	return []outflowCap{{p.CapHourBps, 3_600, p.CapHourFloor, p.CapHour}, {p.CapDayBps, 86_400, p.CapDayFloor, p.CapDay}}
}

// describeCaps prints a pool's outflow caps, and the most that they let leave in 24 hours.
func describeCaps(out io.Writer, g ledger.Genesis, p ledger.PoolParam) {
	asset := g.Assets[slices.IndexFunc(g.Assets, func(a ledger.AssetParam) bool { return a.ID == p.Asset })] // Validate has checked that it exists.
	amount := func(units fixed.Int) string { return cli.Unrounded(units.String(), asset.Decimals, asset.Symbol) }
	caps := outflowCaps(p)
	fmt.Fprintf(out, "caps     %s: payouts may take %s per hour and %s per day\n", p.Asset, caps[0].describe(amount), caps[1].describe(amount))
	var floors []string
	for i, window := range []string{"hour", "day"} {
		if c := caps[i]; c.bps > 0 && !c.floor.IsZero() {
			floors = append(floors, amount(c.capacity(p, fixed.Int{}))+" per "+window)
		}
	}
	if floors != nil {
		fmt.Fprintf(out, "         floors: %s, even if that share is less\n", strings.Join(floors, " and "))
	}
	if small, capped := mostInADay(p, fixed.Int{}); capped && floors != nil {
		fmt.Fprintf(out, "         in 24 hours, up to %s can leave a small pool, which may be all of it\n", amount(small))
	}
	if full, capped := mostInADay(p, p.SupplyCap); capped && !p.SupplyCap.IsZero() {
		fmt.Fprintf(out, "         in 24 hours, at most %s can leave a pool that holds its supply cap of %s\n", amount(full.Min(p.SupplyCap)), amount(p.SupplyCap))
	}
	if seconds := halfCustodySeconds(caps); seconds > 0 {
		when := ""
		if floors != nil {
			when = " once the shares exceed the floors"
		}
		fmt.Fprintf(out, "         paying out half of custody takes at least %s%s\n", span(seconds), when)
	}
	if _, capped := mostInADay(p, p.SupplyCap); capped {
		fmt.Fprintln(out, "         up to three days of deposits and repayments can leave in addition")
	}
}

func (c outflowCap) describe(amount func(fixed.Int) string) string {
	share := cli.Bps(c.bps) + " of custody"
	switch {
	case c.bps == 0 && c.most.IsZero():
		return "any amount"
	case c.bps == 0:
		return amount(c.most)
	case c.most.IsZero():
		return share
	}
	return share + " (at most " + amount(c.most) + ")"
}

// capacity applies the ledger's rule to a pool that holds custody. Zero means that there is no cap.
func (c outflowCap) capacity(p ledger.PoolParam, custody fixed.Int) fixed.Int {
	return ledger.Pool{Param: p, Cash: custody}.FlooredCapacity(c.bps, c.floor, c.most, 1)
}

// mostInADay returns the most that can leave in 24 hours while a pool holds custody. A bucket is
// full at first, and then refills once in each window. Only the hourly cap limits a single payout,
// so the last one can overdraw the daily bucket. It returns false if there is no limit.
func mostInADay(p ledger.PoolParam, custody fixed.Int) (most fixed.Int, capped bool) {
	caps := outflowCaps(p)
	hour, day := caps[0].capacity(p, custody), caps[1].capacity(p, custody)
	var c fixed.Calc
	most = c.Mul(hour, fixed.New(1+24))
	if !day.IsZero() {
		most = most.Min(c.Add(day, day.Max(hour)))
	}
	return most, !hour.IsZero() && c.Err() == nil
}

// halfCustodySeconds is the least time in which the shares let half of custody leave.
func halfCustodySeconds(caps []outflowCap) (seconds uint64) {
	const half = 5_000
	for _, c := range caps {
		if c.bps > 0 && c.bps < half {
			seconds = max(seconds, (half-c.bps)*c.windowSeconds/c.bps)
		}
	}
	return seconds
}

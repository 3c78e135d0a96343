package testtools

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/operation"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/demo"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/spf13/cobra"
)

func newTestnetCmd() *cobra.Command {
	var o testnet.Options
	var chosen demoFlag
	var settings settingsFlag
	var asJSON bool
	cmd := &cobra.Command{
		Use: "testnet", Short: "Run a local test network with real chain nodes",
		Long: `Starts a Coffer cluster and a node for each chain, all listening on loopback only: Bitcoin
(regtest), Ethereum (development mode), Solana (its runtime, which needs Node.js 20 and npm) and
the Internet Computer (its ledgers). The testnet mines blocks, serves a price feed, and waits
until the cluster is ready to lend.

--chains can also name base and arbitrum. Each is a further Ethereum node behind a proxy that
behaves like that rollup. It can also name ltc, which starts Litecoin (regtest) and needs
litecoind in the PATH.

Ctrl-C stops everything and keeps the data directory. Pass the same --dir to resume the network.
While it runs, you can stop and restart single nodes with the "stop" and "start" subcommands.

With --settings model, a new network takes its rates, ratios, caps, minimums, floats and fee limits
from the genesis that "coffer node genesis" writes for main networks. Its delays are shorter, and
Bitcoin has an LTV limit of 75% and a liquidation threshold of 80%. With --settings relaxed, it has
very high outflow caps, large floats and no supply caps, which suits benchmarks and scripts.

With --escrow, the cluster offers escrow loans, and three guardians with their own price feed
co-sign liquidations. The testnet prints their keys. A network that was created without --escrow
gets the guardians too, and prints the vote that enables escrow loans.

--demo makes loans across these chains, from deposit to withdrawal, and exits with code 0 only if
every step was confirmed on the chains. With --demo=insurance, three of four operators steal all
funds, and guardians pay the depositors from the operators' bonds. With --demo=rekey, the cluster
moves all funds to new keys while a loan is running. With --demo=networks, it lends USDC on a
rollup, credits a deposit that was sent over the other network, and returns a stray token. With
--demo=escrow, escrow loans are repaid, liquidated, attacked with all key shares, and recovered
without the cluster. With --demo=custodians, two strangers hold a coin of the pool each, and one
steals it. With --demo=recovery, the data directories of all nodes are deleted while payouts are in
flight, and the cluster recovers from backups and journals. No demo uses LTC.`,
		Example: `  coffer testnet
  coffer testnet --settings model
  coffer testnet --escrow
  coffer testnet --demo --json
  coffer testnet --chains btc,eth,base
  coffer testnet --chains btc,eth,ltc
  coffer testnet --dir ./net --nodes 4 --threshold 3 --traitors 1`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			out := cmd.OutOrStdout()
			say := io.Writer(out)
			if asJSON {
				say = cmd.ErrOrStderr()
			}
			if o.Self, err = os.Executable(); err != nil {
				return err
			}
			if o.Dir == "" {
				if o.Dir, err = os.MkdirTemp("", "coffer-testnet-"); err != nil {
					return err
				}
			}
			if o.Model, err = settings.model(o.Dir, chosen); err != nil {
				return err
			}
			for i, c := range o.Chains {
				o.Chains[i] = strings.ToLower(typed.Clean(c))
			}
			if chosen == demoInsurance {
				o.Chains = []string{ledger.Bitcoin, ledger.Ethereum}
				if o.Guardians, err = demo.MakeGuardians(o.Dir); err != nil {
					return err
				}
			}
			if o.Chains == nil && (chosen == demoEscrow || chosen == demoNetworks || chosen == demoCustodians) {
				o.Chains = []string{ledger.Bitcoin, ledger.Ethereum}
			}
			o.Escrow = o.Escrow || chosen == demoEscrow
			if chosen == demoNetworks {
				if rollups := testnet.RollupNames(); !slices.ContainsFunc(o.Chains, func(c string) bool { return slices.Contains(rollups, c) }) {
					o.Chains = append(o.Chains, rollups[0])
				}
			}
			o.Backups = chosen == demoRecovery
			o.Progress = host.NewProgress(cmd.ErrOrStderr())
			if chosen == demoLending {
				o.Progress.Say("The demo takes about two minutes on two cores.")
			}
			if chosen == demoEscrow || chosen == demoCustodians {
				o.Progress.Say("The demo takes about three minutes on two cores.")
			}
			o.Log = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
			n, err := testnet.Start(cmd.Context(), o)
			if err != nil {
				return err
			}
			defer func() {
				n.Stop()
				fmt.Fprintf(cmd.ErrOrStderr(), "The testnet has stopped. Resume it with: coffer testnet --dir %s\n", n.Dir)
			}()
			if chosen == "" {
				n.Describe(say)
				return n.Wait(cmd.Context(), cmd.ErrOrStderr())
			}
			result, err := chosen.run(cmd.Context(), n, say)
			var printed error
			if asJSON {
				printed = json.NewEncoder(out).Encode(result)
			} else {
				result.Print(out)
			}
			if printed == nil && err != nil {
				return cli.AlreadyShown(fmt.Errorf("demo: %w", err))
			}
			return printed
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Dir, "dir", "", "data directory; an existing network in it is resumed (default: a new temporary directory)")
	f.IntVar(&o.N, "nodes", 4, "number of nodes")
	f.IntVar(&o.M, "threshold", 3, "number of members that must sign together")
	f.IntVar(&o.F, "traitors", 1, "number of Byzantine members to tolerate")
	f.BoolVar(&o.NoFaultTolerance, "no-fault-tolerance", false, "allow a threshold equal to the number of nodes")
	f.IntVar(&o.APIPort, "api-port", 0, "API port of the first node; the others use the following ports (default: any free ports)")
	f.StringSliceVar(&o.Chains, "chains", nil, "chains of a new network: btc,eth and optionally sol, icp, ltc, base and arbitrum (default: btc,eth,sol,icp, without sol if Node.js is missing)")
	f.Var(&settings, "settings", "settings of a new network: model or relaxed (default: model for the lending demo, otherwise relaxed)")
	f.BoolVar(&o.Escrow, "escrow", false, "offer escrow loans, and run three guardians that co-sign their liquidations")
	f.StringVar(&o.Notifier, "notifier", "", "URL of a hosted notifier for the web app to offer")
	f.Var(&chosen, "demo", "run the lending demo and exit; --demo=insurance shows a theft, --demo=rekey a key rotation, --demo=networks a rollup, --demo=escrow escrow loans, --demo=custodians a custodian's theft, and --demo=recovery the loss of all disks")
	f.Lookup("demo").NoOptDefVal = "true"
	f.BoolVar(&asJSON, "json", false, "with --demo, print the result as one JSON document on the last line")
	cmd.AddCommand(newFaucetCmd(), newPriceCmd(), newMineCmd(), newStopCmd(), newStartCmd(), newOutageCmd(), newStrayCmd())
	return cmd
}

// demoFlag was a bool in 0.1.0, and takes what that took.
type demoFlag string

const (
	demoLending    demoFlag = "lending"
	demoInsurance  demoFlag = "insurance"
	demoRekey      demoFlag = "rekey"
	demoNetworks   demoFlag = "networks"
	demoEscrow     demoFlag = "escrow"
	demoCustodians demoFlag = "custodians"
	demoRecovery   demoFlag = "recovery"
)

func (d *demoFlag) String() string { return cmp.Or(string(*d), "false") }
func (d *demoFlag) Type() string   { return "bool" }
func (d *demoFlag) Set(text string) error {
	*d = demoFlag(strings.ToLower(typed.Clean(text)))
	if *d == demoInsurance || *d == demoRekey || *d == demoNetworks || *d == demoEscrow || *d == demoCustodians || *d == demoRecovery {
		return nil
	}
	on, err := strconv.ParseBool(text)
	if err != nil {
		return errors.New("expected --demo, --demo=insurance, --demo=rekey, --demo=networks, --demo=escrow, --demo=custodians or --demo=recovery")
	}
	if *d = ""; on {
		*d = demoLending
	}
	return nil
}

// run runs the demo and prints its steps to say. The result is valid even if the demo fails.
func (d *demoFlag) run(ctx context.Context, n *testnet.Network, say io.Writer) (interface{ Print(io.Writer) }, error) {
	switch *d {
	case demoInsurance:
		return demo.Theft(ctx, n, say)
	case demoRekey:
		return demo.Rekey(ctx, n, say)
	case demoNetworks:
		return demo.Networks(ctx, n, say)
	case demoEscrow:
		return demo.Escrow(ctx, n, say)
	case demoCustodians:
		return demo.Custodians(ctx, n, say)
	case demoRecovery:
		return demo.Recovery(ctx, n, say)
	}
	return demo.Lending(ctx, n, say)
}

type controlFlags struct {
	dir  string
	json bool
}

// controlCmd gives cmd the flags that select a running testnet, and makes it run do.
func controlCmd(cmd *cobra.Command, do func(cmd *cobra.Command, c controlFlags, args []string) error) *cobra.Command {
	var c controlFlags
	cmd.Flags().StringVar(&c.dir, "dir", "", "data directory of the running testnet")
	cmd.Flags().BoolVar(&c.json, "json", false, "print one JSON document")
	_ = cmd.MarkFlagRequired("dir")
	cmd.RunE = func(cmd *cobra.Command, a []string) error { return do(cmd, c, a) }
	return cmd
}

func (c controlFlags) print(cmd *cobra.Command, text string, doc map[string]any) error {
	if c.json {
		doc["ok"] = true
		return json.NewEncoder(cmd.OutOrStdout()).Encode(doc)
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), text)
	return err
}

func newFaucetCmd() *cobra.Command {
	return controlCmd(&cobra.Command{
		Use: "faucet ASSET ADDRESS AMOUNT", Short: "Send test coins to an address",
		Example: "  coffer testnet faucet BTC bcrt1q… 1 --dir ./net\n  coffer testnet faucet USDT 0x71C7… 50000 --dir ./net",
		Args:    cli.Args(cobra.ExactArgs(3)),
	}, func(cmd *cobra.Command, c controlFlags, a []string) error {
		r, err := faucetRequest(a[0], a[1], a[2])
		if err != nil {
			return err
		}
		ctl, err := testnet.DialControl(c.dir)
		if err != nil {
			return err
		}
		tx, err := ctl.Faucet(cmd.Context(), r)
		if err != nil {
			return err
		}
		said := "Sent"
		if tx != "" {
			said += " in transaction " + tx
		}
		return c.print(cmd, said, map[string]any{"txid": tx})
	})
}

// faucetRequest parses the user's arguments into a faucet request.
func faucetRequest(asset, to, amount string) (r testnet.FaucetRequest, err error) {
	symbol, network, _ := strings.Cut(strings.ToLower(typed.Clean(asset)), ".") // usdt.eth is the pool
	r.Asset = strings.ToUpper(symbol)
	const solana, icp = "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1", "icp:test"
	chains, decimals := []string{testnetEthereum}, uint8(18)
	switch r.Asset {
	case "BTC":
		chains, decimals = []string{"bip122:0f9188f13cb7b2c71f2a335e3a4fc328"}, 8 // regtest
	case "LTC":
		chains, decimals = []string{testnet.LitecoinCAIP2}, 8
	case "USDT":
		decimals = testnet.TokenDecimals
	case "ETH":
	case "SOL":
		chains, decimals = []string{solana}, 9
	case "USDC":
		chains, decimals = []string{solana, icp}, 6
	case "ICP":
		chains, decimals = []string{icp}, 8
	default:
		return r, cli.Usagef("the faucet has no %s: it gives BTC, ETH and USDT, and also SOL, USDC, ICP and LTC if their chains are running", typed.Shown(asset))
	}
	if id := testnet.RollupCAIP2(network); id != "" {
		chains, r.Asset = []string{id}, symbol+"."+network
	} else if address.IsFurtherNetwork(network) {
		return r, cli.Usagef("the faucet has no %s: a testnet's rollups are %s", typed.Shown(asset), strings.Join(testnet.RollupNames(), " and "))
	}
	a, err := typed.Address(to, chains...)
	if err != nil {
		return r, cli.UsageError(err)
	}
	r.Address = a.Address
	r.Amount, err = plainAmount(amount, decimals, strings.ToUpper(symbol))
	return r, err
}

// plainAmount is an amount as the testnet's own commands read it.
func plainAmount(text string, decimals uint8, symbol string, also ...string) (string, error) {
	units, err := typed.Amount(text, decimals, symbol, also...)
	if err != nil {
		return "", cli.UsageError(err)
	}
	number, _, _ := strings.Cut(address.Amount{Units: units, Decimals: decimals}.String(), " ")
	return strings.TrimSuffix(strings.TrimRight(number, "0"), "."), nil
}

func newPriceCmd() *cobra.Command {
	var membersOnly bool
	cmd := controlCmd(&cobra.Command{
		Use: "price ASSET USD", Short: "Set an asset's price in the test price feed",
		Example: "  coffer testnet price BTC 30000 --dir ./net",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}, func(cmd *cobra.Command, c controlFlags, a []string) error {
		ctl, err := testnet.DialControl(c.dir)
		if err != nil {
			return err
		}
		asset, _, _ := strings.Cut(strings.ToUpper(typed.Clean(a[0])), ".")
		price, err := plainAmount(a[1], 8, "USD", "$")
		if err != nil {
			return err
		}
		set := ctl.SetPrice
		if membersOnly {
			set = ctl.SetMembersPrice
		}
		if err := set(cmd.Context(), asset, price); err != nil {
			return err
		}
		return c.print(cmd, "The price of "+asset+" will be "+price+" USD from the next price round.", map[string]any{"asset": asset, "price": price})
	})
	cmd.Flags().BoolVar(&membersOnly, "members-only", false, "leave the escrow guardians' price unchanged, as if the members falsified theirs")
	return cmd
}

func newStopCmd() *cobra.Command {
	var kill bool
	cmd := controlCmd(&cobra.Command{
		Use: "stop NODE", Short: "Stop one node or escrow guardian while the others keep running",
		Example: "  coffer testnet stop node-4 --dir ./net\n  coffer testnet stop node-4 --kill --dir ./net",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(cmd *cobra.Command, c controlFlags, a []string) error {
		ctl, err := testnet.DialControl(c.dir)
		if err != nil {
			return err
		}
		if err := ctl.StopNode(cmd.Context(), a[0], kill); err != nil {
			return err
		}
		return c.print(cmd, a[0]+" has stopped.", map[string]any{"node": a[0], "killed": kill})
	})
	cmd.Flags().BoolVar(&kill, "kill", false, "send SIGKILL to simulate a crash")
	return cmd
}

func newStartCmd() *cobra.Command {
	return controlCmd(&cobra.Command{
		Use: "start NODE", Short: "Start a stopped node or escrow guardian",
		Example: "  coffer testnet start node-4 --dir ./net",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(cmd *cobra.Command, c controlFlags, a []string) error {
		ctl, err := testnet.DialControl(c.dir)
		if err != nil {
			return err
		}
		if err := ctl.StartNode(cmd.Context(), a[0]); err != nil {
			return err
		}
		return c.print(cmd, a[0]+" is running.", map[string]any{"node": a[0]})
	})
}

func newMineCmd() *cobra.Command {
	return controlCmd(&cobra.Command{
		Use: "mine [BLOCKS]", Short: "Mine Bitcoin blocks now",
		Example: "  coffer testnet mine 6 --dir ./net",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
	}, func(cmd *cobra.Command, c controlFlags, a []string) error {
		blocks := 1
		if len(a) == 1 {
			var err error
			if blocks, err = strconv.Atoi(a[0]); err != nil {
				return cli.Usagef("%q is not a number of blocks", a[0])
			}
		}
		ctl, err := testnet.DialControl(c.dir)
		if err != nil {
			return err
		}
		h, err := ctl.Mine(cmd.Context(), blocks)
		if err != nil {
			return err
		}
		return c.print(cmd, fmt.Sprintf("The Bitcoin chain is now at height %d.", h), map[string]any{"height": h})
	})
}

// settingsFlag is the value of --settings. It is empty if the flag was not given.
type settingsFlag string

func (s *settingsFlag) String() string { return string(*s) }
func (s *settingsFlag) Type() string   { return "string" }
func (s *settingsFlag) Set(text string) error {
	name := strings.ToLower(typed.Clean(text))
	if name != testnet.SettingsModel && name != testnet.SettingsRelaxed {
		return fmt.Errorf("expected %s or %s", testnet.SettingsModel, testnet.SettingsRelaxed)
	}
	*s = settingsFlag(name)
	return nil
}

// model returns the model genesis if the network in dir is new and is to have its settings, and nil
// otherwise. An existing network keeps its settings, and the flag must not contradict them.
func (s *settingsFlag) model(dir string, chosen demoFlag) (*ledger.Genesis, error) {
	asked := s.String()
	stored, err := testnet.StoredSettings(dir)
	switch {
	case err != nil:
		return nil, err
	case stored != "" && asked != "" && asked != stored:
		return nil, cli.Usagef("the testnet in %s was created with the %s settings, and cannot change to --settings %s: omit the flag to resume it, or pass a new --dir", dir, stored, asked)
	case stored != "" || asked == testnet.SettingsRelaxed || asked == "" && chosen != demoLending:
		return nil, nil
	}
	g, err := operation.MainNetworkModel()
	if err != nil {
		return nil, fmt.Errorf("read the model genesis: %w", err)
	}
	return &g, nil
}

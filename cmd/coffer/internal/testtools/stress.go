package testtools

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/operation"
	"github.com/coffer-network/coffer/cmd/coffer/internal/pricefile"
	"github.com/coffer-network/coffer/cmd/coffer/internal/stress"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/home"
	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// maxCapitalBps is twice the debt, which is more than a liquidator can ever use.
const maxCapitalBps = 20_000

// stressFlags are the flags of coffer stress that need parsing or name files.
type stressFlags struct {
	genesis, gas, html  string
	capital, debt, from string
	prices              []string
	json                bool
}

func newStressCmd() *cobra.Command {
	var cfg stress.Config
	var flags stressFlags
	var scenarios strings.Builder
	for _, s := range stress.Scenarios {
		fmt.Fprintf(&scenarios, "  %-11s%s\n", s.Name, s.Summary)
	}
	cmd := &cobra.Command{
		Use: "stress", Short: "Replay a market crash against the settings of a genesis",
		Long: `Runs the ledger without a network, with a seeded book of loans and one liquidator with limited
capital. It reports bad debt, borrowers' losses, minutes without liquidations and withdrawal waits.
The same inputs always give the same report.

Prices and gas come from a synthetic scenario:

` + scenarios.String() + `
You can also replay CSV files from an exchange or a spreadsheet. Each row needs a time, and either
one price or a candle (open, high, low, close). Times without a zone are in UTC, and gas prices are
in gwei. The loans are backed by the assets that have a price file. The run covers the period that
all files have in common, up to 7 days. Files replace the prices or the gas of a scenario, so you
can add a gas spike, an outage or a bank run to a historical crash.

Bad debt is the losses that the ledger booked, plus the debt above collateral at the end. The exit
code is 0 even if there is bad debt.`,
		Example: `  coffer stress
  coffer stress --genesis genesis.toml --scenario bank-run --html report.html
  coffer stress --prices btc=btc.csv --prices eth=eth.csv --gas gwei.csv --capital 20%`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.parse(&cfg); err != nil {
				return err
			}
			if err := flags.readFiles(cmd, &cfg); err != nil {
				return err
			}
			// The heap is small and short-lived, so the default setting would collect it far too often.
			defer debug.SetGCPercent(debug.SetGCPercent(400))
			progress := newStressProgress(cmd.ErrOrStderr())
			cfg.Progress = progress.show
			result, err := stress.Run(cmd.Context(), cfg)
			progress.clear()
			if err != nil {
				return err
			}
			return flags.report(cmd, result)
		},
	}
	f := cmd.Flags()
	f.StringVar(&flags.genesis, "genesis", "", "genesis as a TOML, JSON or CBOR `file`, or a node's data directory (default: the model genesis)")
	f.StringVar(&cfg.Scenario, "scenario", "", "`name` of a built-in scenario (default: "+stress.DefaultScenario+", unless --prices is given)")
	f.StringArrayVar(&flags.prices, "prices", nil, "price history of an asset, as `ASSET=FILE`; repeat the flag for each asset")
	f.StringVar(&flags.gas, "gas", "", "CSV `file` with Ethereum's base fee in gwei (default: 1 gwei, or the scenario's)")
	f.StringVar(&flags.from, "from", "", "`time` in the files at which to start, such as '2021-05-19 12:00'")
	f.DurationVar(&cfg.Duration, "duration", 0, "simulated time, such as 24h (default: to the end of the files or the scenario)")
	f.StringVar(&flags.capital, "capital", fmt.Sprint(stress.DefaultCapitalBps/100, "%"), "the liquidator's capital, as a `percentage` of the debt")
	f.IntVar(&cfg.Loans, "loans", stress.DefaultLoans, "number of loans")
	f.Uint64Var(&cfg.Seed, "seed", 0, "seed for the sizes of the loans")
	f.StringVar(&cfg.Borrow, "borrow", "", "`asset` that the loans borrow (default: a stablecoin, preferably on Ethereum)")
	f.StringVar(&flags.debt, "debt", "", "total `amount` of the loans, in coins (default: 40% of the pool's supply cap)")
	f.StringVar(&flags.html, "html", "", "also write the report with charts to this self-contained HTML `file`")
	f.BoolVar(&flags.json, "json", false, "print the report as one line of JSON")
	return cmd
}

// parse checks the flags that name no file.
func (f *stressFlags) parse(cfg *stress.Config) error {
	if cfg.Loans < 1 || cfg.Loans > stress.MaxLoans {
		return cli.Usagef("--loans must be between 1 and %d", stress.MaxLoans)
	}
	if cfg.Duration != 0 && (cfg.Duration < time.Minute || cfg.Duration > stress.MaxDuration) {
		return cli.Usagef("--duration must be between 1m and %.0fh", stress.MaxDuration.Hours())
	}
	if _, err := stress.FindScenario(cfg.Scenario); cfg.Scenario != "" && err != nil {
		return cli.Usagef("--scenario: %w", err)
	}
	number, isPercentage := strings.CutSuffix(typed.Clean(f.capital), "%")
	units, err := typed.Amount(number, 2, "%")
	if err == nil {
		cfg.CapitalBps, err = strconv.ParseUint(units, 10, 64)
	}
	// Without its sign, 0.05 could mean 5% or 0.05%.
	if err != nil || cfg.CapitalBps > maxCapitalBps || !isPercentage && cfg.CapitalBps > 0 && cfg.CapitalBps <= 100 {
		return cli.Usagef("--capital %s: expected a percentage of the debt from 0%% to %d%%, such as 5%%", typed.Shown(f.capital), maxCapitalBps/100)
	}
	if f.debt != "" {
		if units, err = typed.Amount(f.debt, 8, "coins"); err != nil {
			return cli.Usagef("--debt: %w", err)
		}
		if cfg.Debt, err = strconv.ParseFloat(units+"e-8", 64); err != nil || cfg.Debt == 0 {
			return cli.Usagef("--debt %s: expected an amount above zero", typed.Shown(f.debt))
		}
	}
	if f.from != "" {
		if cfg.From, err = pricefile.ParseTime(f.from); err != nil {
			return cli.Usagef("--from: %w", err)
		}
	}
	return nil
}

// readFiles reads the input files, and checks that the page can be written before the run begins.
func (f *stressFlags) readFiles(cmd *cobra.Command, cfg *stress.Config) (err error) {
	if cfg.Genesis, cfg.GenesisName, err = operation.ReadAnyGenesis(f.genesis); err != nil {
		return err
	}
	inputs := []string{f.genesis, f.gas}
	for _, value := range f.prices {
		asset, path, _ := strings.Cut(value, "=")
		if asset == "" || path == "" {
			return cli.Usagef("--prices %s: expected an asset and a file, such as btc=prices.csv", typed.Shown(value))
		}
		if path, err = home.Expand(path, func(hint string) { fmt.Fprintln(cmd.ErrOrStderr(), "coffer:", hint) }); err != nil {
			return cli.Usagef("--prices: %w", err)
		}
		series, err := pricefile.Read(path)
		if err != nil {
			return err
		}
		cfg.Prices, inputs = append(cfg.Prices, stress.PriceHistory{Asset: asset, Series: series}), append(inputs, path)
	}
	if f.gas != "" {
		if cfg.Gas, err = pricefile.Read(f.gas); err != nil {
			return err
		}
	}
	return checkPagePath(f.html, inputs)
}

var pageFile = userfile.Output("an earlier report", func(old []byte) bool {
	return bytes.Contains(old, []byte("<title>Coffer stress test</title>"))
}).Public()

func checkPagePath(path string, inputs []string) error {
	if path == "" {
		return nil
	}
	if _, err := os.Stat(filepath.Dir(path)); err != nil {
		return fmt.Errorf("--html: %w", err)
	}
	page, err := os.Stat(path)
	if err == nil && page.IsDir() {
		return cli.Usagef("--html %s is a directory: name a file, such as report.html", path)
	}
	for _, input := range inputs {
		if info, inputErr := os.Stat(input); err == nil && inputErr == nil && os.SameFile(page, info) {
			return cli.Usagef("--html %s would overwrite an input of the run: name another file", path)
		}
	}
	return cli.CheckOutput("--html", path, pageFile)
}

func (f *stressFlags) report(cmd *cobra.Command, result *stress.Result) (err error) {
	if f.json {
		err = json.NewEncoder(cmd.OutOrStdout()).Encode(result)
	} else {
		err = result.WriteText(cmd.OutOrStdout())
	}
	if err != nil || f.html == "" {
		return err
	}
	var page bytes.Buffer
	if err := result.WriteHTML(&page); err != nil {
		return err
	}
	if err := userfile.Write(f.html, page.Bytes(), pageFile); err != nil {
		return fmt.Errorf("--html: %w", err)
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "Wrote the report with charts to", typed.Printable(f.html))
	return nil
}

// stressProgress shows each percent on one line of a terminal, and each tenth on a new line elsewhere.
type stressProgress struct {
	out      io.Writer
	terminal bool
	shown    int // percent
}

func newStressProgress(out io.Writer) *stressProgress {
	file, isFile := out.(*os.File)
	return &stressProgress{out: out, terminal: isFile && term.IsTerminal(int(file.Fd()))}
}

func (p *stressProgress) show(elapsed, total time.Duration) {
	percent := int(100 * elapsed / total)
	text := fmt.Sprintf("Simulated %.1f of %.1f hours (%d%%)", elapsed.Hours(), total.Hours(), percent)
	if p.terminal && percent > p.shown {
		fmt.Fprint(p.out, "\r", text)
	} else if percent/10 > p.shown/10 {
		fmt.Fprintln(p.out, text)
	}
	p.shown = percent
}

func (p *stressProgress) clear() {
	if p.terminal && p.shown > 0 {
		fmt.Fprintf(p.out, "\r%50s\r", "")
	}
}

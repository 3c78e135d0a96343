package operation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/spf13/cobra"
)

func newNodeDoctorCmd() *cobra.Command {
	var f dirFlags
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "doctor", Short: "Test the chain endpoints, price venues, journal and peers",
		Long: `Makes every kind of call that the node needs to each chain endpoint and price venue in node.toml,
and decodes recent blocks. It reports what is wrong and what to do about it, such as too little
history, a missing method, a low limit, the wrong network or a chain node that lags. It also
tests the journal with small objects, measures its latency, and warns if the node has no journal.

It then tests the connection to each other member. A member with a different genesis is a failure.
An unreachable member is only a warning, because it may not have started yet.

The command changes nothing else and needs no passphrase. You can run it before the first start or
while the node is running. It tests broadcasting with one byte, which cannot be a transaction.

Exits with code 1 if a check fails. Warnings do not change the exit code.`,
		Example: "  coffer node doctor --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if timeout <= 0 {
				return cli.Usagef("--timeout must be positive")
			}
			cfg, err := config.Load(f.dir)
			if err != nil {
				return err
			}
			g, err := datadir.LoadGenesis(f.dir)
			if err != nil {
				return err
			}
			notes, err := cfg.Check(g)
			if err != nil {
				return fmt.Errorf("configuration: %w", err)
			}
			if cfg.BackupTo.Journal == "" {
				notes = append(notes, "this node has no journal, so the ledger is lost if every member loses its disk: set journal in [backup_to]")
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			results, err := cfg.Diagnose(ctx, g)
			if err != nil {
				return fmt.Errorf("configuration: %w", err)
			}
			peers, err := node.DiagnosePeers(ctx, cfg, g)
			if err != nil {
				return fmt.Errorf("test the peers: %w", err)
			}
			return newDoctorReport(notes, append(results, peers), ctx.Err() != nil).print(cmd.OutOrStdout(), f.json)
		},
	}
	f.bind(cmd)
	cmd.Flags().DurationVar(&timeout, "timeout", 2*time.Minute, "maximum time for all checks")
	return cmd
}

// doctorReport is the output of coffer node doctor.
type doctorReport struct {
	OK         bool               `json:"ok"`
	Failed     int                `json:"failed"`
	Warnings   int                `json:"warnings"`
	Incomplete bool               `json:"incomplete,omitempty"` // The time ran out, or the command was interrupted.
	Notes      []string           `json:"notes"`                // Warnings about the configuration.
	Results    []config.Diagnosis `json:"results"`
}

func newDoctorReport(notes []string, results []config.Diagnosis, incomplete bool) doctorReport {
	r := doctorReport{Warnings: len(notes), Incomplete: incomplete, Notes: append([]string{}, notes...), Results: results}
	for _, d := range results {
		for _, c := range d.Checks {
			if c.Failed() {
				r.Failed++
			} else if c.Warns() {
				r.Warnings++
			}
		}
	}
	r.OK = r.Failed == 0 && !incomplete
	return r
}

// print writes the report, and returns an error unless it is OK.
func (r doctorReport) print(w io.Writer, asJSON bool) (err error) {
	if asJSON {
		err = json.NewEncoder(w).Encode(r)
	} else {
		_, err = io.WriteString(w, r.text())
	}
	switch {
	case err != nil:
		return err
	case r.Incomplete:
		return cli.AlreadyShown(errors.New("the checks did not finish: use --timeout to wait longer"))
	case !r.OK:
		return cli.AlreadyShown(fmt.Errorf("%s failed", cli.Counting(r.Failed, "check")))
	}
	return nil
}

func (r doctorReport) text() string {
	var out strings.Builder
	for _, note := range r.Notes {
		fmt.Fprintf(&out, "warning: %s\n\n", note)
	}
	for _, d := range r.Results {
		fmt.Fprintln(&out, strings.TrimSpace(d.Subject+" "+d.URL))
		width := 0
		for _, c := range d.Checks {
			width = max(width, len(c.Name))
		}
		for _, c := range d.Checks {
			status := string(c.Status)
			if c.Failed() {
				status = strings.ToUpper(status)
			}
			fmt.Fprintf(&out, "  %-7s  %-*s  %s\n", status, width, c.Name, c.Summary)
			if c.Error != "" {
				fmt.Fprintf(&out, "%11sError: %s\n", "", c.Error)
			}
			if c.Advice != "" {
				fmt.Fprintf(&out, "%11sTo do: %s\n", "", c.Advice)
			}
		}
		fmt.Fprintln(&out)
	}
	fmt.Fprintf(&out, "%s, %s\n", cli.Counting(r.Failed, "failed check"), cli.Counting(r.Warnings, "warning"))
	return out.String()
}

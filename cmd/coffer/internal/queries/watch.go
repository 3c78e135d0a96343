package queries

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// watchFor is the default of --timeout for a stream.
const watchFor = 24 * time.Hour

func newWatchCmd() *cobra.Command {
	var after uint64
	var nodes []string
	var levels client.Levels
	cmd := &cobra.Command{
		Use: "watch [TOPIC…]", Short: "Stream events live, with failover to other nodes",
		Long: `Prints events as they happen. The topics are account:ID, request:ID, outflow:N (a payout), markets,
cluster and sessions. The default is markets and cluster.

If the node fails, the stream continues from the same log entry at the next node in --other, without
gaps or duplicates. It runs until you press Ctrl-C or the timeout ends. If you set --timeout
yourself, reaching it exits with code 0, unless no node has responded.

For an account, a line appears when its health factor falls below one of the --levels, when it
recovers, and at the start if it is already below a level.`,
		Example: `  coffer watch markets cluster
  coffer watch outflow:17 --after 4711 --json
  coffer watch account:5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 \
    --other http://127.0.0.1:7002 --other http://127.0.0.1:7003`,
		Args: cli.Args(cobra.MaximumNArgs(64)),
	}
	cmd = session.QueryCommand(cmd, func(ctx context.Context, s *session.Session, c *client.Client, topics []string) error {
		all := []*client.Client{c}
		for _, n := range nodes {
			other, err := client.New(cli.NodeURL(n), nil)
			if err != nil {
				return cli.UsageError(err)
			}
			all = append(all, other)
		}
		asked := s.Cmd.Flags().Changed("timeout")
		if len(topics) == 0 {
			topics = []string{"markets", "cluster"}
		}
		for i, kind := range topics[:len(topics)-1] { // Accept "outflow 17", as lists print it.
			if kind == "payout" {
				kind, topics[i] = "outflow", "outflow"
			}
			if kind == "outflow" || kind == "account" || kind == "request" {
				topics[i] += ":" + topics[i+1]
				topics[i+1] = ""
			}
		}
		topics = slices.DeleteFunc(topics, func(t string) bool { return t == "" })
		err := client.WatchLevels(ctx, all, topics, levels, after, frames(ctx, s, all))
		if errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, client.ErrNoAnswer) && asked {
			return nil // The requested time has passed.
		}
		return err
	})
	cmd.Flags().Uint64Var(&after, "after", 0, "start after this log entry (default: the latest entry)")
	cmd.Flags().StringSliceVar(&nodes, "other", nil, "URL of a node to fail over to; repeat for several nodes")
	levelsFlag(cmd, &levels)
	f := cmd.Flags().Lookup("timeout")
	f.DefValue = watchFor.String()
	_ = f.Value.Set(f.DefValue) // FlagSet.Set would mark the flag as passed by the user.
	return cmd
}

// frames returns a function that prints a frame as a JSON line or as text. The text has amounts in whole
// coins once a node has described the assets.
func frames(ctx context.Context, s *session.Session, nodes []*client.Client) func(client.Frame) error {
	out := s.Cmd.OutOrStdout()
	var assets map[string]client.Asset
	amount := func(asset, units string) string {
		for i := 0; assets == nil && i < len(nodes); i++ {
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
			assets, _ = nodes[i].Assets(ctx)
			cancel()
		}
		if a, ok := assets[asset]; ok {
			return cli.Unrounded(units, a.Decimals, a.Symbol)
		}
		return strings.TrimSpace(units + " " + asset)
	}
	local := "" // The last local frame that was printed. Each poll of a chain repeats it.
	return func(f client.Frame) error {
		if s.JSON {
			return json.NewEncoder(out).Encode(map[string]any{"frame": f.Kind, "id": f.ID, "node": f.Node, "data": f.Data})
		}
		var lines []string
		var err error
		switch f.Kind {
		case client.FrameLedger:
			lines, err = ledgerLines(f.Data, amount)
		case client.FrameLocal:
			lines, err = localLines(f.Data, amount)
			if text := strings.Join(lines, "\n"); text == local {
				lines = nil
			} else {
				local = text
			}
		case client.FrameHealth:
			lines, err = healthLines(f.Data)
		case client.FrameReset:
			lines = []string{fmt.Sprintf("some events were missed: query the account or payout for its current state (%s)", f.Data)}
		}
		if err != nil {
			return fmt.Errorf("read an event from %s: %w", f.Node, err)
		}
		for _, l := range lines {
			if _, err := fmt.Fprintln(out, l); err != nil {
				return err
			}
		}
		return nil
	}
}

func ledgerLines(data []byte, amount func(asset, units string) string) (lines []string, err error) {
	var x client.LedgerFrame
	if err := bounded.JSON(data, &x); err != nil {
		return nil, err
	}
	line := func(note string, parts ...string) { // A long note gets its own line.
		parts = slices.DeleteFunc(parts, func(p string) bool { return p == "" })
		text := fmt.Sprintf("%d  %s  %s", x.LogIndex, x.Time.Format(time.RFC3339), strings.Join(parts, " "))
		switch note = strings.TrimSpace(note); {
		case note == "":
			lines = append(lines, text)
		case len(text)+len(note) < cli.TerminalWidth:
			lines = append(lines, text+" "+note)
		default:
			lines = append(lines, text, "  "+note)
		}
	}
	if x.Request != "" {
		line("request "+x.Request, x.Action, view.Verdict(x.Code))
	}
	for _, e := range x.Events {
		name, kind, units, note, outflow := view.EventLabel(e.Name), e.Kind, "", e.Note, ""
		if e.Amount != "" {
			units = amount(e.Asset, e.Amount)
		}
		if e.Outflow != 0 {
			outflow = fmt.Sprintf("%s %d", view.OutflowName(e.Kind), e.Outflow)
		}
		switch e.Name {
		case "price", "price-alert", "price-report", "evidence-e1":
			units, note = e.Asset+" "+cli.CoinPrice(e.Amount), "" // The note repeats the price or names its source.
		case "liquidated":
			note = fmt.Sprintf("for the calculation, run coffer explain %d", x.LogIndex) // The note is the raw record.
		case "insured":
			units, note = e.Amount+" supply shares of "+e.Asset, "" // Shares have no unit.
		case "objection":
			units = cli.USD(e.Amount)
		case "outflow":
			name, kind, note, outflow = outflow+" queued:", view.PayoutKinds.Of(kind), "", "" // The note repeats the kind.
		case "outflow-state":
			name, kind, note, outflow = outflow+" "+view.PayoutStates.Of(note)+":", view.PayoutKinds.Of(kind), "", ""
		case ledger.EventCustodianFee:
			if note = ""; e.Note != "0" {
				note = "(the treasury could not pay all of it)"
			}
		case ledger.EventEscrowDue:
			if note = "within " + note + " blocks: repay before then"; e.Note == "0" {
				note = "now: it can be liquidated even if it is healthy"
			}
		case ledger.EventEscrowClosed, ledger.EventEscrowExpired:
			note = "(" + view.EscrowEndings.Of(note) + ")"
		case ledger.EventEscrowPermitted:
			note = "(run coffer escrow release promptly)"
		case "loan-repaid":
			name = "loan " + view.LoanEnding(e.Ending)
		case ledger.EventOfferEnded:
			note = strings.Replace(note, "repaid", "(no debt is left)", 1) // A liquidation may have cleared it.
		case "loan-over":
			note = view.Reason(note)
		case "socialised", ledger.EventBadDebtShared, ledger.EventOfferFilled, ledger.EventRemainderSettled:
			note = "" // The note is a supply index or a JSON record.
		case ledger.EventRefused:
			var r ledger.RefusalRecord
			if bounded.JSON([]byte(e.Note), &r) == nil {
				name, units, note = r.Action, view.Verdict(string(r.Code)), "request "+r.ID.String()
			}
		}
		code := client.SetAsideReason(e.Name, e.Note)
		if code == "" && note == e.Note && len(strings.Fields(note)) > 1 { // A single word is an ID.
			note = client.AbbreviateAddresses(note)
		}
		if code != "" {
			name, note = view.EventLabel("suspended"), strings.TrimSuffix(note, code)
		}
		line(note, name, kind, units, outflow)
		if code != "" {
			lines = append(lines, "  "+view.SuspenseReason(code)+": run coffer history to see what you can do")
		}
	}
	return lines, nil
}

// healthLines describe an account's warning level.
func healthLines(data []byte) ([]string, error) {
	var x client.HealthFrame
	if err := bounded.JSON(data, &x); err != nil {
		return nil, err
	}
	state := "∞ (no debt)"
	if x.HealthFactor != nil {
		state = cli.Scaled(*x.HealthFactor, 18, 2)
		switch {
		case x.Change == client.HealthRecovered:
			state += ", recovered"
		case x.Level != 0:
			state += ", below " + x.Level.String()
		}
	}
	lines := []string{fmt.Sprintf("%d  %s  health factor %s: account %s", x.LogIndex, x.Time.Format(time.RFC3339), state, x.Account)}
	for _, line := range view.CutLines(x.AfterCuts) {
		lines = append(lines, "  "+line)
	}
	if x.Change == client.HealthCut && x.AfterCuts == nil {
		lines = append(lines, "  No further cut of a liquidation threshold affects this account.")
	}
	if x.Level == 0 {
		return lines, nil
	}
	lines = append(lines, fmt.Sprintf("  collateral %s, debt %s. Add collateral or repay to avoid liquidation.", cli.USD(x.Collateral), cli.USDUp(x.Debt)))
	for _, p := range x.LiquidationPrices {
		lines = append(lines, fmt.Sprintf("  liquidation price of %s: %s", p.Pool, cli.LiquidationPrice(p.Price, p.Side)))
	}
	return lines, nil
}

// levelsFlag adds --levels to a command.
func levelsFlag(cmd *cobra.Command, levels *client.Levels) {
	cmd.Flags().Var(levelsValue{levels}, "levels", "comma-separated health factors below which to warn, or none")
}

type levelsValue struct{ levels *client.Levels }

func (v levelsValue) Type() string { return "levels" }

func (v levelsValue) String() string {
	if *v.levels == nil {
		return client.DefaultLevels().String()
	}
	return v.levels.String()
}

func (v levelsValue) Set(text string) (err error) {
	*v.levels, err = client.ParseLevels(text)
	return err
}

// localLines describes what one node has seen but the ledger has not recorded.
func localLines(data []byte, amount func(asset, units string) string) (lines []string, err error) {
	var x client.LocalFrame
	if err := bounded.JSON(data, &x); err != nil {
		return nil, err
	}
	for _, d := range x.Sightings {
		text := fmt.Sprintf("deposit seen: %s in %s, %d of %d confirmations", amount(d.Asset, d.Amount), d.TxID, d.Confirmations, max(d.Required, d.CollateralDepth))
		if d.Ignored != "" {
			text += "; it will not be credited: " + client.AbbreviateAddresses(d.Ignored)
		}
		lines = append(lines, text)
	}
	for _, r := range x.Sessions {
		lines = append(lines, fmt.Sprintf("signing: batch %d, attempt %d, by %s", r.Batch, r.Attempt, strings.Join(r.Parties, ", ")))
	}
	for _, c := range x.Chains {
		text := fmt.Sprintf("chain %s: block %d, final up to %d", c.Name, c.Height, c.Final)
		if c.Failing != "" {
			text += ", FAILING: " + c.Failing
		}
		lines = append(lines, text)
	}
	return lines, nil
}

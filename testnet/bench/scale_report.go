package bench

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// column is the result of one measurement. Results of the same type have the same labels.
type column interface{ cells() []cell }

type cell struct{ label, value string }

func cellf(label, format string, values ...any) cell {
	return cell{label, fmt.Sprintf(format, values...)}
}

func latencyCell(label string, l Latency) cell {
	return cellf(label+", median / longest", "%.1f / %.1f ms", l.Median, l.Max)
}

func (f AccountFigures) cells() []cell {
	return []cell{
		cellf("FUNDED ACCOUNTS", "%d", f.Accounts),
		cellf("archived transfers", "%d", f.Transfers),
		cellf("memory of the largest member", "%.0f MiB", f.MemoryMiB),
		cellf("processor time per member", "%.0f%% of a core", f.CPUPercent),
		latencyCell("account read", f.AccountReads),
		latencyCell("pools or status read", f.ClusterReads),
		latencyCell("signed request", f.Requests),
		cellf("restart", "%.1f s", f.RestartSeconds),
		cellf("new member has caught up", "%.1f s", f.CaughtUpSeconds),
		cellf("new member has key shares", "%.1f s", f.KeySharesSeconds),
		cellf("new member has signed a payout", "%.1f s", f.FirstSignatureSeconds),
	}
}

func (f WithdrawalFigures) cells() []cell {
	cells := []cell{
		cellf("WITHDRAWALS AT ONCE", "%d", f.Withdrawals),
		cellf("all are final", "%.0f s, %.2f/s", f.Seconds, f.PerSecond),
	}
	for _, c := range f.Chains {
		cells = append(cells, cellf("  on "+c.Chain, "%d in %d transactions, %.0f s, %.2f/s", c.Payouts, c.Transactions, c.Seconds, c.PerSecond))
	}
	return append(cells,
		cellf("sessions of all members, signed / failed", "%d / %d", f.SignedSessions, f.FailedSessions),
		cellf("processor time, members / signatures alone", "%.1f / %.1f s", f.MembersCPU, f.SignaturesCPU),
		cellf("ratio", "%.2f", f.CPURatio),
	)
}

func (f AloneFigures) cells() []cell {
	cells := f.Burst.cells()
	cells[0].label = "WITHDRAWALS AT ONCE, ON ONE CHAIN"
	return append(cells, cellf("a deposit is credited (median)", "%.1f s", f.CreditSeconds))
}

func (f CommitteeFigures) cells() []cell {
	return []cell{
		cellf("COMMITTEE", "%s", f.Committee),
		cellf("delay in each direction", "%d ms", f.DelayMillis),
		cellf("chains", "%d", f.Chains),
		latencyCell("signed request", f.Requests),
		cellf("Bitcoin payout is sent (FROST)", "%.1f s", f.BitcoinPayoutSeconds),
		cellf("Ethereum payout is sent (ECDSA)", "%.1f s", f.EthereumPayoutSeconds),
		cellf("  relative to its signature alone on these cores", "%.2f", f.EthereumRatio),
		cellf("  processor time, members / signature alone", "%.1f / %.1f s", f.MembersCPU, f.SignatureCPU),
		cellf("  sessions of all members, signed / failed", "%d / %d", f.SignedSessions, f.FailedSessions),
		cellf("key refresh", "%.0f s", f.RefreshSeconds),
	}
}

// printColumns prints results side by side, followed by an empty line.
func printColumns[C column](w io.Writer, columns []C) error {
	if len(columns) == 0 {
		return nil
	}
	var text strings.Builder
	for row, first := range columns[0].cells() {
		text.WriteString(first.label)
		for _, c := range columns {
			text.WriteString("\t" + c.cells()[row].value)
		}
		text.WriteString("\n")
	}
	table := tabwriter.NewWriter(w, 0, 4, 3, ' ', 0)
	_, err := io.WriteString(table, text.String()+"\n")
	return errors.Join(err, table.Flush())
}

func (f ScaleFigures) print(w io.Writer) error {
	_, err := fmt.Fprintf(w, "Summary. All members and chain nodes shared %d cores.\n\n", f.Cores)
	err = errors.Join(err, printColumns(w, f.Accounts), printColumns(w, f.Withdrawals), printColumns(w, f.Solana), printColumns(w, f.ICP),
		printColumns(w, f.Committees))
	for _, goal := range f.MissedGoals {
		_, failed := fmt.Fprintln(w, "Missed goal at "+goal+".")
		err = errors.Join(err, failed)
	}
	return err
}

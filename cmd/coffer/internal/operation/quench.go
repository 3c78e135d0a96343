package operation

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/recovery"
	"github.com/spf13/cobra"
)

func newNodeQuenchCmd() *cobra.Command {
	var f nodeFlags
	var out, history string
	var gone, signatures []string
	var sign bool
	cmd := &cobra.Command{
		Use: "disaster-recovery [FILE…]", Aliases: []string{"quench"}, Short: "Recover the cluster manually from a history that may be incomplete",
		Long: `Restarts a cluster that has too few intact members to form a quorum, for example after two of four
members lost their disks and were restored from backups. The operators agree on one history and
continue from it. Use it only if "coffer node recover" finds too few witnesses, and read
docs/operate/disaster-recovery.md before you begin.

Stop all nodes. Then every operator follows these steps:

  1. Export this node's history from its disk or journal, and send the file to all other operators.
       coffer node disaster-recovery --dir DIR --out FILE
  2. With the files of all members, review the state from which the cluster would continue.
       coffer node disaster-recovery --dir DIR FILE…
  3. Sign that state, and send the printed signature to all other operators.
       coffer node disaster-recovery --dir DIR FILE… --sign
  4. Apply the recovery with the signatures of a quorum, and start the node.
       coffer node disaster-recovery --dir DIR FILE… --signature S1 --signature S2 …
       coffer node start --dir DIR

All operators must pass the same files, and in step 4 the same signatures. A node that was
restored from a backup usually cannot verify the state. Its operator signs last, and passes the
other operators' signatures with --signature in step 3 too.

After the restart, the cluster refreshes its key shares and moves all coins to its own vaults, so
that no transaction signed earlier can confirm. Payouts then resume.

By signing, you promise never to start this member from an old disk again.`,
		Example: "  coffer node disaster-recovery --dir ./n1 --out n1.seat\n  coffer node disaster-recovery --dir ./n1 n1.seat n2.seat n3.seat n4.seat",
		RunE: func(cmd *cobra.Command, files []string) error {
			if (out != "") == (len(files) > 0) {
				return errors.New("pass either --out FILE to export this node's history, or the exported files of all members")
			}
			pass, err := f.passphrase.read(false)
			if err != nil {
				return err
			}
			defer clear(pass)
			if out != "" {
				h, err := node.WriteHistory(f.dir, pass, out)
				if err != nil {
					return quenchError(err)
				}
				if h.NoWitness != "" {
					fmt.Fprintf(cmd.ErrOrStderr(), "warning: this node's history may be incomplete: %s\n", h.NoWitness)
				}
				return f.print(cmd, map[string]any{"journal": h.Journal, "file": out, "height": h.Height, "key_shares": len(h.Shares), "restored": h.Restored},
					fmt.Sprintf("Wrote %s with this node's ledger up to height %d and the IDs of %d key shares.\nThe file contains no secrets. Send it to all other operators.", out, h.Height, len(h.Shares)))
			}
			q, err := node.ReadQuench(f.dir, pass, files, gone, history)
			if err != nil {
				return quenchError(err)
			}
			defer q.Close()
			for _, warning := range q.Overridden {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s; entries that only that member has will be discarded, and their payouts will appear as losses\n", warning)
			}
			sigs, err := q.Counts(signatures)
			if err != nil {
				return err
			}
			switch {
			case sign:
				line, err := q.Sign(sigs)
				if err != nil {
					return err
				}
				return f.print(cmd, map[string]any{"height": q.State.Height, "signature": line}, line)
			case len(signatures) > 0:
				head, aside, err := q.Begin(sigs)
				if err != nil {
					return err
				}
				return f.print(cmd, map[string]any{"head": head, "old_log": aside}, fmt.Sprintf(
					"This node will continue from head %.16s. Check that all operators see the same head.\nThe old log was moved to %s. Keep it until payouts have resumed.\nStart the node.", head, aside))
			}
			return f.showQuench(cmd, q)
		},
	}
	f.bind(cmd)
	cmd.Flags().StringVar(&out, "out", "", "export this node's history to a new file")
	cmd.Flags().StringArrayVar(&gone, "gone", nil, "remove this member, which has neither a disk nor a backup (repeatable)")
	cmd.Flags().StringVar(&history, "history", "", "continue from this member's history, even if others contradict it")
	cmd.Flags().BoolVar(&sign, "sign", false, "sign the state from which the cluster will continue")
	cmd.Flags().StringArrayVar(&signatures, "signature", nil, "a signature that --sign printed (repeatable)")
	return cmd
}

func quenchError(err error) error {
	if errors.Is(err, recovery.ErrHistories) {
		return fmt.Errorf("%w; compare the histories and choose one with --history NAME; payouts that only the other history contains will appear as losses", err)
	}
	return keyError(err)
}

// showQuench prints the summary that operators review before they sign.
func (f *nodeFlags) showQuench(cmd *cobra.Command, q *recovery.Quench) error {
	e := q.State.Epoch()
	names := func(ms []ledger.MemberID) string {
		var out []string
		for _, m := range ms {
			out = append(out, q.Name(m))
		}
		return strings.Join(out, ", ")
	}
	if f.json {
		return f.print(cmd, map[string]any{
			"height": q.State.Height, "head": q.State.Head, "time": q.Time(), "of": q.Name(q.Chosen.Self), "epoch": q.Next.Number,
			"holders": names(q.Holders), "signatures_needed": e.Q(), "replayed": q.Replayed, "overridden": append([]string{}, q.Overridden...),
		}, "")
	}
	p := cli.NewPrinter(cmd.OutOrStdout())
	p.Row("MEMBER", "LEDGER UP TO", "LAST LOG ENTRY", "KEY SHARES")
	for _, h := range q.Seats {
		ledgerOf := fmt.Sprint("height ", h.Height)
		if h.Journal {
			ledgerOf += ", from its journal"
		} else if h.Restored {
			ledgerOf = "none, restored from a backup"
		}
		p.Row(q.Name(h.Self), ledgerOf, fmt.Sprintf("%d of term %d", h.Index, h.Term), len(h.Shares))
	}
	if err := p.Flush(); err != nil {
		return err
	}
	w := cmd.OutOrStdout()
	fmt.Fprintf(w, "\nThe cluster would continue from %s's history: height %d, %s (%s ago).\n",
		q.Name(q.Chosen.Self), q.State.Height, q.Time().Format(time.RFC3339), time.Since(q.Time()).Round(time.Minute))
	if q.Replayed {
		fmt.Fprintln(w, "This node has verified that state against its own ledger, its last approval, a checkpoint or a certificate, or has signed it before.")
	} else {
		fmt.Fprintf(w, "This node cannot verify that state. Wait for %d other operators to sign first.\n", e.F+1)
	}
	fmt.Fprintf(w, "Members with active key shares: %s (%d are needed).\n", names(q.Holders), e.M)
	fmt.Fprintf(w, "The committee would have %d members. Anything acknowledged after that height is lost.\nDeposits are detected again, but users must sign their requests again, unless their payouts have arrived.\n", q.Next.N())
	fmt.Fprintf(w, "If this is correct, run the same command with --sign. Recovery needs %d signatures.\n", e.Q())
	return nil
}

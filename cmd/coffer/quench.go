package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node"
	"github.com/spf13/cobra"
)

func newNodeQuenchCmd() *cobra.Command {
	var f nodeFlags
	var out, history string
	var gone, signatures []string
	var sign bool
	cmd := &cobra.Command{
		Use: "quench [FILE…]", Short: "Go on after too many members lost what they promised",
		Long: `The way back where fewer members are left than the cluster needs to certify anything:
two disks of four are gone, and their backups restored. All nodes must be stopped. On each:

  1. coffer node quench --dir DIR --out FILE          what this seat holds; give it to all
  2. coffer node quench --dir DIR FILE…               what the cluster would go on from
  3. coffer node quench --dir DIR FILE… --sign        this operator's signature, for all
  4. coffer node quench --dir DIR FILE… --signature S1 --signature S2 …
     coffer node start --dir DIR

Everybody names the same files, and in step 4 the same signatures. A node that was restored
has nothing to compare with: it signs last, and is given the others' signatures then too.
Afterwards the cluster makes new key shares, spends all coins to itself, and then pays.
Whoever signs promises that no old disk of his seat ever starts again.`,
		Example: "  coffer node quench --dir ./n1 --out n1.seat\n  coffer node quench --dir ./n1 n1.seat n2.seat n3.seat n4.seat",
		RunE: func(cmd *cobra.Command, files []string) error {
			if (out != "") == (len(files) > 0) {
				return errors.New("give --out FILE to write what this seat holds, or the files of all seats")
			}
			pass, err := f.read(false)
			if err != nil {
				return err
			}
			defer clear(pass)
			if out != "" {
				h, err := node.WriteHistory(f.dir, pass, out)
				if err != nil {
					return quenchError(err)
				}
				return f.quenched(cmd, map[string]any{"file": out, "height": h.Height, "key_shares": len(h.Shares), "restored": h.Restored},
					fmt.Sprintf("%s holds what this seat has: its ledger up to height %d, and the names of %d key shares", out, h.Height, len(h.Shares)))
			}
			q, err := node.ReadQuench(f.dir, pass, files, gone, history)
			if err != nil {
				return quenchError(err)
			}
			defer q.Close()
			for _, warning := range q.Overridden {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s; what only that seat holds is dropped, and its payments will show as losses\n", warning)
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
				return f.quenched(cmd, map[string]any{"height": q.State.Height, "signature": line}, line)
			case len(signatures) > 0:
				head, aside, err := q.Begin(sigs)
				if err != nil {
					return err
				}
				return f.quenched(cmd, map[string]any{"head": head, "old_log": aside}, fmt.Sprintf(
					"this node goes on from head %.16s, as every other must say here too\nthe old log is now %s: keep it until payouts go on\nstart the node", head, aside))
			}
			return f.showQuench(cmd, q)
		},
	}
	f.bind(cmd)
	cmd.Flags().StringVar(&out, "out", "", "write what this seat holds to a new file")
	cmd.Flags().StringArrayVar(&gone, "gone", nil, "give up the seat of this member, who has neither disk nor backup (repeatable)")
	cmd.Flags().StringVar(&history, "history", "", "go on from this member's history, even if others contradict it")
	cmd.Flags().BoolVar(&sign, "sign", false, "sign it")
	cmd.Flags().StringArrayVar(&signatures, "signature", nil, "a signature that another operator was printed (repeatable)")
	return cmd
}

func quenchError(err error) error {
	if errors.Is(err, node.ErrHistories) {
		return fmt.Errorf("%w; look at both, then name the one to go on from with --history NAME: the other's payments will show as losses", err)
	}
	return keyError(err)
}

// quenched prints what a step came to.
func (f *nodeFlags) quenched(cmd *cobra.Command, doc map[string]any, text string) error {
	if f.json {
		doc["ok"] = true
		return json.NewEncoder(cmd.OutOrStdout()).Encode(doc)
	}
	fmt.Fprintln(cmd.OutOrStdout(), text)
	return nil
}

// showQuench is the page that operators look at before they sign.
func (f *nodeFlags) showQuench(cmd *cobra.Command, q *node.Quench) error {
	e := q.State.Epoch()
	names := func(ms []ledger.MemberID) string {
		var out []string
		for _, m := range ms {
			out = append(out, q.Name(m))
		}
		return strings.Join(out, ", ")
	}
	if f.json {
		return f.quenched(cmd, map[string]any{
			"height": q.State.Height, "head": q.State.Head, "time": q.Time(), "of": q.Name(q.Chosen.Self), "epoch": q.Next.Number,
			"holders": names(q.Holders), "signatures_needed": e.Q(), "replayed": q.Replayed, "overridden": append([]string{}, q.Overridden...),
		}, "")
	}
	p := newPrinter(cmd.OutOrStdout())
	p.row("SEAT", "LEDGER UP TO", "ENTRY", "KEY SHARES")
	for _, h := range q.Seats {
		ledgerOf := fmt.Sprint("height ", h.Height)
		if h.Restored {
			ledgerOf = "none, restored from a backup"
		}
		p.row(q.Name(h.Self), ledgerOf, fmt.Sprintf("%d of term %d", h.Index, h.Term), len(h.Shares))
	}
	if err := p.flush(); err != nil {
		return err
	}
	w := cmd.OutOrStdout()
	fmt.Fprintf(w, "\nThe cluster would go on from %s's history: height %d, %s (%s ago).\n",
		q.Name(q.Chosen.Self), q.State.Height, q.Time().Format(time.RFC3339), time.Since(q.Time()).Round(time.Minute))
	if q.Replayed {
		fmt.Fprintln(w, "This node has verified that state by its own ledger, its promise or a checkpoint.")
	} else {
		fmt.Fprintf(w, "This node has nothing to compare it with: let %d others sign first.\n", e.F+1)
	}
	fmt.Fprintf(w, "Key shares that sign are with %s; %d are needed.\n", names(q.Holders), e.M)
	fmt.Fprintf(w, "Members from then on: %d. What was acknowledged later, and is shown by nobody here, is lost:\nits deposits are seen again, its requests have to be signed again.\n", q.Next.N())
	fmt.Fprintf(w, "If that is right, run the same with --sign; %d signatures are needed.\n", e.Q())
	return nil
}

package operation

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/recovery"
	"github.com/spf13/cobra"
)

type recoverFlags struct {
	nodeFlags
	recovery.Options
	keys  backupKeys
	from  string
	peers []string
	yes   bool
}

func newNodeRecoverCmd() *cobra.Command {
	var f recoverFlags
	cmd := &cobra.Command{
		Use: "recover", Short: "Recover the cluster from its surviving disks, backups and journals",
		Long: `Restarts a cluster in which several members, or all of them, have lost their disks. Stop all nodes.
Every operator then runs this command at about the same time, with --from if their disk was lost.

The commands connect to each other, choose a complete history among the journals and disks, and show
one plan. When all operators have confirmed it, start the nodes. The cluster refreshes its key
shares and resumes payouts without a vote.

This needs enough witnesses: members whose own disk or journal shows that they signed nothing beyond
that history. With four members, three are needed. If witnesses are missing, or the history's
protocol version is too old, the command changes nothing and says why. Then use
"coffer node disaster-recovery".

If the command is interrupted, run it again. Read docs/operate/recovery.md before you begin.

Exits with code 3 if a passphrase or identity file is wrong.`,
		Example: `  coffer node recover --dir ./n1
  coffer node recover --dir ./n2 --from ./n2.backup --identity-file ./coffer-backup.key \
    --listen /ip4/10.0.0.12/tcp/7001 --peer node-3=/ip4/10.0.0.13/tcp/7001`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.bind(cmd)
	f.keys.bind(cmd)
	cmd.Flags().StringVar(&f.from, "from", "", "backup file to restore first, if this node's disk was lost")
	cmd.Flags().StringVar(&f.Listen, "listen", "", "this node's new multiaddr, which is saved in node.toml")
	cmd.Flags().StringSliceVar(&f.peers, "peer", nil, "another member's new address as NAME=MULTIADDR, which is saved in node.toml (repeatable)")
	cmd.Flags().StringArrayVar(&f.Gone, "gone", nil, "remove this member, which has neither a disk nor a backup (repeatable)")
	cmd.Flags().StringArrayVar(&f.Without, "without", nil, "do not wait for this member, but keep it in the committee (repeatable)")
	cmd.Flags().BoolVar(&f.SignedWithoutJournal, "signed-without-journal", false, "do not count this node's journal as a witness, because it may be outdated")
	cmd.Flags().DurationVar(&f.Wait, "wait", recovery.DefaultWait, "how long to wait for each step of the other operators")
	cmd.Flags().BoolVar(&f.yes, "yes", false, "confirm the plan, and that this node never signed without its journal")
	return cmd
}

func (f *recoverFlags) run(cmd *cobra.Command) error {
	if f.Wait <= 0 {
		return cli.Usagef("--wait must be positive, such as 30m")
	}
	f.Peers = map[string]string{}
	for _, p := range f.peers {
		name, addr, _ := strings.Cut(p, "=")
		if name, addr = strings.TrimSpace(name), strings.TrimSpace(addr); addr == "" {
			return cli.Usagef("--peer %q: expected NAME=MULTIADDR, such as node-2=/ip4/10.0.0.2/tcp/7001", p)
		}
		f.Peers[name] = addr
	}
	f.Progress = func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), text) }
	f.Confirm = func(p recovery.Plan) error { return f.confirm(cmd, p) }
	out, err := f.recover(cmd.Context())
	switch {
	case err != nil && out.Signed:
		return fmt.Errorf("%w\nThis node has signed a recovery, so do not start it yet. Run the command again together with the other operators, "+
			"all with --without NAME if a member keeps failing. If too few witnesses remain, finish with `coffer node disaster-recovery`", err)
	case errors.Is(err, recovery.ErrIncomplete):
		return fmt.Errorf("%w\nNothing was changed. Bring in the missing witnesses, or leave out a faulty member with --without NAME. "+
			"Otherwise follow docs/operate/disaster-recovery.md, which uses `coffer node disaster-recovery`", err)
	case err != nil:
		return keyError(err)
	case out.Unfinished != "":
		f.Progress(fmt.Sprintf("warning: the completion of %s was not reported. If the command failed there, all operators run it again before any node starts.", out.Unfinished))
	}
	var witnesses []string
	for _, p := range out.Plan.Participants {
		if p.Witness != "" {
			witnesses = append(witnesses, p.Name)
		}
	}
	text := fmt.Sprintf("\nThe recovery is complete, and this node continues from head %.16s.\nStart it with: coffer node start --dir %s\n"+
		"Payouts resume when all members are online and have refreshed their key shares.\n"+
		"Until then, `coffer status` names each member that holds up the refresh.", out.Head, f.dir)
	if len(out.Plan.RefreshBlockers) > 0 {
		text += "\n" + blockerList(out.Plan)
	}
	return f.print(cmd, map[string]any{"height": out.Plan.Height, "head": out.Head, "epoch": out.Plan.Epoch, "witnesses": witnesses, "plan": out.Plan}, text)
}

func blockerList(plan recovery.Plan) string {
	return "\nWARNING: payouts will stay stopped after the recovery until this is corrected:\n  - " + strings.Join(plan.RefreshBlockers, "\n  - ")
}

func (f *recoverFlags) recover(ctx context.Context) (out recovery.Outcome, err error) {
	pass, err := f.passphrase.read(f.from != "")
	if err != nil {
		return out, err
	}
	defer clear(pass)
	if f.from == "" {
		return node.Recover(ctx, f.dir, pass, f.Options)
	}
	ids, err := f.keys.identities()
	if err != nil {
		return out, err
	}
	return node.RecoverFrom(ctx, f.dir, pass, f.Options, f.from, ids...)
}

// confirm shows the plan and asks the operator. Only --yes or a typed answer confirms it.
func (f *recoverFlags) confirm(cmd *cobra.Command, plan recovery.Plan) error {
	w := cmd.OutOrStdout()
	if f.json {
		w = cmd.ErrOrStderr()
	}
	if err := showRecoveryPlan(w, plan); err != nil || f.yes {
		return err
	}
	fmt.Fprint(w, "\nConfirm this plan? [y/N] ")
	line, err := cli.AtPrompt(func() (string, error) { return bufio.NewReader(cmd.InOrStdin()).ReadString('\n') })
	if _, interrupted := errors.AsType[*cli.ExitError](err); interrupted {
		return err
	}
	if answer := strings.ToLower(strings.TrimSpace(line)); answer != "y" && answer != "yes" {
		return errors.New("the plan was not confirmed: answer yes, or pass --yes")
	}
	return nil
}

func showRecoveryPlan(w io.Writer, plan recovery.Plan) error {
	fmt.Fprintf(w, "\nRecovery plan %s. Check that all operators see this code.\n\n", plan.Code)
	table := cli.NewPrinter(w)
	table.Row("MEMBER", "RECORDS UP TO", "KEY SHARES", "WITNESS")
	for _, p := range plan.Participants {
		shares, witness := "current", "yes, by its "+p.Witness
		if !p.KeyShares {
			shares = "missing"
		}
		if p.Witness == "" {
			witness = "no: " + p.NoWitness
		}
		table.Row(p.Name, fmt.Sprint("height ", p.Height), shares, witness)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	fmt.Fprintf(w, "\nThe cluster continues from the history of %s: height %d, %s (%s ago).\n",
		plan.Of, plan.Height, plan.Time.Format(time.RFC3339), time.Since(plan.Time).Round(time.Second))
	fmt.Fprintf(w, "Later requests are lost, but none of them was paid. Open payouts that will continue: %d.\n", plan.OpenPayouts)
	for _, reason := range plan.PassedOver {
		fmt.Fprintf(w, "Another history cannot be used. %s\n", reason)
	}
	for _, name := range plan.Removed {
		fmt.Fprintf(w, "%s is REMOVED from the committee.\n", name)
	}
	for _, warning := range plan.Warnings {
		fmt.Fprintf(w, "Warning: %s.\n", warning)
	}
	if len(plan.RefreshBlockers) > 0 {
		fmt.Fprintln(w, blockerList(plan))
	}
	fmt.Fprintln(w, "\nBy confirming, you promise never to start this member from an old disk again.")
	if plan.OwnJournal {
		fmt.Fprintln(w, "You also confirm that the journal is not an older copy, and that this node never signed without it.\n"+
			"If you are not sure, answer no and add --signed-without-journal.")
	}
	return nil
}

package operation

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/keybackup"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/spf13/cobra"
)

// drillOutput is the JSON that coffer node drill --json prints and coffer record-drill reads.
type drillOutput struct {
	OK      bool                  `json:"ok"`
	Drill   keybackup.DrillResult `json:"drill"`
	Journal *node.JournalCheck    `json:"journal,omitempty"`
}

func newNodeDrillCmd() *cobra.Command {
	var keys backupKeys
	var journal journalChecker
	var o keybackup.DrillOptions
	var file string
	var peers []string
	var asJSON bool
	cmd := &cobra.Command{
		Use: "drill", Short: "Run a recovery drill that proves that backups can sign",
		Long: `Loads the key shares from a backup, not from the running node, and signs a test message with every
key, together with the operators given with --peer. The message has a prefix that makes it invalid
on every chain. It then replays the journal that the backup names, and fails if that is unreachable,
damaged or closed. The signatures are printed even then.

All m operators (the signing threshold) run this command at the same time, each on their own
machine and with their own backup. They must use the same --name, and it must be new. To repeat a
drill that failed, choose another name.

Afterwards, one of them saves the --json output and submits it with "coffer record-drill". This
clears the reminder in "coffer status" and the DrillOld alert until the next drill is due.

Exits with code 3 if the backup's passphrase or identity file is wrong.`,
		Example: `  coffer node drill --backup ./n1.backup --name 2026-05-01 --listen /ip4/127.0.0.1/tcp/9101 \
    --peer 8f…c2=/ip4/127.0.0.1/tcp/9102 --peer 41…0d=/ip4/127.0.0.1/tcp/9103`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, p := range peers {
				id, addr, ok := strings.Cut(p, "=")
				m, err := hex.DecodeString(id)
				if !ok || err != nil || len(m) != len(ledger.MemberID{}) {
					return cli.Usagef("--peer %q: expected MEMBER=MULTIADDR, where MEMBER is a member ID of 64 hex digits", p)
				}
				o.Peers = append(o.Peers, p2p.Peer{ID: p2p.ID(m), Addr: addr, Role: p2p.Member})
			}
			ids, err := keys.identities()
			if err != nil {
				return err
			}
			o.Log = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
			res, err := keybackup.Drill(cmd.Context(), file, o, ids...)
			if err != nil {
				return keyError(err)
			}
			// The journal comes last, so that the other participants do not wait for its replay.
			if err := journal.run(cmd.Context(), file, ids); err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			if asJSON {
				if err := json.NewEncoder(out).Encode(drillOutput{OK: journal.ok(), Drill: res, Journal: journal.result}); err != nil {
					return err
				}
				return journal.finish(out, true)
			}
			fmt.Fprintf(out, "The drill succeeded: the backups of epoch %d can sign (%d of %d members took part).\ncluster  %s\ndrill    %s\n", res.Epoch, len(res.Took), res.N, res.Cluster, res.Name)
			for _, m := range res.Took {
				fmt.Fprintf(out, "node     %s\n", m)
			}
			for _, k := range res.Keys {
				fmt.Fprintf(out, "key      %s epoch %d signed %s: %s\n", k.Key, k.Epoch, k.Message, k.Signature)
			}
			return journal.finish(out, false)
		},
	}
	keys.bind(cmd)
	journal.bind(cmd)
	cmd.Flags().StringVar(&file, "backup", "", "your backup file")
	cmd.Flags().StringVar(&o.Name, "name", "", "name of the drill, the same for all participants and never used before")
	cmd.Flags().StringVar(&o.Listen, "listen", "", "multiaddr on which to listen for the other participants")
	cmd.Flags().StringSliceVar(&peers, "peer", nil, "another participant, as MEMBER=MULTIADDR (repeat for each)")
	cmd.Flags().DurationVar(&o.Wait, "wait", 2*time.Minute, "how long to wait for the other participants")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON document")
	for _, f := range []string{"backup", "name", "listen", "peer"} {
		_ = cmd.MarkFlagRequired(f)
	}
	return cmd
}

func newDrilledCmd() *cobra.Command {
	return session.ControlCommand(&cobra.Command{
		Use: "record-drill FILE", Aliases: []string{"drilled"}, Short: "Record a completed recovery drill in the ledger",
		Long: `Submits the result of a recovery drill through your running node. FILE is the output of
"coffer node drill --json" from any participant.

The ledger verifies the signatures in the file against the cluster's keys. It rejects a drill that
did not use the active key shares, and a drill that is already recorded.`,
		Example: "  coffer node drill --backup ./n1.backup --name 2026-05-01 --json … > drill.json\n  coffer record-drill drill.json --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, c *client.Control, a []string) error {
		b, err := userfile.Read(a[0], userfile.MaxSettings)
		if err == nil {
			b, err = typed.File(b)
		}
		if err != nil {
			return cli.Usagef("drill: %v", err)
		}
		var held drillOutput
		if err := bounded.JSON(b, &held); err != nil || held.Drill.Name == "" {
			return cli.Usagef("%s is not the output of coffer node drill --json", a[0])
		}
		d := client.Drilled{Name: held.Drill.Name, Signatures: map[string]string{}}
		for _, k := range held.Drill.Keys {
			d.Signatures[k.Key] = k.Signature
		}
		return s.ShowSaid(c.Drilled(ctx, d))
	})
}

package operation

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/spf13/cobra"
)

func newNodeJoinCmd() *cobra.Command {
	var f nodeFlags
	var o node.JoinOptions
	var from []string
	var hash string
	var member memberFlags
	cmd := &cobra.Command{
		Use: "join", Short: "Set up a new node to join a running cluster",
		Long: `Downloads the genesis from a running node, checks it against --genesis, and creates the new node's
identity and keystore, unless "coffer node init" has done so. It then prints the member code,
and the "coffer vote admit" command that a quorum of operators must approve. To take the place of a
failed member, use "coffer vote replace" with the same code.

Get the genesis hash from more than one operator. They can print it with "sha256sum genesis.cbor"
in their node's data directory.

--checkpoint pins the cluster's history. Ask f+1 operators for the checkpoint that "coffer status"
shows, where f is the number of Byzantine members that the cluster tolerates, and pass each one.
Without a checkpoint, the node trusts each committee because the previous one signed for it, and
former members may have sold their keys. The node vouches for nothing until it has reached all
checkpoints. If the history differs from one of them, the node rejects that history or stops.

The new node starts as a follower: it receives the log, but holds no key shares, and its
attestations do not count. After the vote has passed and the first quarantine has ended, the keys
are reshared to include it. No address changes.

The command writes a node.toml, in which you enter your chain endpoints and backup destination. If
the directory already has one, it keeps the settings for which you pass no flag. --config copies
another file instead, except for its name, listeners, checkpoints and peers.`,
		Example: `  coffer node join --dir ./n5 --from http://127.0.0.1:7001 --genesis 9f2c… --name node-5 \
    --operator Eve --addr node.example.org`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			hash = strings.TrimPrefix(strings.ToLower(typed.Clean(hash)), "0x")
			if b, err := hex.DecodeString(hash); err != nil || len(b) != 32 {
				return cli.Usagef("--genesis %q: expected the SHA-256 of genesis.cbor in hex; get it from another operator", hash)
			}
			if err := member.normalize(); err != nil {
				return err
			}
			if !cmd.Flags().Changed("addr") && !cmd.Flags().Changed("listen") {
				return cli.Usagef("--addr is required: pass the address at which other nodes reach this one")
			}
			if listen, _ := parsePeerAddress(member.listen); listen.dialable() {
				member.addr = cmp.Or(member.addr, member.listen)
			}
			var own config.Config
			if o.Model == "" {
				own, _ = config.Load(f.dir) // Join reports an invalid file.
			}
			if !cmd.Flags().Changed("api") {
				o.API = cmp.Or(own.API, o.API)
			}
			o.Name, o.Listen = member.name, cmp.Or(member.listen, own.Listen, listenerFor(member.addr))
			if err := o.Check(); err != nil {
				return cli.Usagef("%w", err)
			}
			genesis, peers, err := genesisFrom(cmd.Context(), from, hash)
			if err != nil {
				return err
			}
			if o.Passphrase, err = f.readNew(); err != nil {
				return err
			}
			defer clear(o.Passphrase)
			o.Dir, o.Genesis, o.Peers = f.dir, genesis, peers
			id, cluster, err := node.Join(o)
			if err != nil {
				return keyError(err)
			}
			m, err := member.apply(cmd, f.dir)
			if err != nil {
				return err
			}
			code, line := encodeMemberCode(m), client.Newcomer{ID: id.String(), Name: m.Name, Operator: m.Operator, Addr: m.Addr}
			if f.json {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{"ok": true, "seat": line, "genesis": cluster.String(), "dir": f.dir, "code": code})
			}
			out := cmd.OutOrStdout()
			fmt.Fprintln(out, "member ", id)
			fmt.Fprintln(out, "genesis", cluster)
			fmt.Fprintln(out, "code   ", code)
			flag, advice := thresholdAdvice(cmd.Context(), from)
			fmt.Fprintf(out, "vote    coffer vote admit %s%s --text %s\n%s", code, flag, quoted(m.Operator+" joins as "+m.Name), advice)
			fmt.Fprintf(out, `next    Send the vote command to a member's operator, who runs it with their own --dir.
        Enter your chain endpoints and backup destination in %s.
        Run coffer node doctor --dir %s, and then start the node.
`, filepath.Join(f.dir, "node.toml"), quoted(f.dir))
			return nil
		},
	}
	f.bind(cmd)
	fs := cmd.Flags()
	fs.StringArrayVar(&from, "from", nil, "API address of a running node (repeatable; the first that responds is used)")
	fs.StringVar(&hash, "genesis", "", "SHA-256 of the genesis in hex, obtained from other operators")
	fs.StringArrayVar(&o.Checkpoints, "checkpoint", nil, "HEIGHT:HEAD that coffer status shows on another operator's node (repeatable; all must match)")
	member.bind(cmd)
	fs.StringVar(&o.API, "api", "127.0.0.1:7001", "host:port of the node's public API")
	fs.StringVar(&o.Model, "config", "", "file in the format of node.toml to copy your settings from")
	for _, name := range []string{"from", "genesis", "name", "operator"} {
		_ = cmd.MarkFlagRequired(name)
	}
	return cmd
}

// thresholdAdvice returns the flag that gives the enlarged committee its recommended signing threshold, and a line
// that explains it. Both are empty if the threshold is high enough or no node reports it.
func thresholdAdvice(ctx context.Context, from []string) (flag, advice string) {
	for _, base := range from {
		c, err := client.New(base, nil)
		if err != nil {
			continue
		}
		st, err := c.Status(ctx)
		if err != nil {
			continue
		}
		n := st.N + 1
		if m := recommendedThreshold(n, st.F); m > st.M {
			return fmt.Sprint(" --m ", m), fmt.Sprintf("        With --m, %d of %d members must sign. Without it, any %d of them could take all funds.\n", m, n, st.M)
		}
		break
	}
	return "", ""
}

func genesisFrom(ctx context.Context, from []string, hash string) (genesis []byte, peers []ledger.Member, err error) {
	var errs []error
	for _, base := range from {
		c, err := client.New(base, nil)
		if err != nil {
			return nil, nil, err
		}
		cbor, lines, err := c.Genesis(ctx, hash)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		for _, l := range lines {
			m := ledger.Member{Name: l.Name, Operator: l.Operator, Addr: l.Addr}
			if err := m.ID.UnmarshalText([]byte(l.ID)); err != nil {
				return nil, nil, fmt.Errorf("member list from %s: %w", base, err)
			}
			peers = append(peers, m)
		}
		return cbor, peers, nil
	}
	return nil, nil, errors.Join(errs...)
}

// quoted is a word for a shell, quoted where it needs to be.
func quoted(s string) string {
	if s != "" && !strings.ContainsFunc(s, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_.:/@+", r))
	}) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

func newNodeLeaveCmd() *cobra.Command {
	return session.ControlCommand(&cobra.Command{
		Use: "leave", Short: "Remove this node from the committee",
		Long: `Announces through the running node in --dir that it is leaving. The keys are reshared among the
remaining members with this node's help, and its membership ends when that is complete.

The node keeps its key shares for as long as a rollback is possible. Keep it running until
"coffer status" on this node reports that it can be shut down permanently.

The committee shrinks by one member. If the signing threshold (m) or the number of tolerated
Byzantine members (f) would have to decrease too, the other operators must use "coffer vote evict"
instead.`,
		Example: "  coffer node leave --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
	}, func(ctx context.Context, s *session.Session, c *client.Control, _ []string) error {
		said, err := c.Leave(ctx)
		if err != nil {
			return err
		}
		s.Note("Keep the node running until coffer status reports that it can be shut down permanently.\nIts key shares are erased by then.")
		return s.ShowSaid(said, nil)
	})
}

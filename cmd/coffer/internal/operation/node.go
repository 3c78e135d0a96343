package operation

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/secret"
	"github.com/spf13/cobra"
)

func newNodeCmd() *cobra.Command {
	return cli.Group(&cobra.Command{
		Use: "node", Short: "Set up, run and recover a node",
		Example: "  coffer node init --dir ./n1\n  coffer node start --dir ./n1 --check",
	}, newNodeInitCmd(), newNodeCodeCmd(), newNodeGenesisCmd(), NodeStartCommand(nil), newNodeDoctorCmd(), newNodeBackupCmd(), newNodeRestoreCmd(), newNodeDrillCmd(), newNodeJoinCmd(), newNodeLeaveCmd(), newNodeStrikeCmd(),
		newNodeReloadCmd(), newNodeRescanCmd(), newNodeMayRestartCmd(), newNodePassphraseCmd(), newNodeRepairCmd(), newNodeRefetchCmd(), newNodeRecoverCmd(), newNodeQuenchCmd())
}

// dirFlags are the flags of a command that works on a node's data directory.
type dirFlags struct {
	dir  string
	json bool
}

// bind adds --json and a required --dir.
func (f *dirFlags) bind(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.dir, "dir", "", "data directory of the node")
	cmd.Flags().BoolVar(&f.json, "json", false, "print one JSON document")
	_ = cmd.MarkFlagRequired("dir") // The flag was defined above.
}

// print prints a successful result: doc with --json, and otherwise text.
func (f *dirFlags) print(cmd *cobra.Command, doc map[string]any, text string) error {
	if f.json {
		doc["ok"] = true
		return json.NewEncoder(cmd.OutOrStdout()).Encode(doc)
	}
	fmt.Fprintln(cmd.OutOrStdout(), text)
	return nil
}

// nodeFlags are the flags of a command that also opens the node's keystore.
type nodeFlags struct {
	dirFlags
	passphrase passphraseSource
}

func (f *nodeFlags) bind(cmd *cobra.Command) {
	f.dirFlags.bind(cmd)
	f.passphrase.bind(cmd, "passphrase", "Passphrase: ", "the keystore's passphrase")
}

func newNodeInitCmd() *cobra.Command {
	var f nodeFlags
	var member memberFlags
	cmd := &cobra.Command{
		Use: "init", Short: "Create a new node's identity and keystore",
		Long: `Creates the identity key and the encrypted keystore of a new node, and prints its member ID and
member code. Send the code to the operator who creates the genesis. It contains the ID, --operator,
--addr and --name, and no secret. "coffer node code" prints it again or corrects it.

Unless the directory already has a node.toml, the command also writes one that shows every setting
and its default. Without --addr or --listen, the node accepts only local connections.

You enter the keystore's passphrase twice on the terminal, or supply it with --passphrase-file or
--passphrase-command. It is never read from a flag or an environment variable.`,
		Example: "  coffer node init --dir ./n1 --operator Alice --addr node.example.org",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := member.normalize(); err != nil {
				return err
			}
			pass, err := f.readNew()
			if err != nil {
				return err
			}
			defer clear(pass)
			id, err := node.Init(f.dir, pass)
			if err != nil {
				return err
			}
			made, err := config.Init(f.dir)
			if err != nil {
				return err
			}
			withDefaults := member
			withDefaults.operator = cmp.Or(member.operator, fmt.Sprintf("operator-%.8s", id))
			if own, _ := config.Load(f.dir); made || own.Listen == "" { // Setting listen reports an invalid file.
				withDefaults.listen = cmp.Or(member.listen, listenerFor(member.addr))
			}
			m, err := withDefaults.apply(cmd, f.dir)
			if err != nil {
				return fmt.Errorf(`%w; the node was created, so continue with "coffer node code"`, err)
			}
			code := encodeMemberCode(m)
			if f.json {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{"ok": true, "member": id.String(), "dir": f.dir, "code": code})
			}
			out, notes := cmd.OutOrStdout(), cmd.ErrOrStderr()
			fmt.Fprintln(out, "member", id)
			if member == (memberFlags{}) { // Scripts for earlier releases expect only the line above on stdout.
				out = notes
			}
			fmt.Fprintln(out, "code  ", code)
			fmt.Fprintln(notes, describeMember(m))
			if m.Addr == "" {
				fmt.Fprintf(notes, "To let other nodes connect, run: coffer node code --dir %s --operator NAME --addr ADDRESS --listen 0.0.0.0\n", quoted(f.dir))
			}
			if made {
				fmt.Fprintf(notes, "Next, enter your chain endpoints and backup destination in %s.\n", filepath.Join(f.dir, "node.toml"))
			}
			return nil
		},
	}
	f.bind(cmd)
	member.bind(cmd)
	return cmd
}

// NodeStartCommand returns the command that runs the node of node.toml. If as is not nil, it changes the
// configuration first.
func NodeStartCommand(as func(*config.Config)) *cobra.Command {
	var f nodeFlags
	var check, offline, debug bool
	var logFormat string
	cmd := &cobra.Command{
		Use: "start", Short: "Run a node, or check its configuration",
		Long: `Runs the node until it receives SIGTERM or you press Ctrl-C. The data directory must contain
node.toml, genesis.cbor and the keystore. SIGHUP reloads node.toml, like "coffer node reload".

--check validates the configuration without starting the node or asking for the passphrase. It
prints the effective configuration and a summary of the genesis. Unless you pass --offline, it
also checks that each chain node is on the right network. An unreachable chain node is reported
but is not an error, because it may still be starting. With --passphrase-command, --check also runs
that command and verifies the passphrase, unless you pass --offline.

Exits with code 3 if the passphrase is wrong.`,
		Example: "  coffer node start --dir ./n1 --passphrase-file ./pass",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(f.dir)
			if err != nil {
				return err
			}
			g, err := datadir.LoadGenesis(f.dir)
			if err != nil {
				return err
			}
			if logFormat != "" {
				cfg.LogFormat = logFormat
			}
			if check {
				if err := f.checkCommand(offline); err != nil {
					return err
				}
				return printCheck(cmd, cfg, g, offline, f.json)
			}
			if err := cfg.Validate(g); err != nil {
				return fmt.Errorf("configuration: %w", err)
			}
			if as != nil {
				as(&cfg)
			}
			hangups, forget := catchHangups()
			defer forget()
			pass, err := f.passphrase.read(false)
			if err != nil {
				return err
			}
			log := cfg.NewLog(cmd.ErrOrStderr(), debug)
			n, err := node.Open(cfg, g, pass, log)
			clear(pass)
			if err != nil {
				return keyError(err)
			}
			return node.Serve(cmd.Context(), n, g, log, hangups)
		},
	}
	f.bind(cmd)
	cmd.Flags().BoolVar(&check, "check", false, "validate and print the configuration, then exit")
	cmd.Flags().BoolVar(&offline, "offline", false, "with --check, do not contact the chain nodes")
	cmd.Flags().BoolVar(&debug, "debug", false, "log at debug level")
	cmd.Flags().StringVar(&logFormat, "log-format", "", "log format, text or json (default: log_format in node.toml, or text)")
	return cmd
}

func printCheck(cmd *cobra.Command, cfg config.Config, g ledger.Genesis, offline, asJSON bool) error {
	notes, err := cfg.Check(g)
	if err != nil {
		return fmt.Errorf("configuration: %w", err)
	}
	reached := []config.Reached{}
	if !offline {
		if reached, err = cfg.Reach(cmd.Context(), g); err != nil {
			return err
		}
	}
	cfg = cfg.Shown() // keeps passwords out of the terminal and the journal
	if asJSON {
		return json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{"ok": true, "config": cfg, "genesis": g, "cluster": g.ClusterName(),
			"notes": append([]string{}, notes...), "endpoints": reached})
	}
	out := cmd.OutOrStdout()
	describeEpoch(out, g)
	for i, c := range cfg.Chains {
		text := "not checked"
		if i < len(reached) {
			text = reached[i].String()
		}
		fmt.Fprintf(out, "endpoint %s %s: %s\n", c.Name, c.URL, text)
	}
	for _, n := range notes {
		fmt.Fprintln(out, "warning  "+n)
	}
	for _, v := range slices.Concat(cfg.Venues, cfg.Prices) {
		fmt.Fprintf(out, "venue    %s\n", v)
	}
	for _, p := range g.Pools {
		a, _ := g.Listing().Asset(p.Asset)
		fmt.Fprintf(out, "minimums %s: supply %s, borrow %s, withdraw %s\n", p.Asset,
			cli.Unrounded(p.MinSupply.String(), a.Decimals, a.Symbol), cli.Unrounded(p.MinBorrow.String(), a.Decimals, a.Symbol), cli.Unrounded(p.MinWithdraw.String(), a.Decimals, a.Symbol))
	}
	free, err := node.FreeDisk(cfg.Dir)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "disk     %s free; %s\n", cli.Human(fmt.Sprint(free>>20), 0, "MiB"), cfg.Disk)
	if to := cfg.BackupTo; to.Folder != "" {
		fmt.Fprintf(out, "backup   to %s, encrypted to %s\n", to.Folder, strings.Join(to.Recipients, ", "))
	}
	if cfg.BackupTo.Journal != "" {
		fmt.Fprintf(out, "journal  %s\n", cfg.BackupTo.Journal)
	}
	fmt.Fprintf(out, "listen   peers %s, api %s, operator %s\n", cfg.Listen, cfg.API, cfg.Operator)
	return nil
}

// checkCommand validates --passphrase-command. Unless offline is set, it also runs the command and
// checks that its output opens the keystore.
func (f *nodeFlags) checkCommand(offline bool) error {
	if f.passphrase.command == "" {
		return nil
	}
	if _, err := f.passphrase.parseCommand(); err != nil || offline {
		return err
	}
	passphrase, err := f.passphrase.read(false)
	if err != nil {
		return err
	}
	defer clear(passphrase)
	return keyError(node.CheckPassphrase(f.dir, passphrase))
}

// readNew returns a passphrase for a new keystore. A short passphrase from a file causes only a warning,
// so that scripts written for earlier releases keep working.
func (f *nodeFlags) readNew() ([]byte, error) {
	p, err := f.passphrase.read(true)
	if f.passphrase.file == "" || err != nil || len(p) >= minPassphrase {
		return longEnough(p, err)
	}
	fmt.Fprintf(os.Stderr, "coffer: warning: the passphrase has only %d bytes; use at least %d, because anyone with a copy of the keystore can try unlimited guesses\n", len(p), minPassphrase)
	return p, nil
}

// minPassphrase is the minimum length in bytes. Anyone with a copy of a keystore or backup file can guess
// its passphrase offline.
const minPassphrase = 12

// longEnough refuses a new passphrase that is too short. Those in use stay good, also for a
// restore: that is no time to choose another.
func longEnough(p []byte, err error) ([]byte, error) {
	if err == nil && len(p) < minPassphrase {
		defer clear(p)
		return nil, cli.Usagef("the passphrase has only %d bytes; use at least %d, because anyone with a copy of the encrypted file can try unlimited guesses", len(p), minPassphrase)
	}
	return p, err
}

func fileExists(p string) bool { _, err := os.Stat(p); return err == nil }

// readPassphraseFile reads a passphrase byte for byte. A leading byte-order mark would be part of it and
// cannot be typed, so such a file cannot create a keystore or backup. It still opens existing ones.
func readPassphraseFile(path string, new bool) ([]byte, error) {
	b, err := secret.Read(path)
	if err != nil {
		return nil, fmt.Errorf("read passphrase: %w", err)
	}
	if typed.Marked(b) {
		why := fmt.Errorf("passphrase file %s starts with a byte-order mark or is UTF-16, and those bytes count as part of the passphrase: save it as UTF-8 without a byte-order mark", path)
		if new {
			return nil, why
		}
		fmt.Fprintln(os.Stderr, "coffer:", why)
	}
	return []byte(strings.TrimRight(string(b), "\r\n")), nil
}

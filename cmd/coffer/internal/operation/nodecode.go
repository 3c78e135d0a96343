package operation

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/spf13/cobra"
)

// memberCodeFile keeps the code in the data directory, so that it can be printed again. The node does not read it.
const memberCodeFile = "member-code"

func newNodeCodeCmd() *cobra.Command {
	var f dirFlags
	var flags memberFlags
	cmd := &cobra.Command{
		Use: "code", Short: "Print or correct your node's member code",
		Long: `Prints the member code, which contains the node's member ID, operator, address and optional name,
with a checksum. It contains no secret. "coffer node genesis", "coffer vote admit" and
"coffer vote replace" accept it.

--operator, --addr and --name change the code, and an empty --addr removes the address. --listen
changes listen in node.toml, which is not part of the code. The command warns if the two addresses
do not fit. A new code does not change an existing genesis or committee.`,
		Example: "  coffer node code --dir ./n1\n  coffer node code --dir ./n1 --addr node.example.org:7101",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.normalize(); err != nil {
				return err
			}
			m, err := flags.apply(cmd, f.dir)
			if err != nil {
				return err
			}
			fmt.Fprintln(cmd.ErrOrStderr(), describeMember(m))
			code := encodeMemberCode(m)
			return f.print(cmd, map[string]any{"member": m.ID.String(), "code": code, "name": m.Name, "operator": m.Operator, "addr": m.Addr}, code)
		},
	}
	f.bind(cmd)
	flags.bind(cmd)
	return cmd
}

// memberFlags describe the operator's own node.
type memberFlags struct{ name, operator, addr, listen string }

func (f *memberFlags) bind(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.name, "name", "", "display name of the new member")
	cmd.Flags().StringVar(&f.operator, "operator", "", "name of the operator; each operator can run only one member")
	cmd.Flags().StringVar(&f.addr, "addr", "", "address at which other nodes reach this one: an IP address or DNS name with an optional port (default 7101), or a multiaddr")
	cmd.Flags().StringVar(&f.listen, "listen", "", "address on which to listen for peers (default: listen in node.toml; for a new file, --addr if this machine has that IP address, or else its port on all interfaces)")
}

// normalize validates the flags and converts the addresses to multiaddrs.
func (f *memberFlags) normalize() error {
	addr, err := parsePublicAddress(f.addr)
	if err != nil {
		return cli.Usagef("--addr: %w", err)
	}
	listen, err := parseListenAddress(f.listen)
	if err != nil {
		return cli.Usagef("--listen: %w", err)
	}
	*f = memberFlags{strings.TrimSpace(f.name), strings.TrimSpace(f.operator), addr.String(), listen.String()}
	if err := checkMemberText(ledger.Member{Name: f.name, Operator: f.operator, Addr: f.addr}); err != nil {
		return cli.Usagef("%w", err)
	}
	return nil
}

// apply returns the description of the node in dir. It stores what the normalized flags change, including
// listen in node.toml.
func (f memberFlags) apply(cmd *cobra.Command, dir string) (ledger.Member, error) {
	old, err := storedMember(dir)
	if err != nil {
		return old, err
	}
	m := ledger.Member{ID: old.ID, Name: cmp.Or(f.name, old.Name), Operator: cmp.Or(f.operator, old.Operator), Addr: f.addr}
	if !cmd.Flags().Changed("addr") {
		m.Addr = cmp.Or(f.addr, old.Addr)
	}
	if m.Operator == "" {
		return m, cli.Usagef("the node in %s has no member code yet: pass --operator and --addr", dir)
	}
	if f.listen != "" {
		if err := config.SetAddresses(dir, f.listen, nil); err != nil {
			return m, err
		}
	}
	if cfg, err := config.Load(dir); err == nil && cfg.ListenMismatch(m.Addr) != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: the member code has the address %s, but %s.\nTo correct either address, run coffer node code with --addr or --listen.\n", typed.Printable(m.Addr), cfg.ListenMismatch(m.Addr))
	}
	if m == old {
		return m, nil
	}
	return m, userfile.Write(filepath.Join(dir, memberCodeFile), []byte(encodeMemberCode(m)+"\n"), userfile.Edit)
}

// listenerFor returns the default listen address for a public address that is valid or empty.
func listenerFor(addr string) string {
	a, _ := parsePeerAddress(addr)
	return a.listener().String()
}

// storedMember returns the description of the node in dir from its stored code, or else from the genesis.
// Without either, only the ID is set.
func storedMember(dir string) (ledger.Member, error) {
	id, err := datadir.ReadIdentity(dir)
	if err != nil {
		return ledger.Member{}, err
	}
	path := filepath.Join(dir, memberCodeFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		if g, err := datadir.LoadGenesis(dir); err == nil && g.Epoch.Has(id) {
			return g.Epoch.Members[g.Epoch.Seat(id)], nil
		}
		return ledger.Member{ID: id}, nil
	} else if err != nil {
		return ledger.Member{}, err
	}
	members, err := parseMemberCodes(string(text))
	if err != nil || members[0].ID != id {
		return ledger.Member{}, fmt.Errorf(`%s is damaged or belongs to another node: delete it, and run "coffer node code" with --operator and --addr`, path)
	}
	return members[0], nil
}

func describeMember(m ledger.Member) string {
	where := "without an address"
	if m.Addr != "" {
		where = "at " + typed.Printable(m.Addr)
	}
	return fmt.Sprintf("Member %.16s is operated by %q, %s.", m.ID, m.Operator, where)
}

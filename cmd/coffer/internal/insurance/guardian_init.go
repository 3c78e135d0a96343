package insurance

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/spf13/cobra"
)

// guardianSettingFlags are the flags of "guardian init" that specify what to watch.
var guardianSettingFlags = []string{"genesis", "node", "bitcoin", "cookie-file", "ethereum", "solana", "icp", "litecoin", "litecoin-cookie-file", "network", "venues"}

// guardianInit holds the flags of "guardian init".
type guardianInit struct {
	changed          func(flag string) bool
	dir, genesis     string
	given            guardian.Settings
	networks         []string // NAME=URL
	patience, notice time.Duration
	watchOnly        bool
}

func newGuardianInitCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "init", Short: "Create a guardian's key and configure what to watch",
		Long: `Creates a guardian's key and prints the public key. The secret key is stored in DIR/key. Keep a
copy of it in a separate place.

The operators list the guardians' public keys, in ascending order, in the genesis or in a vote:

  coffer vote param guardians=KEY,KEY,KEY guardian_quorum=2 --text 'why' --dir NODE_DIR

Escrow guardians are listed in escrow_guardians and escrow_quorum instead, and need --venues. If you
guard both bonds and escrows, create a directory for each role, because an escrow guardian's key is
online.

To use the directory with "coffer guardian watch", also pass --genesis, --node and --bitcoin. You
can do that later, or in a separate directory with --watch-only, so that DIR/key stays offline.
In that case, copy DIR/watcher.key to the watching directory. It signs only the heartbeats that tell
the cluster that you are watching. If the file is missing, run this command again with only --dir.

Pass --ethereum, --solana, --icp, --litecoin or --network for every chain that the cluster uses, and
--venues. Without them, the guardian does not check that chain or the prices. If a URL contains a
password or an API key, put it into a file that only you can read and pass @FILE.

To add or change a setting, run the command again with only that flag, and restart
"coffer guardian watch". An empty value removes a chain node or the price sources.`,
		Example: `  coffer guardian init --dir ./g1 --genesis 9f2c… \
    --node https://node-1.example.org --node https://node-2.example.org \
    --bitcoin http://127.0.0.1:8332 --cookie-file ~/.bitcoin/.cookie
  coffer guardian init --dir ./g1 --ethereum http://127.0.0.1:8545 --venues kraken,coinbase
  coffer guardian init --dir ./g1 --network base=http://127.0.0.1:9545`,
		Args: cli.Args(cobra.NoArgs),
	}
	s := &session.Session{Cmd: cmd}
	f := cmd.Flags()
	o := &guardianInit{changed: f.Changed}
	f.StringVar(&o.dir, "dir", ".", "directory to create or change")
	f.StringVar(&o.genesis, "genesis", "", "genesis hash of the cluster, as its operators publish it (see coffer status)")
	f.StringSliceVar(&o.given.Nodes, "node", nil, "API address of a node or another guardian to read the log from (repeatable)")
	f.StringVar(&o.given.Bitcoin, "bitcoin", "", "RPC address of your own Bitcoin node")
	f.StringVar(&o.given.Cookie, "cookie-file", "", "file with user:password for the Bitcoin node")
	f.StringVar(&o.given.Ethereum, "ethereum", "", "RPC address of your own Ethereum node, or @FILE")
	f.StringVar(&o.given.Solana, "solana", "", "RPC address of your own Solana node, or @FILE")
	f.StringVar(&o.given.ICP, "icp", "", "address of an Internet Computer API node, or @FILE")
	f.StringVar(&o.given.Litecoin, "litecoin", "", "RPC address of your own Litecoin node, or @FILE")
	f.StringVar(&o.given.LitecoinCookie, "litecoin-cookie-file", "", "file with user:password for the Litecoin node")
	f.StringArrayVar(&o.networks, "network", nil, "your own node of a further EVM network, as NAME=URL or NAME=@FILE (repeatable)")
	f.StringSliceVar(&o.given.Venues, "venues", nil, "price sources: names of exchanges, URLs of price servers with {asset} for the symbol, or @FILE")
	f.DurationVar(&o.patience, "patience", 24*time.Hour, "how long to wait for a new snapshot before raising an alarm, or before treating an unexplained loss as theft")
	f.DurationVar(&o.notice, "notice", 72*time.Hour, "how long to wait after finding a theft before signing an order that slashes bonds")
	f.BoolVar(&o.watchOnly, "watch-only", false, "do not create a key")
	f.BoolVar(&s.JSON, "json", false, "print one JSON document")
	cmd.RunE = func(*cobra.Command, []string) error {
		key, err := o.run()
		if err != nil {
			return err
		}
		var watcher string
		if key != "" {
			if watcher, err = guardian.MakeWatcherKey(o.dir); err != nil {
				return err
			}
		}
		return s.Show(map[string]string{"key": key}, func(p *cli.Printer) {
			p.Row("directory", o.dir)
			p.Optional("public key", key)
			p.Optional("watcher key", watcher)
		})
	}
	return cmd
}

// run creates or changes the directory, and returns the guardian's public key if it has one.
func (o *guardianInit) run() (key string, err error) {
	configures := o.watchOnly || slices.ContainsFunc(guardianSettingFlags, o.changed)
	if guardian.Exists(o.dir) && (configures || o.changed("patience") || o.changed("notice")) {
		if o.changed("genesis") { // A repeated first setup must not silently replace the settings.
			return "", fmt.Errorf("%s is already a guardian's directory: leave out --genesis to change its settings", o.dir)
		}
		return o.change()
	}
	if !o.watchOnly {
		if key, err = guardian.MakeKey(o.dir); err != nil {
			return "", err
		}
	}
	if !configures {
		return key, nil
	}
	settings, err := o.apply(guardian.Settings{}, func(string) bool { return true })
	if err != nil {
		return "", err
	}
	_, err = guardian.Create(o.dir, settings)
	return key, err
}

// change applies the given flags to an existing directory. It creates no key.
func (o *guardianInit) change() (key string, err error) {
	g, err := guardian.Open(o.dir)
	if err != nil {
		return "", err
	}
	settings, err := o.apply(g.Settings, o.changed)
	if err != nil {
		return "", err
	}
	if err := g.Configure(settings); err != nil {
		return "", err
	}
	key, _ = g.Key() // A directory that only watches has none.
	return key, nil
}

// apply returns the settings with the values of the selected flags.
func (o *guardianInit) apply(s guardian.Settings, selected func(flag string) bool) (guardian.Settings, error) {
	if selected("genesis") && s.Genesis.UnmarshalText([]byte(typed.Clean(o.genesis))) != nil {
		return s, cli.Usagef("--genesis %q: expected a genesis hash of 64 hex digits", o.genesis)
	}
	if selected("node") {
		s.Nodes = nil
		for _, n := range o.given.Nodes {
			s.Nodes = append(s.Nodes, cli.NodeURL(n))
		}
	}
	if selected("bitcoin") {
		s.Bitcoin = cli.NodeURL(o.given.Bitcoin)
	}
	if len(s.Nodes) == 0 || s.Bitcoin == "" {
		return s, cli.Usagef("--node and --bitcoin are both required: a guardian compares the cluster's log with their own Bitcoin node")
	}
	if selected("cookie-file") {
		s.Cookie = o.given.Cookie
	}
	if selected("litecoin-cookie-file") {
		s.LitecoinCookie = o.given.LitecoinCookie
	}
	if selected("patience") {
		s.Patience = guardian.Duration(o.patience)
	}
	if selected("notice") {
		s.Notice = guardian.Duration(o.notice)
	}
	var errs []error
	set := func(flag, text string, to *string) {
		if selected(flag) {
			value, err := cli.EndpointArgument(flag, text)
			*to, errs = value, append(errs, err)
		}
	}
	set("ethereum", o.given.Ethereum, &s.Ethereum)
	set("solana", o.given.Solana, &s.Solana)
	set("icp", o.given.ICP, &s.ICP)
	set("litecoin", o.given.Litecoin, &s.Litecoin)
	for _, text := range o.networks {
		name, url, ok := strings.Cut(typed.Clean(text), "=")
		if !ok {
			return s, cli.Usagef("--network: expected NAME=URL, such as base=http://127.0.0.1:9545")
		}
		if s.Networks == nil {
			s.Networks = map[string]string{}
		}
		name = strings.ToLower(name)
		set("network", url, &url)
		if s.Networks[name] = url; url == "" {
			delete(s.Networks, name)
		}
	}
	if selected("venues") {
		s.Venues = make([]string, len(o.given.Venues))
		for i, text := range o.given.Venues {
			if set("venues", text, &s.Venues[i]); !strings.ContainsAny(s.Venues[i], ":/") {
				s.Venues[i] = strings.ToLower(s.Venues[i])
			}
		}
	}
	return s, errors.Join(errs...)
}

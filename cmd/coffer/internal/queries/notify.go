package queries

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/notify"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/secret"
	"github.com/spf13/cobra"
)

func newNotifyCmd() *cobra.Command {
	config := notify.Config{Levels: client.DefaultLevels()}
	var s session.Session
	var apis, named []string
	var secretFile string
	var test bool
	cmd := &cobra.Command{
		Use: "notify [ACCOUNT…]", Short: "Send warnings about your loans by ntfy, Telegram or email",
		Long: `Watches accounts until you stop it. It sends a message when a health factor falls or recovers, a
loan is liquidated, an escrow loan is nearly due, a deposit is suspended, a vote lowers your
liquidation threshold, or the nodes stop providing current data.

ACCOUNT is an account ID or a wallet address. The default is all accounts of your wallet file.
A wallet's simple and escrow loans are watched too, including those that you open later. At most 64
accounts are watched. If the loans do not all fit, those with debt come first, and you get a
message.

Pass --api for several nodes. The command follows them all and sends a warning from any of them.

Destinations contain secrets, so they are read from --secret-file or $COFFER_NOTIFY. Write one
URL per line:

  ` + notify.NtfyForm + `
  ` + notify.TelegramForm + `
  ` + notify.EmailForm + `

Anybody who knows an ntfy topic can read it, so choose a long random one.`,
		Example: `  coffer notify --test --secret-file ./notify.secret
  coffer notify --file alice.json --secret-file ./notify.secret \
    --api http://127.0.0.1:7001 --api http://127.0.0.1:7002
  coffer notify 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 --levels 1.3,1.1 --secret-file ./notify.secret`,
		Args: cli.Args(noDestinations),
		RunE: func(cmd *cobra.Command, a []string) (err error) {
			s.Cmd = cmd
			config.Failed = func(err error) { fmt.Fprintln(cmd.ErrOrStderr(), "coffer:", typed.Printable(err.Error())) }
			if config.Destinations, err = readDestinations(secretFile, notify.NtfyForm, notify.ParseDestinations); err != nil {
				return err
			}
			if test {
				return sendTrial(cmd.Context(), &s, config.Destinations)
			}
			if config.Nodes, err = notifyNodes(&s, apis); err != nil {
				return err
			}
			identity, err := notifyTargets(cmd.Context(), &s, &config, append(a, named...))
			if err != nil {
				return err
			}
			return runNotifier(cmd.Context(), &s, config, identity)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&apis, "api", nil, "URL of a node to follow; repeat for several nodes (default: all nodes of the testnet in --dir, or else $COFFER_API)")
	f.StringVar(&s.Dir, "dir", "", "directory of a running testnet")
	f.StringVar(&s.File, "file", "", "wallet file whose accounts and simple loans to watch (default: your usual wallet file, if no account is specified)")
	f.StringSliceVar(&named, "account", nil, "account ID or wallet address to watch, the same as ACCOUNT")
	f.StringVar(&secretFile, "secret-file", "", "file with the destinations' URLs (default: the URLs in $COFFER_NOTIFY)")
	f.StringVar(&config.StateFile, "state", "", "file that records which messages were sent (default: a file in your configuration directory)")
	f.BoolVar(&test, "test", false, "send a test message to every destination and exit")
	f.BoolVar(&s.JSON, "json", false, "print each message as a line of JSON")
	levelsFlag(cmd, &config.Levels)
	cmd.AddCommand(newNotifyServeCmd())
	return cmd
}

// noDestinations rejects a destination that was typed as an argument, before it could be sent
// to a node as a search or repeated in an error.
func noDestinations(_ *cobra.Command, a []string) error {
	if slices.ContainsFunc(a, looksLikeURL) {
		return errors.New("a URL is not an account: pass nodes with --api, and put destinations in --secret-file or $COFFER_NOTIFY")
	}
	return nil
}

func looksLikeURL(text string) bool { return strings.Contains(text, "://") }

func readDestinations(file, example string, parse func(string) ([]notify.Destination, error)) ([]notify.Destination, error) {
	text := os.Getenv("COFFER_NOTIFY")
	switch {
	case looksLikeURL(file):
		return nil, cli.Usagef("--secret-file takes the name of a file that contains the URL, not the URL itself")
	case file != "":
		b, err := secret.Read(file)
		if err == nil {
			b, err = typed.UTF8(b)
		}
		if err != nil {
			return nil, fmt.Errorf("read the destinations: %w", err)
		}
		text = string(b)
	case text == "":
		return nil, cli.Usagef("no destination specified: put a URL such as %s in --secret-file or $COFFER_NOTIFY", example)
	}
	destinations, err := parse(text)
	if err != nil {
		return nil, cli.UsageError(err)
	}
	return destinations, nil
}

func sendTrial(ctx context.Context, s *session.Session, destinations []notify.Destination) error {
	var errs []error
	for _, d := range destinations {
		err := d.Send(ctx, notify.TrialMessage())
		if err == nil {
			err = s.Show(map[string]any{"sent": d.String()}, func(p *cli.Printer) { p.Row("test message sent to", d.String()) })
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func notifyNodes(s *session.Session, apis []string) ([]*client.Client, error) {
	if len(apis) == 0 && s.Dir != "" {
		var network session.TestnetFile
		b, err := os.ReadFile(filepath.Join(s.Dir, "network.json"))
		if err != nil || json.Unmarshal(b, &network) != nil || len(network.API) == 0 {
			return nil, fmt.Errorf("no testnet is running in %s: start one with coffer testnet --dir %s", s.Dir, s.Dir)
		}
		apis = network.API
	}
	if slices.ContainsFunc(apis, func(u string) bool {
		return looksLikeURL(u) && !strings.HasPrefix(strings.ToLower(typed.Clean(u)), "http")
	}) {
		return nil, cli.Usagef("--api takes a node's http or https URL: put destinations in --secret-file or $COFFER_NOTIFY")
	}
	urls, err := nodesNamed(apis)
	if err != nil {
		return nil, err
	}
	var nodes []*client.Client
	for i, url := range urls {
		if slices.Contains(urls[:i], url) { // A node must not confirm itself.
			continue
		}
		node, err := client.New(url, nil)
		if err != nil {
			return nil, cli.UsageError(err)
		}
		node.FilterText()
		nodes = append(nodes, node)
	}
	return nodes, nil
}

// notifyTargets sets the accounts and wallets to watch: the named ones, and the wallet file's. It
// returns the names that identify the default state file. These are the accounts, as in earlier
// releases, and the wallets that have no account. Simple loans are left out, as they come and go.
func notifyTargets(ctx context.Context, s *session.Session, config *notify.Config, named []string) (identity []string, err error) {
	if err := cli.Args(noDestinations)(s.Cmd, named); err != nil {
		return nil, err
	}
	addWallet := func(unknown error, addresses ...string) error {
		ids, err := config.AccountsOf(ctx, addresses...)
		if err != nil {
			return err
		}
		if len(ids) == 0 {
			if config.HasNoLoans(ctx, addresses...) {
				return unknown
			}
			identity = append(identity, addresses[0])
		}
		config.Accounts, config.Wallets = append(config.Accounts, ids...), append(config.Wallets, addresses...)
		return nil
	}
	for _, text := range named {
		if id, err := client.AccountID(text); err == nil {
			config.Accounts = append(config.Accounts, id)
		} else if err := addWallet(cli.Usagef("%s is neither an account ID nor the address of a wallet that has an account or a simple loan", typed.Shown(text)), text); err != nil {
			return nil, err
		}
	}
	if len(named) == 0 || s.File != "" {
		name, addresses, err := walletAddresses(s)
		if err != nil {
			return nil, err
		}
		if config.Pin, err = s.StoredPin(); err != nil {
			return nil, err
		}
		if err := addWallet(cli.Usagef("%s has no account and no simple loan", name), addresses...); err != nil {
			return nil, err
		}
	}
	slices.Sort(config.Accounts)
	if config.Accounts = slices.Compact(config.Accounts); len(config.Accounts) > notify.MaxAccounts {
		return nil, cli.Usagef("%d accounts were specified, but at most %d can be watched", len(config.Accounts), notify.MaxAccounts)
	}
	slices.Sort(identity)
	return append(identity, config.Accounts...), nil
}

// walletAddresses returns the name of the wallet file and the addresses of all its keys.
func walletAddresses(s *session.Session) (name string, addresses []string, err error) {
	name, wallet, err := s.LoadWallet()
	if err != nil {
		return "", nil, err
	}
	for _, key := range session.WalletKeys(wallet) {
		addresses = append(addresses, key.Address)
	}
	return name, addresses, nil
}

func runNotifier(ctx context.Context, s *session.Session, config notify.Config, identity []string) error {
	if config.StateFile == "" {
		dir, err := os.UserConfigDir()
		if err != nil {
			return cli.Usagef("cannot determine the default state file: pass --state FILE (%w)", err)
		}
		sum := sha256.Sum256([]byte(strings.Join(identity, ",")))
		config.StateFile = filepath.Join(dir, "coffer", fmt.Sprintf("notify-%x.json", sum[:6]))
	}
	out, log := s.Cmd.OutOrStdout(), s.Cmd.ErrOrStderr()
	config.Queued = func(m notify.Message) {
		if s.JSON {
			_ = json.NewEncoder(out).Encode(m) // A closed output must not stop the warnings.
			return
		}
		fmt.Fprintf(out, "%s  %s\n%s\n\n", time.Now().UTC().Format(time.RFC3339), m.Title, m.Text)
	}
	watched := slices.Clone(config.Accounts)
	if len(config.Wallets) > 0 {
		watched = append(watched, "all simple loans of "+cli.Counting(len(config.Wallets), "wallet key"))
	}
	fmt.Fprintf(log, "coffer: watching %s, with warnings below the health factors %s. The state file is %s\n", strings.Join(watched, ", "), config.Levels, config.StateFile)
	if len(config.Nodes) == 1 {
		fmt.Fprintln(log, "coffer: warnings depend on a single node. Add more nodes with --api")
	}
	return notify.Run(ctx, config)
}

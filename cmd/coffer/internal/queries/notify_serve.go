package queries

import (
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/notify"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/loopback"
	"github.com/spf13/cobra"
)

func newNotifyServeCmd() *cobra.Command {
	var config notify.HostConfig
	var s session.Session
	var apis []string
	var secretFile, listen string
	cmd := &cobra.Command{
		Use: "serve", Short: "Host warnings by Telegram or email for all borrowers",
		Long: `Runs a notifier to which borrowers subscribe from the loan page. Put it behind a reverse proxy
with TLS, and give its public URL to the nodes that serve the app. GET /healthz reports whether
it works.

The mail server and the Telegram bot are read from --secret-file or $COFFER_NOTIFY. Write one or
both of these URLs:

  ` + notify.EmailSenderForm + `
  ` + notify.TelegramSenderForm,
		Example: `  coffer notify serve --state ./notifier --secret-file ./senders.secret \
    --url https://warnings.example.org --app https://app.example.org \
    --api http://127.0.0.1:7001 --api http://127.0.0.1:7002`,
		Args: cli.Args(cobra.MatchAll(noDestinations, cobra.NoArgs)),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			s.Cmd = cmd
			config.Failed = func(err error) { fmt.Fprintln(cmd.ErrOrStderr(), "coffer:", typed.Printable(err.Error())) }
			if config.Senders, err = readDestinations(secretFile, notify.EmailSenderForm, notify.ParseSenders); err != nil {
				return err
			}
			if config.Nodes, err = notifyNodes(&s, apis); err != nil {
				return err
			}
			if err := checkHostConfig(&config); err != nil {
				return err
			}
			l, err := (&net.ListenConfig{}).Listen(cmd.Context(), "tcp", listen)
			if err != nil {
				return fmt.Errorf("%w; choose another address with --listen", err)
			}
			defer l.Close()
			if err := s.Show(map[string]any{"listen": l.Addr().String(), "capacity": config.Capacity}, func(p *cli.Printer) {
				p.Row("listening on", l.Addr().String())
				p.Row("capacity", cli.Counting(config.Capacity, "loan"))
			}); err != nil {
				return err
			}
			return notify.Serve(cmd.Context(), l, config)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&apis, "api", nil, "URL of a node to follow; repeat for several nodes (default: all nodes of the testnet in --dir, or else $COFFER_API)")
	f.StringVar(&s.Dir, "dir", "", "directory of a running testnet")
	f.StringVar(&secretFile, "secret-file", "", "file with the URLs of the mail server and the bot (default: the URLs in $COFFER_NOTIFY)")
	f.StringVar(&config.Dir, "state", "", "directory for subscriptions and undelivered messages (required)")
	f.StringVar(&config.URL, "url", "", "public URL of this notifier, for the links that confirm and unsubscribe (required)")
	f.StringVar(&config.AppURL, "app", "", "public URL of the web app, for the links to loan pages (required)")
	f.StringVar(&listen, "listen", "127.0.0.1:7400", "address to listen on")
	f.IntVar(&config.Capacity, "capacity", notify.RemoteCapacity, fmt.Sprintf("number of loans to accept; up to %d if all nodes are on this machine", notify.MaxCapacity))
	f.IntVar(&config.ProxyHops, "proxy-hops", 1, "number of your reverse proxies that append to X-Forwarded-For")
	f.BoolVar(&s.JSON, "json", false, "print the address and the capacity as JSON")
	return cmd
}

// checkHostConfig validates the flags and normalizes the URLs.
func checkHostConfig(c *notify.HostConfig) (err error) {
	most := notify.MaxCapacity
	for _, node := range c.Nodes {
		if u, err := url.Parse(node.URL()); err != nil || !loopback.Is(u.Hostname()) {
			most = notify.RemoteCapacity
		}
	}
	switch {
	case c.Dir == "":
		return cli.Usagef("pass the directory for the subscriptions with --state")
	case c.ProxyHops < 0:
		return cli.Usagef("--proxy-hops cannot be negative")
	case c.Capacity < 1 || c.Capacity > most:
		return cli.Usagef("--capacity must be from 1 to %d, or up to %d if every --api is a loopback address", notify.RemoteCapacity, notify.MaxCapacity)
	}
	if c.URL, err = publicBaseURL("--url", c.URL); err == nil {
		c.AppURL, err = publicBaseURL("--app", c.AppURL)
	}
	return err
}

func publicBaseURL(flag, text string) (string, error) {
	u, err := url.Parse(typed.Clean(text))
	if err != nil || u.Host == "" || u.User != nil || strings.ContainsAny(text, "?#") ||
		u.Scheme != "https" && (u.Scheme != "http" || !loopback.Is(u.Hostname())) {
		return "", cli.Usagef("%s takes an https URL without credentials, query or fragment; http is allowed only on loopback", flag)
	}
	return strings.TrimRight(u.String(), "/"), nil
}

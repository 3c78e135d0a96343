package queries

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/loopback"
	"github.com/coffer-network/coffer/web"
	"github.com/spf13/cobra"
)

// webPort is fixed, because browsers key a page's stored data by its origin.
const webPort = 7300

func newWebCmd() *cobra.Command {
	var apis []string
	var file, notifier string
	var port int
	var asJSON bool
	cmd := &cobra.Command{
		Use: "web", Short: "Serve the web app from this machine",
		Long: `Serves the web app to this machine only, until you press Ctrl-C. An app that you load from a node is
only as trustworthy as that node. This copy comes from your own binary, and it checks the nodes'
responses against the pinned cluster.

On first use, the command pins the cluster's name, genesis hash and master public keys, provided
that all the specified nodes agree on them. Compare the printed values with those that the
cluster's operators publish. After that, it rejects any node that reports different ones.`,
		Example: "  coffer web --api https://node-1.example.org --api https://node-2.example.org\n  coffer web --api http://127.0.0.1:7001 --pin ./pin.json --json",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			apis, err := nodesNamed(apis)
			if err != nil {
				return err
			}
			pin, file, err := pinOf(cmd, apis, file)
			if err != nil {
				return err
			}
			routes, err := web.Routes(web.Built(), web.Start{Nodes: apis, Pin: pin, Notifier: notifier})
			if err != nil {
				return cli.UsageError(err)
			}
			l, err := net.Listen("tcp4", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
			if err != nil {
				return fmt.Errorf("serve the app: %w: choose another --port", err)
			}
			url := "http://" + l.Addr().String() + "/"
			if asJSON {
				err = json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{"url": url, "file": file, "pin": pin})
			} else {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "Open %s\n\ncluster  %s\ngenesis  %s\npin file %s\n", url, pin.Cluster, pin.Genesis, file)
			}
			return errors.Join(err, serveApp(cmd.Context(), l, routes))
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&apis, "api", nil, "URL of a node for the app to use; repeat for several nodes (default: $COFFER_API)")
	f.StringVar(&file, "pin", "", "file with the pinned cluster, created on first use (default: coffer/pin.json in your configuration directory)")
	f.StringVar(&notifier, "notifier", "", "URL of a hosted notifier, to which you can subscribe from a loan's page")
	f.IntVar(&port, "port", webPort, "local port to listen on, or 0 for any free port")
	f.BoolVar(&asJSON, "json", false, "print the URL and the pinned cluster as JSON")
	return cmd
}

// pinOf returns the pin in file, which it creates on first use, and the file's path. It fails if a node
// contradicts the pin. After the first use, an unreachable node is left to the app to skip.
func pinOf(cmd *cobra.Command, apis []string, file string) (*client.Pin, string, error) {
	if file == "" {
		home, err := os.UserConfigDir()
		if err != nil {
			return nil, "", cli.Usagef("cannot determine the default pin file: pass --pin (%w)", err)
		}
		file = filepath.Join(home, "coffer", "pin.json")
	}
	pin, err := client.LoadPin(file)
	known := err == nil
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, "", err
	}
	nodes := make([]*client.Client, len(apis))
	for i, url := range apis {
		if nodes[i], err = client.New(url, pin); err != nil {
			return nil, "", cli.UsageError(err)
		}
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), 20*time.Second)
	defer cancel()
	if !known {
		if pin, err = client.Meet(ctx, nodes...); err != nil {
			return nil, "", fmt.Errorf("%w (on first use, all specified nodes must respond and agree)", err)
		}
		if err := pin.Save(file); err != nil {
			return nil, "", err
		}
		return followKeys(ctx, cmd, apis, pin, file), file, nil
	}
	for _, n := range nodes {
		_, err := n.Cluster(ctx)
		var other *client.PinError
		if errors.As(err, &other) {
			return nil, "", fmt.Errorf("%w (the pin file is %s; to use another cluster, pass a different --pin)", err, file)
		}
		if err != nil {
			fmt.Fprintln(cmd.ErrOrStderr(), "coffer: a node is unavailable, so the app will use the others:", err)
		}
	}
	return followKeys(ctx, cmd, apis, pin, file), file, nil
}

// followKeys advances the pin in file as far as any node can prove. A failure does not stop the
// app, which follows key rotations too.
func followKeys(ctx context.Context, cmd *cobra.Command, apis []string, pin *client.Pin, file string) *client.Pin {
	unconfirmed := false
	for _, url := range apis {
		node, err := client.New(url, pin)
		if err != nil {
			continue
		}
		node.OnNewKeys(func(p *client.Pin) error { return p.Update(file) })
		unconfirmed = errors.Is(node.FollowKeys(ctx), client.ErrKeysUnconfirmed) || unconfirmed
		pin = node.Pin()
	}
	if unconfirmed {
		fmt.Fprintf(cmd.ErrOrStderr(), "coffer: %v. For this app, add --pin %s\n", client.ErrKeysUnconfirmed, file)
	}
	return pin
}

// serveApp serves until ctx ends.
func serveApp(ctx context.Context, l net.Listener, routes map[string]http.Handler) error {
	mux := http.NewServeMux()
	for pattern, page := range routes {
		mux.Handle(pattern, page)
	}
	s := &http.Server{Handler: loopback.Only(mux), ReadTimeout: 10 * time.Second}
	defer context.AfterFunc(ctx, func() { s.Close() })()
	if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the app: %w", err)
	}
	return nil
}

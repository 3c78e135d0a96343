package queries

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/secret"
	"github.com/spf13/cobra"
)

func newHookCmd() *cobra.Command {
	h := client.Hook{Levels: client.DefaultLevels()}
	var apis []string
	var secretFile string
	var asJSON bool
	cmd := &cobra.Command{
		Use: "hook", Short: "Deliver events to your webhook, retrying until they are accepted",
		Long: `Posts each event of the chosen topics to the URL in --to, in order. It retries an event until your
server responds with a 2xx status. After a restart, it resumes from the position saved in --state.
The topics are the same as for coffer watch.

The headers follow the Standard Webhooks specification. An event that is delivered twice has the
same webhook-id both times.

An event of type "reset" means that earlier events were missed, so query the account or payout for
its current state. An event of type "health" means that an account's health factor has fallen below
one of the --levels, or has recovered. It does not wait for other events that are being retried.`,
		Example: `  coffer hook --api http://127.0.0.1:7001 --api http://127.0.0.1:7002 \
    --topics account:5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 --to https://shop.example.org/coffer \
    --secret-file ./hook.secret --state ./hook.json
  coffer hook --topics markets --to http://127.0.0.1:8080/ \
    --secret-file ./hook.secret --state ./hook.json --json`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			if apis, err = nodesNamed(apis); err != nil {
				return err
			}
			for _, url := range apis {
				n, err := client.New(url, nil)
				if err != nil {
					return cli.UsageError(err)
				}
				h.Nodes = append(h.Nodes, n)
			}
			b, err := secret.Read(secretFile)
			if err != nil {
				return fmt.Errorf("read the webhook secret: %w", err)
			}
			h.Secret = string(b)
			h.Told = func(id string, body []byte, failed error) {
				var e client.HookEvent
				_ = json.Unmarshal(body, &e) // The body was encoded from this type.
				switch {
				case failed != nil:
					fmt.Fprintf(cmd.ErrOrStderr(), "coffer: event %s (%s) was not delivered and will be retried: %v\n", id, e.Type, failed)
				case asJSON:
					_ = json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{"id": id, "event": e})
				default:
					fmt.Fprintln(cmd.OutOrStdout(), id, e.Type)
				}
			}
			if err := h.Run(cmd.Context()); !errors.Is(err, cmd.Context().Err()) || err == nil {
				return err
			}
			return nil // The user stopped the command.
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&apis, "api", nil, "URL of a node to follow; repeat for several nodes (default: $COFFER_API)")
	f.StringSliceVar(&h.Topics, "topics", nil, "topics to deliver: account:ID, request:ID, outflow:N, markets or cluster")
	f.StringVar(&h.To, "to", "", "URL of your webhook, which must use https unless it is on this machine")
	f.StringVar(&secretFile, "secret-file", "", "file with the signing secret: whsec_ followed by base64, or any text of at least 16 characters")
	f.StringVar(&h.State, "state", "", "file that records which events were delivered")
	f.BoolVar(&asJSON, "json", false, "print each delivered event as a line of JSON")
	levelsFlag(cmd, &h.Levels)
	for _, name := range []string{"topics", "to", "secret-file", "state"} {
		_ = cmd.MarkFlagRequired(name)
	}
	return cmd
}

// nodesNamed returns the URLs of the --api flags, or else that of $COFFER_API.
func nodesNamed(apis []string) ([]string, error) {
	if env := os.Getenv("COFFER_API"); len(apis) == 0 && env != "" {
		apis = []string{env}
	}
	if len(apis) == 0 {
		return nil, cli.Usagef("no nodes specified: pass --api https://host once for each node, or set COFFER_API")
	}
	out := make([]string, len(apis))
	for i := range apis {
		out[i] = cli.NodeURL(apis[i])
	}
	return out, nil
}

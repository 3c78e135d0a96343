package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"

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
		Use: "hook", Short: "Post events to a program of yours, each until it is taken",
		Long: `Posts each event of the topics to --to, in order, again and again until the answer is
2xx, and goes on where it stopped when it is started again. Topics are those of coffer
watch. Headers are those of Standard Webhooks: an event that comes twice has the same
webhook-id. An event of type reset says that some are missing before it: ask for the
account or payout then. An event of type health says that an account's health factor
fell below one of the --levels, or recovered.`,
		Example: "  coffer hook --api http://127.0.0.1:7001 --api http://127.0.0.1:7002 --topics account:5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 --to https://shop.example.org/coffer --secret-file ./hook.secret --state ./hook.json\n  coffer hook --topics markets --to http://127.0.0.1:8080/ --secret-file ./hook.secret --state ./hook.json --json",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			if apis, err = nodesNamed(apis); err != nil {
				return err
			}
			for _, url := range apis {
				n, err := client.New(url, nil)
				if err != nil {
					return &exitError{exitUsage, err}
				}
				h.Nodes = append(h.Nodes, n)
			}
			b, err := secret.Read(secretFile)
			if err != nil {
				return fmt.Errorf("secret of the hook: %w", err)
			}
			h.Secret = string(b)
			h.Told = func(id string, body []byte, failed error) {
				var e client.HookEvent
				_ = json.Unmarshal(body, &e) // it was made from one
				switch {
				case failed != nil:
					fmt.Fprintf(cmd.ErrOrStderr(), "coffer: %s %s is not taken, and will come again: %v\n", id, e.Type, failed)
				case asJSON:
					_ = json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{"id": id, "event": e})
				default:
					fmt.Fprintln(cmd.OutOrStdout(), id, e.Type)
				}
			}
			if err := h.Run(cmd.Context()); !errors.Is(err, cmd.Context().Err()) || err == nil {
				return err
			}
			return nil // ended by its user
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&apis, "api", nil, "a node to listen to, once for each (default $COFFER_API)")
	f.StringSliceVar(&h.Topics, "topics", nil, "account:ID, request:ID, outflow:N, markets or cluster")
	f.StringVar(&h.To, "to", "", "where to post: https, or http on this machine")
	f.StringVar(&secretFile, "secret-file", "", "file with what posts are signed with: whsec_ and base64, or a text of 16 characters or more")
	f.StringVar(&h.State, "state", "", "file that remembers what was taken")
	f.BoolVar(&asJSON, "json", false, "print each event that was taken as one JSON document")
	levelsFlag(cmd, &h.Levels)
	for _, name := range []string{"topics", "to", "secret-file", "state"} {
		_ = cmd.MarkFlagRequired(name)
	}
	return cmd
}

// nodesNamed are the nodes of --api, given once for each, or of the environment.
func nodesNamed(apis []string) ([]string, error) {
	if env := os.Getenv("COFFER_API"); len(apis) == 0 && env != "" {
		apis = []string{env}
	}
	if len(apis) == 0 {
		return nil, usagef("which nodes? Say --api https://host, once for each")
	}
	out := make([]string, len(apis))
	for i := range apis {
		out[i] = nodeURL(apis[i])
	}
	return out, nil
}

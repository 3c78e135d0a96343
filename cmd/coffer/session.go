package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// session holds what every client command needs: the node, the wallet and the output format.
type session struct {
	cmd     *cobra.Command
	api     string
	dir     string        // --dir
	file    string        // --file
	json    bool          // --json
	timeout time.Duration // --timeout

	typedMax    bool   // the user typed max, and the request may name a number for it
	payeeAmount string // with the fee on top, the base units that the payee must receive
}

// clientCmd gives cmd the flags of a client command, with --file if wallet is set, and makes it run do.
func clientCmd(cmd *cobra.Command, wallet bool, do func(ctx context.Context, s *session, args []string) error) *cobra.Command {
	s := &session{cmd: cmd}
	f := cmd.Flags()
	f.StringVar(&s.api, "api", "", "URL of the node's API (default: the first node of the testnet in --dir, or else $COFFER_API)")
	f.StringVar(&s.dir, "dir", "", "directory of a running testnet")
	f.BoolVar(&s.json, "json", false, "print one JSON document")
	f.DurationVar(&s.timeout, "timeout", time.Minute, "maximum time to wait for the command to finish")
	if wallet {
		f.StringVar(&s.file, "file", "", "wallet file (default: $COFFER_WALLET, or else wallet.json in --dir, or else coffer/wallet.json in your configuration directory)")
	}
	cmd.RunE = func(cmd *cobra.Command, a []string) error {
		if s.timeout <= 0 {
			return cli.Usagef("--timeout %s: must be greater than 0", s.timeout)
		}
		ctx, cancel := s.startTimeout()
		defer cancel()
		return do(ctx, s, a)
	}
	return cmd
}

// startTimeout returns a context that ends after --timeout. A command calls it again after every
// prompt, so that the time that the user takes to answer does not count.
func (s *session) startTimeout() (context.Context, context.CancelFunc) {
	return context.WithTimeout(s.cmd.Context(), s.timeout)
}

// askCmd is clientCmd for a query that needs no wallet.
func askCmd(cmd *cobra.Command, do func(ctx context.Context, s *session, c *client.Client, args []string) error) *cobra.Command {
	return clientCmd(cmd, false, func(ctx context.Context, s *session, a []string) error {
		c, err := s.client(nil)
		if err != nil {
			return err
		}
		return do(ctx, s, c, a)
	})
}

// testnetFile is the part of a testnet's network.json that clients read.
type testnetFile struct {
	API []string `json:"api"`
}

// url finds the node to ask.
func (s *session) url() (string, error) {
	if s.api != "" {
		return s.api, nil
	}
	if s.dir == "" {
		if env := os.Getenv("COFFER_API"); env != "" {
			return env, nil
		}
		return "", cli.Usagef("no node specified: pass --api http://host:port, set COFFER_API, or pass a testnet's --dir")
	}
	name := filepath.Join(s.dir, "network.json")
	b, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("no testnet is running in %s: start one with coffer testnet --dir %s", s.dir, s.dir)
	}
	if err != nil {
		return "", fmt.Errorf("find the testnet's nodes: %w", err)
	}
	var t testnetFile
	if err := json.Unmarshal(b, &t); err != nil || len(t.API) == 0 {
		return "", fmt.Errorf("%s does not list any nodes", name)
	}
	return t.API[0], nil
}

// client returns a client for the selected node. pin may be nil.
func (s *session) client(pin *client.Pin) (*client.Client, error) {
	url, err := s.url()
	if err != nil {
		return nil, err
	}
	c, err := client.New(cli.NodeURL(url), pin)
	if err != nil {
		return nil, cli.UsageError(err)
	}
	return c, nil
}

// walletFile returns the path of the selected wallet file.
func (s *session) walletFile() (string, error) {
	if s.file != "" {
		return s.file, nil
	}
	if env := os.Getenv("COFFER_WALLET"); env != "" {
		return env, nil
	}
	if s.dir != "" {
		return filepath.Join(s.dir, "wallet.json"), nil
	}
	home, err := os.UserConfigDir()
	if err != nil {
		return "", cli.Usagef("cannot determine the default wallet file: pass --file (%w)", err)
	}
	return filepath.Join(home, "coffer", "wallet.json"), nil
}

// wallet loads the wallet, and returns it with a client that checks the node against its pin.
func (s *session) wallet() (*client.Wallet, *client.Client, error) {
	name, err := s.walletFile()
	if err != nil {
		return nil, nil, err
	}
	w, err := client.LoadWallet(name)
	if err != nil {
		return nil, nil, err
	}
	c, err := s.client(w.Pin())
	if err != nil {
		return nil, nil, err
	}
	c.OnNewKeys(func(pin *client.Pin) error {
		if err := client.UpdateWallet(name, pin); err != nil {
			return err
		}
		s.warn("The cluster has rotated its keys, and your deposit addresses have changed. Do not use addresses that you saved earlier.")
		return nil
	})
	return w, c, nil
}

// show prints v with --json, and otherwise the rows that text adds.
func (s *session) show(v any, text func(p *cli.Printer)) error {
	if s.json {
		return json.NewEncoder(s.cmd.OutOrStdout()).Encode(v)
	}
	p := cli.NewPrinter(s.cmd.OutOrStdout())
	text(p)
	return p.Flush()
}

// note prints a line on standard output, except with --json.
func (s *session) note(format string, args ...any) {
	if !s.json {
		fmt.Fprintf(s.cmd.OutOrStdout(), format+"\n", args...)
	}
}

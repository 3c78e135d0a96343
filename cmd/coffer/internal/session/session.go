// Package session connects a command to a node and a wallet. It defines the common flags, selects
// the account, and previews, signs and submits requests so that each is executed at most once.
package session

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// Session holds what every client command needs: the node, the wallet and the output format.
type Session struct {
	Cmd     *cobra.Command
	api     string
	Dir     string        // --dir
	File    string        // --file
	JSON    bool          // --json
	Timeout time.Duration // --timeout

	Receipt     *client.Action // the verified terms, if a receipt has selected the account
	ReceiptFile string         // the argument from which that receipt was read, if it may be a file

	payeeAmount string // with the fee on top, the base units that the payee must receive
	locked      bool   // this command holds the wallet's lock

	keys map[string]string // by account: the wallet file's key that signed a loan, unless --with selects it

	input *bufio.Scanner // reads pasted signatures; two signers share its buffer

	status string    // what the command is waiting for
	polled time.Time // when the node last confirmed that
}

// ClientCommand gives cmd the flags of a client command, with --file if wallet is set, and makes it run do.
func ClientCommand(cmd *cobra.Command, wallet bool, do func(ctx context.Context, s *Session, args []string) error) *cobra.Command {
	s := &Session{Cmd: cmd}
	f := cmd.Flags()
	f.StringVar(&s.api, "api", "", "URL of the node's API (default: the first node of the testnet in --dir, or else $COFFER_API)")
	f.StringVar(&s.Dir, "dir", "", "directory of a running testnet")
	f.BoolVar(&s.JSON, "json", false, "print one JSON document")
	f.DurationVar(&s.Timeout, "timeout", time.Minute, "maximum time to wait for the command to finish")
	if wallet {
		f.StringVar(&s.File, "file", "", "wallet file (default: $COFFER_WALLET, or else wallet.json in --dir, or else coffer/wallet.json in your configuration directory)")
	}
	cmd.RunE = func(cmd *cobra.Command, a []string) error {
		if s.Timeout <= 0 {
			return cli.Usagef("--timeout %s: must be greater than 0", s.Timeout)
		}
		ctx, cancel := s.StartTimeout()
		defer cancel()
		return do(ctx, s, a)
	}
	return cmd
}

// StartTimeout returns a context that ends after --timeout. A command calls it again after every
// prompt, so that the time that the user takes to answer does not count.
func (s *Session) StartTimeout() (context.Context, context.CancelFunc) {
	return context.WithTimeout(s.Cmd.Context(), s.Timeout)
}

// QueryCommand is ClientCommand for a query that needs no wallet.
func QueryCommand(cmd *cobra.Command, do func(ctx context.Context, s *Session, c *client.Client, args []string) error) *cobra.Command {
	return ClientCommand(cmd, false, WithClient(do))
}

// WithClient passes do a client for the selected node, which checks no pin.
func WithClient(do func(ctx context.Context, s *Session, c *client.Client, args []string) error) func(context.Context, *Session, []string) error {
	return func(ctx context.Context, s *Session, a []string) error {
		c, err := s.Client(nil)
		if err != nil {
			return err
		}
		return do(ctx, s, c, a)
	}
}

// TestnetFile is the part of a testnet's network.json that clients read.
type TestnetFile struct {
	API []string `json:"api"`
}

// url finds the node to ask.
func (s *Session) url() (string, error) {
	if s.api != "" {
		return s.api, nil
	}
	if s.Dir == "" {
		if env := os.Getenv("COFFER_API"); env != "" {
			return env, nil
		}
		return "", cli.Usagef("no node specified: pass --api http://host:port, set COFFER_API, or pass a testnet's --dir")
	}
	name := filepath.Join(s.Dir, "network.json")
	b, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("no testnet is running in %s: start one with coffer testnet --dir %s", s.Dir, s.Dir)
	}
	if err != nil {
		return "", fmt.Errorf("find the testnet's nodes: %w", err)
	}
	var t TestnetFile
	if err := json.Unmarshal(b, &t); err != nil || len(t.API) == 0 {
		return "", fmt.Errorf("%s does not list any nodes", name)
	}
	return t.API[0], nil
}

// Client returns a client for the selected node. pin may be nil.
func (s *Session) Client(pin *client.Pin) (*client.Client, error) {
	url, err := s.url()
	if err != nil {
		return nil, err
	}
	c, err := client.New(cli.NodeURL(url), pin)
	if err != nil {
		return nil, cli.UsageError(err)
	}
	if !s.JSON {
		c.FilterText()
	}
	return c, nil
}

// WalletFile returns the path of the selected wallet file.
func (s *Session) WalletFile() (string, error) {
	if s.File != "" {
		return s.File, nil
	}
	if env := os.Getenv("COFFER_WALLET"); env != "" {
		return env, nil
	}
	if s.Dir != "" {
		return filepath.Join(s.Dir, "wallet.json"), nil
	}
	home, err := os.UserConfigDir()
	if err != nil {
		return "", cli.Usagef("cannot determine the default wallet file: pass --file (%w)", err)
	}
	return filepath.Join(home, "coffer", "wallet.json"), nil
}

// LoadWallet returns the path of the selected wallet file and its wallet.
func (s *Session) LoadWallet() (name string, w *client.Wallet, err error) {
	if name, err = s.WalletFile(); err == nil {
		w, err = client.LoadWallet(name)
	}
	return name, w, err
}

// Show prints v with --json, and otherwise the rows that text adds.
func (s *Session) Show(v any, text func(p *cli.Printer)) error {
	if s.JSON {
		return json.NewEncoder(s.Cmd.OutOrStdout()).Encode(v)
	}
	p := cli.NewPrinter(s.Cmd.OutOrStdout())
	text(p)
	return p.Flush()
}

// Note prints a line on standard output, except with --json.
func (s *Session) Note(format string, args ...any) {
	if !s.JSON {
		fmt.Fprintln(s.Cmd.OutOrStdout(), typed.Printable(fmt.Sprintf(format, args...)))
	}
}

// Warn prints a line for people on standard error, where it does not disturb scripts.
func (s *Session) Warn(format string, args ...any) {
	if !s.JSON {
		fmt.Fprintln(s.Cmd.ErrOrStderr(), typed.Printable(fmt.Sprintf(format, args...)))
	}
}

// WarnOfNewKeys prints err if it only says that the cluster's new keys are unconfirmed, and
// returns any other error. It serves commands that are useful without a deposit address.
func (s *Session) WarnOfNewKeys(err error) error {
	if !errors.Is(err, client.ErrKeysUnconfirmed) {
		return err
	}
	s.hint("%v", err)
	return nil
}

// ControlCommand gives cmd the flags of an operator's command, and makes it run do with the control socket of
// the operator's node.
func ControlCommand(cmd *cobra.Command, do func(ctx context.Context, s *Session, c *client.Control, args []string) error) *cobra.Command {
	s := &Session{Cmd: cmd}
	f := cmd.Flags()
	f.StringVar(&s.Dir, "dir", ".", "data directory of your running node")
	f.BoolVar(&s.JSON, "json", false, "print one JSON document")
	f.DurationVar(&s.Timeout, "timeout", time.Minute, "maximum time to wait for the command")
	cmd.RunE = func(cmd *cobra.Command, a []string) error {
		if s.Timeout <= 0 {
			return cli.Usagef("--timeout %s: must be greater than 0", s.Timeout)
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), s.Timeout)
		defer cancel()
		return cli.Pending(do(ctx, s, client.NewControl(s.Dir), a))
	}
	return cmd
}

func (s *Session) hint(format string, args ...any) {
	_, _ = fmt.Fprintln(s.Cmd.ErrOrStderr(), "coffer:", typed.Printable(fmt.Sprintf(format, args...)))
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/loopback"
	"github.com/coffer-network/coffer/node/secret"
	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// This file reads typed input, and converts it to its canonical form before it is shown or sent.

// NodeURL normalizes the URL of a node. For a loopback address, host:port is enough.
func NodeURL(text string) string {
	text = strings.TrimSuffix(strings.TrimRight(typed.Clean(text), "/"), "/v1") // The API's examples include /v1.
	if host, _, err := net.SplitHostPort(text); err == nil && loopback.Is(host) {
		return "http://" + text
	}
	return text
}

// Units converts a typed amount of whole coins to base units.
func Units(text string, a client.Asset) (string, error) {
	n, err := typed.Amount(text, a.Decimals, a.Symbol, a.ID)
	if err != nil {
		return "", UsageError(err)
	}
	return n, nil
}

// UnitsOf is Units for the value of a required flag, which the error names.
func UnitsOf(flag, text string, a client.Asset) (string, error) {
	if text == "" {
		return "", Usagef("%s is required: specify an amount of %s", flag, a.Symbol)
	}
	n, err := Units(text, a)
	if err != nil {
		return "", Usagef("%s: %w", flag, err)
	}
	return n, nil
}

// UnitsOrMax is Units for an amount that may also be max.
func UnitsOrMax(text string, a client.Asset) (string, error) {
	if typed.IsMax(text) {
		return typed.Max, nil
	}
	n, err := Units(text, a)
	if err != nil {
		return "", Usagef("%w (or use max for the largest possible amount)", err)
	}
	return n, nil
}

// PayoutNumber reads the number of a payout, which may follow the word payout or outflow.
func PayoutNumber(text string) (uint64, error) {
	if n, err := typed.Number(text, "payout"); err == nil {
		return n, nil
	}
	return typed.Number(text, "outflow")
}

// PayoutAsOutflow joins the two arguments "payout 17", as lists print them, into the API's name
// for that payout. It leaves other arguments as they are.
func PayoutAsOutflow(a []string) []string {
	if len(a) > 0 && len(a) <= 2 && strings.HasPrefix(strings.ToLower(a[0]), "payout") {
		if n, err := PayoutNumber(strings.Join(a, " ")); err == nil {
			return []string{fmt.Sprint("outflow:", n)}
		}
	}
	return a
}

// PayTo reads the value of a flag as the address to which an asset is paid. amount is the payment in base
// units, or "" if it is not known. A payment link that asks for another amount is rejected.
func PayTo(flag, to string, a client.Asset, amount string) (string, error) {
	if to == "" {
		return "", Usagef("no destination address specified: pass %s", flag)
	}
	p, err := typed.ReadListed(to, typed.Listed{Name: a.Chain, CAIP2: a.CAIP2})
	if err == nil {
		err = p.FitsAsset(amount, a.Token, a.Decimals, a.Symbol)
	}
	if err == nil && amount == "" && typed.NamesAmount(to, a.CAIP2) {
		err = typed.ErrLinkAmount
	}
	if err != nil {
		return "", Usagef("%s: %w", flag, err)
	}
	return p.String(), nil
}

// AddressOn reads an address on any chain on which the cluster pays. If wallets is set, it reads the address
// of a wallet that signs instead. An address without a chain keeps the meaning that it had before Litecoin or
// any further EVM network was listed. On an EVM network, it can be written as NAME:ADDRESS.
func AddressOn(ctx context.Context, c *client.Client, text string, wallets bool) (address.CAIP10, error) {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return address.CAIP10{}, err
	}
	var chains []typed.Listed
	for _, x := range cluster.Chains {
		chains = append(chains, typed.Listed{Name: x.Name, CAIP2: x.CAIP2})
	}
	var p typed.Payee
	if wallets {
		p.CAIP10, err = typed.ReadSigner(text, append(chains, typed.WalletChains(cluster.Wallets)...)...)
	} else {
		p, err = typed.ReadListed(text, chains...)
	}
	if err != nil {
		return p.CAIP10, UsageError(WithSignerAdvice(err))
	}
	return p.CAIP10, nil
}

// WithSignerAdvice adds the command for an unsigned loan to typed.ErrCannotSign, and returns any other error as it is.
func WithSignerAdvice(err error) error {
	if errors.Is(err, typed.ErrCannotSign) {
		return fmt.Errorf("%w\nTo open an unsigned loan, run coffer open-loan with --no-wallet", err)
	}
	return err
}

// EndpointArgument returns an address as it was typed, or the content of the file that @FILE names.
// Unlike NodeURL it keeps the path, in which providers put API keys and versions.
func EndpointArgument(flag, text string) (string, error) {
	text = typed.Clean(text)
	if file, ok := strings.CutPrefix(text, "@"); ok {
		content, err := secret.Read(file)
		if err != nil {
			return "", Usagef("--%s: %w", flag, err)
		}
		text = typed.Clean(string(content))
	}
	if strings.Contains(text, "://") {
		return text, nil
	}
	return NodeURL(text), nil
}

// maxReceiptBytes allows for a receipt within a long note or an email.
const maxReceiptBytes = 1 << 20

// ReadIfFile returns the text of the receipt file with this name, or the name itself if there is no such file.
func ReadIfFile(name string) (string, error) {
	if info, _ := os.Stat(name); info == nil {
		return name, nil
	}
	b, err := userfile.Read(name, maxReceiptBytes)
	if converted, err := typed.UTF8(b); err == nil { // The terms are ASCII, so other encodings work as they are.
		b = converted
	}
	return string(b), err
}

// CheckOutput refuses the file that a flag names for output, if the policy protects what is there.
func CheckOutput(flag, file string, p userfile.Policy) error {
	if err := p.Check(file); err != nil {
		return Usagef("%s: %w", flag, err)
	}
	return nil
}

// Args makes a wrong number of arguments a usage error. It also rejects an argument that looks like a
// wallet's secret, before it can be sent anywhere or repeated in an error.
func Args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, a []string) error {
		for _, text := range append([]string{strings.Join(a, " ")}, a...) {
			if what := typed.Secret(text); what != "" {
				return Usagef("an argument looks like %s, which no command accepts. Nothing was sent, but your shell may have saved it in its history, so move your coins to a new wallet", what)
			}
		}
		if err := check(cmd, a); err != nil {
			if !cmd.HasSubCommands() {
				return Usagef("%w\nUsage: %s", err, strings.TrimSuffix(cmd.UseLine(), " [flags]"))
			}
			cmd.SuggestionsMinimumDistance = 2 // letters
			for i, name := range cmd.SuggestionsFor(strings.ToLower(a[0])) {
				err = fmt.Errorf("%w%s%s %s", err, map[bool]string{true: ": did you mean ", false: " or "}[i == 0], cmd.CommandPath(), name)
			}
			return UsageError(err)
		}
		return nil
	}
}

// Group makes cmd a parent of subcommands. On its own, it prints its help.
func Group(cmd *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	cmd.Args = Args(cobra.NoArgs)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	cmd.AddCommand(subcommands...)
	return cmd
}

// AtPrompt calls read, which waits for input on the terminal. It gives up at Ctrl-C or SIGTERM, which a
// blocked read would not notice.
func AtPrompt[T any](read func() (T, error)) (T, error) {
	fd := int(os.Stdin.Fd())
	state, _ := term.GetState(fd) // An interrupted read would leave the echo off.
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(ended)
	type answer struct {
		value T
		err   error
	}
	typed := make(chan answer, 1)
	go func() {
		v, err := read()
		typed <- answer{v, err}
	}()
	select {
	case a := <-typed:
		return a.value, a.err
	case <-ended:
		if state != nil {
			_ = term.Restore(fd, state)
		}
		fmt.Fprintln(os.Stderr)
		var none T
		return none, WithExitCode(ExitSignal, errors.New("interrupted before anything was changed"))
	}
}

// ReadPassword reads a line from the terminal without echoing it.
func ReadPassword() ([]byte, error) {
	return AtPrompt(func() ([]byte, error) { return term.ReadPassword(int(os.Stdin.Fd())) })
}

package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/fxamacker/cbor/v2"
	"github.com/spf13/cobra"
)

// SignerFlags adds the flags with which an outside wallet replaces the wallet file. A command that signs no
// request hides --sign-command but accepts it, so that a script can pass the same flags to every command.
func SignerFlags(cmd *cobra.Command, signs bool) {
	f := cmd.Flags()
	f.String("signer", "", "address of an outside wallet to use instead of a wallet file (default: $COFFER_SIGNER)")
	f.String("sign-command", "", "shell command that reads the message on standard input and prints the signature of --signer (default: $COFFER_SIGN_COMMAND, or else you paste the signature)")
	f.Lookup("sign-command").Hidden = !signs
	PinFlag(cmd)
}

// PinFlag adds the flag that names the pin file.
func PinFlag(cmd *cobra.Command) {
	cmd.Flags().String("pin", "", "file with the pinned cluster, for use without a wallet file (default: the wallet file if it exists, or else pin.json in its directory)")
}

// flag returns the value of a flag, or "" if the command does not have it.
func (s *Session) flag(name string) string {
	value, _ := s.Cmd.Flags().GetString(name)
	return value
}

// SignerAddress returns the outside wallet's address as it was typed, or "" if none is selected.
func (s *Session) SignerAddress() (string, error) {
	f, text := s.Cmd.Flags(), s.flag("signer")
	switch {
	case f.Changed("signer") && f.Changed("with"):
		return "", cli.Usagef("--signer and --with cannot be used together, because --with selects a key of the wallet file")
	case f.Changed("signer") && text == "": // A script's unset variable must not select another wallet.
		return "", cli.Usagef("--signer is empty: pass your wallet's address")
	case f.Lookup("signer") != nil && !f.Changed("with"):
		text = cmp.Or(text, os.Getenv("COFFER_SIGNER"))
	}
	if text != "" && !f.Changed("signer") && s.File != "" && !missing(s.File) {
		return "", cli.Usagef("COFFER_SIGNER and --file select different wallets: pass --with to use the wallet file, or --signer to use the outside wallet")
	}
	if text == "" && f.Changed("sign-command") {
		return "", cli.Usagef("--sign-command requires --signer with the address that signs")
	}
	return text, nil
}

// SignCommand returns the command that signs for the address of SignerAddress, or "" if the user pastes signatures.
func (s *Session) SignCommand() string {
	if s.Cmd.Flags().Changed("sign-command") {
		return s.flag("sign-command")
	}
	return os.Getenv("COFFER_SIGN_COMMAND")
}

// SelectedSigner returns the signer for the address of SignerAddress.
func (s *Session) SelectedSigner(id address.CAIP10) *OutsideSigner {
	return s.NewOutsideSigner(id, s.SignCommand())
}

// Wallet returns the selected wallet, with a client that checks the node against its pin. The wallet has no keys
// if --signer is given, or if there is only a pin file.
func (s *Session) Wallet() (*client.Wallet, *client.Client, error) {
	signer, err := s.SignerAddress()
	if err != nil {
		return nil, nil, err
	}
	file, inWallet, err := s.pinFile(false)
	if err != nil {
		return nil, nil, err
	}
	if signer != "" || s.flag("pin") != "" || !inWallet && !missing(file) {
		return s.keylessWallet(signer)
	}
	file, w, err := s.LoadWallet()
	if err != nil {
		if !inWallet && s.Cmd.Flags().Lookup("signer") != nil {
			err = fmt.Errorf("%w, or pass --signer with the address of your own wallet", err)
		}
		return nil, nil, err
	}
	c, err := s.followingClient(w.Pin(), file, true)
	return w, c, err
}

func (s *Session) keylessWallet(signer string) (*client.Wallet, *client.Client, error) {
	ctx, cancel := s.StartTimeout()
	defer cancel()
	c, err := s.Pinned(ctx)
	if err != nil {
		return nil, nil, err
	}
	if signer == "" {
		return client.KeylessWallet(c.Pin(), nil), c, nil
	}
	id, err := readSigner(ctx, c, signer)
	if errors.Is(err, typed.ErrCannotSign) && s.flag("account") != "" { // The user has a loan already.
		err = cli.UsageError(errors.Unwrap(errors.Unwrap(err)))
	}
	if err != nil {
		return nil, nil, fmt.Errorf("--signer: %w", err)
	}
	return client.KeylessWallet(c.Pin(), s.SelectedSigner(id)), c, nil
}

// readSigner parses an outside wallet's address. The account's ID depends on the wallet's chain, so that chain comes
// from the user, the pin or the pinned genesis. A node could invent one, on which nobody can open the account.
func readSigner(ctx context.Context, c *client.Client, text string) (address.CAIP10, error) {
	if _, err := address.SplitCAIP10(text); err == nil {
		return cli.AddressOn(ctx, c, text, true)
	}
	pin := c.Pin()
	raw, _, err := c.Genesis(ctx, pin.Genesis)
	if err != nil {
		return address.CAIP10{}, err
	}
	var genesis struct { // A later release may add fields, which ledger.Unmarshal rejects.
		Wallets []string `cbor:"10,keyasint"`
	}
	if err := cbor.Unmarshal(raw, &genesis); err != nil {
		return address.CAIP10{}, fmt.Errorf("decode the genesis: %w", err)
	}
	var chains []typed.Listed
	for _, name := range slices.Sorted(maps.Keys(pin.Chains)) {
		chains = append(chains, typed.Listed{Name: name, CAIP2: pin.Chains[name]})
		genesis.Wallets = slices.DeleteFunc(genesis.Wallets, func(id string) bool { return id == pin.Chains[name] })
	}
	id, err := typed.ReadSigner(text, append(chains, typed.WalletChains(genesis.Wallets)...)...)
	if errors.Is(err, typed.ErrCannotSign) {
		return id, cli.UsageError(cli.WithSignerAdvice(err))
	}
	if err != nil {
		return id, cli.Usagef("%w\nIf the wallet's chain was listed after you pinned the cluster, write the address in CAIP-10 form", err)
	}
	return id, nil
}

// WarnOfMessageLengths tells the user of an outside wallet, before a deposit, what it must be able to sign.
func (s *Session) WarnOfMessageLengths() {
	if signer, _ := s.SignerAddress(); signer != "" { // Wallet has reported any error.
		s.Warn("%s", strings.ReplaceAll(client.MessageLengths, ". ", ".\n"))
	}
}

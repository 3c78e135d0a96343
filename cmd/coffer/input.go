package main

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/loopback"
)

// This file converts typed input to its canonical form, before it is shown or sent.

// nodeURL normalizes the URL of a node. For a loopback address, host:port is enough.
func nodeURL(text string) string {
	text = strings.TrimSuffix(strings.TrimRight(typed.Clean(text), "/"), "/v1") // The API's examples include /v1.
	if host, _, err := net.SplitHostPort(text); err == nil && loopback.Is(host) {
		return "http://" + text
	}
	return text
}

// units converts a typed amount of whole coins to base units.
func units(text string, a client.Asset) (string, error) {
	n, err := typed.Amount(text, a.Decimals, a.Symbol, a.ID)
	if err != nil {
		return "", usageError(err)
	}
	return n, nil
}

// unitsOf is units for the value of a required flag, which the error names.
func unitsOf(flag, text string, a client.Asset) (string, error) {
	if text == "" {
		return "", usagef("%s is required: specify an amount of %s", flag, a.Symbol)
	}
	n, err := units(text, a)
	if err != nil {
		return "", usagef("%s: %w", flag, err)
	}
	return n, nil
}

// unitsOrMax is units for an amount that may also be max.
func unitsOrMax(text string, a client.Asset) (string, error) {
	if typed.IsMax(text) {
		return typed.Max, nil
	}
	n, err := units(text, a)
	if err != nil {
		return "", usagef("%w (or use max for the largest possible amount)", err)
	}
	return n, nil
}

// payoutNumber reads the number of a payout, which may follow the word payout or outflow.
func payoutNumber(text string) (uint64, error) {
	if n, err := typed.Number(text, "payout"); err == nil {
		return n, nil
	}
	return typed.Number(text, "outflow")
}

// payoutAsOutflow joins the two arguments "payout 17", as lists print them, into the API's name
// for that payout. It leaves other arguments as they are.
func payoutAsOutflow(a []string) []string {
	if len(a) > 0 && len(a) <= 2 && strings.HasPrefix(strings.ToLower(a[0]), "payout") {
		if n, err := payoutNumber(strings.Join(a, " ")); err == nil {
			return []string{fmt.Sprint("outflow:", n)}
		}
	}
	return a
}

// payTo reads the value of a flag as the address to which an asset is paid. amount is the payment in base
// units, or "" if it is not known. A payment link that asks for another amount is rejected.
func payTo(flag, to string, a client.Asset, amount string) (string, error) {
	if to == "" {
		return "", usagef("no destination address specified: pass %s", flag)
	}
	p, err := typed.ReadPayee(to, a.CAIP2)
	if err == nil {
		err = p.FitsAsset(amount, a.Token, a.Decimals, a.Symbol)
	}
	if err == nil && amount == "" && typed.NamesAmount(to, a.CAIP2) {
		err = typed.ErrLinkAmount
	}
	if err != nil {
		return "", usagef("%s: %w", flag, err)
	}
	return p.String(), nil
}

// addressOn reads an address on any chain on which the cluster pays. If wallets is set, it also accepts
// the chains whose wallets can only sign.
func addressOn(ctx context.Context, c *client.Client, text string, wallets bool) (address.CAIP10, error) {
	g, err := c.Grammar(ctx)
	if err != nil {
		return address.CAIP10{}, err
	}
	chains := slices.Clone(g.Chains)
	if wallets {
		chains = append(chains, g.Wallets...)
	}
	a, err := typed.Address(text, chains...)
	if err != nil {
		return a, usageError(err)
	}
	return a, nil
}

// theirs returns the account that a command uses if none is named. A wallet that is linked to one account
// may also have opened its own. Queries then use the first account, requests use the wallet's own, and the
// user is told of both.
func (s *session) theirs(ctx context.Context, c *client.Client, wallet *client.Wallet, by client.Signer, signs bool) (string, error) {
	own := wallet.Pin().AccountOf(by.ID())
	ids, err := c.AccountsOf(ctx, by.ID())
	if err != nil && !signs {
		return "", err
	}
	if len(ids) == 0 { // If the node is unreachable, the next call reports that.
		s.hintOthers(ctx, c, wallet, by)
		return own, nil
	}
	id := ids[0]
	if signs && slices.Contains(ids, own) {
		id = own
	}
	if id != own { // A link cannot be derived, so a dishonest node could name its own account.
		s.hint("the node reports that this wallet is linked to account %s. Send no coins unless you linked it to that account. Pass --account to choose the account yourself", id)
	}
	if len(ids) > 1 {
		others := slices.DeleteFunc(slices.Clone(ids), func(x string) bool { return x == id })
		fmt.Fprintf(s.cmd.ErrOrStderr(), "coffer: this wallet controls several accounts. Using %s. To select another, pass --account %s\n", id, strings.Join(others, " or --account "))
	}
	return id, nil
}

// accountNamed resolves an account ID, or the address of a wallet that controls an account.
func (s *session) accountNamed(ctx context.Context, c *client.Client, text string) (string, error) {
	id, why := client.AccountID(text)
	if why == nil {
		return id, nil
	}
	f, err := c.Search(ctx, text)
	if err == nil && len(f.Finds) == 1 && f.Finds[0].Kind == "wallet" {
		return f.Finds[0].Account, nil
	}
	if err == nil && (len(f.Finds) == 0 || f.Finds[0].Kind == "loan") {
		if loans, _ := c.LoansOf(ctx, text); len(loans) > 0 {
			why = errOnlyLoans
		}
	}
	return "", usageError(why)
}

// hintOthers names the account of another key in the wallet file, for a key that has none. The user might
// otherwise open a second account and find it empty.
func (s *session) hintOthers(ctx context.Context, c *client.Client, wallet *client.Wallet, by client.Signer) {
	for _, with := range client.SignerNames() {
		other, err := wallet.Signer(with)
		if err != nil || other.ID() == by.ID() {
			continue
		}
		if ids, err := c.AccountsOf(ctx, other.ID()); err == nil && len(ids) > 0 {
			fmt.Fprintf(s.cmd.ErrOrStderr(), "coffer: the selected key has no account, but this wallet's %s key controls account %s. Pass --with %s to use that account, or run coffer account link to let both keys control it\n", with, ids[0], with)
			return
		}
	}
}

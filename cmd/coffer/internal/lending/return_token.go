package lending

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// returnFlags are the flags of coffer return-token.
type returnFlags struct {
	session.Payout
	network, address, amount, units, feePool string
}

func newReturnTokenCmd() *cobra.Command {
	o := &returnFlags{Payout: session.Payout{Action: address.ActionReturnToken}}
	cmd := session.ClientCommand(&cobra.Command{
		SuggestFor: []string{"recover", "rescue", "refund"},
		Use:        "return-token [TOKEN]", Short: "Send back an unlisted token that arrived at one of your addresses",
		Long: `Sends an unlisted ERC-20 token from your deposit or repayment address to the address in --to, on
the same network. TOKEN is the token's contract address, or the URL of its block explorer page.
Without TOKEN, the command lists the unlisted tokens that the node has seen at your addresses.

By default, the command finds the network and the address that hold the token, and returns the
whole balance. You pay a fee from your supply of an asset on that network. The fee is not refunded,
even if the token rejects the transfer. Anybody can send you a worthless token with a familiar
symbol, so return only a token that you sent yourself.

The command shows the request with its fee, signs it with your wallet, and waits until it is
accepted. On a terminal, it asks for confirmation unless you pass --yes or --json.`,
		Example: "  coffer return-token\n  coffer return-token 0xfB69… --to 0x71C7… --until-paid --timeout 1h\n" +
			"  coffer return-token 0xfB69… --to 0x71C7… --network base --amount 2.5 --fee-pool usdc",
		Args: cli.Args(cobra.MaximumNArgs(1)),
	}, true, o.NamingLoans("return-token", func(ctx context.Context, s *session.Session, a []string) error {
		switch {
		case len(a) == 1:
			return o.send(ctx, s, a[0])
		case o.To != "":
			return cli.Usagef("no token specified: pass its contract address, which coffer return-token without arguments lists")
		}
		return o.list(ctx, s)
	}))
	o.Flags(cmd)
	f := cmd.Flags()
	f.Lookup("to").Usage = "recipient's address on the token's network"
	f.Lookup("max-fee").Usage = "maximum fee, in the asset of the fee pool (default: the node's suggestion)"
	f.StringVar(&o.network, "network", "", "EVM network that the token is on, such as eth or base (default: the only one where you hold it)")
	f.StringVar(&o.address, "address", "", "your address that holds the token, or supply or repay (default: the only one that holds it)")
	f.StringVar(&o.amount, "amount", "", "amount in whole tokens, by the unverified decimals that the node reports; needs a confirmation on a terminal (default: the whole balance)")
	f.StringVar(&o.units, "units", "", "amount in the token's base units, instead of --amount")
	f.StringVar(&o.feePool, "fee-pool", "", "asset on the token's network whose supply pays the fee (default: the only one that covers it)")
	return cmd
}

// maxBalancesListed keeps a list within the calls to its chain endpoint that a node allows one caller at once.
const maxBalancesListed = 12

// listedToken is an entry of the list of unlisted tokens. Balance is absent if the node was not asked or did not answer.
type listedToken struct {
	client.UnlistedToken
	Balance *client.TokenBalance `json:"balance,omitempty"`
}

func (o *returnFlags) list(ctx context.Context, s *session.Session) error {
	c, account, err := o.Look(ctx, s)
	if err != nil {
		return err
	}
	seen, err := c.UnlistedTokens(ctx, account)
	if err != nil {
		return err
	}
	tokens := []listedToken{}
	for i, x := range seen.Tokens {
		t := listedToken{UnlistedToken: x}
		if i < maxBalancesListed {
			t.Balance, _ = c.TokenBalance(ctx, account, x.TokenHolding) // The list is useful without it.
		}
		tokens = append(tokens, t)
	}
	return s.Show(map[string]any{"account": account, "tokens": tokens}, func(p *cli.Printer) {
		if len(tokens) == 0 {
			p.Row("This node has seen no unlisted token at your addresses. It can miss some.")
		}
		for _, t := range tokens {
			p.Row("token", t.Token)
			p.Row("  held at", fmt.Sprintf("%s, your %s address on %s", t.Address, t.Purpose, address.NetworkTitle(t.Chain, t.CAIP2)))
			if t.Balance != nil && t.Balance.Units != "" {
				p.Row("  balance", tokenAmount(t.Balance.Units, t.Balance))
			}
		}
		p.Row("To return a token that you sent, run:")
		p.Row("  coffer return-token TOKEN --to ADDRESS" + s.ChosenFlags("account", "with", "signer", "pin", "file", "dir", "api"))
	})
}

// maxTokenDecimals is the most decimals with which a whole token fits into a request.
const maxTokenDecimals = 38

// claimedAsset returns the symbol and decimals that a token claims, or false if it has no usable decimals.
func claimedAsset(b *client.TokenBalance) (client.Asset, bool) {
	if b.Decimals == nil || *b.Decimals > maxTokenDecimals {
		return client.Asset{}, false
	}
	return client.Asset{Symbol: cmp.Or(b.Symbol, "tokens"), Decimals: *b.Decimals}, true
}

func tokenAmount(units string, b *client.TokenBalance) string {
	if a, ok := claimedAsset(b); ok {
		return fmt.Sprintf("%s base units, which the token calls %s (unverified)", units, cli.Unrounded(units, a.Decimals, a.Symbol))
	}
	return units + " base units"
}

func (o *returnFlags) send(ctx context.Context, s *session.Session, token string) error {
	if o.To == "" {
		return cli.Usagef("no destination address specified: pass --to")
	}
	if o.amount != "" && o.units != "" {
		return cli.Usagef("--amount and --units cannot be used together")
	}
	c, signer, account, err := o.Signer(ctx, s)
	if err != nil {
		return err
	}
	places, err := o.places(ctx, c, account, token)
	if err != nil {
		return err
	}
	held, err := o.holder(ctx, c, account, places)
	if err != nil {
		return err
	}
	quote, err := c.QuoteReturn(ctx, account, held.TokenHolding)
	if err != nil {
		return err
	}
	if quote.Code == "NOT_ALLOWED" || quote.Code == "HALTED" { // Other obstacles may be this command's own earlier request.
		return &client.Problem{Code: quote.Code, Detail: quote.Detail}
	}
	t := client.ReturnTerms{From: held.CAIP2 + ":" + held.Address, Token: held.Token}
	if t.Units, err = o.unitsOf(held); err != nil {
		return err
	}
	if o.amount != "" && !typed.IsMax(o.amount) && !s.Asks(o.Yes) {
		return cli.Usagef("--amount needs a confirmation on a terminal, because the token's decimals are unverified. By the node's answer, it means %s base units: check that, and pass --units instead", t.Units)
	}
	quote.TokenHolding = held.TokenHolding
	if t.FeePool, err = o.choosePool(quote); err != nil {
		return err
	}
	pool, err := c.AssetNamed(ctx, t.FeePool)
	if err != nil {
		return err
	}
	if t.To, err = cli.PayTo("--to", o.To, pool, ""); err != nil {
		return err
	}
	if o.MaxFee != "" {
		if t.MaxFee, err = cli.UnitsOf("--max-fee", o.MaxFee, pool); err != nil {
			return err
		}
	}
	action, err := c.PrepareTokenReturn(ctx, signer.ID(), account, t)
	if err != nil {
		return err
	}
	return o.AskAfter(ctx, s, c, signer, action, func() error {
		p, err := c.Preview(ctx, action)
		if err != nil {
			return err
		}
		if p.Code != "OK" {
			return &client.Problem{Code: p.Code, Detail: p.Detail, Limit: p.Limit, Found: p.Found, Accepted: p.Accepted}
		}
		s.PreviewLine("Network", address.NetworkTitle(pool.Chain, pool.CAIP2))
		s.PreviewLine("Amount", tokenAmount(t.Units, held))
		s.PreviewLine("Current fee", cli.HumanUp(p.Fee, pool.Decimals, pool.Symbol)+" from your supply in "+pool.ID)
		s.Note("The fee is not refunded, even if the token rejects the transfer.")
		return nil
	}, pool, pool)
}

// places returns the account's addresses at which the flags allow the token to be.
func (o *returnFlags) places(ctx context.Context, c *client.Client, account, token string) (places []client.TokenHolding, err error) {
	a, err := c.Account(ctx, account)
	if err != nil {
		return nil, err
	}
	networks, err := o.networks(ctx, c)
	if err != nil {
		return nil, err
	}
	contract, err := typed.Address(typed.Reference(token), networks[0].CAIP2)
	if err != nil {
		return nil, cli.Usagef("TOKEN must be the token's contract address, because anybody can imitate a symbol: %w", err)
	}
	seen, err := c.UnlistedTokens(ctx, account)
	if err != nil {
		return nil, err
	}
	for _, x := range seen.Tokens { // An address of retired keys is known only from here.
		if x.Token == contract.Address {
			a.Addresses = append(a.Addresses, client.Address{Chain: x.Chain, Purpose: x.Purpose, Address: x.Address})
		}
	}
	which := strings.ToLower(typed.Clean(o.address))
	purpose := cmp.Or(map[string]string{"deposit": client.Supply, "repayment": client.Repay}[which], which)
	for _, n := range networks {
		place := client.TokenHolding{Chain: n.Name, CAIP2: n.CAIP2, Token: contract.Address}
		if purpose != "" && purpose != client.Supply && purpose != client.Repay {
			at, err := typed.Address(o.address, n.CAIP2)
			if err != nil {
				return nil, cli.Usagef("--address: expected supply, repay or one of your addresses: %w", err)
			}
			place.Address = at.Address
			places = append(places, place)
			continue
		}
		for _, x := range a.Addresses {
			if place.Address = x.Address; x.Chain == n.Name && (purpose == "" || x.Purpose == purpose) && !slices.Contains(places, place) {
				places = append(places, place)
			}
		}
	}
	if len(places) == 0 {
		return nil, errors.New("the account has no address on that network yet: try again in a few minutes")
	}
	return places, nil
}

// networks returns the EVM network that --network names, or all of them.
func (o *returnFlags) networks(ctx context.Context, c *client.Client) (found []client.Chain, err error) {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, n := range cluster.Chains {
		if !address.IsEVM(n.Name) {
			continue
		}
		if names = append(names, n.Name); o.network == "" || n.IsCalled(o.network) {
			found = append(found, n)
		}
	}
	switch {
	case len(names) == 0:
		return nil, errors.New("this cluster lists no EVM network, and only ERC-20 tokens can be returned")
	case len(found) == 0:
		return nil, cli.Usagef("--network %s: this cluster can return tokens only on the EVM networks that it lists: %s", typed.Shown(o.network), strings.Join(names, ", "))
	}
	return found, nil
}

// holder returns the only place that holds the token. With --units and a single place, the token need not answer.
func (o *returnFlags) holder(ctx context.Context, c *client.Client, account string, places []client.TokenHolding) (*client.TokenBalance, error) {
	var held []*client.TokenBalance
	var networks, choices []string
	for _, place := range places {
		b, err := c.TokenBalance(ctx, account, place)
		switch {
		case len(places) == 1 && o.units != "" && (client.Retryable(err) || err == nil && b.Units == ""):
			return &client.TokenBalance{TokenHolding: place}, nil
		case client.Retryable(err):
			return nil, fmt.Errorf("%w\nTo return the token without its balance, pass --network, --address and --units", err)
		case err != nil:
			return nil, err
		case b.Units != "" && !cli.IsZero(b.Units):
			b.TokenHolding = place // What is signed must not come from the node.
			held, choices = append(held, b), append(choices, "--network "+place.Chain+" --address "+place.Address)
		}
		networks = append(networks, address.NetworkTitle(place.Chain, place.CAIP2))
	}
	switch len(held) {
	case 0:
		return nil, fmt.Errorf("the token %s reports no balance at your addresses on %s: check the contract, and check with coffer activities whether it has been credited or returned",
			places[0].Token, strings.Join(slices.Compact(networks), " or "))
	case 1:
		return held[0], nil
	}
	return nil, cli.Usagef("several of your addresses hold this token, and one request returns it from one. Add one of:\n  %s", strings.Join(choices, "\n  "))
}

// unitsOf returns the amount to return, in base units.
func (o *returnFlags) unitsOf(held *client.TokenBalance) (units string, err error) {
	switch claimed, ok := claimedAsset(held); {
	case o.units != "":
		units, err = cli.UnitsOf("--units", o.units, client.Asset{Symbol: "base units"})
	case o.amount == "" || typed.IsMax(o.amount):
		units = held.Units
	case !ok:
		err = cli.Usagef("--amount: the token does not report its decimals: pass --units, or leave both out to return the whole balance")
	default:
		units, err = cli.UnitsOf("--amount", o.amount, claimed)
	}
	if err == nil && held.Units != "" && cli.IsLess(held.Units, units) {
		err = fmt.Errorf("the address holds only %s, so the transfer would fail and its fee would be lost", tokenAmount(held.Units, held))
	}
	return units, err
}

// choosePool returns the pool that --fee-pool names on the token's network, or else the only one that can pay.
func (o *returnFlags) choosePool(q *client.ReturnQuote) (string, error) {
	name := typed.Clean(o.feePool)
	var all, fees, found []string
	for _, f := range q.Fees {
		all = append(all, f.Pool)
		if f.Unknown == "" {
			fees = append(fees, cli.HumanUp(f.Fee, f.Decimals, f.Symbol)+" in "+f.Pool)
		}
		switch {
		case strings.EqualFold(name, f.Pool), name == "" && f.Fee == "0":
			return f.Pool, nil
		case strings.EqualFold(name, f.Symbol), name == "" && f.Unknown == "" && !cli.IsLess(f.Supplied, f.Fee):
			found = append(found, f.Pool)
		}
	}
	network := address.NetworkTitle(q.Chain, q.CAIP2)
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(all) == 0:
		return "", fmt.Errorf("%s has no pool from which the fee could be paid", network)
	case len(found) > 1:
		return "", cli.Usagef("several of your supplies can pay the fee: pass --fee-pool %s", strings.Join(found, " or --fee-pool "))
	case name != "":
		return "", cli.Usagef("--fee-pool %s: the fee must be paid from a pool on %s: %s", typed.Shown(name), network, strings.Join(all, " or "))
	case len(fees) == 0:
		return "", fmt.Errorf("the fee cannot be quoted at the moment (%s): try again later", q.Fees[0].Unknown)
	}
	return "", fmt.Errorf("the fee is paid from your supply on %s, which is too small: it needs %s. Deposit one of these first, with coffer deposit-address", network, strings.Join(fees, " or "))
}

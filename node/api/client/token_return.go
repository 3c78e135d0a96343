package client

import (
	"context"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// TokenHolding names an unlisted token at one of an account's addresses.
type TokenHolding struct {
	Chain   string `json:"chain" doc:"The name of the EVM network."`
	CAIP2   string `json:"caip2"`
	Address string `json:"address" doc:"The account's deposit or repayment address that received the token."`
	Token   string `json:"token" doc:"The token's contract."`
}

// UnlistedToken is an unlisted token whose arrival the responding node has seen.
type UnlistedToken struct {
	TokenHolding
	Purpose string    `json:"purpose" doc:"The purpose of the address: supply or repay."`
	TxID    string    `json:"txid" doc:"The transaction of the newest arrival."`
	Seen    time.Time `json:"seen,omitzero" doc:"The time at which this node recorded the newest arrival."`
}

// UnlistedTokens lists the unlisted tokens that a node has seen at an account's addresses.
type UnlistedTokens struct {
	Meta
	Tokens []UnlistedToken `json:"tokens" doc:"One entry for each token, network and address, newest first. A token stays in the list after it has been returned, and the node may have missed others."`
}

// TokenBalance is what the contract of an unlisted token reports. Anybody can deploy one that reports anything.
type TokenBalance struct {
	Meta
	TokenHolding
	Units    string `json:"units,omitempty" doc:"The balance in the latest block, in base units. Absent if the contract reports none, which usually means that no such token exists on this network."`
	Symbol   string `json:"symbol,omitempty" doc:"The symbol that the contract claims. It is unverified, and can imitate a listed asset. Absent unless it consists of up to 12 ASCII letters and digits."`
	Decimals *uint8 `json:"decimals,omitempty" doc:"The number of decimals that the contract claims. It is unverified."`
}

// ReturnQuote is the cost of returning a token now.
type ReturnQuote struct {
	Meta
	TokenHolding
	Code   string      `json:"code" doc:"OK, or the rejection that the return would get whatever its recipient and fee pool are."`
	Detail string      `json:"detail,omitempty" doc:"If the token cannot be returned now, a sentence that says why."`
	Fees   []ReturnFee `json:"fees" doc:"The fee in each pool of the network. One of them pays it, and it is never refunded."`
}

// ReturnFee is the fee of a return in one pool's asset.
type ReturnFee struct {
	Pool      string `json:"pool"`
	Symbol    string `json:"symbol"`
	Decimals  uint8  `json:"decimals"`
	Fee       string `json:"fee,omitempty" doc:"The current fee, in base units. It is 0 if the address still holds enough gas."`
	Suggested string `json:"suggestedMaxFee,omitempty" doc:"The suggested maximum fee, in base units. It allows for the fee rate to rise."`
	Supplied  string `json:"supplied" doc:"The account's supply in the pool, from which the fee is paid, in base units."`
	Unknown   string `json:"unknown,omitempty" doc:"The code that says why no quote is available."`
}

// TokenReturn describes the return of an unlisted token.
type TokenReturn struct {
	TokenHolding
	Units       string `json:"units" doc:"The amount, in base units of the token."`
	To          string `json:"to" doc:"The recipient's address."`
	FeePool     string `json:"feePool" doc:"The pool from whose supply the account paid the fee."`
	Fee         string `json:"fee" doc:"The fee, in base units of the fee pool's asset. It is never refunded."`
	FeeSymbol   string `json:"feeSymbol" doc:"The symbol of the fee pool's asset."`
	FeeDecimals uint8  `json:"feeDecimals" doc:"The number of decimals of the fee pool's asset."`
	Result      string `json:"result,omitempty" enum:"sent,unconfirmed,reverted,cancelled" doc:"Absent until the return has ended. sent: the token reported the transfer. unconfirmed: the call succeeded without that report. reverted: the token rejected the call. cancelled: the transaction was not mined in time."`
	Detail      string `json:"detail,omitempty" doc:"The result, as a sentence."`
}

// plainSymbol admits no spaces, dots or control characters, so a symbol cannot be a link or an instruction.
var plainSymbol = regexp.MustCompile(`^[A-Za-z0-9]{1,12}$`)

// PlainSymbol returns the symbol that an unlisted token claims if it is safe to display, and otherwise "".
func PlainSymbol(claimed string) string {
	if plainSymbol.MatchString(claimed) {
		return claimed
	}
	return ""
}

// UnlistedTokens reads the unlisted tokens that the node has seen arrive at an account's addresses.
func (c *Client) UnlistedTokens(ctx context.Context, account string) (*UnlistedTokens, error) {
	return get[UnlistedTokens](ctx, c, "/v1/accounts/"+url.PathEscape(account)+"/unlisted-tokens")
}

func (h TokenHolding) query() url.Values {
	return url.Values{"chain": {h.Chain}, "address": {h.Address}, "token": {h.Token}}
}

// TokenBalance asks a token's contract, through the node, for the balance of one of an account's addresses.
func (c *Client) TokenBalance(ctx context.Context, account string, h TokenHolding) (*TokenBalance, error) {
	var b TokenBalance
	if err := c.Get(ctx, "/v1/accounts/"+url.PathEscape(account)+"/token-balance", h.query(), &b); err != nil {
		return nil, err
	}
	b.Symbol = PlainSymbol(b.Symbol)
	return &b, nil
}

// QuoteReturn reads the fee of returning a token, and anything that prevents the return. A fee pool decides the
// network of a return, so the result omits any that is not a listed asset on the token's network.
func (c *Client) QuoteReturn(ctx context.Context, account string, h TokenHolding) (*ReturnQuote, error) {
	var q ReturnQuote
	if err := c.Get(ctx, "/v1/accounts/"+url.PathEscape(account)+"/token-return", h.query(), &q); err != nil {
		return nil, err
	}
	assets, err := c.Assets(ctx)
	if err != nil {
		return nil, err
	}
	q.Fees = slices.DeleteFunc(q.Fees, func(f ReturnFee) bool {
		a, listed := assets[f.Pool]
		return !listed || a.Chain != h.Chain && a.CAIP2 != h.Chain || a.Symbol != f.Symbol || a.Decimals != f.Decimals
	})
	return &q, nil
}

// ReturnTerms are the fields of Return token. All addresses are on the network of FeePool.
type ReturnTerms struct {
	From    string // the account's deposit or repayment address that holds the token; as CAIP-10, it also fixes the network
	Token   string // the token's contract
	Units   string // base units of the token
	To      string
	FeePool string // the pool from whose supply the fee is paid
	MaxFee  string // base units of the fee pool's asset; the node's suggestion if empty
}

// PrepareTokenReturn prepares Return token. If account is empty, it is the one that the signer opens.
func (c *Client) PrepareTokenReturn(ctx context.Context, signer address.CAIP10, account string, t ReturnTerms) (Action, error) {
	g, assets, err := c.rules(ctx)
	if err != nil {
		return Action{}, err
	}
	if err := knownPools(g, t.FeePool); err != nil {
		return Action{}, err
	}
	pool := assets[t.FeePool]
	if !address.IsEVM(pool.Chain) {
		return Action{}, fmt.Errorf("the fee pool must be on the token's EVM network, but %s is on %s", pool.ID, pool.Chain)
	}
	if n, err := fixed.Parse(t.Units); err != nil || n.IsZero() {
		return Action{}, fmt.Errorf("the amount %s must be a positive number of base units below 2^128", typed.Shown(t.Units))
	}
	cmd := address.Command{Action: address.ActionReturnToken, Signer: signer, Pool: pool.ID, Units: t.Units}
	if cmd.From, err = typed.Address(t.From, pool.CAIP2); err != nil {
		return Action{}, fmt.Errorf("the address that holds the token: %w", err)
	}
	token, err := typed.Address(t.Token, pool.CAIP2)
	if err != nil {
		return Action{}, fmt.Errorf("the token's contract: %w", err)
	}
	cmd.Token = token.Address
	var refused error
	if cmd.To, refused = c.destination(ctx, t.To, pool.ID, ""); cmd.To == (address.CAIP10{}) {
		return Action{}, refused
	}
	if account == "" {
		if account, err = c.AccountOf(ctx, signer); err != nil {
			return Action{}, err
		}
	}
	if cmd.Account, err = ParseAccount(account); err != nil {
		return Action{}, err
	}
	if t.MaxFee == "" {
		if t.MaxFee, err = c.suggestedReturnFee(ctx, account, pool.ID, TokenHolding{Chain: pool.Chain, Address: cmd.From.Address, Token: cmd.Token}); err != nil {
			return Action{}, err
		}
	}
	cmd.MaxFee = g.Amount(pool.ID, t.MaxFee)
	return c.prepareRefused(ctx, cmd, intent{}, refused, t.To)
}

func (c *Client) suggestedReturnFee(ctx context.Context, account, pool string, h TokenHolding) (string, error) {
	q, err := c.QuoteReturn(ctx, account, h)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(q.Fees, func(f ReturnFee) bool { return f.Pool == pool && f.Unknown == "" })
	if i < 0 {
		return "", fmt.Errorf("no fee quote for a return is available in %s at the moment: try again, or set the maximum fee", pool)
	}
	return q.Fees[i].Suggested, nil
}

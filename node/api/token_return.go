package api

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

func (s *server) tokenReturns(api huma.API) {
	route(s, api, "get-unlisted-tokens", "/v1/accounts/{id}/unlisted-tokens", "List the unlisted tokens that this node has seen arrive at an account's addresses", s.unlistedTokens)
	route(s, api, "get-token-balance", "/v1/accounts/{id}/token-balance", "Ask a token's contract for the balance of one of an account's addresses", s.tokenBalance)
	route(s, api, "get-token-return-quote", "/v1/accounts/{id}/token-return", "Get the fee of returning an unlisted token, and anything that prevents the return", s.returnQuote)
}

func (s *server) unlistedTokens(_ context.Context, _ view, in *accountInput) (*client.UnlistedTokens, error) {
	v, seen := s.withSightings(in.ID)
	if _, err := s.find(v, in.ID); err != nil {
		return nil, err
	}
	out := &client.UnlistedTokens{Tokens: []client.UnlistedToken{}}
	out.SetAsOf(v.Height)
	seen = slices.Clone(seen)
	slices.SortStableFunc(seen, func(a, b client.Sighting) int { return b.FirstSeen.Compare(a.FirstSeen) })
	for _, x := range seen {
		same := func(t client.UnlistedToken) bool {
			return t.Chain == x.Chain && t.Address == x.Address && t.Token == x.Token
		}
		if x.Token == "" || !ledger.IsEVM(x.Chain) || slices.ContainsFunc(out.Tokens, same) {
			continue
		}
		c, _ := v.Chain(x.Chain)
		w, _ := v.WatchedAt(x.Chain, x.Address)
		out.Tokens = append(out.Tokens, client.UnlistedToken{
			TokenHolding: client.TokenHolding{Chain: x.Chain, CAIP2: c.CAIP2, Address: x.Address, Token: x.Token},
			Purpose:      purposeWord(w.Purpose), TxID: x.TxID, Seen: x.FirstSeen,
		})
	}
	return out, nil
}

type holdingInput struct {
	ReadInput
	ID      string `path:"id" doc:"The account ID: 32 lowercase hex digits."`
	Chain   string `query:"chain" required:"true" maxLength:"64" doc:"The name or CAIP-2 ID of a listed EVM network." example:"eth"`
	Address string `query:"address" required:"true" maxLength:"128" doc:"The account's deposit or repayment address that holds the token."`
	Token   string `query:"token" required:"true" maxLength:"128" doc:"The token's contract."`
}

// holding reads the input, and rejects an address that is not the account's own.
func (s *server) holding(v view, in *holdingInput) (h client.TokenHolding, err error) {
	if _, err := s.find(v, in.ID); err != nil {
		return h, err
	}
	name := strings.ToLower(typed.Clean(in.Chain))
	i := slices.IndexFunc(v.Chains, func(c ledger.ChainParam) bool { return c.Name == name || c.CAIP2 == name })
	if i < 0 || !ledger.IsEVM(v.Chains[i].Name) {
		return h, s.problem(ledger.Malformed, "chain "+typed.Shown(in.Chain)+": expected the name of a listed EVM network")
	}
	c := v.Chains[i]
	at, err := typed.Address(in.Address, c.CAIP2)
	if err != nil {
		return h, s.problem(ledger.Malformed, "address: "+err.Error())
	}
	token, err := typed.Address(in.Token, c.CAIP2)
	if err != nil {
		return h, s.problem(ledger.Malformed, "token: "+err.Error())
	}
	if w, _ := v.WatchedAt(c.Name, at.Address); w.Account != in.ID {
		return h, s.problem(ledger.Malformed, "address: "+at.Address+" is not one of this account's deposit or repayment addresses")
	}
	return client.TokenHolding{Chain: c.Name, CAIP2: c.CAIP2, Address: at.Address, Token: token.Address}, nil
}

// tokenBalance shares the limit on calls to the chain endpoint with quotes and searches. The endpoint's error is
// not passed on, because it may name the operator's provider.
func (s *server) tokenBalance(ctx context.Context, v view, in *holdingInput) (*client.TokenBalance, error) {
	h, err := s.holding(v, in)
	if err != nil {
		return nil, err
	}
	var reported ReportedBalance
	err = s.askEndpoint(ctx, func(ctx context.Context) (err error) {
		reported, err = s.b.UnlistedBalance(ctx, h.Chain, h.Token, h.Address)
		return err
	})
	switch {
	case errors.Is(err, errEndpointLimit):
		return nil, s.tooMany("calls to the node's chain endpoint", time.Second)
	case err != nil:
		p := s.problem(unavailable, "")
		p.Detail = "this node cannot read the token's balance at the moment: try another node"
		return nil, p
	}
	out := &client.TokenBalance{TokenHolding: h, Symbol: client.PlainSymbol(reported.Symbol), Decimals: reported.Decimals}
	if reported.Units != nil {
		out.Units = reported.Units.String()
	}
	return out, nil
}

func (s *server) returnQuote(_ context.Context, v view, in *holdingInput) (*client.ReturnQuote, error) {
	h, err := s.holding(v, in)
	if err != nil {
		return nil, err
	}
	code, why := v.ReturnObstacle(in.ID, h.Chain, h.Address, h.Token)
	out := &client.ReturnQuote{TokenHolding: h, Code: string(code), Detail: why, Fees: []client.ReturnFee{}}
	for _, a := range v.Assets {
		if _, pool := v.Pools.Get(a.ID); !pool || a.Chain != h.Chain {
			continue
		}
		x := client.ReturnFee{Pool: a.ID, Symbol: a.Symbol, Decimals: a.Decimals, Supplied: v.supplied(in.ID, a.ID).String()}
		if fee, suggested, code := v.QuoteReturn(h.Address, a.ID); code == ledger.OK {
			x.Fee, x.Suggested = fee.String(), suggested.String()
		} else {
			x.Unknown = string(code)
		}
		out.Fees = append(out.Fees, x)
	}
	return out, nil
}

// renderReturn sets the fields that only Return token has, and suggests a maximum fee if b has none.
func (v view) renderReturn(c *address.Command, b *client.RenderRequest) error {
	if c.Action != address.ActionReturnToken {
		return nil
	}
	a, _ := v.Asset(b.Pool)
	if !ledger.IsEVM(a.Chain) {
		return errors.New("pool: the fee pool must be on the token's EVM network")
	}
	chain, _ := v.Chain(a.Chain)
	from, err := typed.Address(b.From, chain.CAIP2)
	if err != nil {
		return fmt.Errorf("from: %w", err)
	}
	token, err := typed.Address(b.Token, chain.CAIP2)
	if err != nil {
		return fmt.Errorf("token: %w", err)
	}
	units, _ := baseUnits(b.Units)
	if n, err := fixed.Parse(units); err != nil || n.IsZero() {
		return fmt.Errorf("units %s: expected a positive number of base units below 2^128, written with digits only", typed.Shown(b.Units))
	}
	c.From, c.Token, c.Units = from, token.Address, units
	if b.MaxFee == "" {
		_, suggested, code := v.QuoteReturn(from.Address, b.Pool)
		if code != ledger.OK {
			return fmt.Errorf("maxFee is required, because the fee cannot be quoted now (%s)", code)
		}
		b.MaxFee = suggested.String()
	}
	return nil
}

// returnAdvice explains why a return is rejected. It returns "" if the usual explanation of the code applies.
func (v view) returnAdvice(c *address.Command, code ledger.Code) string {
	a, _ := v.Asset(c.Pool)
	if obstacle, why := v.ReturnObstacle(accountID(c), a.Chain, c.From.Address, c.Token); obstacle == code {
		return why
	}
	switch {
	case code == ledger.DestinationRefused && c.From.Chain() != c.To.Chain():
		return "the address that holds the token, the recipient and the fee pool must be on the same network"
	case code == ledger.DestinationRefused && c.To.Address == c.Token:
		return "the recipient is the token's own contract: use an address of your own wallet"
	case code == ledger.InsufficientBalance:
		return "the fee of a return is paid from your supply in " + c.Pool + ", which is too small: deposit " + a.Symbol + " on that network first"
	}
	return returnRejections[code]
}

// returnRejections replace the explanations of codes that have another meaning for a return. They name every
// cause, because the history does not record which one applied.
var returnRejections = map[ledger.Code]string{
	ledger.NoLiquidity: "the cluster cannot advance the gas for a return at the moment: try again later, or pay the fee from another pool",
	ledger.OutflowCap:  "the account's previous return has not ended, a deposit at the address is still being moved, or too many returns are waiting: try again later",
	ledger.NotAllowed:  "the token is listed or proposed, the address is not one of the account's current addresses, or the network allows no returns",
}

// ownerOf returns the account for which a payout is made. A return has none in the ledger's books.
func ownerOf(o ledger.Outflow) ledger.AccountID {
	if o.Return != nil {
		return o.Return.Account
	}
	return o.Account
}

// tokenReturn describes the return that a payout makes. It is nil for any other payout.
func (v view) tokenReturn(o ledger.Outflow) *client.TokenReturn {
	r := o.Return
	if r == nil {
		return nil
	}
	pool, _ := v.Asset(r.FeePool)
	chain, _ := v.Chain(pool.Chain)
	return &client.TokenReturn{
		TokenHolding: client.TokenHolding{Chain: chain.Name, CAIP2: chain.CAIP2, Address: o.From, Token: r.Token},
		Units:        r.Units.String(), To: o.To, Result: string(r.Result), Detail: returnResults[r.Result],
		FeePool: r.FeePool, Fee: r.Fee.String(), FeeSymbol: pool.Symbol, FeeDecimals: pool.Decimals,
	}
}

var returnResults = map[ledger.ReturnResult]string{
	ledger.ReturnSent:        "the token reported the transfer",
	ledger.ReturnUnconfirmed: "the transaction succeeded, but the token did not report the requested transfer: check the recipient's balance. The fee is not refunded",
	ledger.ReturnReverted:    "the token rejected the transfer or used up its gas. The fee is not refunded",
	ledger.ReturnCancelled:   "the transaction was not mined in time, and the token was not moved. The fee is not refunded",
}

// describeReturn adds the details of its return to a row of an account's history. Without the archive, the row
// stays as the ledger's event made it.
func (r records) describeReturn(x *client.HistoryRow) {
	if x.Kind != ledger.EventReturnRequested && x.Kind != ledger.EventReturnEnded {
		return
	}
	x.Fee, x.Net = "", "" // They belong to the internal payout, which has no amount.
	o, _, _ := r.payout(x.Outflow)
	if x.Return = r.tokenReturn(o); x.Return != nil && x.Kind == ledger.EventReturnRequested {
		x.Note = fmt.Sprintf("%s base units of token %s on %s to %s", x.Return.Units, x.Return.Token, x.Return.Chain, x.Return.To)
	}
}

// unlistedAdvice says what the owner can do about an unlisted token that has arrived on a chain.
func (v view) unlistedAdvice(chain string) string {
	if c, _ := v.Chain(chain); v.returnsTokens(c) {
		return "You can have it sent back at your own cost, with coffer return-token or in the app"
	}
	return "This cluster cannot return unlisted tokens on this network"
}

func (v view) returnsTokens(c ledger.ChainParam) bool {
	_, hasCoin := v.Native(c.Name)
	return ledger.IsEVM(c.Name) && !c.NoReturns && hasCoin
}

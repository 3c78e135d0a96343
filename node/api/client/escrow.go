package client

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/escrow"
)

// EscrowPool is the pool whose price values an escrow's coins. A liquidation names it as its collateral pool.
const EscrowPool = address.ChainBTC

// EscrowRequest is what Open escrow asks for. Amounts are base units.
type EscrowRequest struct {
	Collateral string // the least that will be sent, in satoshi
	Amount     string
	Pool       string // a stablecoin
	To         string // CAIP-10, or an address of the pool's chain
	MaxFee     string // of the payout, in the borrowed asset; empty for the node's suggestion
	RefundTo   string // a Bitcoin address for the surplus of a liquidation
	Key        string // the borrower's untweaked public key in hex, x-only or compressed
	Blocks     uint64 // until the loan is due

	// FeeOnTop adds the maximum fee to Amount, so that To receives at least Amount. A payment link
	// with an amount implies it.
	FeeOnTop bool
}

// ParseEscrowKey reads a public key in hex, x-only or compressed. The ledger checks that it is on the curve.
func ParseEscrowKey(text string) ([32]byte, error) {
	if b, err := typed.Hex(text, 33); err == nil && (b[0] == 2 || b[0] == 3) {
		return [32]byte(b[1:]), nil
	}
	b, err := typed.Hex(text, 32)
	if err != nil { // Its message would quote the text, which may be a private key.
		return [32]byte{}, errors.New("expected a public key of 64 or 66 hex digits, not an address or a private key")
	}
	return [32]byte(b), nil
}

// PrepareEscrow prepares Open escrow for the signer's next free escrow loan. Its account is Command.Account.
func (c *Client) PrepareEscrow(ctx context.Context, signer address.CAIP10, r EscrowRequest) (Action, error) {
	key, err := ParseEscrowKey(r.Key)
	if err != nil {
		return Action{}, fmt.Errorf("the escrow's key: %w", err)
	}
	cmd := address.Command{Action: address.ActionOpenEscrow, Signer: signer, Key: key, Blocks: r.Blocks}
	return c.prepareLoan(ctx, cmd, LoanTerms{
		Collateral: r.Collateral, CollateralPool: EscrowPool, Amount: r.Amount, Pool: r.Pool, To: r.To, MaxFee: r.MaxFee,
		RefundTo: r.RefundTo, FeeOnTop: r.FeeOnTop,
	})
}

// PrepareEscrowLiquidation prepares the liquidation of a whole escrow loan that borrowed from pool. The collection
// pays the Bitcoin address payee. An empty account is the one that the signer opens.
func (c *Client) PrepareEscrowLiquidation(ctx context.Context, signer address.CAIP10, account, borrower, pool, payee string) (Action, error) {
	if payee == "" {
		return Action{}, errors.New("the liquidation of an escrow loan needs a Bitcoin address for the collateral")
	}
	return c.PrepareLiquidation(ctx, signer, account, Liquidation{
		Borrower: borrower, Debt: pool, Amount: typed.Max, Collateral: EscrowPool, AutoWithdrawTo: payee, MaxFee: "0",
	})
}

// Escrows reads the conditions of escrow loans, and a page of the loans. An empty cursor selects the first page.
func (c *Client) Escrows(ctx context.Context, cursor string, limit int) (*Escrows, error) {
	return getPage[Escrows](ctx, c, "/v1/escrows", cursor, max(limit, 1))
}

// Escrow reads an account's escrow loan. The error has the code UNKNOWN_ACCOUNT if there is none. The terms and
// figures are well-formed and are that account's, but are otherwise only the node's word: package escrowwallet verifies them.
func (c *Client) Escrow(ctx context.Context, account string) (*EscrowDetail, error) {
	e, err := get[EscrowDetail](ctx, c, "/v1/accounts/"+url.PathEscape(account)+"/escrow")
	if err != nil {
		return nil, err
	}
	if err := e.check(account, e.Coins); err != nil {
		return nil, fmt.Errorf("node %s returned %w: do not use this node", c.name, err)
	}
	return e, nil
}

var (
	optionalAmount = regexp.MustCompile(`^[0-9]{0,78}$`)
	shownFactor    = regexp.MustCompile(`^[0-9]+\.[0-9]{2}$`)
	bitcoinTxID    = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// check rejects an escrow loan that is not the account's, or that has other text in place of a figure or an ID.
// Callers print those next to the escrow's address. No error quotes the node, which could name its own address.
func (e *Escrow) check(account string, coins []EscrowCoin) error {
	amounts := []string{e.SignedCollateral, e.Missing, e.Incoming, e.MaxFee, e.Balance, e.Releasable, e.Collateral, e.FeeReserve, e.Debt, e.Ceiling, e.LiquidationPrice}
	c := e.Collection
	if c != nil {
		amounts = append(amounts, c.Repaid, c.Seized, c.Surplus, c.Fee, c.Price)
	}
	switch id, err := AccountID(account); {
	case e.Terms.Check() != nil:
		return errors.New("invalid terms of an escrow")
	case err == nil && id != e.Account || e.Account != e.Terms.Account:
		return errors.New("the escrow of another account")
	case slices.ContainsFunc(amounts, func(a string) bool { return !optionalAmount.MatchString(a) }), e.HealthShown != nil && !shownFactor.MatchString(*e.HealthShown):
		return errors.New("an escrow with a figure that is not a number")
	case slices.ContainsFunc(coins, func(k EscrowCoin) bool { return k.Check() != nil }), c != nil && !bitcoinTxID.MatchString(c.TxID):
		return errors.New("an escrow with an invalid coin or transaction ID")
	}
	return nil
}

// PostEscrowSignatures relays a guardian's acknowledgment or its signatures of a collection. Repeating it is harmless.
func (c *Client) PostEscrowSignatures(ctx context.Context, s EscrowSignatures) (*EscrowSignaturesReceipt, error) {
	var r EscrowSignaturesReceipt
	if _, err := c.post(ctx, "/v1/escrows/signatures", s, &r); err != nil {
		return nil, err
	}
	return &r, nil
}

// BroadcastRelease has the node broadcast a signed release. Any Bitcoin node can do the same.
func (c *Client) BroadcastRelease(ctx context.Context, transaction []byte) (*EscrowReleaseReceipt, error) {
	var r EscrowReleaseReceipt
	status, err := c.post(ctx, "/v1/escrows/releases", EscrowRelease{Transaction: hex.EncodeToString(transaction)}, &r)
	if status == http.StatusRequestEntityTooLarge {
		return nil, fmt.Errorf("a node relays a release of at most 24 coins, so send this one through a Bitcoin node: %w", err)
	}
	if err != nil {
		return nil, err
	}
	return &r, nil
}

// Permitted returns the coins that can be released, with one permit for each.
func (e *EscrowDetail) Permitted() (coins []escrow.Coin, permits []escrow.Signature) {
	for _, k := range e.Coins {
		if k.Permit != nil {
			coins, permits = append(coins, k.Coin), append(permits, *k.Permit)
		}
	}
	return coins, permits
}

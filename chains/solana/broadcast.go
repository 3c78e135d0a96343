package solana

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/ledger"
)

// Broadcast implements chains.Chain. It classifies a rejection by the state of the marker account, because
// the node's message has no fixed wording, and the chain may have the transaction under another signature.
func (c *Chain) Broadcast(ctx context.Context, raw []byte) (failure error) {
	defer endpoint.Contain(&failure)
	tx, err := solana.TransactionFromBytes(raw)
	if err != nil || len(tx.Signatures) == 0 {
		return fmt.Errorf("broadcast on %s: %w: decode: %w", c.name, chains.ErrRefused, err)
	}
	id := tx.Signatures[0].String()
	var answer string
	err = c.node.call(ctx, &answer, "sendTransaction", base64.StdEncoding.EncodeToString(raw), map[string]any{"encoding": "base64", "preflightCommitment": "finalized"})
	if asRPC(err) {
		class, look := c.classify(ctx, tx, id)
		switch {
		case look != nil:
			err = look
		case class == nil:
			return nil
		default:
			return fmt.Errorf("broadcast %s on %s: %w: %w", id, c.name, class, err)
		}
	}
	if err == nil {
		return nil
	}
	if !errors.Is(err, chains.ErrTransport) { // The node lags or its response is invalid, so the outcome is unknown.
		err = fmt.Errorf("%w: %w", chains.ErrTransport, err)
	}
	return fmt.Errorf("broadcast %s on %s: %w", id, c.name, err)
}

// classify returns the reason why the node rejected tx, or nil if the chain has already executed it.
func (c *Chain) classify(ctx context.Context, tx *solana.Transaction, id string) (class, err error) {
	message, err := tx.Message.MarshalBinary()
	if err != nil {
		return chains.ErrRefused, nil
	}
	o, err := parse(message)
	if err != nil {
		return chains.ErrRefused, nil // Coffer did not build this transaction.
	}
	paid, err := c.consumed(ctx, []string{ledger.NumberedAnchor(o.payer.String(), o.number)})
	if err != nil {
		return nil, err
	}
	if len(paid) > 0 {
		var known inContext[[]*mention]
		if err := c.node.call(ctx, &known, "getSignatureStatuses", []string{id}, map[string]any{"searchTransactionHistory": true}); err != nil {
			return nil, err
		}
		if len(known.Value) == 1 && known.Value[0] != nil && !known.Value[0].failed() {
			return nil, nil
		}
		return chains.ErrAnchorSpent, nil
	}
	good, err := c.good(ctx, o.block.String())
	if err == nil && !good {
		return chains.ErrAnchorSpent, nil // Its blockhash is expired or unknown. The next attempt uses another.
	}
	return chains.ErrRefused, err
}

// good reports whether a blockhash is valid for transactions.
func (c *Chain) good(ctx context.Context, hash string) (bool, error) {
	var answer inContext[bool]
	err := c.node.call(ctx, &answer, "isBlockhashValid", hash, options(c.seen(), nil))
	return answer.Value, err
}

// Consumed implements chains.Chain. A payout number is consumed if and only if its marker account has data.
func (c *Chain) Consumed(ctx context.Context, resources []string) (_ []string, failure error) {
	defer endpoint.Contain(&failure)
	gone, err := c.consumed(ctx, resources)
	if err != nil {
		return nil, fmt.Errorf("check payout numbers on %s: %w", c.name, err)
	}
	return gone, nil
}

func (c *Chain) consumed(ctx context.Context, resources []string) (gone []string, err error) {
	if len(resources) == 0 {
		return nil, nil
	}
	markers := make([]solana.PublicKey, len(resources))
	for i, name := range resources {
		if _, markers[i], err = parseAnchor(name); err != nil {
			return nil, err
		}
	}
	has, _, err := c.node.accounts(ctx, markers, 0, markerBytes, c.seen())
	if err != nil {
		return nil, err
	}
	for i, name := range resources {
		if has[i].space() > 0 {
			gone = append(gone, name)
		}
	}
	return gone, nil
}

// parseAnchor returns the payer and the marker account of an anchor.
func parseAnchor(name string) (payer, marker solana.PublicKey, err error) {
	sender, text, _ := strings.Cut(name, ":")
	number, err := strconv.ParseUint(text, 10, 64)
	if err != nil || ledger.NumberedAnchor(sender, number) != name {
		return payer, marker, errors.New("not a sender's payout number: " + strconv.Quote(name[:min(len(name), 80)]))
	}
	if payer, err = parseKey(sender); err != nil {
		return payer, marker, err
	}
	marker, err = markerOf(payer, text)
	return payer, marker, err
}

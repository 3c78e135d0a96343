package solana

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/internal/bounded"
)

const (
	callTimeout = 20 * time.Second
	// maxAnswer limits the size of a response. A history page of 1,000 signatures takes 300 KB.
	maxAnswer = 4 << 20
	// accountsAtOnce is the most accounts that a node returns for one request.
	accountsAtOnce = 100
	// historyAtOnce is the most history entries that a node returns for one request.
	historyAtOnce = 1000
)

// client is a JSON-RPC client for a node. Unlike solana-go's client, it limits the size of responses.
type client struct {
	*endpoint.Endpoint

	accountLimit, historyLimit pageLimit
}

// These are the JSON-RPC error codes that nodes return.
const (
	codeNoBlock     = -32004 // a slot's state is available before its block is
	codeNoBlockYet  = -32014
	codeUnhealthy   = -32005 // behind the cluster
	codeContextSlot = -32016 // minContextSlot is not reached
	codeCleanedUp   = -32001 // the block has been pruned
	codeNoHistory   = -32011 // the node keeps no transaction history
	codeNoStorage   = -32019 // its long-term storage is unreachable
	codeNoBefore    = -32020 // it does not know the signature at which a page of history is to begin
	codeNewVersion  = -32015 // the transaction's version is above the requested one
	codeRateLimit   = -32429 // used by providers, beside the code 429
	codeNoMethod    = -32601
	codeInternal    = -32603
)

// errPruned means that a result depends on blocks that the node does not have.
var errPruned = errors.New("the chain node lacks that part of the history")

// call asks the node, and asks again if a lagging replica answered.
// Errors are *endpoint.RPCError, ErrTransport, ErrBehind or ErrEndpoint.
func (c *client) call(ctx context.Context, out any, method string, params ...any) error {
	err := patiently(ctx, func() (bool, error) {
		err := c.ask(ctx, out, method, params)
		return !refusedWith(err, codeContextSlot, codeNoBlock, codeNoBlockYet, codeNoBefore), err
	})
	if err := c.Hide(err); err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	return nil
}

func (c *client) ask(ctx context.Context, out any, method string, params []any) error {
	req, err := c.RPCRequest(ctx, "2.0", method, params)
	if err != nil {
		return err
	}
	resp, err := c.Client.Do(req)
	if err != nil {
		return fmt.Errorf("%w: %w", chains.ErrTransport, err)
	}
	defer func() { _ = resp.Body.Close() }()
	// The status comes first, because providers put error codes of their own into these responses.
	// The endpoint's transport has already waited and tried again after a 429.
	switch resp.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden:
		return fmt.Errorf("%w: %w: status %d", chains.ErrTransport, chains.ErrCredentials, resp.StatusCode)
	case http.StatusTooManyRequests:
		return fmt.Errorf("%w: the endpoint is rate limiting this node (status %d)", chains.ErrTransport, resp.StatusCode)
	case http.StatusRequestEntityTooLarge:
		return &endpoint.RPCError{Code: resp.StatusCode, Message: "the request is too large"}
	}
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", chains.ErrTransport, err)
	case len(b) > maxAnswer:
		return fmt.Errorf("%w: %w", chains.ErrEndpoint, errTooLarge)
	}
	var answer endpoint.RPCResponse
	if err := json.Unmarshal(b, &answer); err != nil {
		return fmt.Errorf("%w: status %d", chains.ErrTransport, resp.StatusCode)
	}
	switch e := answer.Error; {
	case e != nil && (e.Code == codeUnhealthy || e.Code == codeContextSlot || e.Code == codeNoBefore):
		return fmt.Errorf("%w: %w", chains.ErrBehind, e)
	case e != nil && (e.Code == http.StatusTooManyRequests || e.Code == codeRateLimit || resp.StatusCode >= http.StatusBadGateway):
		return fmt.Errorf("%w: %w", chains.ErrTransport, e)
	case e != nil:
		return e
	case resp.StatusCode != http.StatusOK:
		return fmt.Errorf("%w: status %d", chains.ErrTransport, resp.StatusCode)
	}
	// Decoding null would leave a zero or an empty list. Only an unknown transaction is null.
	if string(answer.Result) == "null" && method != "getTransaction" {
		return fmt.Errorf("%w: the result is null", chains.ErrEndpoint)
	}
	if err := bounded.JSON(answer.Result, out); err != nil {
		return fmt.Errorf("%w: %w", chains.ErrEndpoint, err)
	}
	return nil
}

// asRPC reports whether the node rejected the request, as opposed to failing temporarily.
func asRPC(err error) bool {
	var e *endpoint.RPCError
	return errors.As(err, &e) && !errors.Is(err, chains.ErrBehind) && !errors.Is(err, chains.ErrTransport)
}

// refusedWith reports whether the node answered with one of the given error codes.
func refusedWith(err error, codes ...int) bool {
	var e *endpoint.RPCError
	return errors.As(err, &e) && slices.Contains(codes, e.Code)
}

// patiently calls ask until it is done, at most six times, because a node may have the data a moment later.
// The second try follows at once, because a load balancer sends it to another replica.
func patiently(ctx context.Context, ask func() (done bool, err error)) error {
	const tries, pause = 6, 200 * time.Millisecond
	for try := 1; ; try++ {
		if done, err := ask(); done || try == tries {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause * time.Duration(min(try-1, 1))):
		}
	}
}

// options returns the options of a request for finalized state at the slot least or later.
func options(least uint64, more map[string]any) map[string]any {
	o := map[string]any{"commitment": "finalized"}
	if least > 0 {
		o["minContextSlot"] = least
	}
	for k, v := range more {
		o[k] = v
	}
	return o
}

// inContext is a result together with the slot at which it was read.
type inContext[T any] struct {
	Context struct {
		Slot uint64 `json:"slot"`
	} `json:"context"`
	Value T `json:"value"`
}

// account is the state of one account. A nil pointer means that the account does not exist.
type account struct {
	Lamports uint64   `json:"lamports"`
	Owner    string   `json:"owner"`
	Data     []string `json:"data"` // the requested bytes, followed by "base64"
	Space    *uint64  `json:"space"`
}

// space returns the size of the account's data in bytes.
func (a *account) space() uint64 {
	if a == nil {
		return 0
	}
	return *a.Space
}

func (a *account) data() []byte {
	if a == nil {
		return nil
	}
	b, err := base64.StdEncoding.DecodeString(a.Data[0])
	if err != nil {
		return nil
	}
	return b
}

// wellFormed reports whether the account is absent, or has every field and the requested part of
// its data. A missing field would otherwise read as a balance of zero or as an unused marker.
func (a *account) wellFormed(offset, length uint64) bool {
	if a == nil {
		return true
	}
	return a.Lamports > 0 && a.Owner != "" && a.Space != nil && len(a.Data) == 2 &&
		uint64(len(a.data())) == min(length, *a.Space-min(offset, *a.Space))
}

// accounts returns the state of the accounts, with length bytes of data starting at offset. Every state is
// from the returned slot or a later one, and that slot is not before least.
func (c *client) accounts(ctx context.Context, keys []solana.PublicKey, offset, length int, least uint64) (out []*account, slot uint64, err error) {
	out, slot, _, err = c.accountsBetween(ctx, keys, offset, length, least)
	return out, slot, err
}

// accountsBetween is like accounts, but returns the slots of both the oldest and the newest state.
// They differ if the accounts take several calls.
func (c *client) accountsBetween(ctx context.Context, keys []solana.PublicKey, offset, length int, least uint64) (out []*account, first, last uint64, err error) {
	for len(out) < len(keys) {
		var answer inContext[[]*account]
		rest, floor := keys[len(out):], max(first, least)
		n, err := c.accountLimit.fetch(min(len(rest), accountsAtOnce), func(n int) error {
			return c.call(ctx, &answer, "getMultipleAccounts", rest[:n], options(floor, map[string]any{
				"encoding": "base64", "dataSlice": map[string]int{"offset": offset, "length": length},
			}))
		})
		if err != nil {
			return nil, 0, 0, err
		}
		if len(answer.Value) != n || slices.ContainsFunc(answer.Value, func(a *account) bool { return !a.wellFormed(uint64(offset), uint64(length)) }) {
			return nil, 0, 0, fmt.Errorf("%w: malformed accounts", chains.ErrEndpoint)
		}
		if answer.Context.Slot < floor {
			return nil, 0, 0, fmt.Errorf("%w: at slot %d, was at %d", chains.ErrBehind, answer.Context.Slot, floor)
		}
		if len(out) == 0 {
			first = answer.Context.Slot
		}
		out, last = append(out, answer.Value...), max(last, answer.Context.Slot)
	}
	return out, first, last, nil
}

// spot is a finalized block.
type spot struct {
	Slot   uint64 `cbor:"1,keyasint"`
	Height uint64 `cbor:"2,keyasint"` // counts blocks, not slots, which leaders can skip
	Hash   string `cbor:"3,keyasint"`
}

func (c *client) block(ctx context.Context, slot uint64) (spot, error) {
	b, _, err := c.datedBlock(ctx, slot)
	return b, err
}

// datedBlock also returns the block's time, or 0 if the node does not know it.
func (c *client) datedBlock(ctx context.Context, slot uint64) (_ spot, unixSeconds int64, _ error) {
	var b struct {
		Time   int64   `json:"blockTime"`
		Height *uint64 `json:"blockHeight"`
		Hash   string  `json:"blockhash"`
	}
	err := c.call(ctx, &b, "getBlock", slot, options(0, map[string]any{"transactionDetails": "none", "rewards": false, "maxSupportedTransactionVersion": newestVersion}))
	if err != nil {
		return spot{}, 0, err
	}
	if _, err := parseKey(b.Hash); err != nil || b.Height == nil || *b.Height > slot {
		return spot{}, 0, fmt.Errorf("%w: block of slot %d has hash %.50q", chains.ErrEndpoint, slot, b.Hash)
	}
	return spot{slot, *b.Height, b.Hash}, b.Time, nil
}

// below finds the block at a height by counting back from a known block at or above that height.
func (c *client) below(ctx context.Context, known spot, height uint64) (spot, error) {
	back := known.Height - height
	if back == 0 {
		return known, nil
	}
	const widest = 1 << 16 // slots, well below the range that nodes allow
	for span := min(2*back+16, widest); ; span = min(4*span, widest) {
		from := known.Slot - min(known.Slot, span)
		var slots []uint64
		if err := c.call(ctx, &slots, "getBlocks", from, known.Slot, options(known.Slot, nil)); err != nil {
			return spot{}, err
		}
		if n := uint64(len(slots)); n > back {
			b, err := c.block(ctx, slots[n-1-back])
			if err == nil && b.Height != height {
				err = fmt.Errorf("%w: block %d where %d blocks are above %d", chains.ErrEndpoint, b.Height, back, height)
			}
			return b, err
		}
		if from == 0 || span == widest {
			return spot{}, fmt.Errorf("%w: %w: it lists no block %d", chains.ErrEndpoint, errPruned, height)
		}
	}
}

// hasBlocks verifies that the node has both blocks and all between them. A node omits without an
// error what it has pruned, and what it skipped when it restarted from a snapshot.
func (c *client) hasBlocks(ctx context.Context, from, to spot) error {
	var slots []uint64
	if err := c.call(ctx, &slots, "getBlocks", from.Slot, to.Slot, options(to.Slot, nil)); err != nil {
		return err
	}
	if from.Height+uint64(len(slots)) != to.Height+1 {
		return fmt.Errorf("%w: it has %d of the blocks %d to %d", errPruned, len(slots), from.Height, to.Height)
	}
	return nil
}

// keepsAbove verifies that the node has not pruned any block that is above both a slot and a height.
func (c *client) keepsAbove(ctx context.Context, slot, height uint64) error {
	var first uint64
	switch err := c.call(ctx, &first, "getFirstAvailableBlock"); {
	case refusedWith(err, codeNoMethod): // release 0.2.0 did not need the method, and its endpoints must keep working
		return nil
	case err != nil:
		return err
	}
	if first <= max(slot, height)+1 { // a block's height is never above its slot
		return nil
	}
	b, err := c.block(ctx, first)
	if err == nil && b.Height > height+1 {
		err = fmt.Errorf("%w: its oldest block is %d, and block %d is needed", errPruned, b.Height, height+1)
	}
	return err
}

// mention is a transaction that names an account.
type mention struct {
	ID   string          `json:"signature"`
	Slot uint64          `json:"slot"`
	Err  json.RawMessage `json:"err"`
}

func (m mention) failed() bool { return len(m.Err) > 0 && string(m.Err) != "null" }

// history lists the transactions that name an account, newest first, starting below before. It returns
// historyAtOnce entries, in as many calls as that takes, or fewer if it reaches one at or below the
// slot floor or the node has no more. Only an empty page shows that, since a provider may shorten pages.
func (c *client) history(ctx context.Context, key solana.PublicKey, before string, floor, least uint64) ([]mention, error) {
	var out []mention
	for size := historyAtOnce; len(out) < historyAtOnce; before = out[len(out)-1].ID {
		var page []mention
		var err error
		size, err = c.historyLimit.fetch(min(size, historyAtOnce-len(out)), func(n int) error {
			more := map[string]any{"limit": n}
			if before != "" {
				more["before"] = before
			}
			return c.call(ctx, &page, "getSignaturesForAddress", key, options(least, more))
		})
		if err != nil {
			return nil, err
		}
		if len(page) > size {
			return nil, fmt.Errorf("%w: %d transactions for %d", chains.ErrEndpoint, len(page), size)
		}
		if out = append(out, page...); len(page) == 0 || page[len(page)-1].Slot <= floor {
			break
		}
	}
	return out, nil
}

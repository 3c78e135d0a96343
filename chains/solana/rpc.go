package solana

import (
	"bytes"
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
)

const (
	callTimeout = 20 * time.Second
	// maxAnswer: a thousand signatures of a history have 300 KB.
	maxAnswer = 4 << 20
	// accountsAtOnce is what nodes answer in one question.
	accountsAtOnce = 100
	// historyAtOnce is likewise the most.
	historyAtOnce = 1000
)

// client speaks JSON-RPC to a node. Why not solana-go's: it has no limit on what it reads.
type client struct{ *endpoint.Endpoint }

// rpcError is the node's own refusal, as against not reaching it.
type rpcError struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
}

func (e *rpcError) Error() string {
	return fmt.Sprintf("the chain node returned error %d: %.200s", e.Code, e.Message)
}

// What nodes answer instead of a result.
const (
	codeNoBlock     = -32004 // its state is there before the block can be asked for
	codeNoBlockYet  = -32014
	codeUnhealthy   = -32005 // behind the cluster
	codeContextSlot = -32016 // minContextSlot is not reached
)

// call asks the node, and asks again if a lagging replica answered.
// Errors are *rpcError, ErrTransport, ErrBehind or ErrEndpoint.
func (c *client) call(ctx context.Context, out any, method string, params ...any) error {
	err := patiently(ctx, func() (bool, error) {
		err := c.ask(ctx, out, method, append([]any{}, params...))
		return !refusedWith(err, codeContextSlot, codeNoBlock, codeNoBlockYet), err
	})
	if err := c.Hide(err); err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	return nil
}

func (c *client) ask(ctx context.Context, out any, method string, params []any) error {
	body, err := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
	if err != nil {
		return fmt.Errorf("encode: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.URL, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := c.Client.Do(req)
	if err != nil {
		return fmt.Errorf("%w: %w", chains.ErrTransport, err)
	}
	defer func() { _ = resp.Body.Close() }()
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", chains.ErrTransport, err)
	case len(b) > maxAnswer:
		return fmt.Errorf("%w: more than %d bytes", chains.ErrEndpoint, maxAnswer)
	case resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden:
		return fmt.Errorf("%w: %w: status %d", chains.ErrTransport, chains.ErrCredentials, resp.StatusCode)
	}
	var answer struct {
		Result json.RawMessage `json:"result"`
		Error  *rpcError       `json:"error"`
	}
	if err := json.Unmarshal(b, &answer); err != nil {
		return fmt.Errorf("%w: status %d", chains.ErrTransport, resp.StatusCode)
	}
	switch e := answer.Error; {
	case e != nil && (e.Code == codeUnhealthy || e.Code == codeContextSlot):
		return fmt.Errorf("%w: %w", chains.ErrBehind, e)
	case e != nil && e.Code == http.StatusTooManyRequests:
		return fmt.Errorf("%w: %w", chains.ErrTransport, e)
	case e != nil:
		return e
	case resp.StatusCode != http.StatusOK:
		return fmt.Errorf("%w: status %d", chains.ErrTransport, resp.StatusCode)
	}
	if err := json.Unmarshal(answer.Result, out); err != nil {
		return fmt.Errorf("%w: %w", chains.ErrEndpoint, err)
	}
	return nil
}

// asRPC reports whether the node answered the question with a refusal, as against not now.
func asRPC(err error) bool {
	var e *rpcError
	return errors.As(err, &e) && !errors.Is(err, chains.ErrBehind) && !errors.Is(err, chains.ErrTransport)
}

// refusedWith reports whether the node answered with one of the given error codes.
func refusedWith(err error, codes ...int) bool {
	var e *rpcError
	return errors.As(err, &e) && slices.Contains(codes, e.Code)
}

// patiently asks again what a node may have some hundred milliseconds later, until it is done.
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

// options are those of a question about finalized state at a slot or later.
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

// inContext is an answer with the slot whose state it is.
type inContext[T any] struct {
	Context struct {
		Slot uint64 `json:"slot"`
	} `json:"context"`
	Value T `json:"value"`
}

// account is one account's state, nil if there is none.
type account struct {
	Lamports uint64   `json:"lamports"`
	Owner    string   `json:"owner"`
	Data     []string `json:"data"` // what was asked for, and "base64"
	Space    *uint64  `json:"space"`
}

// space is how many bytes an account has.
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

// accounts asks for their state, with length bytes of data from offset on. All is of the slot
// that is returned, or later, which is not before least.
func (c *client) accounts(ctx context.Context, keys []solana.PublicKey, offset, length int, least uint64) (out []*account, slot uint64, err error) {
	for group := range slices.Chunk(keys, accountsAtOnce) {
		var answer inContext[[]*account]
		err := c.call(ctx, &answer, "getMultipleAccounts", group, options(max(slot, least), map[string]any{
			"encoding": "base64", "dataSlice": map[string]int{"offset": offset, "length": length},
		}))
		if err != nil {
			return nil, 0, err
		}
		if len(answer.Value) != len(group) || slices.ContainsFunc(answer.Value, func(a *account) bool { return a != nil && (a.Space == nil || len(a.Data) != 2) }) {
			return nil, 0, fmt.Errorf("%w: malformed accounts", chains.ErrEndpoint)
		}
		if answer.Context.Slot < max(slot, least) {
			return nil, 0, fmt.Errorf("%w: at slot %d, was at %d", chains.ErrBehind, answer.Context.Slot, max(slot, least))
		}
		if slot == 0 {
			slot = answer.Context.Slot
		}
		out = append(out, answer.Value...)
	}
	return out, slot, nil
}

// spot is a finalized block.
type spot struct {
	Slot   uint64 `cbor:"1,keyasint"`
	Height uint64 `cbor:"2,keyasint"` // in blocks: leaders miss slots
	Hash   string `cbor:"3,keyasint"`
}

func (c *client) block(ctx context.Context, slot uint64) (spot, error) {
	var b struct {
		Height *uint64 `json:"blockHeight"`
		Hash   string  `json:"blockhash"`
	}
	err := c.call(ctx, &b, "getBlock", slot, options(0, map[string]any{"transactionDetails": "none", "rewards": false, "maxSupportedTransactionVersion": 1}))
	if err != nil {
		return spot{}, err
	}
	if _, err := parseKey(b.Hash); err != nil || b.Height == nil || *b.Height > slot {
		return spot{}, fmt.Errorf("%w: block of slot %d has hash %.50q", chains.ErrEndpoint, slot, b.Hash)
	}
	return spot{slot, *b.Height, b.Hash}, nil
}

// below finds the block of a height at or below one that is known, by counting.
func (c *client) below(ctx context.Context, known spot, height uint64) (spot, error) {
	back := known.Height - height
	if back == 0 {
		return known, nil
	}
	const widest = 1 << 16 // slots, a fraction of what nodes answer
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
			return spot{}, fmt.Errorf("%w: it lists no block %d", chains.ErrEndpoint, height)
		}
	}
}

// mention is a transaction that names an account.
type mention struct {
	ID   string          `json:"signature"`
	Slot uint64          `json:"slot"`
	Err  json.RawMessage `json:"err"`
}

// history is what names an account, newest first, from one transaction downwards.
func (c *client) history(ctx context.Context, key solana.PublicKey, before string, least uint64) ([]mention, error) {
	more := map[string]any{"limit": historyAtOnce}
	if before != "" {
		more["before"] = before
	}
	var out []mention
	err := c.call(ctx, &out, "getSignaturesForAddress", key, options(least, more))
	if err == nil && len(out) > historyAtOnce {
		err = fmt.Errorf("%w: %d transactions for %d", chains.ErrEndpoint, len(out), historyAtOnce)
	}
	return out, err
}

// transaction is one in a block, with what it did to balances.
type transaction struct {
	Slot uint64   `json:"slot"`
	Body []string `json:"transaction"` // and "base64"
	Meta *struct {
		Err    json.RawMessage `json:"err"`
		Before []uint64        `json:"preBalances"`
		After  []uint64        `json:"postBalances"`
		Had    []holding       `json:"preTokenBalances"`
		Has    []holding       `json:"postTokenBalances"`
		Loaded struct {
			Writable []solana.PublicKey `json:"writable"`
			Readonly []solana.PublicKey `json:"readonly"`
		} `json:"loadedAddresses"`
	} `json:"meta"`

	id      string
	message []byte
	keys    []solana.PublicKey
}

type holding struct {
	Index  int    `json:"accountIndex"`
	Mint   string `json:"mint"`
	Amount struct {
		Amount uint64 `json:"amount,string"`
	} `json:"uiTokenAmount"`
}

func (t *transaction) failed() bool { return len(t.Meta.Err) > 0 && string(t.Meta.Err) != "null" }

// transaction reads one that a history names.
func (c *client) transaction(ctx context.Context, id string) (*transaction, error) {
	var t *transaction
	// The method has no minContextSlot, and a lagging replica answers null. Another one may have it.
	for try := 0; try < 2 && t == nil; try++ {
		err := c.call(ctx, &t, "getTransaction", id, options(0, map[string]any{"encoding": "base64", "maxSupportedTransactionVersion": 1}))
		if err != nil {
			return nil, err
		}
	}
	if t == nil || t.Meta == nil || len(t.Body) != 2 {
		return nil, fmt.Errorf("%w: it lists transaction %s but does not return it", chains.ErrBehind, id)
	}
	raw, err := base64.StdEncoding.DecodeString(t.Body[0])
	if err != nil {
		return nil, fmt.Errorf("%w: transaction %s: %w", chains.ErrEndpoint, id, err)
	}
	tx, err := solana.TransactionFromBytes(raw)
	if err != nil || len(tx.Signatures) == 0 || tx.Signatures[0].String() != id {
		return nil, fmt.Errorf("%w: it returned a different transaction for %s: %w", chains.ErrEndpoint, id, err)
	}
	t.id, t.keys = id, slices.Concat(tx.Message.AccountKeys, t.Meta.Loaded.Writable, t.Meta.Loaded.Readonly)
	if t.message, err = tx.Message.MarshalBinary(); err != nil {
		return nil, fmt.Errorf("%w: transaction %s: %w", chains.ErrEndpoint, id, err)
	}
	if len(t.Meta.Before) != len(t.keys) || len(t.Meta.After) != len(t.keys) {
		return nil, fmt.Errorf("%w: the balances of transaction %s do not match its accounts", chains.ErrEndpoint, id)
	}
	return t, nil
}

// change is what the transaction found at an account and what it left: lamports, or units of a token.
func (t *transaction) change(key, mint solana.PublicKey) (before, after uint64) {
	i := slices.Index(t.keys, key)
	if i < 0 {
		return 0, 0
	}
	if mint.IsZero() {
		return t.Meta.Before[i], t.Meta.After[i]
	}
	amount := func(list []holding) uint64 {
		j := slices.IndexFunc(list, func(h holding) bool { return h.Index == i && h.Mint == mint.String() })
		if j < 0 {
			return 0
		}
		return list[j].Amount.Amount
	}
	return amount(t.Meta.Had), amount(t.Meta.Has)
}

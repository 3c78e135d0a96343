package solana

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/bounded"
)

// newestVersion is the newest version of transactions that solana-go decodes, and maxTransactionBytes is its size limit.
const newestVersion, maxTransactionBytes = 1, 4096

// transaction is a transaction in a block, with its balance changes.
type transaction struct {
	Slot uint64          `json:"slot"`
	Body json.RawMessage `json:"transaction"`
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
	message []byte // nil if the bytes cannot be decoded
	keys    []solana.PublicKey
	signers []solana.PublicKey
}

type holding struct {
	Index  int    `json:"accountIndex"`
	Mint   string `json:"mint"`
	Amount struct {
		Amount uint64 `json:"amount,string"`
	} `json:"uiTokenAmount"`
}

func (t *transaction) failed() bool { return len(t.Meta.Err) > 0 && string(t.Meta.Err) != "null" }

// transaction fetches a transaction that an account's history lists.
//
// Anybody can name our accounts in a transaction of a future version. The adapter then has the chain node decode it, because
// the accounts and their balances tell all that it does to us. Only the cluster's own transactions are compared by their bytes.
func (c *client) transaction(ctx context.Context, id string) (*transaction, error) {
	t, err := c.fetch(ctx, id, "base64", newestVersion)
	if err == nil && t.decodeBytes() != nil || refusedWith(err, codeNewVersion) {
		if t, err = c.fetch(ctx, id, "json", math.MaxUint8); err == nil && !t.decodeJSON() || asRPC(err) {
			return nil, fmt.Errorf("%w: %w: the chain node does not list the accounts of %s", chains.ErrEndpoint, chains.ErrUndecodable, id)
		}
	}
	switch {
	case err != nil:
		return nil, err
	case t.id != id:
		return nil, fmt.Errorf("%w: it returned a different transaction for %s", chains.ErrEndpoint, id)
	}
	if len(t.Meta.Before) != len(t.keys) || len(t.Meta.After) != len(t.keys) {
		return nil, fmt.Errorf("%w: the balances of transaction %s do not match its accounts", chains.ErrEndpoint, id)
	}
	if slices.Contains(t.keys, solana.TokenProgramID) && (t.Meta.Had == nil || t.Meta.Has == nil) {
		return nil, fmt.Errorf("%w: transaction %s has no token balances", chains.ErrEndpoint, id)
	}
	return t, nil
}

func (c *client) fetch(ctx context.Context, id, encoding string, version int) (t *transaction, _ error) {
	// The method has no minContextSlot, and a lagging replica answers null. Another one may have it.
	for try := 0; try < 2 && t == nil; try++ {
		err := c.call(ctx, &t, "getTransaction", id, options(0, map[string]any{"encoding": encoding, "maxSupportedTransactionVersion": version}))
		if err != nil {
			return nil, err
		}
	}
	if t == nil || t.Meta == nil {
		return nil, fmt.Errorf("%w: it lists transaction %s but does not return it", chains.ErrBehind, id)
	}
	return t, nil
}

func (t *transaction) decodeBytes() (err error) {
	defer bounded.Contain(&err)
	var body [1][]byte // The name of the encoding follows.
	if json.Unmarshal(t.Body, &body) != nil || len(body[0]) > maxTransactionBytes {
		return chains.ErrUndecodable
	}
	tx, err := solana.TransactionFromBytes(body[0])
	if err != nil || !t.setAccounts(tx.Signatures, tx.Message.AccountKeys) {
		return chains.ErrUndecodable
	}
	t.message, err = tx.Message.MarshalBinary()
	return err
}

func (t *transaction) decodeJSON() bool {
	var body struct {
		Signatures []solana.Signature
		Message    struct{ AccountKeys []solana.PublicKey }
	}
	return bounded.JSON(t.Body, &body) == nil && t.setAccounts(body.Signatures, body.Message.AccountKeys)
}

func (t *transaction) setAccounts(signatures []solana.Signature, keys []solana.PublicKey) bool {
	if len(signatures) == 0 || len(keys) < len(signatures) {
		return false
	}
	t.id, t.signers, t.keys = signatures[0].String(), keys[:len(signatures)], slices.Concat(keys, t.Meta.Loaded.Writable, t.Meta.Loaded.Readonly)
	return true
}

// records reports whether the transaction's metadata has the balance of an account. Nodes record
// token balances only if the transaction names a token program; any other leaves them unchanged.
// A token account that the transaction creates or closes is recorded on one side only.
func (t *transaction) records(key, mint solana.PublicKey) bool {
	i := slices.Index(t.keys, key)
	return i >= 0 && (mint.IsZero() || slices.ContainsFunc(slices.Concat(t.Meta.Had, t.Meta.Has), func(h holding) bool {
		return h.Index == i && h.Mint == mint.String()
	}))
}

// change returns an account's balance before and after the transaction, in lamports or units of a token.
// Unless the transaction records the account, both are zero and only their difference is meaningful.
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

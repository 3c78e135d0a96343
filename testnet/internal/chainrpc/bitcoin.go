package chainrpc

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/btcsuite/btcd/chaincfg/chainhash"
	"github.com/btcsuite/btcd/wire"
)

// bitcoinTimeout bounds one call; the longest, mining the first 110 blocks, takes about a second.
const bitcoinTimeout = 60 * time.Second

// Bitcoin is where a Bitcoin node listens for JSON-RPC, and a small client of it. It speaks the calls that btcd
// and bitcoind share, and btcd's generate (spec: chains, "Bitcoin").
type Bitcoin struct {
	URL      string
	User     string
	Password string
}

// String leaves the password out.
func (r Bitcoin) String() string { return r.URL }

// GoString leaves the password out.
func (r Bitcoin) GoString() string { return r.URL }

// Call asks the node and decodes the answer into result, unless that is nil.
func (r Bitcoin) Call(ctx context.Context, result any, method string, params ...any) error {
	ctx, cancel := context.WithTimeout(ctx, bitcoinTimeout)
	defer cancel()
	if err := call(ctx, r.URL, url.UserPassword(r.User, r.Password), "1.0", result, method, params); err != nil {
		return fmt.Errorf("bitcoin node: %s: %w", method, err)
	}
	return nil
}

// Height is the number of blocks after genesis.
func (r Bitcoin) Height(ctx context.Context) (height int64, err error) {
	err = r.Call(ctx, &height, "getblockcount")
	return height, err
}

// Block reads the block at a height.
func (r Bitcoin) Block(ctx context.Context, height int64) (*wire.MsgBlock, error) {
	var hash, text string
	if err := r.Call(ctx, &hash, "getblockhash", height); err != nil {
		return nil, err
	}
	if err := r.Call(ctx, &text, "getblock", hash, 0); err != nil {
		return nil, err
	}
	var block wire.MsgBlock
	return &block, decodeHex("block "+hash, text, block.Deserialize)
}

// Transaction reads a transaction of the mempool, or of any block where the node has an index of them.
func (r Bitcoin) Transaction(ctx context.Context, txid string) (*wire.MsgTx, error) {
	var text string
	if err := r.Call(ctx, &text, "getrawtransaction", txid, 0); err != nil {
		return nil, err
	}
	var tx wire.MsgTx
	return &tx, decodeHex("transaction "+txid, text, tx.Deserialize)
}

// Mempool reads the transactions that wait for a block.
func (r Bitcoin) Mempool(ctx context.Context) ([]*wire.MsgTx, error) {
	var ids []string
	if err := r.Call(ctx, &ids, "getrawmempool"); err != nil {
		return nil, err
	}
	var pending []*wire.MsgTx
	for _, id := range ids {
		tx, err := r.Transaction(ctx, id)
		var refused *Error
		if errors.As(err, &refused) {
			continue // mined or replaced since it was listed
		}
		if err != nil {
			return nil, err
		}
		pending = append(pending, tx)
	}
	return pending, nil
}

func decodeHex(what, text string, decode func(io.Reader) error) error {
	raw, err := hex.DecodeString(text)
	if err == nil {
		err = decode(bytes.NewReader(raw))
	}
	if err != nil {
		return fmt.Errorf("decode %s: %w", what, err)
	}
	return nil
}

// Send broadcasts a transaction.
func (r Bitcoin) Send(ctx context.Context, tx *wire.MsgTx) (chainhash.Hash, error) {
	var raw bytes.Buffer
	if err := tx.Serialize(&raw); err != nil {
		return chainhash.Hash{}, fmt.Errorf("encode transaction: %w", err)
	}
	return tx.TxHash(), r.Call(ctx, nil, "sendrawtransaction", hex.EncodeToString(raw.Bytes()))
}

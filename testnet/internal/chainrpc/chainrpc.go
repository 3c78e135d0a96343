// Package chainrpc is the testnet's JSON-RPC client for its Bitcoin and Solana nodes. It shares no code with the
// adapters, whose work the demos and tests check with it.
package chainrpc

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/btcsuite/btcd/chaincfg/chainhash"
	"github.com/btcsuite/btcd/wire"
)

// maxAnswer leaves room for the largest answer, a Bitcoin block in hex of at most 8 MB.
const maxAnswer = 16 << 20

// Error is a chain node's rejection of a call. Its text differs between btcd and bitcoind.
type Error struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return fmt.Sprintf("%s (%d)", e.Message, e.Code) }

// CallSolana calls a method of the Solana node at endpoint and decodes the answer into result.
func CallSolana(ctx context.Context, endpoint string, result any, method string, params ...any) error {
	err := call(ctx, endpoint, nil, "2.0", result, method, params)
	if rejected, ok := errors.AsType[*Error](err); ok {
		err = errors.New("the Solana node says: " + rejected.Message)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	return nil
}

// call decodes the answer into result, unless that is nil. login may be nil too.
func call(ctx context.Context, endpoint string, login *url.Userinfo, version string, result any, method string, params []any) error {
	body, err := json.Marshal(map[string]any{"jsonrpc": version, "id": 1, "method": method, "params": append([]any{}, params...)})
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if password, ok := login.Password(); ok {
		req.SetBasicAuth(login.Username(), password)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return err
	}
	var answer struct {
		Result json.RawMessage
		Error  *Error
	}
	if err := json.Unmarshal(text, &answer); err != nil {
		return fmt.Errorf("HTTP status %s: %w", resp.Status, err)
	}
	if answer.Error != nil {
		return answer.Error
	}
	if result == nil {
		return nil
	}
	return json.Unmarshal(answer.Result, result)
}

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

// Receipts returns the satoshis that each script has received in the whole chain.
func (r Bitcoin) Receipts(ctx context.Context) (map[string]int64, error) {
	tip, err := r.Height(ctx)
	if err != nil {
		return nil, err
	}
	receipts := map[string]int64{}
	for height := range tip {
		block, err := r.Block(ctx, height+1)
		if err != nil {
			return nil, err
		}
		for _, tx := range block.Transactions {
			for _, out := range tx.TxOut {
				receipts[string(out.PkScript)] += out.Value
			}
		}
	}
	return receipts, nil
}

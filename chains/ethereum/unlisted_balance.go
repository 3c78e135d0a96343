package ethereum

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/big"
	"net/http"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/erc20"
)

const (
	selectorSymbol   = "0x95d89b41"
	selectorDecimals = "0x313ce567"
	// unlistedCallGas bounds the work that a stranger's contract can cause.
	unlistedCallGas = 200_000
	// maxUnlistedAnswer bounds the bytes that are read of one response. Three ordinary answers take about 500, but
	// within unlistedCallGas a contract could return 300,000 for each call.
	maxUnlistedAnswer int64 = 4 << 10
	// maxSymbolBytes is the longest symbol that is read.
	maxSymbolBytes = 32
)

// UnlistedBalance asks any contract for a holder's balance in the latest block, and for its symbol and decimals.
// A contract that rejects a call or gives a malformed or long answer causes no error: that part of the result is empty.
func (c *Chain) UnlistedBalance(ctx context.Context, token, holder string) (out chains.TokenBalance, err error) {
	defer endpoint.Contain(&err)
	word, err := erc20.AddressWord(holder)
	if err != nil {
		return out, err
	}
	var answers [3]hexutil.Bytes
	var batch []rpc.BatchElem
	for i, data := range []string{erc20.BalanceOf + word[2:], selectorSymbol, selectorDecimals} {
		call := map[string]any{"to": token, "data": data, "gas": hexutil.Uint64(unlistedCallGas)}
		batch = append(batch, rpc.BatchElem{Method: "eth_call", Args: []any{call, "latest"}, Result: &answers[i]})
	}
	// The limit is not shared with the follower, whose batches a failure here must not shrink.
	if err := c.rpc.ask(context.WithValue(ctx, answerLimit{}, maxUnlistedAnswer), &lot{most: 3}, batch); err != nil {
		return out, fmt.Errorf("balance of token %s: %w", token, err)
	}
	_, long := errors.AsType[*http.MaxBytesError](batch[0].Error)
	if err := batch[0].Error; err != nil && !long && !reverts(err) {
		return out, fmt.Errorf("balance of token %s: %w", token, transport(err))
	}
	if len(answers[0]) >= 32 {
		out.Units = new(big.Int).SetBytes(answers[0][:32])
	}
	out.Symbol = decodeSymbol(answers[1])
	if d := answers[2]; len(d) >= 32 && len(bytes.TrimLeft(d[:31], "\x00")) == 0 {
		out.Decimals = new(d[31])
	}
	return out, nil
}

// decodeSymbol reads a short ABI string, or the bytes32 that some early tokens return instead.
func decodeSymbol(answer []byte) string {
	if len(answer) == 32 {
		return string(bytes.TrimRight(answer, "\x00"))
	}
	if len(answer) < 64 || new(big.Int).SetBytes(answer[:32]).Cmp(big.NewInt(32)) != 0 {
		return ""
	}
	length, text := new(big.Int).SetBytes(answer[32:64]), answer[64:]
	if length.Cmp(big.NewInt(int64(min(len(text), maxSymbolBytes)))) > 0 {
		return ""
	}
	return string(text[:length.Int64()])
}

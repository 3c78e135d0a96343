package ethereum

import (
	"context"
	"fmt"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/ledger/address"
)

// PaidTo returns the address to which a mined transaction paid the native coin, and the height of its block.
// The address is empty if the chain node knows no such transaction. Transfers made by a contract are not
// detected. Deposits are found from balances, so this call is needed to look one up by its transaction.
func (c *Chain) PaidTo(ctx context.Context, txid string) (to string, height uint64, err error) {
	defer endpoint.Contain(&err)
	var tx *struct {
		To          *common.Address
		Value       hexutil.Big
		BlockNumber *hexutil.Big
	}
	if err := c.rpc.CallContext(ctx, &tx, "eth_getTransactionByHash", txid); err != nil {
		return "", 0, fmt.Errorf("transaction %s: %w", txid, transport(err))
	}
	if tx == nil || tx.To == nil || tx.BlockNumber == nil || tx.Value.ToInt().Sign() == 0 || !tx.BlockNumber.ToInt().IsUint64() {
		return "", 0, nil
	}
	return address.EthereumAddress(*tx.To), tx.BlockNumber.ToInt().Uint64(), nil
}

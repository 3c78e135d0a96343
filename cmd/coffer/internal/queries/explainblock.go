package queries

import (
	"context"
	"fmt"

	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// explainBlock handles a number that is not a liquidation's, and may be the block index of a deposit or
// payout on the Internet Computer. If it is not, explainBlock returns the error of the first attempt.
func explainBlock(ctx context.Context, s *session.Session, c *client.Client, number uint64, account string, first error) error {
	if !client.IsCode(first, "UNKNOWN_LIQUIDATION") {
		return first
	}
	name := fmt.Sprint("block ", number)
	if f, err := c.Search(ctx, name); err != nil || len(f.Finds) == 0 {
		return first
	}
	return explainNamed(ctx, s, c, name, account)
}

// namesTransaction reports whether text is a well-formed Solana signature or block index.
func namesTransaction(text string) bool {
	_, _, block := typed.Block(text)
	return block || typed.IsSolanaSignature(text)
}

package solana

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
)

// mintBytes is the size of a mint of the classic Token program, and mintDecimalsAt is the offset of
// its number of decimals.
const mintBytes, mintDecimalsAt = 82, 44

// checkMints verifies that each listed token is a mint of the classic Token program with the listed
// decimals. The adapter would not see deposits of a Token-2022 mint, whose token accounts have other
// addresses, and the chain rejects a transfer that states the wrong decimals.
func (c *Chain) checkMints(ctx context.Context) error {
	mints := slices.Collect(maps.Keys(c.tokens))
	found, _, err := c.node.accounts(ctx, mints, mintDecimalsAt, 1, c.seen())
	if err != nil {
		return err
	}
	for i, mint := range mints {
		a, token := found[i], c.tokens[mint]
		var fault string
		switch {
		case a == nil:
			fault = "does not exist on this network"
		case a.Owner == solana.Token2022ProgramID.String():
			fault = "belongs to the Token-2022 program, which Coffer does not support"
		case a.Owner != solana.TokenProgramID.String() || a.space() != mintBytes:
			fault = "is not a token mint"
		case a.data()[0] != token.decimals:
			fault = fmt.Sprintf("has %d decimals, but is listed with %d", a.data()[0], token.decimals)
		default:
			continue
		}
		return &chains.AssetError{Asset: token.id, Reason: fmt.Sprintf("the account %s %s", mint, fault)}
	}
	return nil
}

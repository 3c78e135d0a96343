package bitcoin

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"

	"github.com/btcsuite/btcd/chaincfg"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger/address"
)

// checkSignet verifies that the chain node is on the cluster's signet. All signets have the same genesis
// block, so only the challenge distinguishes them (BIP 325).
func (c *Chain) checkSignet(ctx context.Context) error {
	if c.network != address.Signet {
		return nil
	}
	var info struct {
		Challenge string `json:"signet_challenge"`
	}
	if err := c.rpc.call(ctx, &info, "getblockchaininfo"); err != nil {
		return err
	}
	public := hex.EncodeToString(chaincfg.DefaultSignetChallenge)
	want := cmp.Or(c.param.Challenge, public)
	named := func(challenge string) string {
		switch challenge {
		case public:
			return "the public signet"
		case "": // Bitcoin Core before release 29
			return "a signet whose challenge it does not report"
		}
		return fmt.Sprintf("the signet with the challenge %.80s", challenge)
	}
	if _, err := hex.DecodeString(info.Challenge); err != nil {
		return fmt.Errorf("%w: signet challenge %.20q", chains.ErrEndpoint, info.Challenge)
	}
	if info.Challenge == want || info.Challenge == "" && want == public {
		return nil
	}
	return &chains.NetworkError{Is: named(info.Challenge), Want: named(want)}
}

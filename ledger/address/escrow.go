package address

import (
	"crypto/sha256"
	"slices"
	"strconv"
)

// escrowFields returns the lines of Open escrow around those that describe the loan's payout. The collateral is
// always bitcoin, so the request names no pool for it.
func escrowFields(payout ...field) []field {
	bitcoinPool := func(*Command) string { return ChainBTC }
	return slices.Concat(
		[]field{amountField("Collateral", bitcoinPool, false, func(c *Command) *Amount { return &c.Collateral })},
		payout,
		[]field{
			destinationField("Refund to", bitcoinPool, func(c *Command) *CAIP10 { return &c.RefundTo }),
			hexField("Key", func(c *Command) []byte { return c.Key[:] }),
			numberField("Blocks", func(c *Command) *uint64 { return &c.Blocks }),
		},
	)
}

func checkOpenEscrow(c *Command) error {
	if c.Account != EscrowID(c.Cluster, c.Signer, c.Nonce) {
		return malformed("the Account field does not match the Signer, Cluster and Nonce fields")
	}
	return nil
}

// EscrowID returns the ID of the account of the escrow loan that a signer opens with a nonce.
func EscrowID(cluster string, signer CAIP10, nonce uint64) [16]byte {
	h := sha256.Sum256([]byte("coffer/escrow-loan\x00" + cluster + "\x00" + signer.String() + "\x00" + strconv.FormatUint(nonce, 10)))
	return [16]byte(h[:16])
}

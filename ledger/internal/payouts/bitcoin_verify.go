package payouts

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
)

// verifyChange checks that all outputs of a Bitcoin transaction other than its outflows go to an
// address of the vault, and that its fee is within the limit.
func (s *State) verifyChange(b batches.Batch, spends []string, pays, left []batches.Payment) error {
	if _, ok := s.Custody.VaultOf(b); !ok {
		return fmt.Errorf("batch %d has no vault", b.ID)
	}
	for _, p := range left {
		if !s.Custody.IsVault(b.Chain, b.Vault, p.To) {
			return fmt.Errorf("batch %d: the transaction pays %s sats to %s, which is neither a payout nor the vault", b.ID, p.Amount, p.To)
		}
		if s.Custody.RetiredAt(b.Chain, p.To) && !s.Custody.Retired(b.Key) {
			return fmt.Errorf("batch %d: the transaction returns %s sats to the retired vault %s", b.ID, p.Amount, p.To)
		}
	}
	var c fixed.Calc
	in, out := fixed.Int{}, fixed.Int{}
	for _, r := range spends {
		k, _ := s.inputCoin(r)
		in = c.Add(in, fixed.New(k.Sats))
	}
	for _, p := range pays {
		out = c.Add(out, p.Amount)
	}
	fee := c.Sub(in, out)
	chain, _ := s.Chain(b.Chain)
	vsize := batches.BitcoinVSize(len(spends), 0, 34) + uint64(len(pays))*43
	most := fixed.New(vsize*chain.MaxRate/1000 + maxNoChange(b.Chain))
	if c.Err() != nil || most.Less(fee) {
		return fmt.Errorf("batch %d: the fee of %s sats exceeds the limit of %s", b.ID, fee, most)
	}
	return nil
}

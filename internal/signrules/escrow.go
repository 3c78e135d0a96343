package signrules

import (
	"fmt"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// escrowInputs is Inputs for a BatchEscrow. A permit consumes no coin, so only a collection has spends.
func escrowInputs(v *ledger.State, b ledger.Batch, a ledger.Attempt) (inputs []chains.ToSign, spends []string, err error) {
	d, err := v.VerifyEscrow(b.ID, a.K)
	if err != nil {
		return nil, nil, fmt.Errorf("check the escrow against the ledger: %w", err)
	}
	if Collects(a) {
		for _, k := range d.Coins {
			spends = append(spends, k.Outpoint)
		}
	}
	return inputsOf(d), spends, nil
}

// Collects reports whether an attempt signs the collection of an escrow.
func Collects(a ledger.Attempt) bool { return a.Escrow != nil && a.Escrow.TxID != "" }

// Planned returns what the signatures of an attempt must be valid for, in order to verify finished signatures or
// evidence. It makes none of the checks of Inputs, so its result must never be signed. chain may be nil for a
// BatchEscrow.
func Planned(v *ledger.State, chain chains.Chain, b ledger.Batch, a ledger.Attempt) ([]chains.ToSign, error) {
	switch {
	case b.Kind == ledger.BatchEscrow:
		d, err := v.DigestsOfEscrow(b.ID)
		return inputsOf(d), err
	case chain == nil:
		return nil, fmt.Errorf("batch %d: this node does not follow chain %q", b.ID, b.Chain)
	}
	u, err := chain.Build(a)
	return u.Inputs, err
}

func inputsOf(d ledger.EscrowDigests) []chains.ToSign {
	inputs := make([]chains.ToSign, len(d.Digests))
	for i, digest := range d.Digests {
		inputs[i] = chains.ToSign{Digest: digest, Pub: d.Contract.Pub, Path: d.Contract.Path, Sats: d.Coins[i].Sats, Taproot: true}
	}
	return inputs
}

package signrules

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss"
)

// Inputs builds an attempt's transaction from the member's own ledger, decodes the bytes again and
// checks them with VerifySpend. It returns what must be signed, and the coins or nonces that the
// transaction consumes. A member signs nothing that did not come from here. chain may be nil for a
// test signature, and for a BatchEscrow, which VerifyEscrow checks instead.
func Inputs(v *ledger.State, chain chains.Chain, b ledger.Batch, a ledger.Attempt) (inputs []chains.ToSign, spends []string, err error) {
	if b.Kind == ledger.BatchTest {
		return []chains.ToSign{{Digest: b.Digest}}, nil, nil
	}
	if b.Kind == ledger.BatchEscrow {
		return escrowInputs(v, b, a)
	}
	if chain == nil {
		return nil, nil, fmt.Errorf("this node does not follow chain %q", b.Chain)
	}
	u, err := chain.Build(a)
	if err != nil {
		return nil, nil, fmt.Errorf("build the transaction: %w", err)
	}
	spends, pays, err := chain.Reads(u)
	if err != nil {
		return nil, nil, fmt.Errorf("decode the built transaction: %w", err)
	}
	if err := v.VerifySpend(b.ID, a.K, spends, pays); err != nil {
		return nil, nil, fmt.Errorf("check the transaction against the ledger: %w", err)
	}
	return u.Inputs, spends, nil
}

// NeedsECDSA reports whether an attempt may need an ECDSA signature. It is true of every test signature.
func NeedsECDSA(a ledger.Attempt) bool {
	if a.Bitcoin != nil {
		return slices.ContainsFunc(a.Bitcoin.Inputs, func(in ledger.BitcoinIn) bool { return !in.Taproot })
	}
	return a.Numbered == nil && a.Escrow == nil
}

// KeyID returns the name by which package tss knows a key of the ledger.
func KeyID(id string) tss.KeyID {
	if ledger.CurveOf(id) == ledger.CurveEd25519 {
		return tss.KeyID{ID: id, Curve: tss.Ed25519}
	}
	return tss.KeyID{ID: id, Curve: tss.Secp256k1}
}

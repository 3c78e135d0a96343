package api

import (
	"context"
	"math/big"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// EVMReader is an optional interface of a Backend that reads any listed EVM network through the node's endpoints.
type EVMReader interface {
	// PaidToOn is Backend.PaidTo for any EVM network.
	PaidToOn(ctx context.Context, chain, txid string) (to string, height uint64, err error)
	// UnlistedBalance asks a token's contract for a holder's balance.
	UnlistedBalance(ctx context.Context, chain, token, holder string) (ReportedBalance, error)
}

// ReportedBalance is what the contract of an unlisted token reports about one holder. None of it can be trusted.
type ReportedBalance struct {
	Units    *big.Int // nil if the contract reports no balance
	Symbol   string   // any bytes
	Decimals *uint8   // nil if the contract reports none
}

// paidTo returns the recipient and block height of a transaction that paid the native coin of an EVM network.
func (s *server) paidTo(ctx context.Context, chain, txid string) (to string, height uint64, err error) {
	switch {
	case chain == ledger.Ethereum:
		return s.b.PaidTo(ctx, txid)
	case s.evm == nil:
		return "", 0, nil
	}
	err = s.askEndpoint(ctx, func(ctx context.Context) (err error) {
		to, height, err = s.evm.PaidToOn(ctx, chain, txid)
		return err
	})
	return to, height, err
}

// walletAddress reads the address of a wallet that signs. An account's ID depends on its wallet's chain ID, so an
// address without a chain keeps the meaning that it had before any further EVM network was listed.
func (v view) walletAddress(text string) (address.CAIP10, error) {
	fixed := slices.Clone(v.Wallets)
	for _, c := range v.Chains {
		if !address.IsFurtherNetwork(c.Name) {
			fixed = append(fixed, c.CAIP2)
		}
	}
	if a, err := typed.Address(text, fixed...); err == nil && len(fixed) > 0 {
		return a, nil
	}
	_, signing := v.chainIDs()
	return typed.Address(text, signing...)
}

// onEveryNetwork returns an ID as it is, followed by its form on each further EVM network if it can have one.
func (v view) onEveryNetwork(id string) []string {
	ids := []string{id}
	for _, c := range v.Chains {
		on := address.OnNetwork(c.Name, id)
		if chain, _ := address.CutNetwork(on); on != id && chain == c.Name {
			ids = append(ids, on)
		}
	}
	return ids
}

// networkName names a listed chain in a sentence for operators.
func networkName(c ledger.ChainParam) string {
	if address.IsFurtherNetwork(c.Name) {
		return address.NetworkTitle(c.Name, c.CAIP2)
	}
	return address.NetworkName(c.CAIP2)
}

// outageWaiting is the wait of everything that needs a transaction on a network that has stalled.
func (v view) outageWaiting(chain string) (client.Waiting, bool) {
	if !v.Stalled(chain) {
		return client.Waiting{}, false
	}
	c, _ := v.Chain(chain)
	tip, _ := v.Tips.Get(chain)
	return client.Waiting{
		What: "network outage", Have: networkName(c) + " has stopped finalizing blocks", Need: "a new finalized block", Since: atOrNil(tip.Millis),
	}, true
}

package api

import (
	"context"
	"encoding/hex"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// The ID of a simple loan follows from its signer and nonce, and clients use the lowest free
// nonce. The ledger prunes finished loans, so the nonces in use have gaps.
const (
	// maxLoanGap is the number of consecutive unused nonces that ends the search.
	maxLoanGap = 1024
	// maxLoanNonce bounds the hashes and lookups of one search to a few milliseconds.
	maxLoanNonce = 8192
)

type walletInput struct {
	ReadInput
	Wallet string `path:"wallet" maxLength:"512" doc:"The wallet's address, in CAIP-10 form."`
}

func (s *server) wallet(_ context.Context, v view, in *walletInput) (*client.WalletAccounts, error) {
	_, signing := v.chainIDs()
	wallet, err := typed.Address(in.Wallet, signing...)
	if err != nil {
		return nil, s.problem(ledger.Malformed, "wallet: "+err.Error())
	}
	return &client.WalletAccounts{
		Wallet:   wallet.String(),
		Accounts: append([]string{}, v.accountsOf(wallet)...),
		Loans:    append([]string{}, v.loansOf(wallet)...),
	}, nil
}

// loansOf returns the accounts of the simple loans that a wallet signed, in the order of their
// nonces. It includes accounts that received coins after their loan was pruned.
func (v view) loansOf(wallet address.CAIP10) (ids []ledger.AccountID) {
	cluster := v.ClusterName()
	for nonce, gap := uint64(0), 0; nonce < maxLoanNonce && gap < maxLoanGap; nonce++ {
		raw := address.LoanID(cluster, wallet, nonce)
		id := hex.EncodeToString(raw[:])
		gap++
		if _, ok := v.account(id); ok {
			ids, gap = append(ids, id), 0
		}
	}
	return ids
}

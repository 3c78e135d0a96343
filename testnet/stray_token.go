package testnet

import (
	"context"
	_ "embed"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"
)

//go:embed token/TestToken.bin
var testTokenHex string

// StrayDecimals are those of the tokens that SendStrayToken deploys.
const StrayDecimals = 18

// testTokenCode returns the code that deploys a TestToken. The symbol must have at most 32 bytes.
func testTokenCode(symbol string, decimals byte) []byte {
	word := func(n byte) []byte { return common.LeftPadBytes([]byte{n}, 32) }
	return slices.Concat(common.FromHex(strings.TrimSpace(testTokenHex)), word(64), word(decimals), word(byte(len(symbol))), common.RightPadBytes([]byte(symbol), 32))
}

// Deploy creates a contract from the faucet's address. The code includes the constructor's arguments.
func (e *Ethereum) Deploy(ctx context.Context, code []byte) (common.Address, error) {
	hash, err := e.transact(ctx, nil, new(big.Int), tokenDeployGas, code)
	if err != nil {
		return common.Address{}, fmt.Errorf("deploy a contract: %w", err)
	}
	tx, _, err := e.client.TransactionByHash(ctx, hash)
	if err != nil {
		return common.Address{}, fmt.Errorf("read the deployment %s: %w", hash, err)
	}
	return crypto.CreateAddress(e.faucet, tx.Nonce()), nil
}

// SendStrayToken deploys a new token with the symbol STRAY, which no cluster lists, and mints units of it to an address.
func (e *Ethereum) SendStrayToken(ctx context.Context, to common.Address, units *big.Int) (token common.Address, err error) {
	if token, err = e.Deploy(ctx, testTokenCode("STRAY", StrayDecimals)); err == nil {
		_, err = e.Mint(ctx, token, to, units)
	}
	return token, err
}

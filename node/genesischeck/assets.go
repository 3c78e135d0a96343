package genesischeck

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

const (
	icpMainnet  = address.NamespaceICP + ":mainnet"
	icpLedger   = "ryjl3-tyaaa-aaaaa-aaaba-cai"
	icpFee      = 10_000 // Of the ICP ledger on the main network, in base units.
	transferGas = 21_000 // The least that an Ethereum transaction uses.
)

// nativeDecimals holds the decimals of each chain's own coin, which is named like the chain.
var nativeDecimals = map[string]uint8{ledger.Bitcoin: 8, ledger.Litecoin: 8, ledger.Ethereum: 18, ledger.Solana: 9, ledger.ICP: 8}

// stablecoinDecimals are the same on every public network that Coffer supports.
var stablecoinDecimals = map[string]uint8{"USDC": 6, "USDT": 6}

// issuedTokens are the contracts that Circle and Tether publish, by network name and symbol.
var issuedTokens = map[string]map[string]string{
	"ethereum":      {"USDC": "0xA0b86991c6218b36c1d19D4a2e9Eb0cE3606eB48", "USDT": "0xdAC17F958D2ee523a2206206994597C13D831ec7"},
	"solana":        {"USDC": "EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v"},
	"solana-devnet": {"USDC": "4zMMC9srt5Ri5X14GAgXhaHii3GnPAEERYPJgZJDncDU"},
}

// IssuedToken returns the issuer's own contract for a symbol on a network of [address.Networks] or
// [address.Rollups], or an empty string if none is known.
func IssuedToken(network, symbol string) string { return issuedOn(network)[symbol] }

func issuedOn(network string) map[string]string {
	if r, ok := address.RollupNamed(network); ok {
		return map[string]string{"USDC": r.USDC}
	}
	return issuedTokens[network]
}

func checkAsset(a ledger.AssetParam, c ledger.ChainParam) error {
	name, _, _ := strings.Cut(a.ID, ".")
	named := strings.ToUpper(name)
	switch {
	case a.Stable && nativeDecimals[strings.ToLower(a.PriceSymbol())] > 0:
		return fmt.Errorf("it is marked Stable, so one %s would count as at most 1 USD of collateral", a.Symbol)
	case a.PricedAs != "" && named != a.PricedAs && (nativeDecimals[name] > 0 || stablecoinDecimals[named] > 0):
		return fmt.Errorf("its PricedAs is %s, so it would be valued at the price of %[1]s instead of %s", a.PricedAs, named)
	case named != a.PriceSymbol() && (nativeDecimals[name] > 0 || stablecoinDecimals[named] > 0):
		return fmt.Errorf("its Symbol is %s, so it would be valued at the price of %[1]s instead of %s", a.Symbol, named)
	case ledger.IsEVM(a.Chain) && (a.Gas < transferGas || a.Token != "" && a.Gas == transferGas):
		return fmt.Errorf("its Gas is %d, but a transfer of ether uses %d, and a transfer of a token uses more", a.Gas, transferGas)
	case a.Token == "" && address.IsFurtherNetwork(a.Chain):
		return checkNetworkCoin(a, c)
	case address.IsFurtherNetwork(a.Chain) && !address.NamesNetwork(a.ID, a.Chain):
		return fmt.Errorf("its ID must end with .%s, because clients verify its network by that name", a.Chain)
	case a.Token == "":
		return cmp.Or(checkNative(a), checkICPFee(a, c))
	}
	return cmp.Or(checkToken(a), checkStablecoin(a, c))
}

func checkNative(a ledger.AssetParam) error {
	symbol, decimals := strings.ToUpper(a.Chain), nativeDecimals[a.Chain]
	if a.ID != a.Chain || a.Symbol != symbol || a.Decimals != decimals {
		return fmt.Errorf("an asset without a Token is the chain's native coin, which must have ID = '%s', Symbol = '%s' and Decimals = %d", a.Chain, symbol, decimals)
	}
	return nil
}

// checkICPFee protects fee quotes, which are based on Gas. A payout whose maximum fee is below the
// ledger's real fee is never sent.
func checkICPFee(a ledger.AssetParam, c ledger.ChainParam) error {
	if a.Chain == ledger.ICP && isMain(c) && a.Gas < icpFee {
		return fmt.Errorf("its Gas is %d, but the ICP ledger's transfer fee is %d base units, so fee quotes would be too low", a.Gas, icpFee)
	}
	return nil
}

func checkToken(a ledger.AssetParam) error {
	switch {
	case ledger.IsUTXO(a.Chain):
		return fmt.Errorf("there are no tokens on %s: remove Token", address.UTXOOf(a.Chain).Title)
	case nativeDecimals[a.ID] > 0:
		return errors.New("this ID is reserved for a native coin, which has no Token")
	case a.Decimals == 0:
		return errors.New("its Decimals are missing or 0, so each base unit would be valued as a whole token")
	case a.Chain != ledger.ICP:
		return nil
	case a.Token == icpLedger:
		return errors.New("its Token is the ledger of ICP itself, which is listed without a Token")
	case !strings.HasSuffix(a.Token, "-cai"):
		return errors.New("its Token must be the ID of a ledger canister, which ends in -cai")
	}
	return nil
}

// checkStablecoin compares a token with what its issuer publishes. Test networks may use any
// contract in place of the issuer's.
func checkStablecoin(a ledger.AssetParam, c ledger.ChainParam) error {
	network, public := publicNetwork(c)
	if !public {
		return nil
	}
	if decimals, known := stablecoinDecimals[a.Symbol]; known && a.Decimals != decimals {
		return fmt.Errorf("it has %d decimals, but %s has %d", a.Decimals, a.Symbol, decimals)
	}
	for symbol, token := range issuedOn(network.Name) {
		if token == a.Token && symbol != a.Symbol {
			return fmt.Errorf("its Token is the contract of %s, but its Symbol is %s", symbol, a.Symbol)
		}
	}
	if token := IssuedToken(network.Name, a.Symbol); token != "" && token != a.Token && !network.Test {
		return fmt.Errorf("its Token is not the contract of %s on %s, which is %s", a.Symbol, network.Name, token)
	}
	return nil
}

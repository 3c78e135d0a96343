package genesischeck

import (
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// developmentChains are the IDs that local EVM nodes use by default, and those of coffer testnet.
var developmentChains = []string{"eip155:1337", "eip155:1338", "eip155:1339", "eip155:31337"}

// isUnknown reports whether c is a further EVM network that may be either a main network or a test network.
// A network that has a test network's ID or name is taken for one, and so is one that has the name of a known
// rollup without its ID.
func isUnknown(c ledger.ChainParam) bool {
	_, public := publicNetwork(c)
	_, imitates := address.RollupNamed(c.Name)
	testName := slices.ContainsFunc([]string{"test", "devnet", "sepolia", "hoodi"}, func(word string) bool { return strings.Contains(c.Name, word) })
	return address.IsFurtherNetwork(c.Name) && !public && !imitates && !testName && !slices.Contains(developmentChains, c.CAIP2)
}

// checkNetwork compares an EVM chain with what is known about its ID and its name.
func checkNetwork(c ledger.ChainParam) error {
	byID, known := address.RollupNamed(c.CAIP2)
	byName, named := address.RollupNamed(c.Name)
	network, public := publicNetwork(c)
	switch {
	case known && c.Kind != byID.Kind:
		return fmt.Errorf("%s is %s, which must be listed as a further network with Kind = '%s', for example with Name = '%s'", c.CAIP2, byID.Title, byID.Kind, byID.Chain)
	case known && named && byName.Chain != byID.Chain:
		return fmt.Errorf("%s is %s, so this name would mislead users: use Name = '%s'", c.CAIP2, byID.Title, byID.Chain)
	case !known && public && address.IsFurtherNetwork(c.Name):
		return fmt.Errorf("%s is %s, which must be listed with Name = 'eth' and without a Kind", c.CAIP2, network.Name)
	}
	return nil
}

// checkWalletChain requires Ethereum's ID in a genesis that has further EVM networks. An account's ID depends on the
// chain ID with which its wallet signs. Clients would otherwise choose a further network's, and change to Ethereum's
// once a vote lists it.
func checkWalletChain(g ledger.Genesis) error {
	_, listed := g.Listing().Chain(ledger.Ethereum)
	if listed || !slices.ContainsFunc(g.Chains, func(c ledger.ChainParam) bool { return address.IsFurtherNetwork(c.Name) }) {
		return nil
	}
	const mainnet, sepolia, hoodi = "eip155:1", "eip155:11155111", "eip155:560048"
	allowed := []string{mainnet, sepolia, hoodi}
	switch {
	case slices.ContainsFunc(g.Chains, isMain):
		allowed = []string{mainnet}
	case slices.ContainsFunc(g.Chains, func(c ledger.ChainParam) bool { _, public := publicNetwork(c); return public }):
		allowed = []string{sepolia, hoodi}
	}
	first := slices.IndexFunc(g.Wallets, func(id string) bool { return strings.HasPrefix(id, address.NamespaceEthereum+":") })
	if first < 0 || !slices.Contains(allowed, g.Wallets[first]) {
		return fmt.Errorf("a further EVM network is listed without Ethereum, so the first EVM chain in Wallets must be '%s': otherwise, wallets would get other accounts when a vote lists Ethereum", allowed[0])
	}
	return nil
}

// checkNetworkCoin checks the native coin of a further EVM network.
func checkNetworkCoin(a ledger.AssetParam, c ledger.ChainParam) error {
	symbol := a.Symbol
	if _, known := address.RollupNamed(c.CAIP2); known {
		symbol = "ETH"
	}
	if id := strings.ToLower(symbol) + "." + a.Chain; a.ID != id || a.Symbol != symbol || a.Decimals != 18 {
		return fmt.Errorf("an asset without a Token is the network's native coin, which must have ID = '%s', Symbol = '%s' and Decimals = 18", id, symbol)
	}
	return nil
}

// highBridgedCapUSD is the supply cap above which an asset with PricedAs gets a warning, and so does LTC. It is half
// of the caps that the model genesis gives to stablecoins on Ethereum.
const highBridgedCapUSD = 100_000

// roughPrices are in USD. They only have to show the order of magnitude of a cap.
var roughPrices = map[string]int64{"BTC": 50_000, "ETH": 3_000, "SOL": 150, "ICP": 5, "LTC": 100}

// Warnings returns the risks in the chains, assets and pools of g that are not certainly mistakes. g may hold only
// the entries that a vote would add.
func Warnings(g ledger.Genesis) (warnings []string) {
	for _, c := range g.Chains {
		if !isUnknown(c) {
			continue
		}
		text := fmt.Sprintf("chain %s: this release does not know %s. Check that it is a main network if the others are, and a test network otherwise", c.Name, c.CAIP2)
		if !c.NoReturns {
			text += ". If its native coin has an ERC-20 interface, it needs NoReturns"
		}
		warnings = append(warnings, text)
	}
	for _, p := range g.Pools {
		if a, _ := g.Listing().Asset(p.Asset); a.PricedAs != "" && hasHighCap(a, p) {
			warnings = append(warnings, fmt.Sprintf("asset %s keeps the price of %s even if its bridge or issuer fails, and worthless tokens could then be used to borrow real ones. "+
				"Keep its SupplyCap below a value of 100,000 USD", a.ID, a.PricedAs))
		} else if a.Chain == ledger.Litecoin && hasHighCap(a, p) {
			warnings = append(warnings, "asset ltc: a bug in Litecoin's extension block (MWEB) has created coins before, and such coins could borrow from every pool. "+
				"Start with a SupplyCap near a value of 50,000 USD")
		}
	}
	return append(warnings, escrowWarnings(g)...)
}

// hasHighCap reports whether a pool's supply cap is missing or high. Without a rough price, a coin counts as 1 USD.
func hasHighCap(a ledger.AssetParam, p ledger.PoolParam) bool {
	value := new(big.Int).SetBytes(p.SupplyCap.Bytes())
	value.Mul(value, big.NewInt(max(roughPrices[a.PriceSymbol()], 1)))
	limit := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(a.Decimals)), nil)
	return p.SupplyCap.IsZero() || value.Cmp(limit.Mul(limit, big.NewInt(highBridgedCapUSD))) > 0
}

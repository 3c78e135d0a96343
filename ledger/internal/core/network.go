package core

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
)

// IsEVM reports whether a listed chain is Ethereum or a further EVM network.
func IsEVM(chain string) bool { return address.IsEVM(chain) }

// IsRollup reports whether a chain is an OP Stack or Arbitrum network.
func (c ChainParam) IsRollup() bool { return c.Kind == address.KindOP || c.Kind == address.KindNitro }

// defaultOutageSeconds is twice the time that a rollup's blocks usually take to become final.
const defaultOutageSeconds = 3_600

// OutageMillis returns how long the finalized height of a further EVM network may stand still before the
// ledger assumes an outage.
func (c ChainParam) OutageMillis() uint64 {
	if c.OutageSeconds == 0 {
		return defaultOutageSeconds * 1000
	}
	return c.OutageSeconds * 1000
}

// OfNetworks reports whether a chain has a parameter that came with EVMNetworks.
func (c ChainParam) OfNetworks() bool { return c.Kind != "" || c.OutageSeconds != 0 || c.NoReturns }

// validateNetwork checks the parameters of a chain for which OfNetworks holds.
func (c ChainParam) validateNetwork(v uint64) error {
	reference, _ := strings.CutPrefix(c.CAIP2, address.NamespaceEthereum+":")
	id, _ := strconv.ParseUint(reference, 10, 63)
	switch {
	case v < EVMNetworks.Since():
		return fmt.Errorf("further EVM networks need protocol version %d, but the version is %d", EVMNetworks.Since(), v)
	case !slices.Contains([]string{address.KindEVM, address.KindOP, address.KindNitro}, c.Kind):
		return fmt.Errorf("the kind is %.40q, but a further EVM network must have the kind evm, op or nitro", c.Kind)
	case id == 0 || c.CAIP2 != address.NamespaceEthereum+":"+strconv.FormatUint(id, 10):
		return fmt.Errorf("%.60q is not the CAIP-2 id of an EVM network, such as eip155:8453", c.CAIP2)
	case c.Final != 0 || c.BlockSubsidy != 0 || c.RootKey != "":
		return errors.New("an EVM network reports its own finality, and has no Final, BlockSubsidy or RootKey")
	case c.OutageSeconds > maxPeriod:
		return fmt.Errorf("OutageSeconds is %d, but must be at most %d", c.OutageSeconds, maxPeriod)
	}
	return address.CheckNetworkName(c.Name)
}

// PriceSymbol returns the symbol under which an asset's price is fetched.
func (a AssetParam) PriceSymbol() string {
	if a.PricedAs != "" {
		return a.PricedAs
	}
	return a.Symbol
}

// validatePricedAs checks the symbol that replaces an asset's own in requests for its price.
func (a AssetParam) validatePricedAs(v uint64) error {
	switch {
	case a.PricedAs == "":
	case v < EVMNetworks.Since():
		return fmt.Errorf("asset %s: PricedAs needs protocol version %d, but the version is %d", a.ID, EVMNetworks.Since(), v)
	case len(a.PricedAs) > 12 || strings.Trim(a.PricedAs, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789") != "":
		return fmt.Errorf("asset %s: PricedAs is %.40q, but must be a symbol of at most 12 capital letters and digits", a.ID, a.PricedAs)
	}
	return nil
}

// OfNetworks reports whether a listing proposal has a parameter that came with EVMNetworks.
func (a Addition) OfNetworks() bool {
	return a.Chain != nil && a.Chain.OfNetworks() || a.Asset != nil && a.Asset.PricedAs != ""
}

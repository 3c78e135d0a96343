package genesischeck

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/internal/units"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

const (
	// icpMainKeyHash begins the SHA-256 of the Internet Computer's root key. Wallets also use it as
	// the network's CAIP-2 reference.
	icpMainKeyHash  = "737ba355e855bd4b61279056603e0550"
	icpRootKeyBytes = 133 // A BLS12-381 public key in DER.
)

// solanaID matches the first 32 characters of a genesis hash.
var solanaID = regexp.MustCompile(`^solana:[1-9A-HJ-NP-Za-km-z]{32}$`)

// leastLitecoinRate is the usual fee rate on Litecoin, in litoshis per 1,000 vbytes.
const leastLitecoinRate = 10_000

// leastMaxRate holds rates at which a public network confirms nothing. A MaxRate below them was
// written in the wrong unit.
var leastMaxRate = map[string]uint64{ledger.Bitcoin: 1_000, ledger.Litecoin: leastLitecoinRate, ledger.Ethereum: 1_000_000}

// publicNetwork returns the public network that c follows, if it follows one.
func publicNetwork(c ledger.ChainParam) (address.Network, bool) {
	id := c.CAIP2
	if c.Name == ledger.ICP { // The root key identifies this network, whatever its ID is.
		key, _ := hex.DecodeString(c.RootKey) // checkAsVotes has checked the spelling.
		if hash := sha256.Sum256(key); len(key) > 0 && !strings.HasPrefix(hex.EncodeToString(hash[:]), icpMainKeyHash) {
			return address.Network{}, false
		}
		id = icpMainnet
	}
	all := address.Networks()
	for _, r := range address.Rollups() {
		all = append(all, r.Network)
	}
	i := slices.IndexFunc(all, func(n address.Network) bool { return n.CAIP2 == id })
	if i < 0 || c.Challenge != "" {
		return address.Network{}, false
	}
	return all[i], true
}

func isMain(c ledger.ChainParam) bool {
	network, public := publicNetwork(c)
	return public && !network.Test
}

// checkNetworkMix rejects a main network beside any network whose coins may be worthless. It cannot judge a
// further EVM network that this release does not know, which gets a warning instead.
func checkNetworkMix(chains []ledger.ChainParam) error {
	main := slices.IndexFunc(chains, isMain)
	other := slices.IndexFunc(chains, func(c ledger.ChainParam) bool { return !isMain(c) && !isUnknown(c) })
	if main < 0 || other < 0 {
		return nil
	}
	return fmt.Errorf("chain %s is on its main network, but chain %s is on %s: worthless test coins could be used to borrow real ones",
		chains[main].Name, chains[other].Name, address.NetworkName(chains[other].CAIP2))
}

func checkChain(c ledger.ChainParam, listing ledger.Listing) error {
	if err := checkNetwork(c); err != nil {
		return err
	}
	_, public := publicNetwork(c)
	public = public || isUnknown(c)
	_, hasNative := listing.Native(c.Name)
	hasAssets := slices.ContainsFunc(listing.Assets, func(a ledger.AssetParam) bool { return a.Chain == c.Name })
	rate := units.Of("MaxRate", c.Name, listing)
	switch least := leastMaxRate[address.FamilyOf(c.Name).Name]; {
	case c.Name == ledger.Solana && !solanaID.MatchString(c.CAIP2):
		return errors.New("CAIP2 must be solana: followed by the first 32 characters of the network's genesis hash")
	case c.Name == ledger.ICP && c.RootKey != "" && len(c.RootKey) != 2*icpRootKeyBytes:
		return fmt.Errorf("RootKey must be a public key in DER, which has %d hex digits", 2*icpRootKeyBytes)
	case c.Name == ledger.ICP && public != (c.CAIP2 == icpMainnet || c.CAIP2 == address.NamespaceICP+":"+icpMainKeyHash):
		return fmt.Errorf("the main network has CAIP2 = '%s' and needs no RootKey, and any other network needs its own CAIP2 and RootKey", icpMainnet)
	case c.Name != ledger.Solana && c.MinTip > c.MaxRate: // On Solana, MinTip is a rent, which MaxRate does not limit.
		return fmt.Errorf("MinTip is %s, but must not exceed MaxRate, which is %s", rate.ShowUint(c.MinTip), rate.ShowUint(c.MaxRate))
	case ledger.IsEVM(c.Name) && 2*c.MinRate+c.MinTip > c.MaxRate:
		return fmt.Errorf("twice MinRate plus MinTip is %s, which exceeds MaxRate, so no payout could ever be planned", rate.ShowUint(2*c.MinRate+c.MinTip))
	case public && c.MaxRate < least:
		return fmt.Errorf("MaxRate is %s, which is too low for any payout to confirm: write at least '%s'", rate.ShowUint(c.MaxRate), rate.ShowUint(least))
	case public && c.Name == ledger.Litecoin && c.MinRate < leastLitecoinRate:
		return fmt.Errorf("MinRate is %s, but must be at least %s: few Litecoin nodes relay a fee bump, so a cheaper payout could stay unconfirmed", rate.ShowUint(c.MinRate), rate.ShowUint(leastLitecoinRate))
	case public && c.Start == 0 && c.Name != ledger.Solana: // The Solana adapter reads accounts instead of blocks.
		return errors.New("the first block (Start) is missing or 0, so every node would read the chain's entire history: set it to the current height")
	case hasAssets && !hasNative && address.FamilyOf(c.Name).Float:
		return errors.New("its native coin must be listed as an asset, because the network fees of its tokens are paid in it")
	}
	return nil
}

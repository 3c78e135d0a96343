// Package genesischeck finds mistakes in the genesis of a new cluster. Most of a genesis is
// permanent, so a mistake can be corrected only by founding another cluster. It finds the same
// mistakes in the chains and assets that a vote would add, because no vote can remove those.
//
// These checks are stricter than [ledger.Genesis.Validate], which must keep accepting every genesis
// that a release has accepted. Never apply them to the genesis of an existing cluster.
package genesischeck

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// maxClockLead allows for a wrong time zone on the machine that wrote the genesis.
const maxClockLead = 24 * time.Hour

// Check returns the mistakes in g, joined into one error.
func Check(g ledger.Genesis, now time.Time) error {
	if err := g.Validate(); err != nil {
		return err
	}
	var errs []error
	if (&address.Grammar{Brand: g.Brand}).Validate() != nil {
		errs = append(errs, errors.New("the Brand must be printable ASCII, must not begin with 0x, and must not begin or end with a space"))
	}
	if g.Millis > uint64(now.Add(maxClockLead).UnixMilli()) {
		errs = append(errs, fmt.Errorf("the start time (Millis) is in the future, and the ledger's clock would stand still until then: the current time is %d", now.UnixMilli()))
	}
	errs = append(errs, checkMembers(g.Epoch.Members))
	// The remaining checks rely on valid network IDs and tokens.
	if err := checkAsVotes(g); err != nil {
		return errors.Join(append(errs, err)...)
	}
	errs = append(errs, checkNetworkMix(g.Chains))
	for _, c := range g.Chains {
		if err := cmp.Or(checkChain(c, g.Listing()), checkSolanaRent(c, g.Version)); err != nil {
			errs = append(errs, fmt.Errorf("chain %s: %w", c.Name, err))
		}
	}
	for _, a := range g.Assets {
		c, _ := g.Listing().Chain(a.Chain)
		if err := checkAsset(a, c); err != nil {
			errs = append(errs, fmt.Errorf("asset %s: %w", a.ID, err))
		}
	}
	return errors.Join(errs...)
}

// checkAsVotes checks each chain and asset as if the members proposed to add it to an empty cluster.
func checkAsVotes(g ledger.Genesis) error {
	empty, err := ledger.NewState(ledger.Genesis{Version: ledger.NewestRules, Name: g.Name, Brand: g.Brand, Epoch: g.Epoch, Params: g.Params})
	if err != nil {
		return err
	}
	var errs []error
	for _, c := range g.Chains {
		errs = append(errs, empty.MayAdd(ledger.Addition{Chain: &c}))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	for i, a := range g.Assets {
		// Validate has checked the real pools, and an asset of a genesis need not have one.
		one := fixed.New(1)
		pool := ledger.PoolParam{Asset: a.ID, Opt: 5_000, Bonus: 10_000, MinSupply: one, MinBorrow: one, MinWithdraw: one}
		earlier := ledger.Listing{Chains: g.Chains, Assets: g.Assets[:i]}
		if err := earlier.MayAddAsset(a, pool); err != nil {
			errs = append(errs, fmt.Errorf("asset %s: %w%s", a.ID, err, assetHint(a, earlier)))
		}
	}
	return errors.Join(errs...)
}

// assetHint explains the two most common reasons for which a vote would reject an asset.
func assetHint(a ledger.AssetParam, earlier ledger.Listing) string {
	if _, taken := earlier.Native(a.Chain); taken && a.Token == "" {
		return " (an asset without a Token is the chain's native coin)"
	}
	grammar := address.Grammar{Brand: "x", Chains: []string{"eip155:1"}, Pools: map[string]address.Asset{a.ID: {Symbol: a.Symbol, Chain: "eip155:1"}}}
	if grammar.Validate() != nil {
		return " (write the ID in lowercase, as in usdt.eth, and the Symbol in uppercase, as in USDT)"
	}
	return ""
}

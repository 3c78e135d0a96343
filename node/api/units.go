package api

import (
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/internal/units"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

func (v view) listing() ledger.Listing { return ledger.Listing{Chains: v.Chains, Assets: v.Assets} }

// lists reports whether a name is exactly that of an asset or a chain.
func (v view) lists(name string) bool {
	_, isAsset := v.Asset(name)
	_, isChain := v.Chain(name)
	return isAsset || isChain
}

// unitOf returns the unit of a parameter.
func (v view) unitOf(c ledger.Change) units.Unit { return units.Of(c.Name, c.Pool, v.listing()) }

// amountUnit returns the unit of the amount that a proposal moves or books.
func (v view) amountUnit(p client.Proposal) units.Unit {
	switch {
	case p.Asset != "":
		asset, _ := v.Asset(p.Asset)
		return units.Coin(asset)
	case p.Address != "":
		native, _ := v.FloatAsset(p.Address)
		return units.Coin(native)
	case p.Coin != "":
		native, _ := v.Native(address.ChainOfOutpoint(p.Coin))
		return units.Coin(native)
	}
	return units.Bitcoin
}

// readValues replaces the values that were typed with a unit by the ledger's spelling.
func (v view) readValues(changes []ledger.Change) (err error) {
	for i, c := range changes {
		if c.Pool != "" && !v.lists(c.Pool) {
			continue // The ledger reports the unknown name.
		}
		if owner := parameterOwner(c.Name); c.Pool == "" && owner != "" {
			return fmt.Errorf("%s is a parameter of a %s, so it needs the %[2]s's name: pass --%[2]s, or set the field pool in the API", c.Name, owner)
		}
		if changes[i].Value, err = v.unitOf(c).Read(c.Value); err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}
	}
	return nil
}

// parameterOwner returns "pool" or "chain" if a parameter belongs to one, and otherwise "".
func parameterOwner(name string) string {
	for _, p := range new(ledger.PoolParam).Settings() {
		if p.Name == name {
			return "pool"
		}
	}
	if (ledger.Change{Pool: ledger.Ethereum, Name: name}).OfChain() {
		return "chain"
	}
	return ""
}

// whyNot is the ledger's explanation of an invalid proposal, in the units that people type.
func (v view) whyNot(p ledger.Proposal) string { return units.Reword(v.WhyNot(p), v.listing()) }

// assetID returns the ID of the asset that a typed name means in any case, or else the name itself. An exact match
// comes first, because early releases accepted IDs with uppercase letters.
func (v view) assetID(name string) string {
	if !v.lists(name) {
		for _, a := range v.Assets {
			if strings.EqualFold(a.ID, typed.Clean(name)) {
				return a.ID
			}
		}
	}
	return name
}

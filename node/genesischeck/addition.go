package genesischeck

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// CheckAddition returns a mistake in the chain or asset that a vote would add to s. It guides the
// vote of one member. The ledger must not apply it, because it has to replay earlier votes.
func CheckAddition(s *ledger.State, a ledger.Addition) error {
	if a.Chain != nil {
		return checkAddedChain(s.Chains, *a.Chain, s.Version)
	}
	for _, c := range possibleChains(s, a.Asset.Chain) {
		if err := checkAsset(*a.Asset, c); err != nil {
			return fmt.Errorf("asset %s: %w", a.Asset.ID, err)
		}
	}
	return nil
}

func checkAddedChain(listed []ledger.ChainParam, c ledger.ChainParam, version uint64) error {
	if slices.ContainsFunc(listed, func(old ledger.ChainParam) bool { return old.Name == c.Name }) {
		return nil // A vote for Taproot addresses has to repeat the listed values, whatever they are.
	}
	if err := cmp.Or(checkChain(c, ledger.Listing{}), checkSolanaRent(c, version)); err != nil {
		return fmt.Errorf("chain %s: %w", c.Name, err)
	}
	if checkNetworkMix(listed) != nil {
		return nil // An earlier release allowed this cluster to have both kinds of network.
	}
	return checkNetworkMix(append(slices.Clip(listed), c))
}

// possibleChains returns the listed chain with this name, or else the proposals for it. Without
// either, it returns a chain of which only the name is known.
func possibleChains(s *ledger.State, name string) []ledger.ChainParam {
	if c, ok := s.Chain(name); ok {
		return []ledger.ChainParam{c}
	}
	var proposed []ledger.ChainParam
	for _, b := range s.Ballots.All() {
		if add := b.Proposal.Add; add != nil && add.Chain != nil && add.Chain.Name == name {
			proposed = append(proposed, *add.Chain)
		}
	}
	if proposed == nil {
		return []ledger.ChainParam{{Name: name}}
	}
	return proposed
}

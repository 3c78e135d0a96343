// Package genesischeck finds mistakes in the genesis of a new cluster. Most of a genesis is
// permanent, so a mistake can be corrected only by founding another cluster. It finds the same
// mistakes in the chains and assets that a vote would add, because no vote can remove those.
//
// These checks are stricter than [ledger.Genesis.Validate], which must keep accepting every genesis
// that a release has accepted. Never apply them to the genesis of an existing cluster.
package genesischeck

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/p2p"
	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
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
	errs = append(errs, CheckMembers(g.Epoch.Members))
	// The remaining checks rely on valid network IDs and tokens.
	if err := checkAsVotes(g); err != nil {
		return errors.Join(append(errs, err)...)
	}
	errs = append(errs, checkNetworkMix(g.Chains), checkWalletChain(g), checkEscrows(g))
	for _, c := range g.Chains {
		if err := checkChain(c, g.Listing()); err != nil {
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

// CheckAddition returns a mistake in the chain or asset that a vote would add to s. It guides the
// vote of one member. The ledger must not apply it, because it has to replay earlier votes.
func CheckAddition(s *ledger.State, a ledger.Addition) error {
	if a.Chain != nil {
		return checkAddedChain(s.Chains, *a.Chain)
	}
	for _, c := range possibleChains(s, a.Asset.Chain) {
		if err := checkAsset(*a.Asset, c); err != nil {
			return fmt.Errorf("asset %s: %w", a.Asset.ID, err)
		}
	}
	return nil
}

func checkAddedChain(listed []ledger.ChainParam, c ledger.ChainParam) error {
	if slices.ContainsFunc(listed, func(old ledger.ChainParam) bool { return old.Name == c.Name }) {
		return nil // A vote for Taproot addresses has to repeat the listed values, whatever they are.
	}
	if err := checkChain(c, ledger.Listing{}); err != nil {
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

// CheckMembers returns the mistakes in the members of a new genesis, joined into one error.
func CheckMembers(members []ledger.Member) error {
	var errs []error
	for i, m := range members {
		admission := ledger.Proposal{Kind: ledger.ProposeAdmit, Text: "genesis", Seats: &ledger.Seats{In: &m}}
		if !admission.WellFormed() || fold(m.Name) == "" || fold(m.Operator) == "" {
			errs = append(errs, fmt.Errorf("member %.16s needs an ID, a Name of up to 32 bytes and an Operator of up to 128 bytes, each on one line", m.ID))
			continue
		}
		if !dialable(m.Addr) {
			errs = append(errs, fmt.Errorf("member %s: Addr must be the address at which the others reach it, such as /ip4/203.0.113.1/tcp/7101 or /dns/node.example.org/tcp/7101", m.Name))
		}
		for _, other := range members[:i] {
			for _, field := range []struct {
				name string
				same bool
			}{
				{"Name, apart from case, spaces and punctuation", fold(m.Name) == fold(other.Name)},
				{"Operator, apart from case, spaces and punctuation", fold(m.Operator) == fold(other.Operator)},
				{"Addr", m.Addr != "" && strings.EqualFold(m.Addr, other.Addr)},
			} {
				if field.same {
					errs = append(errs, fmt.Errorf("members %s and %s have the same %s", other.Name, m.Name, field.name))
				}
			}
		}
	}
	return errors.Join(errs...)
}

// dialable reports whether peers can connect to addr. A member without an address connects to the
// others itself.
func dialable(addr string) bool {
	if addr == "" {
		return true
	}
	parts := strings.Split(addr, "/") // "", "ip4", host, "tcp", port
	if p2p.CheckAddr(addr) != nil || len(parts) < 5 {
		return false
	}
	ip, err := netip.ParseAddr(parts[2])
	return (err != nil || !ip.IsUnspecified()) && strings.Trim(parts[4], "0") != ""
}

// fold reduces a name to its letters, digits and symbols, so that two spellings of it are equal.
func fold(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.L, unicode.M, unicode.N, unicode.S) {
			return r
		}
		return -1
	}, norm.NFKC.String(cases.Fold().String(name)))
}

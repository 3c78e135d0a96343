package ledger

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// Added holds the changes that votes have made to the listing.
type Added struct {
	Chains      []ChainParam  `cbor:"1,keyasint"` // in order of activation, like Assets
	Assets      []AssetParam  `cbor:"2,keyasint"`
	Unaddressed []Unaddressed `cbor:"3,keyasint"` // chains on which not every account has its addresses yet

	Taproot bool `cbor:"4,keyasint,omitempty"` // Bitcoin was listed again, to add Taproot addresses

	Fees []core.FeeLimits `cbor:"5,keyasint,omitempty"` // of the chains whose limits a vote has changed, by chain
}

// Unaddressed marks the accounts that still lack addresses on a chain: those with an ID of at least
// From that were opened before the chain was listed.
type Unaddressed struct {
	Chain string    `cbor:"1,keyasint"`
	From  AccountID `cbor:"2,keyasint"`
}

const (
	// addressSlice is how many accounts get their addresses on a new chain at one advance of ledger
	// time. Each gets two, or four on Bitcoin, at about 60 µs per address.
	addressSlice = 100
)

// MayAdd returns why a cannot be listed, or nil if it can. It checks more than the genesis does,
// which operators write together, because a chain whose addresses cannot be derived would halt
// everything. An asset may be proposed while the vote on its chain is still open.
func (s *State) MayAdd(a Addition) error {
	if s.Version < 2 {
		return fmt.Errorf("listing a chain or asset by vote needs protocol version 2 or later, but version %d is active", s.Version)
	}
	if a.Chain != nil {
		return s.mayAddChain(*a.Chain)
	}
	if a.Pool.HasFloors() && !s.Has(core.CapFloors) {
		return fmt.Errorf("the floors of outflow caps need protocol version %d, but version %d is active", core.CapFloors.Since(), s.Version)
	}
	if a.OfNetworks() && !s.Has(core.EVMNetworks) {
		return fmt.Errorf("PricedAs needs protocol version %d, but version %d is active", core.EVMNetworks.Since(), s.Version)
	}
	l := s.Listing
	if _, ok := l.Chain(a.Asset.Chain); !ok {
		l = l.With(s.proposedChains(), nil)
	}
	return l.MayAddAsset(*a.Asset, *a.Pool)
}

// proposedChains returns the chains of the proposals that are open or waiting for their delay.
func (s *State) proposedChains() (all []ChainParam) {
	for _, b := range s.Ballots.All() {
		if b.Proposal.Kind == ProposeChain {
			all = append(all, *b.Proposal.Add.Chain)
		}
	}
	return all
}

func (s *State) mayAddChain(c ChainParam) error {
	if err := c.Validate(s.Version); err != nil {
		return err
	}
	for _, old := range s.Chains {
		if old.Gains(c) {
			return nil
		}
		if old.Name == c.Name || old.CAIP2 == c.CAIP2 {
			return fmt.Errorf("chain %s (%s) is already listed", old.Name, old.CAIP2)
		}
	}
	known := address.FamilyOf(c.Name)
	id, err := address.SplitCAIP10(c.CAIP2 + ":x")
	if err != nil || id.Family().Name != known.Name {
		return fmt.Errorf("chain %s: %.60q is not a valid CAIP-2 id for this chain: it must begin with %s: and name a known network", c.Name, c.CAIP2, known.Namespace)
	}
	for _, n := range []uint64{c.Start, c.Final, c.Sweep, c.MaxRate, c.MinTip, c.BlockSubsidy} {
		if n > core.MaxClockMillis {
			return fmt.Errorf("chain %s: %d is too large for a block height or fee rate", c.Name, n)
		}
	}
	root, err := hex.DecodeString(c.RootKey)
	if err != nil || hex.EncodeToString(root) != c.RootKey || len(root) > 1000 || c.RootKey != "" && !known.Root {
		return fmt.Errorf("chain %s: invalid root key %.40q: only the Internet Computer has one, and it must be in lowercase hex", c.Name, c.RootKey)
	}
	if first := s.firstWalletChain(id.Namespace); s.Has(core.FirstWalletChain) && first != "" && first != c.CAIP2 && id.CanSign() && !address.IsFurtherNetwork(c.Name) {
		return fmt.Errorf("chain %s: listing %s would give each plain wallet address another account, because clients place it on %s, the first such chain in the genesis's Wallets", c.Name, c.CAIP2, first)
	}
	return s.MayAddChain(c)
}

// firstWalletChain returns the first chain of a namespace in the genesis's Wallets, or "". Clients place a plain
// wallet address there until their pin lists a chain of that namespace. Further EVM networks and chains whose
// wallets cannot sign never take its place.
func (s *State) firstWalletChain(namespace string) string {
	for _, id := range s.Genesis.Wallets {
		if strings.HasPrefix(id, namespace+":") {
			return id
		}
	}
	return ""
}

// carryOutAddition lists a chain or an asset. If the asset's chain is not listed yet, it returns
// TIMELOCK and the time of the next attempt.
func (x *execution) carryOutAddition(a Addition) (next uint64, code Code) {
	s := x.s
	if s.MayAdd(a) != nil {
		return 0, BadParam
	}
	var added Added
	if s.Added != nil {
		added = *s.Added
	}
	if c := a.Chain; c != nil {
		if _, again := s.Chain(c.Name); again {
			added.Taproot = true
		} else {
			added.Chains = append(slices.Clip(added.Chains), *c)
		}
		if s.Accounts.Len() > 0 {
			added.Unaddressed = append(slices.Clip(added.Unaddressed), Unaddressed{Chain: c.Name, From: core.Hex16([16]byte{})})
		}
		s.Added = &added
		s.list()
		if s.Keys.has(KeyECDSA1) { // Otherwise the first epoch with keys registers all vaults.
			x.custody().WatchVaults([]ChainParam{*c})
		}
		x.emit(Event{Name: "chain-listed", Note: c.Name})
		return 0, OK
	}
	if _, ok := s.Chain(a.Asset.Chain); !ok {
		return s.Millis + lending.AccrualSeconds*1000, Timelock
	}
	added.Assets = append(slices.Clip(added.Assets), *a.Asset)
	s.Added = &added
	s.list()
	s.Pools.put(a.Asset.ID, lending.NewPool(*a.Pool, *a.Asset, s.Time()))
	x.emit(Event{Name: "asset-listed", Asset: a.Asset.ID})
	return 0, lendingOf(s).RefreshRates()
}

// addressAccounts registers the addresses on a new chain for the next slice of the older accounts.
// Accounts that are opened meanwhile get theirs at once.
func (x *execution) addressAccounts() {
	s := x.s
	added := *s.Added
	at := added.Unaddressed[0]
	left, next := addressSlice, AccountID("")
	for id := range s.Accounts.From(at.From) {
		if left == 0 {
			next = id
			break
		}
		if s.Version < 3 || !s.Bonds.has(id) {
			x.custody().WatchAccountOn(id, at.Chain)
		}
		left--
	}
	if added.Unaddressed = slices.Clone(added.Unaddressed); next != "" {
		added.Unaddressed[0].From = next
	} else {
		added.Unaddressed = added.Unaddressed[1:]
		x.emit(Event{Name: "chain-addressed", Note: at.Chain})
	}
	s.Added = &added
}

// checkAdded verifies that everything that votes have listed exists exactly once.
func (s *State) checkAdded() error {
	for i := 1; i < len(s.Chains); i++ {
		if s.Chains[i-1].Name >= s.Chains[i].Name {
			return fmt.Errorf("chain %s is listed twice", s.Chains[i].Name)
		}
	}
	for i := 1; i < len(s.Assets); i++ {
		if s.Assets[i-1].ID >= s.Assets[i].ID {
			return fmt.Errorf("asset %s is listed twice", s.Assets[i].ID)
		}
	}
	if s.Added == nil {
		return nil
	}
	for _, a := range s.Added.Assets {
		if _, ok := s.Chain(a.Chain); !ok || !s.Pools.has(a.ID) {
			return fmt.Errorf("asset %s: chain listed: %v, pool: %v", a.ID, ok, s.Pools.has(a.ID))
		}
	}
	for _, u := range s.Added.Unaddressed {
		if s.KeyGeneration() < 2 && !(s.Added.Taproot && u.Chain == Bitcoin) && !slices.ContainsFunc(s.Added.Chains, func(c ChainParam) bool { return c.Name == u.Chain }) {
			return fmt.Errorf("accounts get addresses on chain %q, which no vote listed", u.Chain)
		}
	}
	return nil
}

// list computes the current listing from the genesis and the votes.
func (s *State) list() {
	s.Listing, s.grammar = s.Genesis.Listing(), nil
	if s.Added != nil {
		s.Listing = s.Listing.With(s.Added.Chains, s.Added.Assets)
		for i := range s.Chains { // With has copied the slice.
			s.Chains[i].Taproot = s.Chains[i].Taproot || s.Added.Taproot && s.Chains[i].Name == Bitcoin
		}
		s.Added.votedFeeLimits(s.Chains)
	}
}
